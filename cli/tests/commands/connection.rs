//! The commands find and reach a cluster as kubectl does.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;

use super::*;
use crate::layouts::with_stack;

fn plan_with(clone: &Checkout, variables: &[(&str, &str)]) -> Run {
    let mut command = Command::new(env!("CARGO_BIN_EXE_lbstack"));
    Run::of(command.arg("plan").env_clear().envs(variables.iter().copied()).current_dir(&clone.0))
}

#[test]
fn missing_file_in_kubeconfig_is_skipped_and_no_cluster_is_passed_over_silently() {
    let clone = with_stack(&[]);
    let url = api_server::start(&clone);
    let run = plan_with(&clone, &[("KUBECONFIG", "absent::kubeconfig"), ("HTTPS_PROXY", "http://127.0.0.1:1")]);
    assert!(run.text.contains(&format!("Services are from the cluster at {url}")), "{}", run.text);
    plan_with(&clone, &[("KUBECONFIG", "absent")]).expect(0, &["No cluster was read"]);
    plan_with(&clone, &[("KUBECONFIG", "lb:kubeconfig")]).expect(1, &["cannot use the kubeconfig"]);
}

#[test]
fn https_proxy_gets_the_request_with_its_credentials() {
    let (clone, listener) = (with_stack(&[]), TcpListener::bind("127.0.0.1:0").unwrap());
    let url = format!("http://user:hidden@{}", listener.local_addr().unwrap());
    let proxy = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let head: Vec<_> =
            BufReader::new(&stream).lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
        write!(stream, "HTTP/1.1 403 Forbidden\r\n\r\n").unwrap();
        head.join("\n")
    });
    let cluster = "{server: 'https://api.test:6443', insecure-skip-tls-verify: true}";
    clone.write("config", &format!("{{current-context: a, contexts: [{{name: a, context: {{cluster: a}}}}], clusters: [{{name: a, cluster: {cluster}}}]}}"));
    plan_with(&clone, &[("KUBECONFIG", "config"), ("HTTPS_PROXY", &url)])
        .expect(1, &["the proxy", "--offline"])
        .hides("hidden");
    let head = proxy.join().unwrap();
    assert!(head.starts_with("CONNECT api.test:6443") && head.contains("Basic dXNlcjpoaWRkZW4="), "{head}");
}
