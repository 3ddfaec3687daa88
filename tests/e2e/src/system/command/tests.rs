use super::*;

#[test]
fn command_returns_its_standard_output() {
    assert_eq!(run("echo", &["a b", "c"]).unwrap(), "a b c\n");
    assert_eq!(run_line("echo one two").unwrap(), "one two\n");
}

#[test]
fn failed_command_reports_its_line_exit_code_and_both_outputs() {
    let error = run("sh", &["-c", "echo out; echo err >&2; exit 3"]).unwrap_err().to_string();
    for part in ["sh -c echo out", "exit status: 3", "stdout: out", "stderr: err"] {
        assert!(error.contains(part), "{part:?} is missing in {error:?}");
    }
}

#[test]
fn error_names_a_missing_program() {
    let error = run("lbstack-no-such-program", &[]).unwrap_err().to_string();
    assert!(error.contains("lbstack-no-such-program"), "{error}");
}
