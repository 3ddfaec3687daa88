//! Shows a chain on a terminal.

use super::chain::{Chain, Link, State};
use crate::output::{Tone, safe};

pub(crate) fn text(chain: &Chain) -> String {
    let has_warning = chain.links.iter().any(|link| link.state == State::Warning) || chain.fails_behind_node;
    let state = match (chain.announced, chain.reachable) {
        (false, _) => Tone::Bad.paint("is not announced"),
        (true, Some(false)) => Tone::Bad.paint("is announced, but this machine cannot connect"),
        (true, None) if chain.fails_behind_node => Tone::Bad.paint("is announced, but does not answer"),
        (true, _) if has_warning => Tone::Warning.paint("is announced, with warnings"),
        (true, _) => Tone::Good.paint("is announced"),
    };
    format!("{} {state}\n\n{}", safe(&chain.subject), chain.links.iter().map(link_text).collect::<String>())
}

fn link_text(link: &Link) -> String {
    let mark = match link.state {
        State::Ok => Tone::Good.paint("✔"),
        State::Info => "·".to_owned(),
        State::Warning => Tone::Warning.paint("!"),
        State::Broken => Tone::Bad.paint("✗"),
    };
    let mut text = format!("{mark} {:<15}{}\n", link.step, safe(&link.message));
    let indent = " ".repeat(17);
    text.extend(link.source.iter().map(|source| format!("{indent}{}\n", safe(&source.to_string()))));
    text.extend(link.fix.iter().map(|fix| format!("{indent}{} {}\n", Tone::Warning.paint("Fix:"), safe(fix))));
    text
}
