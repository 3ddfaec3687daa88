//! Checks that no log line or span uses Rust's debug format, which gives text such as `Some(Incarnation(3))`.

use regex::Regex;

use crate::support::{files, read, repository};

#[test]
fn no_log_line_has_debug_format() {
    let check = Check::new();
    let (mut seen, mut found) = (0, Vec::new());
    for directory in ["operator", "speaker", "runtime", "crds", "cli/src"] {
        for file in files(&repository().join(directory)).iter().filter(|it| it.extension().is_some_and(|it| it == "rs"))
        {
            let source = read(file);
            seen += check.start.find_iter(&source).count();
            found.extend(check.violations(&source).iter().map(|call| format!("{}: {call}", file.display())));
        }
    }
    assert!(found.is_empty(), "use `%value`, a label, or `chain` for an error: {found:#?}");
    assert!(seen > 100, "only {seen} log calls were found");
}

#[test]
fn check_finds_each_way_to_log_debug_format() {
    let check = Check::new();
    for bad in [
        r#"info!(?state, "x")"#,
        "tracing::warn!(\n a = f(b),\n c = ?d)",
        r#"error!("1) {:#?}", a)"#,
        r#"info_span!("x", a = format!("{a:x?}"))"#,
        "debug!(a = field::debug(a))",
        r#"warn!(error = format!("{error:#}"))"#,
    ] {
        assert_eq!(check.violations(bad).len(), 1, "{bad}");
    }
    assert_eq!(check.violations(r#"info!(%a, b = f()?, "( ready?"); format!("{a:?}")"#), [""; 0]);
}

struct Check {
    start: Regex,
    /// A string literal or a parenthesis.
    token: Regex,
    debug: Regex,
}

impl Check {
    fn new() -> Self {
        Self {
            start: Regex::new(r"\b((trace|debug|info|warn|error)(_span)?|span|event)!\(").unwrap(),
            token: Regex::new(r#"(?s)"(\\.|[^"\\])*"|[()]"#).unwrap(),
            // `{error:#}` prints each cause, and kube's text for a refusal has the response in debug format.
            debug: Regex::new(r"[(,=]\s*\?|\{\w*:([^{}\s]*\?|#)\}|\bdebug\(").unwrap(),
        }
    }

    /// The calls of tracing macros that use debug format.
    fn violations<'a>(&self, source: &'a str) -> Vec<&'a str> {
        let calls = self.start.find_iter(source).map(|start| {
            let (rest, mut depth) = (&source[start.start()..], 0);
            let last = self.token.find_iter(rest).find(|token| {
                depth += i32::from(token.as_str() == "(") - i32::from(token.as_str() == ")");
                depth == 0
            });
            &rest[..last.unwrap().end()]
        });
        calls.filter(|call| self.debug.is_match(call)).collect()
    }
}
