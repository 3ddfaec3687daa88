//! Replaces passwords: each field `password`, each text that quotes one, an earlier release's excerpts, and logins in URLs.
//!
//! A gap must not show what it hides. `REDACTED-system` beside `metallb-system` would, so a text goes as a whole, and a
//! password that is also an ordinary name of the cluster is replaced only in its own field.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use operator_core::stack::input::excerpts;
use regex::Regex;
use serde_json::Value;

const FIELD: &str = "password";
const REDACTED: &str = "REDACTED";

/// The fields into which a user or a message may have copied a password. All others have names and settings.
const FREE_TEXT: [&str; 5] = [FIELD, "message", "annotations", "labels", "data"];
/// Words of lbstack's own messages and logs, which the objects of a cluster may lack.
const OWN_WORDS: &str = "lbstack metallb MetalLB metallb-system kubernetes password secret bgp BGP peer router speaker \
    operator layer2 ipv4 ipv6 info INFO warn WARN error ERROR";

#[expect(clippy::unwrap_used, reason = "the pattern is a constant")]
static URL_LOGIN: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"://[^/\s"]+@"#).unwrap());

#[derive(Default)]
pub(super) struct Redactor {
    passwords: BTreeSet<String>,
    /// The keys, names and settings that the report shows anyway.
    names: BTreeSet<String>,
}

