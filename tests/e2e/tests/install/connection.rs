//! The command line reaches a real API server in the ways that kubectl does.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc;
use std::thread;

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::system::command;

pub(crate) const TESTS: &[(&str, Test)] = &[("long::version_1_certificate_and_https_proxy_work", connect)];

/// Issues a certificate as MicroK8s does. Without extensions, OpenSSL 3.0 writes version 1.
const ISSUE: &str = "openssl req -new -newkey rsa:2048 -nodes -keyout v1.key -subj /O=system:masters/CN=admin \
    | openssl x509 -req -CA ca.crt -CAkey ca.key -out v1.crt; openssl x509 -in v1.crt -text";

fn connect(lab: &Lab) -> Result<()> {
    let (kubeconfig, authority) =
        (lab.site().identity("v1", "admin", "system:masters")?, lab.site().authority.certificate());
    let issued = command::output(lab.command("sh").args(["-ec", ISSUE]).current_dir(authority.with_file_name("")))?;
    ensure!(issued.contains("Version: 1"), "{issued}");
    ensure!(
        std::fs::read_to_string(&kubeconfig)?.contains("v1.crt"),
        "the kubeconfig does not use the new certificate"
    );

    let (listener, (sender, tunnels)) = (TcpListener::bind("127.0.0.1:0")?, mpsc::channel());
    let proxy = format!("http://{}", listener.local_addr()?);
    thread::spawn(move || listener.incoming().flatten().try_for_each(|client| sender.send(tunnel(client).is_ok())));
    for (no_proxy, is_proxied) in [("0.0.0.0/0", false), ("example.com", true)] {
        let mut init = lab.command("lbstack");
        init.arg("init").env("KUBECONFIG", &kubeconfig).env("HTTPS_PROXY", &proxy).env("NO_PROXY", no_proxy);
        let stack = command::output(&mut init)?;
        ensure!(stack.contains("192.168.33."), "{stack}");
        ensure!(tunnels.try_recv().is_ok() == is_proxied, "NO_PROXY={no_proxy} was not obeyed");
    }
    Ok(())
}

/// Serves one CONNECT request.
fn tunnel(mut client: TcpStream) -> Result<()> {
    let head: String = BufReader::new(&client).lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
    let server = TcpStream::connect(head.split(' ').nth(1).context("no request")?)?;
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    for (mut from, mut to) in [(client.try_clone()?, server.try_clone()?), (server, client)] {
        thread::spawn(move || io::copy(&mut from, &mut to));
    }
    Ok(())
}
