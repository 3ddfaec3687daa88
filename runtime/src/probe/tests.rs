use std::{
    env, fs,
    path::{Path, PathBuf},
    process,
    time::Duration,
};

use tokio_util::sync::CancellationToken;

use super::{Answer, Check, ProbeError, ask, ask_after_startup, listen, serve};
use crate::health::{Health, Readiness};

#[tokio::test]
async fn ready_is_refused_with_the_missing_parts_until_they_are_set() {
    let socket = Socket::new("ready");
    let (readiness, [watches]) = Readiness::of(["watches"]);
    tokio::spawn(serve(listen(&socket.0).unwrap(), Health::new(readiness), CancellationToken::new()));
    assert_eq!(asked(&socket.0, Check::Ready).await.unwrap(), Answer::No("waiting for watches".into()));
    watches.set();
    assert_eq!(asked(&socket.0, Check::Ready).await.unwrap(), Answer::Yes);
}

#[tokio::test]
async fn probe_waits_for_a_starting_process_but_not_for_a_stuck_one() {
    let socket = Socket::new("starting");
    let probe = || {
        let path = socket.0.clone();
        tokio::task::spawn_blocking(move || ask_after_startup(&path, Check::Ready).unwrap())
    };
    let start = || {
        let (readiness, [watches]) = Readiness::of(["watches"]);
        tokio::spawn(serve(listen(&socket.0).unwrap(), Health::new(readiness), CancellationToken::new()));
        watches
    };
    let early = probe();
    tokio::time::sleep(Duration::from_millis(50)).await;
    let watches = start();
    tokio::time::sleep(Duration::from_millis(300)).await;
    watches.set();
    assert_eq!(early.await.unwrap(), Answer::Yes);

    let _stuck = start();
    assert!(process::Command::new("touch").args(["-t", "200001010000"]).arg(&socket.0).status().unwrap().success());
    assert_eq!(probe().await.unwrap(), Answer::No("waiting for watches".into()));
}

#[tokio::test]
async fn live_ignores_readiness_and_names_an_expired_watchdog() {
    let socket = Socket::new("live");
    let (readiness, [_watches]) = Readiness::of(["watches"]);
    let health = Health::new(readiness);
    tokio::spawn(serve(listen(&socket.0).unwrap(), health.clone(), CancellationToken::new()));
    assert_eq!(asked(&socket.0, Check::Live).await.unwrap(), Answer::Yes);
    let _stuck = health.liveness.watchdog("announcer", Duration::ZERO);
    tokio::time::sleep(Duration::from_millis(5)).await;
    assert_eq!(asked(&socket.0, Check::Live).await.unwrap(), Answer::No("silent announcer".into()));
}

#[tokio::test]
async fn a_socket_left_by_a_former_process_is_replaced() {
    let socket = Socket::new("left");
    drop(listen(&socket.0).unwrap());
    assert!(socket.0.exists());
    tokio::spawn(serve(listen(&socket.0).unwrap(), Health::new(Readiness::of([]).0), CancellationToken::new()));
    assert_eq!(asked(&socket.0, Check::Ready).await.unwrap(), Answer::Yes);
}

#[tokio::test]
async fn a_client_that_goes_away_does_not_end_the_server() {
    let socket = Socket::new("away");
    tokio::spawn(serve(listen(&socket.0).unwrap(), Health::new(Readiness::of([]).0), CancellationToken::new()));
    drop(tokio::net::UnixStream::connect(&socket.0).await.unwrap());
    assert_eq!(asked(&socket.0, Check::Ready).await.unwrap(), Answer::Yes);
}

#[test]
fn a_process_that_is_not_running_is_an_error_that_names_the_socket() {
    let socket = Socket::new("absent");
    let error = ask(&socket.0, Check::Ready).unwrap_err();
    assert!(matches!(error, ProbeError::Ask { .. }), "{error:?}");
    assert!(error.to_string().contains(&socket.0.display().to_string()), "{error}");
}

#[tokio::test]
async fn a_missing_directory_is_an_error_that_names_the_flag() {
    let error = listen(Path::new("/nonexistent/probe.sock")).unwrap_err();
    assert!(error.to_string().contains("--probe-socket"), "{error}");
}

struct Socket(PathBuf);

impl Socket {
    fn new(name: &str) -> Self {
        Self(env::temp_dir().join(format!("lbstack-probe-{}-{name}.sock", process::id())))
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

async fn asked(path: &Path, check: Check) -> Result<Answer, ProbeError> {
    let path = path.to_owned();
    tokio::task::spawn_blocking(move || ask(&path, check)).await.unwrap()
}
