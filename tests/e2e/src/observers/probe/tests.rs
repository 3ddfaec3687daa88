//! The probe's loop against servers on loopback.

use super::*;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::thread;

const EVERY: Duration = Duration::from_millis(10);

#[test]
fn each_attempt_uses_a_new_connection_and_identifies_the_pod() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || listener.incoming().for_each(|stream| answer(stream.unwrap())));
    let report = probed(&format!("http://{address}/"), Duration::from_millis(300));
    assert_eq!(report.failed(), 0, "{report}");
    assert!(report.attempts().len() >= 10, "{report}");
    assert_eq!(report.pods().get("web-1").copied(), Some(report.attempts().len()));
}

#[test]
fn attempts_continue_while_earlier_ones_hang() {
    // The kernel accepts connections into the backlog, and nothing responds.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let report = probed(&format!("http://{}/", listener.local_addr().unwrap()), Duration::from_millis(300));
    assert!(report.attempts().len() >= 10, "{report}");
    assert_eq!(report.failures(), [(Failure::TimedOut, report.attempts().len())].into());
}

#[test]
fn page_slower_than_the_connect_timeout_succeeds() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for stream in listener.incoming() {
            thread::spawn(move || {
                thread::sleep(CONNECT_TIMEOUT);
                answer(stream.unwrap());
            });
        }
    });
    let report = probed(&format!("http://{address}/"), Duration::from_millis(50));
    assert_eq!(report.failed(), 0, "{report}");
    assert!(report.slowest() >= CONNECT_TIMEOUT, "{report}");
}

#[test]
fn closed_port_causes_an_outage_until_the_end() {
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let report = probed(&format!("http://{address}/"), Duration::from_millis(50));
    assert!(report.failures().contains_key(&Failure::Refused), "{report}");
    assert!(!report.outages()[0].ended, "{report}");
}

#[test]
fn error_names_an_unsupported_url() {
    for url in ["https://127.0.0.1/", "http://name.example/", "/path", "http://[::1"] {
        let error = format!("{:#}", Target::parse(url).err().unwrap());
        assert!(error.contains(url), "{error}");
    }
    let target = Target::parse("http://[fd00:33::50]:8080/api?x=1").unwrap();
    assert_eq!(target.address, "[fd00:33::50]:8080".parse().unwrap());
    assert!(target.request.starts_with("GET /api?x=1 HTTP/1.1\r\nHost: [fd00:33::50]\r\n"), "{}", target.request);
}

fn probed(url: &str, length: Duration) -> Report {
    let target = Arc::new(Target::parse(url).unwrap());
    let (stop, stopped) = oneshot::channel();
    let thread = thread::spawn(move || run(target, EVERY, (stopped, Arc::default())).unwrap());
    thread::sleep(length);
    drop(stop);
    thread.join().unwrap()
}

fn answer(mut stream: std::net::TcpStream) {
    let mut request = [0; 512];
    let length = stream.read(&mut request).unwrap();
    assert!(request[..length].ends_with(b"\r\n\r\n"));
    let body = r#"{"hostname": "web-1"}"#;
    write!(stream, "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
}
