//! Splits the lists that the old products write in one string.

/// Splits at `separator`, except inside `${VAR:=default}` and the brackets of an IPv6 address.
pub(super) fn split(text: &str, separator: char) -> Vec<&str> {
    let mut parts = Vec::new();
    let (mut start, mut closer) = (0, None);
    for (index, letter) in text.char_indices() {
        if closer.is_some() {
            closer = closer.filter(|closer| *closer != letter);
        } else if letter == '{' && text[..index].ends_with('$') && text[index..].contains('}') {
            closer = Some('}');
        } else if letter == '[' && index == 0 {
            closer = Some(']');
        } else if letter == separator {
            parts.push(&text[start..index]);
            start = index + letter.len_utf8();
        }
    }
    parts.push(&text[start..]);
    parts
}
