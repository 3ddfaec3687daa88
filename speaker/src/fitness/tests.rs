use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;

#[tokio::test]
async fn port_of_the_agent_is_compared_with_those_of_other_nodes() {
    let nodes @ [booting, working, _] = [1, 2, 3].map(|last| IpAddr::from([127, 42, 40, last]));
    let listener = TcpListener::bind((working, 0)).await.unwrap();
    let ports = async |own, nodes: &[IpAddr]| {
        let ports = checks::agents(own, nodes, listener.local_addr().unwrap().port(), false).await;
        (ports.is_closed, ports.is_open_elsewhere)
    };
    assert_eq!(ports(booting, &nodes).await, (true, Some(true)));
    assert_eq!(ports(working, &nodes).await, (false, None));
    assert_eq!(ports(booting, &[booting, nodes[2]]).await, (true, Some(false)));
}

#[tokio::test]
async fn status_code_is_read_from_a_real_response() {
    assert_eq!(check_server_replying("HTTP/1.1 200 OK\r\n\r\n").await, Check::Good);
    assert_eq!(check_server_replying("HTTP/1.1 503 Service Unavailable\r\n\r\n").await, Check::Bad);
    assert_eq!(check_server_replying("HTTP/1.1 404 Not Found\r\n\r\n").await, Check::Unclear);
    assert_eq!(check_server_replying("nonsense").await, Check::Unclear);
}

#[tokio::test]
async fn closed_port_is_a_refusal() {
    let address = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
    assert_eq!(checks::proxy(address).await, Check::Refused);
}

async fn check_server_replying(text: &'static str) -> Check {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = [0; 256];
        let _length = stream.read(&mut request).await.unwrap();
        stream.write_all(text.as_bytes()).await.unwrap();
    });
    checks::proxy(address).await
}
