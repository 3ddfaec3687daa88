use super::*;

fn read(text: &str) -> Result<Value, Error> {
    Measured::new(text, &mut Budget::default())?.value()
}

fn refusal(text: &str) -> Cause {
    Budget::default().measure(text).unwrap_err().cause
}

/// `levels` anchors, each of which has nine aliases of the one before, between `open` and `close`.
fn pyramid(levels: usize, open: &str, close: &str) -> String {
    let level = |n: usize| format!("a{}: &a{} {open}{}{close}\n", n + 1, n + 1, vec![format!("*a{n}"); 9].join(", "));
    format!("a0: &a0 {{k: v}}\n{}", String::from_iter((0..levels).map(level)))
}

#[test]
fn aliases_and_merge_keys_count_as_expanded() {
    assert!(read(&pyramid(3, "[", "]")).is_ok());
    assert_eq!(refusal(&pyramid(12, "[", "]")), Cause::TooManyValues);
    assert_eq!(refusal(&pyramid(12, "{<<: [", "]}")), Cause::TooManyValues);
    assert_eq!(refusal(&format!("a: &a {}\nb: [{}]", "x".repeat(100_000), ["*a"; 30].join(","))), Cause::TooLong);
}

#[test]
fn copies_that_the_parser_makes_without_an_alias_count() {
    let list = format!("{{k: [{}]}}", ["1"; 10_000].join(","));
    assert!(read(&list).is_ok());
    for open in ["&a {k: ", "{<<: "] {
        assert_eq!(refusal(&format!("{}{list}{}", open.repeat(20), "}".repeat(20))), Cause::TooManyValues);
    }
    let tagged = format!("%TAG !e! tag:{}\n---\n[{}]", "x".repeat(900), ["!e!a 1"; 5000].join(","));
    assert_eq!(refusal(&tagged), Cause::TooLong);
}

#[test]
fn depth_is_limited_also_through_aliases() {
    let nested = |levels: usize, inner: &str| format!("{}{inner}{}", "[".repeat(levels), "]".repeat(levels));
    assert!(read(&nested(MAX_DEPTH, "")).is_ok());
    assert_eq!(refusal(&nested(MAX_DEPTH + 1, "")), Cause::TooDeep);
    assert_eq!(refusal(&"[".repeat(100_000)), Cause::TooDeep);
    assert_eq!(refusal(&format!("a: &a {}\nb: {}", nested(20, ""), nested(20, "*a"))), Cause::TooDeep);
    assert!(matches!(refusal("&a [*a]"), Cause::Syntax(_)));
}

#[test]
fn limits_hold_for_all_texts_together() {
    let (mut budget, comment) = (Budget::default(), format!("#{}", "x".repeat(1_000_000)));
    let causes = [(); 3].map(|()| budget.measure(&comment).err().map(|error| error.cause));
    assert_eq!(causes, [None, None, Some(Cause::TooLong)]);
}

#[test]
fn many_aliases_of_one_anchor_are_accepted() {
    let value = read(&format!("a: &a {{k: v}}\nb: [{}]", ["{<<: *a}"; 1000].join(","))).unwrap();
    assert_eq!(value["b"][999]["k"], "v");
}

#[test]
fn error_has_the_place_and_the_cause_and_none_of_the_text() {
    for (text, expected) in [
        ("a:\n  password: hunter2\n b: 1", "line 3, column 2: is not valid YAML: while parsing a block mapping"),
        ("password: *hunter2", "line 1, column 11: is not valid YAML: while parsing node, found unknown anchor"),
        ("password: @hunter2", "line 1, column 11: is not valid YAML: a character is not allowed here"),
        ("hunter2: 1\nhunter2: 2", "line 2, column 1: is not valid YAML: a key is given twice"),
        ("a: 1\n---\npassword: hunter2", "a second document"),
        ("password: !!int hunter2", "line 1, column "),
    ] {
        let message = read(text).unwrap_err().to_string();
        assert!(message.contains(expected) && !message.contains("hunter") && !message.contains('@'), "{message}");
    }
}

#[test]
fn field_is_found_by_its_path() {
    let text = Measured("a: &a {b: 1}\npools:\n- name: x\n  more: [[], {}]\n- {name: y, c.d: 2}\n- *a\n");
    let paths = ["pools[1].c.d", "pools[0].name", "pools[0].absent", "pools[2].b", ""];
    let found = paths.map(|path| text.position_of(path)).map(|it| (it.line, it.column));
    assert_eq!(found, [(5, 13), (3, 3), (3, 3), (6, 3), (1, 1)]);
}
