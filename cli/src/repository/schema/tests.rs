use crds::cases::{self, Expected};

use super::*;

/// The lab gives the same cases to a real API server.
#[test]
fn every_case_is_accepted_or_refused_as_by_the_api_server() {
    // Unoptimized, the CEL parser needs more than a test thread's stack. The commands run on the main thread's 8 MiB.
    std::thread::Builder::new().stack_size(8 << 20).spawn(check_cases).unwrap().join().unwrap();
}

fn check_cases() {
    let mut schemas = Schemas::new();
    let rules = json!(crds::schema::all()).to_string();
    let mut wrong = Vec::new();
    for mut case in cases::all() {
        if let Some(before) = &mut case.before {
            schemas.admit(before, None);
        }
        let violations = schemas.admit(&mut case.object, case.before.as_ref());
        let agrees = match &case.expected {
            Expected::Accepted { spec } => violations.is_empty() && case.object["spec"] == *spec,
            Expected::Refused { field, message } => violations.iter().any(|found| {
                // Schema errors have our own wording, and those of rules the CRD's.
                let is_from_rule =
                    rules.contains(message.as_str()) && message.contains(' ') && !message.starts_with("must have");
                (field.is_empty() || found.field == *field) && (!is_from_rule || found.message.contains(message))
            }),
        };
        if !agrees {
            wrong.push(format!("{}: expected {:?}, found {violations:?}", case.name, case.expected));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn crds_use_only_the_keywords_that_are_implemented() {
    fn check(schema: &Value) {
        let known = "additionalProperties default description enum format items maxItems maxLength maxProperties maximum \
            minItems minLength minProperties minimum nullable pattern properties required title type";
        for keyword in schema.as_object().into_iter().flat_map(Map::keys) {
            assert!(
                keyword.starts_with("x-kubernetes-") || known.split(' ').any(|known| known == keyword),
                "{keyword}"
            );
        }
        let fields = schema["properties"].as_object().into_iter().flat_map(Map::values);
        fields.chain(schema.get("items")).chain(schema.get("additionalProperties")).for_each(check);
    }
    Schemas::new().kinds.values().for_each(|schema| check(&json!(schema)));
}

#[test]
fn misspelt_field_gets_a_suggestion_and_no_password_is_shown() {
    let spec = json!({"myASN": 1, "peerASN": 2, "peerAdress": "192.0.2.1", "password": 123_456, "pasword": "hunter2"});
    let mut peer =
        json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": "BGPPeer", "metadata": {"name": "a"}, "spec": spec});
    let messages: Vec<_> = Schemas::new().admit(&mut peer, None).into_iter().map(|found| found.message).collect();
    let expected = [
        "must be text; put it in quotes",
        "unknown field; did you mean password?",
        "unknown field; did you mean peerAddress?",
    ];
    assert_eq!(messages, expected);
}
