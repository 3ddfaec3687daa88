use super::*;
use crate::stub::{self, Answer};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::time::timeout;

#[tokio::test]
async fn a_namespace_that_does_not_exist_is_named_with_the_command_that_makes_it() {
    let client = stub::client(|_, path, _| if path == "/version" { version("36") } else { stub::failure(404) });
    let error = check(&client, "alone").await.unwrap_err().to_string();
    assert!(error.contains("kubectl create namespace alone") && error.contains("POD_NAMESPACE"), "{error}");
}

#[tokio::test]
async fn the_operator_starts_without_permission_to_read_namespaces() {
    let client = stub::client(|_, path, _| if path == "/version" { version("36") } else { stub::failure(403) });
    check(&client, "alone").await.unwrap();
}

#[tokio::test]
async fn a_kubernetes_that_is_too_old_is_refused_by_its_version() {
    let client = stub::client(|_, _, _| version("31"));
    let error = check(&client, "alone").await.unwrap_err().to_string();
    assert!(error.contains("v1.31.0") && error.contains("1.32"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn an_api_server_that_is_busy_or_still_starting_is_asked_until_it_answers() {
    let mut busy = vec![500, 503, 429];
    let client = stub::client(move |_, path, _| match busy.pop() {
        Some(code) => stub::failure(code),
        None if path == "/version" => version("36"),
        None => stub::failure(403),
    });
    check(&client, "alone").await.unwrap();
}

#[tokio::test]
async fn startup_waits_for_an_unreachable_api_server() {
    let nobody = kube::Config::new("http://127.0.0.1:1".parse().unwrap());
    let client = kube::Client::try_from(nobody).unwrap();
    assert!(timeout(POLL_PERIOD / 2, check(&client, "alone")).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn the_crd_of_the_stack_is_waited_for_until_somebody_applies_it() {
    let is_there = Arc::new(AtomicBool::new(false));
    let applied = is_there.clone();
    let client = stub::client(move |_, path, _| {
        assert!(path.ends_with("/customresourcedefinitions/loadbalancerstacks.lbstack.dev"), "{path}");
        if is_there.load(Ordering::Relaxed) {
            Some((200, json!({"metadata": {"name": "x"}})))
        } else {
            stub::failure(404)
        }
    });
    assert!(timeout(POLL_PERIOD * 5, stack_crd(&client)).await.is_err());
    applied.store(true, Ordering::Relaxed);
    timeout(POLL_PERIOD * 2, stack_crd(&client)).await.unwrap();
}

#[test]
fn the_file_in_the_crd_hint_exists() {
    let file = APPLY_STACK_CRD.rsplit(' ').next().unwrap();
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(file);
    assert!(path.is_file(), "{}", path.display());
}

fn version(minor: &str) -> Answer {
    let text = format!("v1.{minor}.0");
    let unknown = "";
    Some((
        200,
        json!({
            "major": "1", "minor": minor, "gitVersion": text, "gitCommit": unknown, "gitTreeState": unknown, "buildDate": unknown,
            "goVersion": unknown, "compiler": unknown, "platform": unknown,
        }),
    ))
}
