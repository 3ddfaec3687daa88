//! Audit lines as Kubernetes 1.36 writes them.

use super::*;
use crate::system::scratch::Scratch;

const OPERATOR: &str = "system:serviceaccount:lbstack-system:lbstack-operator";

#[test]
fn writes_since_skips_reads_dry_runs_and_other_users() {
    let lines = [
        event("get", "/api/v1/services", OPERATOR, "services", 200),
        event("patch", "/api/v1/namespaces/default/services/web/status?fieldManager=x", OPERATOR, "services", 200),
        event("patch", "/api/v1/namespaces/default/services/web?dryRun=All&force=true", OPERATOR, "services", 200),
        event("create", "/api/v1/namespaces/default/services", "admin", "services", 201),
    ];
    let log = log("writes", &lines);
    let writes = log.writes_since(Mark(0), |user| user == OPERATOR).unwrap();
    let found: Vec<_> = writes.iter().map(|entry| (entry.verb.as_str(), entry.object.as_str())).collect();
    assert_eq!(found, [("patch", "default/web")]);
    assert_eq!(writes[0].resource, "services.example/status");
}

#[test]
fn since_skips_requests_before_the_mark() {
    let first = event("create", "/a", OPERATOR, "services", 201);
    let log = log("mark", &[first]);
    let mark = log.mark().unwrap();
    assert_eq!(log.since(mark).unwrap(), []);
    let second = event("delete", "/b", OPERATOR, "services", 200);
    append(&log, &format!("{second}\n"));
    assert_eq!(log.since(mark).unwrap().iter().map(|entry| entry.verb.as_str()).collect::<Vec<_>>(), ["delete"]);
}

#[test]
fn since_skips_the_line_that_contains_the_mark() {
    let log = log("within", &[event("create", "/a", OPERATOR, "services", 201)]);
    append(&log, &format!("{}\n", event("delete", "/b", OPERATOR, "services", 200)));
    assert_eq!(log.since(Mark(10)).unwrap().len(), 1);
}

#[test]
fn between_returns_only_requests_between_the_marks() {
    let log = log("between", &[event("create", "/a", OPERATOR, "services", 201)]);
    let from = log.mark().unwrap();
    append(&log, &format!("{}\n", event("patch", "/b", OPERATOR, "services", 200)));
    let to = log.mark().unwrap();
    append(&log, &format!("{}\n", event("delete", "/c", OPERATOR, "services", 200)));
    let verbs: Vec<_> = log.between(from, to).unwrap().into_iter().map(|entry| entry.verb).collect();
    assert_eq!(verbs, ["patch"]);
}

#[test]
fn entry_displays_user_verb_object_and_code() {
    let entries = log("forbidden", &[event("list", "/a", OPERATOR, "nodes", 403)]).since(Mark(0)).unwrap();
    assert!(entries[0].to_string().ends_with("lbstack-operator: list nodes.example/status default/web -> 403"));
}

#[test]
fn entry_names_the_pod_of_its_token() {
    let bound = r#""groups":["g"],"extra":{"authentication.kubernetes.io/pod-name":["operator-x"],"other":["y"]}"#;
    let with_pod = event("list", "/a", OPERATOR, "nodes", 200).replace(r#""groups":["g"]"#, bound);
    let entries = log("pod", &[with_pod, event("list", "/a", "admin", "nodes", 200)]).since(Mark(0)).unwrap();
    assert_eq!((entries[0].pod.as_str(), entries[1].pod.as_str()), ("operator-x", ""));
    assert!(entries[0].to_string().contains("lbstack-operator in operator-x: list"), "{}", entries[0]);
}

#[test]
fn request_with_several_stages_counts_once() {
    let started = event("watch", "/a", OPERATOR, "services", 200).replace("ResponseComplete", "ResponseStarted");
    let complete = event("watch", "/a", OPERATOR, "services", 200);
    assert_eq!(log("stages", &[started, complete]).since(Mark(0)).unwrap().len(), 1);
}

#[test]
fn incomplete_last_line_is_skipped() {
    let log = log("half", &[event("get", "/a", OPERATOR, "services", 200)]);
    append(&log, "{\"kind\":\"Event\",\"sta");
    assert_eq!(log.since(Mark(0)).unwrap().len(), 1);
}

#[test]
fn rotated_log_error_names_the_flag() {
    let log = log("rotated", &[]);
    let error = format!("{:#}", log.since(Mark(1)).unwrap_err());
    assert!(error.contains("--audit-log-maxsize"), "{error}");
}

#[test]
fn non_resource_requests_and_leases_are_recognized() {
    let health = r#"{"stage":"ResponseComplete","requestURI":"/readyz?verbose","verb":"get","user":{"username":"admin"},"responseStatus":{"code":200},"requestReceivedTimestamp":"2026-01-02T03:04:05.000006Z"}"#;
    let entries = log("path", &[health.to_owned()]).since(Mark(0)).unwrap();
    assert_eq!((entries[0].resource.as_str(), entries[0].is_lease()), ("/readyz", false));
    let lease = event("update", "/l", OPERATOR, "leases", 200).replace("example", "coordination.k8s.io");
    let entries = log("lease", &[lease.replace(r#","subresource":"status""#, "")]).since(Mark(0)).unwrap();
    assert!(entries[0].is_lease(), "{}", entries[0]);
}

fn event(verb: &str, uri: &str, user: &str, resource: &str, code: u16) -> String {
    format!(
        r#"{{"kind":"Event","apiVersion":"audit.k8s.io/v1","level":"Metadata","auditID":"x","stage":"ResponseComplete","requestURI":"{uri}","verb":"{verb}","user":{{"username":"{user}","groups":["g"]}},"sourceIPs":["::1"],"userAgent":"lbstack","objectRef":{{"resource":"{resource}","namespace":"default","name":"web","apiGroup":"example","apiVersion":"v1","subresource":"status"}},"responseStatus":{{"metadata":{{}},"code":{code}}},"requestReceivedTimestamp":"2026-01-02T03:04:05.000006Z","stageTimestamp":"2026-01-02T03:04:05.001006Z"}}"#
    )
}

/// An audit log in a temporary directory.
struct Log {
    log: AuditLog,
    _directory: Scratch,
}

impl std::ops::Deref for Log {
    type Target = AuditLog;

    fn deref(&self) -> &AuditLog {
        &self.log
    }
}

fn log(name: &str, lines: &[String]) -> Log {
    let directory = Scratch::new(&format!("audit-{name}"));
    let path = directory.join("audit.log");
    std::fs::write(&path, lines.iter().map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    Log { log: AuditLog::new(path), _directory: directory }
}

fn append(log: &AuditLog, text: &str) {
    use std::io::Write;
    std::fs::OpenOptions::new().append(true).open(&log.path).unwrap().write_all(text.as_bytes()).unwrap();
}
