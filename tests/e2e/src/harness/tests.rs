use super::*;

fn is_selected(words: &[&str]) -> bool {
    let (arguments, filters) = parse(["lab"].iter().chain(words).map(ToString::to_string));
    selected(&arguments, &filters, &Trial::test("machinery::a_sentence", || Ok(())))
}

#[test]
fn the_lab_is_started_only_for_a_test_that_will_run() {
    for words in [&[][..], &["other", "sentence"], &["--exact", "machinery::a_sentence"], &["--skip", "other"]] {
        assert!(is_selected(words), "{words:?}");
    }
    for words in [&["other"][..], &["--exact", "sentence"], &["--skip", "sentence"]] {
        assert!(!is_selected(words), "{words:?}");
    }
}

#[test]
fn a_dump_has_the_tests_name_in_a_form_that_shells_like() {
    let directory = dump_directory("machinery::a_sentence");
    assert!(directory.ends_with("target/lab/machinery--a_sentence"), "{}", directory.display());
}

#[test]
fn a_panic_is_told_in_its_own_words() {
    for panic in [catch_unwind(|| panic!("a {}", "word")), catch_unwind(|| panic!("a word"))] {
        assert_eq!(said(&*panic.unwrap_err()), "a word");
    }
}
