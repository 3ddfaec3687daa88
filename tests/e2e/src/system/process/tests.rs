use super::*;

fn start(script: &str) -> (Process, PathBuf) {
    let unique = std::thread::current().name().unwrap_or("test").replace("::", "-");
    let log = std::env::temp_dir().join(format!("lbstack-process-{}-{unique}", std::process::id()));
    let process = Process::spawn("sh", Command::new("sh").args(["-c", script]), &log).unwrap();
    (process, log)
}

#[test]
fn both_outputs_are_logged_and_the_exit_code_is_reported() {
    let (process, log) = start("echo out; echo err >&2; exit 4");
    assert_eq!(process.wait(DEFAULT_TIMEOUT).and_then(|status| status.code()), Some(4));
    assert_eq!(std::fs::read_to_string(&log).unwrap(), "out\nerr\n");
    std::fs::remove_file(log).unwrap();
}

#[test]
fn process_that_ignores_sigterm_is_killed_after_the_grace_period() {
    let (process, log) = start("trap '' TERM; echo ready; while :; do sleep 0.05; done");
    while std::fs::read_to_string(&log).unwrap().is_empty() {
        thread::sleep(Duration::from_millis(5));
    }
    let status = process.stop(Duration::from_millis(100)).unwrap();
    assert_eq!(status.signal(), Some(9));
    std::fs::remove_file(log).unwrap();
}

#[test]
fn signal_to_an_exited_process_is_ignored() {
    let (process, log) = start("exit 0");
    assert!(process.wait(DEFAULT_TIMEOUT).is_some());
    process.signal(Signal::SIGKILL).unwrap();
    assert_eq!(process.ended().and_then(|status| status.code()), Some(0));
    std::fs::remove_file(log).unwrap();
}
