//! Tests the rules on their own, and the proxy between a real TLS client and a plain HTTP server.

use super::*;
use crate::system::scratch::Scratch;
use std::path::PathBuf;
use std::process::Command;

use axum::Router;
use axum::routing::any;
use jiff::Timestamp;

#[test]
fn rule_forwards_the_first_matches_and_faults_the_rest() {
    let mut rules = Rules::default();
    rules.arm(2, Fault::Hang, Box::new(is_write));
    let outcomes: Vec<_> = [
        ("PATCH", "/api/v1/a"),
        ("GET", "/api/v1/a"),
        ("POST", "/api/v1/b"),
        ("PATCH", "/api/v1/a?dryRun=All"),
        ("DELETE", "/api/v1/c"),
        ("GET", "/api/v1/c"),
        ("PUT", "/api/v1/d"),
    ]
    .map(|(method, path)| rules.decide(request(method, path)))
    .into();
    let (passed, faulted) = (Outcome::Passed, Outcome::Faulted(Fault::Hang));
    assert_eq!(outcomes, [passed, passed, passed, passed, faulted, passed, faulted]);
    assert_eq!((rules.faults(), rules.left(), rules.requests().len()), (2, 0, 7));
    rules.disarm();
    assert_eq!(rules.decide(request("PUT", "/api/v1/d")), passed);
}

#[test]
fn reads_dry_runs_reviews_and_leases_are_not_writes() {
    for (method, path, wanted) in [
        ("PATCH", "/apis/lbstack.dev/v1alpha1/namespaces/x/speakers/a/status", true),
        ("GET", "/api/v1/services?watch=true", false),
        ("PATCH", "/api/v1/x?fieldManager=y&dryRun=All", false),
        ("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", false),
        ("PUT", "/apis/coordination.k8s.io/v1/namespaces/x/leases/lbstack-operator", false),
    ] {
        assert_eq!(is_write(&request(method, path)), wanted, "{method} {path}");
    }
}

#[test]
fn proxy_forwards_method_path_token_and_body_over_http1_and_http2() {
    let fixture = Fixture::new("pass");
    for version in ["--http1.1", "--http2"] {
        let answer =
            fixture.curl(&[version, "-X", "PATCH", "-d", "body", "-H", "Authorization: Bearer token"], "/a/b?c=d");
        assert_eq!(answer.unwrap(), "PATCH /a/b?c=d Bearer token body", "{version}");
    }
    let requests = fixture.proxy.requests();
    assert_eq!(requests.len(), 2);
    assert_eq!((requests[0].method.as_str(), requests[0].path.as_str()), ("PATCH", "/a/b?c=d"));
    assert!(requests[0].agent.starts_with("curl/"), "{requests:?}");
}

#[test]
fn only_delayed_requests_and_lost_responses_reach_the_server() {
    let fixture = Fixture::new("faults");
    fixture.proxy.after(1, Fault::Refuse, |request| request.method == "POST");
    assert!(fixture.curl(&["-X", "POST", "-d", ""], "/first").is_ok());
    let refused = fixture.curl(&["-X", "POST", "-d", ""], "/second").unwrap_err();
    assert!(refused.contains("503"), "{refused}");
    assert!(fixture.curl(&[], "/read").is_ok());
    fixture.proxy.wait_for_fault(Duration::from_secs(10)).unwrap();

    fixture.proxy.after(0, Fault::LoseAnswer, |_| true);
    assert!(fixture.curl(&[], "/lost").is_err());
    fixture.proxy.after(0, Fault::Cut, |_| true);
    assert!(fixture.curl(&[], "/cut").is_err());
    fixture.proxy.after(0, Fault::Hang, |_| true);
    let hung = fixture.curl(&["--max-time", "1"], "/hung").unwrap_err();
    assert!(hung.contains("timed out"), "{hung}");
    fixture.proxy.after(0, Fault::Delay(Duration::from_millis(10)), |_| true);
    assert!(fixture.curl(&[], "/late").is_ok());
    fixture.proxy.clear();
    assert!(fixture.curl(&[], "/last").is_ok());
    assert_eq!(fixture.reached(), ["/first", "/read", "/lost", "/late", "/last"]);
}

#[test]
fn timeout_error_reports_how_many_requests_are_missing() {
    let fixture = Fixture::new("missing");
    fixture.proxy.after(3, Fault::Cut, |_| true);
    fixture.curl(&[], "/one").unwrap();
    let error = format!("{:#}", fixture.proxy.wait_for_fault(Duration::ZERO).unwrap_err());
    assert!(error.contains("2 more matching requests may pass"), "{error}");
}

/// An upstream server behind the proxy, with `curl` as the client.
struct Fixture {
    proxy: FaultProxy,
    authority: PathBuf,
    _directory: Scratch,
    reached: Arc<Mutex<Vec<String>>>,
    _server: Background,
}

impl Fixture {
    fn new(name: &str) -> Self {
        let directory = Scratch::new(&format!("proxy-{name}"));
        let authority = Authority::create(&directory).unwrap();
        let reached = Arc::new(Mutex::new(Vec::new()));
        let server = Background::start("upstream").unwrap();
        let listener = server.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let upstream = format!("http://{}", listener.local_addr().unwrap());
        let router = Router::new().fallback(any(echo)).with_state(Arc::clone(&reached));
        server.spawn(async move { axum::serve(listener, router).await.unwrap() });
        let proxy = FaultProxy::start("127.0.0.1:0".parse().unwrap(), &authority, &upstream).unwrap();
        Fixture { proxy, authority: authority.certificate(), _directory: directory, reached, _server: server }
    }

    fn curl(&self, arguments: &[&str], path: &str) -> Result<String, String> {
        let output = Command::new("curl")
            .args(["--silent", "--show-error", "--fail", "--noproxy", "*", "--cacert"])
            .arg(&self.authority)
            .args(arguments)
            .arg(format!("https://{}{path}", self.proxy.address()))
            .output()
            .unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    fn reached(&self) -> Vec<String> {
        self.reached.lock().unwrap().clone()
    }
}

async fn echo(
    axum::extract::State(reached): axum::extract::State<Arc<Mutex<Vec<String>>>>,
    request: axum::extract::Request,
) -> String {
    let (head, body) = request.into_parts();
    let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
    reached.lock().unwrap().push(head.uri.path().to_owned());
    let token = head.headers.get("authorization").map(|token| token.to_str().unwrap()).unwrap_or_default();
    format!("{} {} {token} {}", head.method, head.uri, String::from_utf8_lossy(&body))
}

fn request(method: &str, path: &str) -> ProxiedRequest {
    ProxiedRequest {
        at: Timestamp::UNIX_EPOCH,
        method: method.into(),
        path: path.into(),
        agent: String::new(),
        outcome: Outcome::Passed,
    }
}
