use std::{io, net::SocketAddr, time::Duration};

use axum::extract::ConnectInfo;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::mpsc,
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use super::{BindError, Endpoints, Router, bind, bind_when_free, bounded, routing, serve, without_ipv6};
use crate::{
    health::{Health, Readiness},
    metrics::Metrics,
};

#[tokio::test]
async fn readyz_names_missing_parts_until_ready() {
    let (readiness, [watches]) = Readiness::of(["watches"]);
    let server = start(Health::new(readiness), Router::new()).await;
    let (head, body) = get(server, "/readyz").await;
    assert!(head.starts_with("HTTP/1.1 503"), "{head}");
    assert_eq!(body, "waiting for: watches\n");
    watches.set();
    let (head, body) = get(server, "/readyz").await;
    assert!(head.starts_with("HTTP/1.1 200"), "{head}");
    assert_eq!(body, "ok\n");
}

#[tokio::test]
async fn healthz_names_an_expired_watchdog() {
    let health = Health::new(Readiness::of([]).0);
    let _stuck = health.liveness.watchdog("announcer", Duration::ZERO);
    let server = start(health, Router::new()).await;
    tokio::time::sleep(Duration::from_millis(5)).await;
    let (head, body) = get(server, "/healthz").await;
    assert!(head.starts_with("HTTP/1.1 503"), "{head}");
    assert_eq!(body, "silent: announcer\n");
}

#[tokio::test]
async fn metrics_are_openmetrics_text_and_a_component_may_add_routes() {
    let routes = Router::new().route("/withheld", routing::get(async || "none"));
    let server = start(Health::new(Readiness::of([]).0), routes).await;
    let (head, body) = get(server, "/metrics").await;
    assert!(head.contains("application/openmetrics-text"), "{head}");
    assert!(body.contains("lbstack_build_info{component=\"operator\""), "{body}");
    assert_eq!(get(server, "/withheld").await.1, "none");
}

#[tokio::test]
async fn a_route_learns_the_address_of_its_client() {
    let client = async |ConnectInfo(client): ConnectInfo<SocketAddr>| client.ip().to_string();
    let server = start(Health::new(Readiness::of([]).0), Router::new().route("/client", routing::get(client))).await;
    assert_eq!(get(server, "/client").await.1, "127.0.0.1");
}

#[tokio::test]
async fn a_taken_port_is_named_with_the_setting_that_moves_it() {
    let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = other.local_addr().unwrap();
    let error = bind(address, "spec.speakers.ports.metrics").await.unwrap_err();
    assert!(matches!(error, BindError::Taken { .. }), "{error:?}");
    let message = error.to_string();
    assert!(message.contains(&address.to_string()) && message.contains("spec.speakers.ports.metrics"), "{message}");
}

#[test]
fn wildcard_address_falls_back_to_ipv4_without_ipv6() {
    let no_ipv6 = io::Error::from_raw_os_error(97);
    let taken = io::Error::from(io::ErrorKind::AddrInUse);
    assert_eq!(without_ipv6("[::]:8080".parse().unwrap(), &no_ipv6), Some("0.0.0.0:8080".parse().unwrap()));
    assert_eq!(without_ipv6("[::1]:8080".parse().unwrap(), &no_ipv6), None);
    assert_eq!(without_ipv6("0.0.0.0:8080".parse().unwrap(), &no_ipv6), None);
    assert_eq!(without_ipv6("[::]:8080".parse().unwrap(), &taken), None);
}

#[tokio::test]
async fn an_address_of_another_machine_is_not_called_taken() {
    // TEST-NET-1 (RFC 5737): no machine has it.
    let error = bind("192.0.2.1:8080".parse().unwrap(), "--listen").await.unwrap_err();
    assert!(matches!(error, BindError::Refused { .. }), "{error:?}");
}

#[tokio::test]
async fn port_is_bound_once_the_old_pod_releases_it() {
    let predecessor = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = predecessor.local_addr().unwrap();
    let (errors, mut reported) = mpsc::unbounded_channel();
    let waiting = tokio::spawn(async move {
        let report = move |error| errors.send(error).unwrap();
        bind_when_free(address, "--listen", &CancellationToken::new(), report).await
    });
    assert!(matches!(reported.recv().await, Some(BindError::Taken { .. })));
    drop(predecessor);
    let listener = timeout(Duration::from_secs(30), waiting).await.unwrap().unwrap().unwrap();
    assert_eq!(listener.local_addr().unwrap(), address);
}

#[tokio::test]
async fn stopping_ends_the_wait_for_a_port() {
    let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stop = CancellationToken::new();
    stop.cancel();
    assert!(bind_when_free(other.local_addr().unwrap(), "--listen", &stop, |_| {}).await.is_none());
}

#[tokio::test]
async fn an_idle_client_does_not_keep_the_server_from_stopping() {
    let listener = bind("127.0.0.1:0".parse().unwrap(), "--listen").await.unwrap();
    let address = listener.local_addr().unwrap();
    let stop = CancellationToken::new();
    let endpoints = Endpoints::new(Metrics::new("operator"), Health::new(Readiness::of([]).0));
    let server = tokio::spawn(serve(listener, endpoints, stop.clone()));
    let mut idle = TcpStream::connect(address).await.unwrap();
    idle.write_all(b"GET /metrics HTTP/1.1\r\n").await.unwrap();
    stop.cancel();
    timeout(Duration::from_secs(30), server).await.unwrap().unwrap().unwrap();
}

#[tokio::test]
async fn idle_connections_do_not_block_requests_and_the_oldest_is_evicted() {
    let server = start(Health::new(Readiness::of([]).0), Router::new()).await;
    let mut idle = Vec::new();
    for _ in 0..bounded::MAX_CONNECTIONS + 8 {
        idle.push(TcpStream::connect(server).await.unwrap());
    }
    let (head, _) = timeout(Duration::from_secs(30), get(server, "/healthz")).await.unwrap();
    assert!(head.starts_with("HTTP/1.1 200"), "{head}");
    let ended = timeout(Duration::from_secs(30), idle[0].read(&mut [0])).await.unwrap();
    assert_eq!(ended.unwrap(), 0);
    assert!(
        timeout(Duration::from_millis(100), idle.last_mut().unwrap().read(&mut [0])).await.is_err(),
        "it has its place"
    );
}

async fn start(health: Health, routes: Router) -> SocketAddr {
    let listener = bind("127.0.0.1:0".parse().unwrap(), "--listen").await.unwrap();
    let address = listener.local_addr().unwrap();
    let endpoints = Endpoints::new(Metrics::new("operator"), health).with(routes);
    tokio::spawn(serve(listener, endpoints, CancellationToken::new()));
    address
}

async fn get(server: SocketAddr, path: &str) -> (String, String) {
    let mut stream = TcpStream::connect(server).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}

#[tokio::test]
async fn a_port_for_probes_serves_no_metrics() {
    let listener = bind("127.0.0.1:0".parse().unwrap(), "--listen").await.unwrap();
    let server = listener.local_addr().unwrap();
    tokio::spawn(serve(listener, Endpoints::probes(Health::new(Readiness::of([]).0)), CancellationToken::new()));
    assert_eq!(get(server, "/readyz").await.1, "ok\n");
    assert!(get(server, "/metrics").await.0.starts_with("HTTP/1.1 404"));
}
