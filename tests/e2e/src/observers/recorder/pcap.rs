//! Writes Ethernet frames in the libpcap format (version 2.4, nanosecond timestamps), for tcpdump and Wireshark.

#[cfg(test)]
mod tests;

use std::io::{self, Write};

use super::Frame;

const MAGIC_NANOSECONDS: u32 = 0xa1b2_3c4d;
const LINKTYPE_ETHERNET: u32 = 1;
const SNAP_LENGTH: u32 = 65_535;

/// Writes a whole file: the header, then each frame.
///
/// # Errors
/// Writing fails.
pub fn write(mut out: impl Write, frames: &[Frame]) -> io::Result<()> {
    out.write_all(&MAGIC_NANOSECONDS.to_le_bytes())?;
    out.write_all(&[2, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0])?;
    out.write_all(&SNAP_LENGTH.to_le_bytes())?;
    out.write_all(&LINKTYPE_ETHERNET.to_le_bytes())?;
    for frame in frames {
        // The format has 32 bits for the seconds, which lasts until 2106.
        let seconds = u32::try_from(frame.at.as_second()).unwrap_or_default();
        let nanoseconds = frame.at.subsec_nanosecond().unsigned_abs();
        let length = u32::try_from(frame.bytes.len()).unwrap_or(SNAP_LENGTH);
        for word in [seconds, nanoseconds, length, length] {
            out.write_all(&word.to_le_bytes())?;
        }
        out.write_all(&frame.bytes)?;
    }
    out.flush()
}
