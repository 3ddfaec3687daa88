//! Serves `git http-backend` over HTTP, with one CGI process (RFC 3875) per request.
//!
//! Requests and responses are buffered completely, which rules out deadlocks. The lab's repositories are small.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{Request, State};
use axum::http::{Response, StatusCode, header, request};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

/// [`super::USER`] and [`super::PASSWORD`] as a client sends them (RFC 7617).
const LOGIN: &str = "Basic cGxhdGZvcm06Z2l0LXBhc3N3b3Jk";

/// The directory of the repositories, and the CGI program that serves them.
#[derive(Clone)]
pub(super) struct Root {
    directory: PathBuf,
    program: PathBuf,
}

impl Root {
    /// Finds git's own `http-backend`.
    pub(super) fn new(directory: &Path) -> Result<Self> {
        let programs = super::git(directory, &["--exec-path"])?;
        let program = Path::new(programs.trim()).join("git-http-backend");
        ensure!(program.exists(), "{} is missing: install git with its HTTP server part", program.display());
        Ok(Root { directory: directory.to_owned(), program })
    }
}

/// Answers one request.
pub(super) async fn serve(State(root): State<Root>, request: Request) -> Response<Body> {
    let (head, body) = request.into_parts();
    match run(&root, &head, body).await {
        Ok(response) => response,
        Err(error) => {
            tracing::error!(error = format!("{error:#}"), uri = %head.uri, "git request failed");
            let mut response = Response::new(Body::from(format!("{error:#}\n")));
            *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
            response
        }
    }
}

async fn run(root: &Root, head: &request::Parts, body: Body) -> Result<Response<Body>> {
    let body = to_bytes(body, usize::MAX).await.context("reading the request")?;
    let header = |name| head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if header(header::AUTHORIZATION.as_str()) != LOGIN {
        let refusal = Response::builder().status(StatusCode::UNAUTHORIZED);
        return Ok(refusal.header(header::WWW_AUTHENTICATE, "Basic realm=\"git\"").body(Body::empty())?);
    }
    let mut child = Command::new(&root.program)
        .env("GIT_PROJECT_ROOT", &root.directory)
        .env("GIT_HTTP_EXPORT_ALL", "1")
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .env("GIT_CONFIG_NOSYSTEM", "1")
        .env("REQUEST_METHOD", head.method.as_str())
        .env("PATH_INFO", head.uri.path())
        .env("QUERY_STRING", head.uri.query().unwrap_or_default())
        .env("CONTENT_TYPE", header(header::CONTENT_TYPE.as_str()))
        .env("CONTENT_LENGTH", body.len().to_string())
        .env("HTTP_CONTENT_ENCODING", header(header::CONTENT_ENCODING.as_str()))
        .env("GIT_PROTOCOL", header("git-protocol"))
        .env("REMOTE_USER", "lab")
        .env("REMOTE_ADDR", "127.0.0.1")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .with_context(|| format!("starting {}", root.program.display()))?;
    let mut stdin = child.stdin.take().context("the CGI program has no input")?;
    // Write and read concurrently, because both the request and the response can exceed a pipe's buffer.
    let (_, output) = tokio::join!(async move { stdin.write_all(&body).await }, child.wait_with_output());
    respond(&output.context("reading the CGI program's answer")?.stdout)
}

/// Parses a CGI response (RFC 3875 §6): header lines, an empty line and the body. The header `Status` sets the status
/// code.
pub(super) fn respond(answer: &[u8]) -> Result<Response<Body>> {
    let end = answer.windows(4).position(|window| window == b"\r\n\r\n").context("the CGI answer has no header")?;
    let head = std::str::from_utf8(&answer[..end]).context("the CGI header is not UTF-8")?;
    let mut response = Response::builder();
    for line in head.lines() {
        let (name, value) = line.split_once(": ").with_context(|| format!("CGI header line {line:?}"))?;
        response = if name.eq_ignore_ascii_case("status") {
            response.status(value.get(..3).unwrap_or(value))
        } else {
            response.header(name, value)
        };
    }
    response.body(Body::from(Bytes::copy_from_slice(&answer[end + 4..]))).context("invalid CGI header")
}
