//! How a message shows what a user wrote: at most one line of each value, so that the cause and the fix stay visible.
//!
//! Whoever words a message passes each value through [`quoted`] or [`name`]. Every condition and event then passes
//! through [`message`], which bounds what a library or another component has worded.

use std::borrow::Cow;

/// The bytes of a value that a message shows, with its escapes.
pub const LINE: usize = 120;
/// The longest name that a message shows whole: that of an object, with room for quotation marks.
pub const LONGEST_NAME: usize = 255;
/// The longest word of a message: the longest name within a field's path, or the key of an annotation.
const LONGEST_WORD: usize = 320;
const CUT: &str = "…";

/// The first line of a value in quotation marks, with escapes. `…` follows if there is more.
#[must_use]
pub fn quoted(value: &str) -> String {
    let (mut end, mut width) = (0, 0);
    for letter in value.chars() {
        width += if letter == '\'' { 1 } else { letter.escape_debug().map(char::len_utf8).sum() };
        if width > LINE {
            break;
        }
        end += letter.len_utf8();
        if is_line_break(letter) {
            break;
        }
    }
    format!("{:?}{}", &value[..end], if end < value.len() { CUT } else { "" })
}

/// A name as it is, unless it is too long or has control characters.
#[must_use]
pub fn name(name: &str) -> Cow<'_, str> {
    if name.len() <= LONGEST_NAME && !name.contains(is_unprintable) { name.into() } else { quoted(name).into() }
}

/// The API server's text, with each value that it has put in quotation marks cut to a line.
#[must_use]
pub fn within(text: &str) -> String {
    let (mut shown, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('"')
        && let Some(end) = closing_mark(after)
    {
        let value = &after[..end];
        let first_line = value.find("\\n").map_or(value, |at| &value[..at + 2]);
        let kept = &first_line[..first_line.floor_char_boundary(LINE)];
        shown.extend([before, "\"", kept, "\"", if kept.len() < value.len() { CUT } else { "" }]);
        rest = &after[end + 1..];
    }
    shown + rest
}

fn closing_mark(text: &str) -> Option<usize> {
    let mut is_escaped = false;
    text.find(|letter| {
        let is_end = letter == '"' && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        is_end
    })
}

/// A message on one line, without overlong words, and of at most `bytes`. Its end stays, because that has the fix.
#[must_use]
pub fn message(text: &str, bytes: usize) -> String {
    let words = text.split(|letter| letter == ' ' || is_unprintable(letter));
    let words = words.map(|word| if word.len() > LONGEST_WORD { without_middle(word, LINE) } else { word.into() });
    without_middle(&Vec::from_iter(words).join(" "), bytes).into_owned()
}

fn without_middle(text: &str, bytes: usize) -> Cow<'_, str> {
    if text.len() <= bytes {
        return text.into();
    }
    let start = &text[..text.floor_char_boundary((bytes - bytes / 4).saturating_sub(CUT.len()))];
    let end = &text[text.ceil_char_boundary(text.len() - bytes / 4)..];
    format!("{start}{CUT}{end}").into()
}

fn is_line_break(letter: char) -> bool {
    matches!(letter, '\n' | '\r' | '\u{b}' | '\u{c}' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

fn is_unprintable(letter: char) -> bool {
    letter.is_control() || is_line_break(letter)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_is_cut_after_its_first_line_break_or_a_line_of_bytes() {
        assert_eq!(["a \"b\"", "a\n", "a\nb"].map(quoted), [r#""a \"b\"""#, r#""a\n""#, r#""a\n"…"#]);
        assert_eq!(quoted(&"ä".repeat(100)), format!("\"{}\"…", "ä".repeat(60)));
        assert_eq!([name("Home LAN"), name("a\tb")], ["Home LAN", r#""a\tb""#]);
    }

    #[test]
    fn api_servers_text_keeps_all_but_the_rest_of_each_value() {
        let text = format!(r#"a: Duplicate value: "x\"\ny"; b: Invalid value: "{}": fix "it"#, "z ".repeat(500));
        let expected = format!(r#"a: Duplicate value: "x\"\n"…; b: Invalid value: "{}"…: fix "it"#, "z ".repeat(60));
        assert_eq!(within(&text), expected);
    }

    #[test]
    fn message_keeps_its_start_and_its_fix_on_one_line() {
        for value in ["ä".repeat(9000), "a\n".repeat(9000)] {
            let shown = message(&format!("field: {value}; correct it"), 1024);
            assert!(shown.starts_with("field: ") && shown.ends_with("; correct it"), "{shown}");
            assert!(shown.len() <= 1024 && !shown.contains('\n'), "{shown}");
        }
    }
}
