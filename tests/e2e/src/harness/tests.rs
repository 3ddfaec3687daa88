use super::*;

fn is_selected(words: &[&str]) -> bool {
    let (arguments, filters) = parse(["lab"].iter().chain(words).map(ToString::to_string));
    selected(&arguments, &filters, &Trial::test("machinery::some_test", || Ok(())))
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
    let directory = dump_directory("machinery::some_test");
    assert!(directory.ends_with("target/lab/machinery--some_test"), "{}", directory.display());
}

#[test]
fn panic_message_is_extracted_from_both_payload_types() {
    for panic in [catch_unwind(|| panic!("a {}", "word")), catch_unwind(|| panic!("a word"))] {
        assert_eq!(panic_message(&*panic.unwrap_err()), "a word");
    }
}
