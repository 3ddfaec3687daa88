//! The rules of `.sourceignore` and of the field `ignore` in Flux's sources.

use std::path::Path;
use std::rc::Rc;

use crate::glob::Glob;

/// A line in the syntax of `.gitignore`.
pub(crate) struct Rule {
    pattern: Glob,
    is_negated: bool,
}

pub(crate) fn rules(text: &str) -> Rc<[Rule]> {
    let rule = |line: &str| {
        let pattern = line.trim_start_matches('!').trim_end_matches('/');
        let anchored =
            if pattern.contains('/') { pattern.trim_start_matches('/').into() } else { format!("**/{pattern}") };
        Rule { pattern: Glob::path(&anchored), is_negated: line.starts_with('!') }
    };
    text.lines().map(str::trim_end).filter(|line| !line.is_empty() && !line.starts_with('#')).map(rule).collect()
}

/// Whether the last rule that matches a file or one of its directories ignores it. The rules are those of `base`.
pub(crate) fn last_match(rules: &[Rule], base: &Path, file: &Path) -> Option<bool> {
    let parts = file.strip_prefix(base).ok()?.ancestors().filter_map(Path::to_str).filter(|part| !part.is_empty());
    rules.iter().rfind(|rule| parts.clone().any(|part| rule.pattern.matches(part))).map(|rule| !rule.is_negated)
}
