//! A stand-in for an API server, on the loopback interface. It serves what release 0.9.0 stored.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use serde_json::json;

use super::*;

/// Starts the server, writes the file `kubeconfig` for it, and returns its URL.
pub(crate) fn start(checkout: &Checkout) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let kubeconfig = json!({
        "current-context": "lab",
        "contexts": [{"name": "lab", "context": {"cluster": "lab"}}],
        "clusters": [{"name": "lab", "cluster": {"server": url}}],
    });
    checkout.write("kubeconfig", &kubeconfig.to_string());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let path = head[0].split([' ', '?']).nth(1).unwrap();
            let found = answer(path.rsplit('/').next().unwrap());
            let (code, body) = found.map_or((404, json!({"code": 404})), |body| (200, body));
            write!(stream, "HTTP/1.1 {code} -\r\nConnection: close\r\n\r\n{body}").unwrap();
        }
    });
    url
}

/// The object or list whose path ends in `name`.
fn answer(name: &str) -> Option<Value> {
    let stored = |name: &str| -> Value {
        serde_json::from_str(&read(format!("tests/fixtures/releases/0.9.0/{name}.json"))).unwrap()
    };
    Some(match name {
        "version" => json!({"major": "1", "minor": "34", "gitVersion": "v1.34.3"}),
        "nodes" => json!({"kind": "NodeList", "metadata": {}, "items": [{"metadata": {"name": "a"}}]}),
        "lbstack-configuration" => stored("configuration"),
        "lbstack-history" => stored("history"),
        "lbstack-ledger" => stored("ledger"),
        "loadbalancerstacks" => json!({"kind": "LoadBalancerStackList", "metadata": {}, "items": [stored("stack")]}),
        "speakers" | "endpointslices" => stored(name),
        "services" => {
            let mut list = stored(name);
            let waiting = json!({"metadata": {"name": "new", "namespace": "shop"}, "spec": {"type": "LoadBalancer"}});
            list["items"].as_array_mut().unwrap().push(waiting);
            list
        }
        _ => return None,
    })
}