impl Redactor {
    /// Remembers the passwords of an object, also as a quoted text would escape them.
    pub(super) fn learn_passwords(&mut self, value: &Value) {
        match value {
            Value::Array(items) => items.iter().for_each(|item| self.learn_passwords(item)),
            Value::Object(fields) => fields.values().for_each(|field| self.learn_passwords(field)),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
        if let Some(password) = value.get(FIELD).and_then(Value::as_str).filter(|text| !text.is_empty()) {
            let quoted = value[FIELD].to_string();
            self.passwords.extend([password, &quoted[1..quoted.len() - 1]].map(str::to_owned));
        }
    }

    /// Remembers the names in a value that goes into the report.
    pub(super) fn learn_names(&mut self, value: &Value) {
        match value {
            Value::Array(items) => items.iter().for_each(|item| self.learn_names(item)),
            Value::Object(fields) => {
                self.names.extend(fields.keys().cloned());
                let named = fields.iter().filter(|(key, _)| !FREE_TEXT.contains(&key.as_str()));
                named.for_each(|(_, field)| self.learn_names(field));
            }
            Value::String(text) if redaction::is_stray_password("", text, true) => {}
            Value::String(text) => _ = self.names.insert(text.clone()),
            Value::Number(number) => _ = self.names.insert(number.to_string()),
            Value::Null | Value::Bool(_) => {}
        }
    }

    /// Stops looking for the passwords that are also names. Call this when all objects are known.
    pub(super) fn spare_names(&mut self) {
        let names = std::mem::take(&mut self.names);
        let is_name = |word: &str| has_word(OWN_WORDS, word) || names.iter().any(|name| has_word(name, word));
        self.passwords.retain(|password| !is_name(password));
    }

    pub(super) fn value(&self, value: &Value) -> Value {
        self.field(value, false)
    }

    fn field(&self, value: &Value, is_in_spec: bool) -> Value {
        match value {
            Value::String(text) if is_in_spec && redaction::is_assigned_in(text) => REDACTED.into(),
            // The history has one JSON object for each line.
            Value::String(text) if text.starts_with('{') && text.ends_with("}\n") => self.text(text).into(),
            Value::String(text) => self.message(text).into(),
            Value::Array(items) => items.iter().map(|item| self.field(item, is_in_spec)).collect(),
            Value::Object(fields) => {
                let redacted = |key: &str, field: &Value| match key {
                    FIELD => REDACTED.into(),
                    _ => self.field(field, is_in_spec || key == "spec"),
                };
                Value::Object(fields.iter().map(|(key, field)| (key.clone(), redacted(key, field))).collect())
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => value.clone(),
        }
    }

    /// Redacts a log or the output of a command, line by line.
    pub(super) fn text(&self, text: &str) -> String {
        let (mut result, mut follows_excerpt) = (String::new(), false);
        for line in text.lines() {
            // The further lines of an excerpt have a margin with the line's number.
            let after_number = line.trim_start_matches(|it: char| it == ' ' || it.is_ascii_digit());
            if follows_excerpt && (after_number.starts_with('|') || after_number.starts_with("-->")) {
                continue;
            }

            follows_excerpt = excerpts::remove(line) != line;
            result += &self.line(line);
            result.push('\n');
        }
        result
    }

    /// A line of JSON loses only the fields that quote a password.
    fn line(&self, line: &str) -> String {
        let Some(object) = serde_json::from_str(line).ok().filter(Value::is_object) else { return self.message(line) };
        let redacted = self.value(&object);
        if redacted == object { line.to_owned() } else { redacted.to_string() }
    }

    pub(super) fn message(&self, text: &str) -> String {
        let text = excerpts::remove(text);
        let text = URL_LOGIN.replace_all(&text, format!("://{REDACTED}@"));
        let quotes_password = self.passwords.iter().any(|password| has_word(&text, password));
        if quotes_password { REDACTED.to_owned() } else { text.into_owned() }
    }
}

/// Only whole words count, so that a password such as `on` leaves most texts as they are.
fn has_word(text: &str, word: &str) -> bool {
    text.match_indices(word).any(|(start, _)| {
        let (before, after) = (&text[..start], &text[start + word.len()..]);
        let follows_escape = before.ends_with("\\n") || before.ends_with("\\t");
        (follows_escape || !before.ends_with(char::is_alphanumeric)) && !after.starts_with(char::is_alphanumeric)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn redactor(objects: &Value) -> Redactor {
        let mut redactor = Redactor::default();
        redactor.learn_passwords(objects);
        redactor.learn_names(objects);
        redactor.spare_names();
        redactor
    }

    #[test]
    fn password_is_replaced_in_its_field_and_with_each_text_that_quotes_it() {
        let peers = json!([{"password": "a\"b c"}, {"password": "on"}, {"password": 1234}]);
        let stack = json!({"bgpPeers": peers, "note": "is on", "spec": {"vrf": "red password:hunter2"}});
        let (redactor, peer) = (redactor(&stack), json!({"password": "REDACTED"}));
        let expected = json!({"bgpPeers": [peer, peer, peer], "note": "REDACTED", "spec": {"vrf": "REDACTED"}});
        assert_eq!(redactor.value(&stack), expected);
        assert_eq!(
            redactor.text(r#"{"error":"is a\"b c","session":"https://me:p@ss@example.com/a@b"}"#),
            "{\"error\":\"REDACTED\",\"session\":\"https://REDACTED@example.com/a@b\"}\n"
        );
    }

    #[test]
    fn weak_password_leaves_no_gap_in_the_names_that_contain_it() {
        let log = "watching metallb-system for peer edge-1 at 192.0.2.1, AS 64501\n";
        for password in ["metallb", "edge", "192.0.2.1", "64501"] {
            let spec = json!({"peerAddress": "192.0.2.1", "peerASN": 64501, "password": password});
            let mut peer = json!({"metadata": {"name": "edge-1", "labels": {"app": "metallb"}}, "spec": spec});
            let redactor = redactor(&peer);
            let redacted = redactor.value(&peer);
            peer["spec"]["password"] = REDACTED.into();
            assert_eq!((redacted, redactor.text(log).as_str()), (peer, log));
        }
    }

    #[test]
    fn excerpt_of_an_earlier_release_is_removed_from_events_logs_and_the_history() {
        let message = "LoadBalancerStack lbstack: ConfigMap peers, key values.yaml: is not readable as YAML: error: \
                       line 5 column 4: odd\n --> <input>:5:4\n  |\n4 |     password: hunter2\n  | ^ odd; correct it";
        let line = format!("{}\n{}\n", json!({"message": message}), json!({"message": "later"}));
        let redactor = Redactor::default();
        for output in [
            redactor.value(&json!({"message": message, "next": "later"})).to_string(),
            redactor.value(&json!({"data": {"history": line}})).to_string(),
            redactor.text(&line),
            redactor.text(&format!("WARN {message}\nINFO later\n")),
        ] {
            assert!(output.contains("line 5 column 4") && output.contains("later"), "{output}");
            assert!(!output.contains("hunter2"), "{output}");
        }
    }
}
