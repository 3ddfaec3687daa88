use super::*;

fn is_selected(words: &[&str]) -> bool {
    let (arguments, filters) = parse(["lab"].iter().chain(words).map(ToString::to_string));
    selected(&arguments, &filters, "machinery::some_test")
}

#[test]
fn filters_and_skips_select_tests() {
    for words in [&[][..], &["other", "some"], &["--exact", "machinery::some_test"], &["--skip", "other"]] {
        assert!(is_selected(words), "{words:?}");
    }
    for words in [&["other"][..], &["--exact", "some"], &["--skip", "some"]] {
        assert!(!is_selected(words), "{words:?}");
    }
}

#[test]
fn dump_directory_has_a_shell_safe_test_name() {
    let directory = directory("machinery::some_test");
    assert!(directory.ends_with("target/lab/machinery--some_test"), "{}", directory.display());
}
