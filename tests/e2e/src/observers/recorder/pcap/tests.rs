//! Golden bytes of a file with one frame.

use super::*;

#[test]
fn a_file_has_its_header_and_each_frame_with_time_and_length() {
    let at = "2026-01-02T03:04:05.000000006Z".parse().unwrap();
    let mut file = Vec::new();
    write(&mut file, &[Frame { at, bytes: vec![1, 2, 3] }]).unwrap();
    assert_eq!(file[..4], [0x4d, 0x3c, 0xb2, 0xa1]);
    assert_eq!(file[20..24], [1, 0, 0, 0]);
    let seconds = u32::from_le_bytes(file[24..28].try_into().unwrap());
    assert_eq!(i64::from(seconds), at.as_second());
    assert_eq!(file[28..], [6, 0, 0, 0, 3, 0, 0, 0, 3, 0, 0, 0, 1, 2, 3]);
}
