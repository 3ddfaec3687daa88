//! Gives a test a network namespace without root. The tests of several packages include this file.

#[path = "skip.rs"]
pub(crate) mod skip;

use nix::sched::CloneFlags;

/// The variable that marks the process of [`repeat_in_user_namespace`].
const IN_USER_NAMESPACE: &str = "LBSTACK_IN_USER_NAMESPACE";

/// Runs `test` on a new thread in a new network namespace. It must be the test's only statement with side effects.
///
/// That needs no root in a user namespace, which a process with threads cannot enter. The test therefore runs again in a
/// new process.
pub(crate) fn in_own_network(test: impl FnOnce() + Send + 'static) {
    if std::env::var_os(IN_USER_NAMESPACE).is_none() {
        return repeat_in_user_namespace();
    }
    let thread = std::thread::spawn(|| {
        nix::sched::unshare(CloneFlags::CLONE_NEWNET).unwrap();
        test();
    });
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
}

fn repeat_in_user_namespace() {
    // The harness names each thread after its test.
    let name = std::thread::current().name().unwrap().to_owned();
    let mut unshare = std::process::Command::new("unshare");
    // In a user namespace, root would lose its access to a checkout below another user's private home.
    let is_privileged = std::thread::spawn(|| nix::sched::unshare(CloneFlags::CLONE_NEWNET)).join().unwrap().is_ok();
    unshare.args((!is_privileged).then_some("--map-root-user")).arg("--net").arg(std::env::current_exe().unwrap());
    let output = match unshare.args(["--exact", "--include-ignored", &name]).env(IN_USER_NAMESPACE, "1").output() {
        Ok(output) => output,
        Err(error) => return skip::skip(&format!("util-linux' `unshare` cannot be started: {error}")),
    };
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    if stdout.is_empty() && stderr.starts_with("unshare:") {
        return skip::skip(&format!("this system forbids user namespaces ({})", stderr.trim()));
    }
    assert!(output.status.success() && stdout.contains(" 1 passed"), "{stdout}{stderr}");
}
