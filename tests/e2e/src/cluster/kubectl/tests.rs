//! Tests the wrapper with a shell script in place of kubectl.

use super::*;
use crate::system::scratch::Scratch;
use std::process::Command;

#[test]
fn error_includes_command_line_exit_code_and_both_outputs() {
    let directory = Scratch::new("kubectl-failure");
    let kubectl = fake(&directory, "echo partly done; echo no such thing >&2; exit 3");
    let error = format!("{:#}", kubectl.run(&["get", "lbs"]).unwrap_err());
    for part in ["kubectl get lbs", "exit status: 3", "partly done", "no such thing"] {
        assert!(error.contains(part), "{part} in {error}");
    }
}

#[test]
fn apply_passes_manifests_on_stdin_and_the_kubeconfig_in_the_environment() {
    let directory = Scratch::new("kubectl-input");
    let kubectl = fake(&directory, "echo $KUBECONFIG $*; cat");
    let output = kubectl.apply("kind: Service\n").unwrap();
    let wanted =
        format!("{} apply --server-side --force-conflicts -f -\nkind: Service\n", directory.join("config").display());
    assert_eq!(output, wanted);
}

fn fake(directory: &Path, script: &str) -> Kubectl {
    let program = directory.join("kubectl");
    // A child process writes the script. If this process opened it, a fork in another test could inherit the
    // descriptor, and executing the script would fail with ETXTBSY.
    let write = "printf '#!/bin/sh\\n%s\\n' \"$1\" > \"$2\" && chmod 755 \"$2\"";
    let written = Command::new("sh").args(["-c", write, "sh", script]).arg(&program).status().unwrap();
    assert!(written.success());
    Kubectl::new(program, directory.join("config"))
}
