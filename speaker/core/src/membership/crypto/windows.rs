//! One anti-replay window (RFC 4303 §3.4.3) per sender boot. While a boot is tracked, each counter is admitted once.

use super::recent::Recent;
use super::{BootId, DecryptError};

/// How far a counter may be behind the highest one.
const WIDTH: u32 = u128::BITS;

/// The windows of all tracked boots.
#[derive(Debug)]
pub(super) struct Windows(Recent<BootId, Window>);

/// The counters received from one boot.
#[derive(Debug)]
struct Window {
    highest: u64,
    /// Bit n is set if counter `highest - n` was received.
    heard: u128,
}

impl Windows {
    pub(super) fn new() -> Self {
        Self(Recent::new())
    }

    pub(super) fn knows(&self, boot: BootId) -> bool {
        self.0.contains(&boot)
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Records a counter and tracks its boot. Returns whether that evicted other boots.
    pub(super) fn admit(&mut self, boot: BootId, counter: u64) -> Result<bool, DecryptError> {
        self.0.change(boot, Window { highest: counter, heard: 0 }, |window| window.admit(counter))?;
        Ok(self.0.evict())
    }
}

impl Window {
    fn admit(&mut self, counter: u64) -> Result<(), DecryptError> {
        if let Some(ahead) = counter.checked_sub(self.highest).filter(|ahead| *ahead > 0) {
            self.heard = u32::try_from(ahead).ok().and_then(|ahead| self.heard.checked_shl(ahead)).unwrap_or_default();
            self.highest = counter;
        }
        let behind =
            u32::try_from(self.highest - counter).ok().filter(|behind| *behind < WIDTH).ok_or(DecryptError::Late)?;
        let bit = 1 << behind;
        if self.heard & bit != 0 {
            return Err(DecryptError::Replayed);
        }
        self.heard |= bit;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
