use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::WatchParams;
use kube::config::Kubeconfig;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::*;

/// A server that answers one request after a delay, and returns its request line.
async fn server(status: u16, delay: Duration) -> (Api<Service>, JoinHandle<String>) {
    server_behind(None, status, delay).await
}

/// The same as an endpoint of the `usual` address.
async fn server_behind(usual: Option<SocketAddr>, status: u16, delay: Duration) -> (Api<Service>, JoinHandle<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let own = listener.local_addr().unwrap();
    let (_, endpoints) = tokio::sync::watch::channel(Vec::from_iter(usual.and(Some(own))));
    let mut config = Config::new(format!("http://{}", usual.unwrap_or(own)).parse().unwrap());
    config.root_cert = Some(Vec::new());
    let serve = async move {
        loop {
            let (mut stream, mut line) = (BufReader::new(listener.accept().await.unwrap().0), String::new());
            // On a busy machine, the client opens further connections and closes them unused.
            if stream.read_line(&mut line).await.is_ok_and(|length| length > 0) {
                tokio::time::sleep(delay).await;
                let response = format!("HTTP/1.1 {status} X\r\ncontent-length: 2\r\n\r\n{{}}");
                stream.write_all(response.as_bytes()).await.unwrap();
                return line;
            }
        }
    };
    (Api::default_namespaced(with_endpoints(config, Timeouts::IN_CLUSTER, endpoints).unwrap()), tokio::spawn(serve))
}

#[tokio::test]
async fn endpoint_answers_when_the_usual_address_fails() {
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let (api, _server) = server_behind(closed.local_addr().ok(), 200, Duration::ZERO).await;
    assert_eq!(api.get("web").await.unwrap(), Service::default());
}

#[tokio::test]
async fn slow_server_is_not_given_up() {
    let (api, _server) = server(200, Timeouts::IN_CLUSTER.dead + KEEPALIVE).await;
    assert_eq!(api.get("web").await.unwrap(), Service::default());
}

#[tokio::test]
async fn unavailable_server_fails_the_request_without_a_retry() {
    let (api, _server) = server(503, Duration::ZERO).await;
    let error = api.get("web").await.unwrap_err();
    assert!(matches!(error, kube::Error::Api(_)), "a second request would be refused: {error:?}");
}

#[tokio::test]
async fn streaming_list_asks_for_the_latest_state() {
    let (api, server) = server(200, Duration::ZERO).await;
    let _events = api.watch(&WatchParams::streaming_lists(), "0").await.unwrap();
    let request = server.await.unwrap();
    assert!(request.contains("sendInitialEvents=true") && !request.contains("resourceVersion="), "{request}");
}

#[test]
fn kubeconfig_that_cannot_be_parsed_is_not_quoted() {
    let error = Kubeconfig::from_yaml("apiVersion: v1\nkind: Config\nusers: SECRET-TOKEN\n").unwrap_err();
    assert!(error.to_string().contains("SECRET-TOKEN"), "the parser quotes no longer: {error}");
    let message = redact(&error);
    assert!(!message.contains("SECRET-TOKEN") && message.contains("kubeconfig"), "{message}");
}
