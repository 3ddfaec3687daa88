//! Tests the server with the real git client, and the parser of CGI responses.

use super::*;
use crate::system::scratch::Scratch;
use axum::http::StatusCode;

#[test]
fn pushed_commit_appears_in_a_shallow_clone() {
    let directory = Scratch::new("git-push");
    let server = GitServer::start(&directory, local()).unwrap();
    let first = server.commit("Add the stack", &[("clusters/lab/stack.yaml", Some("a: 1\n"))]).unwrap();
    let second = server.commit("Widen it", &[("clusters/lab/stack.yaml", Some("a: 2\n"))]).unwrap();
    assert_ne!(first, second);
    assert_eq!(server.head().unwrap(), second);
    git(&directory, &["clone", "--quiet", "--depth", "1", &server.url_with_login(), "copy"]).unwrap();
    let copy = directory.join("copy");
    assert_eq!(std::fs::read_to_string(copy.join("clusters/lab/stack.yaml")).unwrap(), "a: 2\n");
    assert_eq!(git(&copy, &["rev-parse", "HEAD"]).unwrap().trim(), second);
}

#[test]
fn clone_without_the_login_is_refused() {
    let directory = Scratch::new("git-private");
    let server = GitServer::start(&directory, local()).unwrap();
    let error = format!("{:#}", git(&directory, &["clone", &server.url(), "copy"]).unwrap_err());
    assert!(error.contains("could not read Username"), "{error}");
}

#[test]
fn plain_commit_and_push_work_without_configuration() {
    let directory = Scratch::new("git-plain-push");
    let server = GitServer::start(&directory, local()).unwrap();
    server.commit("Add", &[("a.yaml", Some("a: 1\n"))]).unwrap();
    std::fs::write(server.clone_directory().join("a.yaml"), "a: 2\n").unwrap();
    for arguments in [["commit", "--quiet", "--all", "--message=Change"].as_slice(), &["push", "--quiet"]] {
        let mut command = Command::new("git");
        command.current_dir(server.clone_directory()).args(arguments);
        // Keep only PATH. There is no git configuration, and the proxy is unreachable.
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", directory.as_os_str());
        command.env("GIT_CONFIG_NOSYSTEM", "1").env("http_proxy", "http://127.0.0.1:9");
        let output = command.output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    }
    git(&directory, &["clone", "--quiet", &server.url_with_login(), "copy"]).unwrap();
    assert_eq!(std::fs::read_to_string(directory.join("copy/a.yaml")).unwrap(), "a: 2\n");
}

#[test]
fn revert_restores_a_deleted_directory() {
    let directory = Scratch::new("git-revert");
    let server = GitServer::start(&directory, local()).unwrap();
    server.commit("Add", &[("lab/a.yaml", Some("a\n")), ("lab/b.yaml", Some("b\n")), ("c.yaml", Some("c\n"))]).unwrap();
    let deletion = server.commit("Delete", &[("lab", None)]).unwrap();
    assert!(!server.clone_directory().join("lab").exists());
    let revert = server.revert(&deletion).unwrap();
    assert_ne!(revert, deletion);
    assert_eq!(std::fs::read_to_string(server.clone_directory().join("lab/b.yaml")).unwrap(), "b\n");
}

#[test]
fn push_larger_than_a_pipe_buffer_succeeds() {
    let directory = Scratch::new("git-large");
    let server = GitServer::start(&directory, local()).unwrap();
    let mut state = 1_u32;
    let noise: String = std::iter::repeat_with(|| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        char::from(b'a' + (state >> 24) as u8 % 26)
    })
    .take(4 << 20)
    .collect();
    server.commit("Add noise", &[("noise", Some(&noise))]).unwrap();
    git(&directory, &["clone", "--quiet", &server.url_with_login(), "copy"]).unwrap();
    assert!(std::fs::read_to_string(directory.join("copy/noise")).unwrap() == noise, "the clone has different content");
}

#[test]
fn path_outside_the_repository_and_empty_commit_are_errors() {
    let directory = Scratch::new("git-errors");
    let server = GitServer::start(&directory, local()).unwrap();
    for path in ["../outside", "/etc/outside"] {
        let error = format!("{:#}", server.commit("x", &[(path, Some(""))]).unwrap_err());
        assert!(error.contains(path) && error.contains("inside the repository"), "{error}");
    }
    server.commit("x", &[("a", Some("1"))]).unwrap();
    let error = format!("{:#}", server.commit("x", &[("a", Some("1"))]).unwrap_err());
    assert!(error.contains("git commit"), "{error}");
}

#[test]
fn cgi_response_is_parsed_or_rejected() {
    let response = backend::respond(b"Status: 404 Not Found\r\nContent-Type: text/plain\r\n\r\nno\r\n\r\n").unwrap();
    assert_eq!(response.status(), StatusCode::NOT_FOUND);
    assert_eq!(response.headers()["content-type"], "text/plain");
    let plain = backend::respond(b"Content-Type: text/plain\r\n\r\n").unwrap();
    assert_eq!(plain.status(), StatusCode::OK);
    for broken in [b"".as_slice(), b"Content-Type: text/plain", b"no colon\r\n\r\n", b"Status: none\r\n\r\n"] {
        assert!(backend::respond(broken).is_err(), "{}", String::from_utf8_lossy(broken));
    }
}

fn local() -> SocketAddr {
    "127.0.0.1:0".parse().unwrap()
}
