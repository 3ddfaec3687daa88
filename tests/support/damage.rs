//! Plants a password in the usual forms of YAML, and damages the text around it by one character.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

/// It is a valid name too, so that no check refuses it merely for its characters.
pub(crate) const PASSWORD: &str = "zq7xwv9kjm4r";
/// The characters that mean something in YAML or to Flux, and a letter.
const CHARACTERS: &str = " \n\t:,-#'\"{}[]&*!|>?%@$\\x";
/// The damage is at most this many bytes away from the password.
const REACH: usize = 48;

/// `cases` with a fixed seed, unless `LBSTACK_SEQUENCES` or `LBSTACK_RANDOM` is set.
pub(crate) fn config(cases: u32) -> ProptestConfig {
    let cases = std::env::var("LBSTACK_SEQUENCES").ok().and_then(|number| number.parse().ok()).unwrap_or(cases);
    let rng_seed = if std::env::var_os("LBSTACK_RANDOM").is_some() { RngSeed::Random } else { RngSeed::Fixed(1) };
    ProptestConfig { cases, rng_seed, failure_persistence: None, max_shrink_iters: 0, ..ProptestConfig::default() }
}

/// A map with the password between two other fields, in each style. `rest` are the further fields.
pub(crate) fn maps((first, value): (&str, &str), rest: &[(&str, &str)]) -> Vec<String> {
    let others = |form: &dyn Fn(&str, &str) -> String| String::from_iter(rest.iter().map(|(key, it)| form(key, it)));
    let block = others(&|key, value| format!("\n{key}: {value}"));
    let flow = others(&|key, value| format!(", {key}: {value}"));
    let json = others(&|key, value| {
        if value.parse::<u32>().is_ok() { format!(r#","{key}":{value}"#) } else { format!(r#","{key}":"{value}""#) }
    });
    vec![
        format!("{first}: {value}\npassword: {PASSWORD}{block}"),
        format!("{first}: '{value}'\npassword: \"{PASSWORD}\" # the router's{block}"),
        format!("{first}: >-\n {value}\npassword: >-\n {PASSWORD}{block}"),
        format!("{first}: {value}\npassword:\n  {PASSWORD}{block}"),
        // Two forms that have a typo already.
        format!("{first}: {value}\npassword:{PASSWORD}{block}"),
        format!("{first}: {value}\npassword: ${PASSWORD}}}{block}"),
        format!("{{{first}: {value}, password: {PASSWORD}{flow}}}"),
        format!(r#"{{"{first}":"{value}","password":"{PASSWORD}"{json}}}"#),
    ]
}

/// Puts `text` where `template` has `HERE`, with that indentation in all its lines.
pub(crate) fn nested(template: &str, text: &str) -> String {
    let before = template.split("HERE").next().unwrap_or_default();
    let column = before.rsplit('\n').next().unwrap_or_default().len();
    template.replace("HERE", &text.replace('\n', &format!("\n{}", " ".repeat(column))))
}

/// One of the texts, with one character near the password removed, added or replaced.
pub(crate) fn damaged(texts: Vec<String>) -> impl Strategy<Value = String> {
    let added = prop_oneof![1 => Just(None), 4 => select(Vec::from_iter(CHARACTERS.chars())).prop_map(Some)];
    (select(texts), 0..2 * REACH, added, any::<bool>()).prop_map(|(mut text, offset, added, replaces)| {
        let start = text.find(PASSWORD).unwrap_or_default().saturating_sub(REACH);
        let at = (start + offset).min(text.len() - 1);
        let end = at + usize::from(replaces || added.is_none());
        text.replace_range(at..end, &String::from_iter(added));
        text
    })
}

/// Whether an output has four characters of the password in a row.
pub(crate) fn leaks(output: &str) -> bool {
    (4..=PASSWORD.len()).any(|end| output.contains(&PASSWORD[end - 4..end]))
}
