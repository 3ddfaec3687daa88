//! TCP MD5 passwords (RFC 2385).

use std::fmt;

/// A TCP MD5 password. `Debug` hides it, and it cannot be serialized.
#[derive(Clone, PartialEq, Eq)]
pub struct Password {
    bytes: Vec<u8>,
    digest: [u8; 32],
}

impl Password {
    /// The problem that [`Password::ends_in_line_break`] finds, and its fix.
    pub const LINE_BREAK: &str =
        "ends in a line break, which the router's probably lacks; remove it (echo adds one without -n)";

    /// Wraps a password.
    pub fn new(bytes: impl Into<Vec<u8>>) -> Self {
        Self { bytes: bytes.into(), digest: [0; 32] }
    }

    /// Adds a keyed digest of the password, which two speakers compare in a handover.
    #[must_use]
    pub fn with_digest(self, digest: [u8; 32]) -> Self {
        Self { digest, ..self }
    }

    /// The keyed digest.
    pub fn digest(&self) -> [u8; 32] {
        self.digest
    }

    /// The password itself, for the kernel.
    pub fn expose(&self) -> &[u8] {
        &self.bytes
    }

    /// Whether it ends in a line break. The speaker uses such a password as it is, because a router may have read the
    /// same bytes from a file.
    pub fn ends_in_line_break(&self) -> bool {
        matches!(self.bytes.last(), Some(b'\n' | b'\r'))
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Password(hidden)")
    }
}
