use serde_json::json;

use super::*;

#[test]
fn key_one_typo_away_names_a_password() {
    for key in ["password", "assword", "pasword", "passwrod", "bgp_peerpss", "adminPassword"] {
        assert!(names_password(key), "{key}");
    }
    for key in ["passwordSecret", "passiveMode", "peerPort", "peerASN", "peerAs"] {
        assert!(!names_password(key), "{key}");
    }
}

#[test]
fn value_that_has_swallowed_another_field_is_found() {
    let found = |spec| find_stray_password(&spec, "", false);
    assert_eq!(found(json!({"bgpPeers": [{"name": "tor hunter2"}]})).unwrap(), "bgpPeers[0].name");
    assert_eq!(found(json!({"peers": [{"bfd-profile": "a pasword x"}]})).unwrap(), "peers[0].bfd-profile");
    assert_eq!(found(json!({"pools": [{"name": "a password: x"}]})).unwrap(), "pools[0].name");
    assert_eq!(found(json!({"bgp_peeraddress": "192.0.2.1 bgp_peerpass:x"})).unwrap(), "bgp_peeraddress");
    let selector = json!({"matchLabels": {"rack": "a", "pasword": "x"}});
    let path = found(json!({"bgpPeers": [{"nodeSelectors": [selector]}]})).unwrap();
    assert_eq!(path, "bgpPeers[0].nodeSelectors[0].matchLabels.pasword");

    let peer = json!({"password": "two words", "holdTime": "${HOLD:= 90s}", "bfdProfile": "Fast BFD", "passwordSecret": {"name": "bgp-password"}});
    let speakers = json!({"annotations": {"template": "password: {{ .Data }}"}});
    assert_eq!(found(json!({"bgpPeers": [peer], "pools": [{"name": "Home LAN"}], "speakers": speakers})), None);
}

#[test]
fn password_is_the_rest_of_its_line_and_the_lines_that_continue_it() {
    let text = "- {myASN: 1, password: a}\n- pasword: >-\n    b\n  name: tor\n  c\n";
    assert_eq!(password_parts(text), ["password: a}", "pasword: >-", "    b"]);
}

#[test]
fn message_quotes_a_password_only_if_it_has_a_word_of_it() {
    let text = "name: tor\npassword: hunter2!\n";
    assert!(is_quoted(text, "unknown anchor 'hunter2'"));
    assert!(!is_quoted(text, "nothing is selected by tor"));
}

#[test]
fn type_error_keeps_only_what_was_expected() {
    let error = serde_json::from_value::<u32>(json!("a, expected hunter2")).unwrap_err();
    assert_eq!(cause::of_type(&error), "invalid type, expected u32");
    assert_eq!(cause::of_type(&"hunter2 is no address"), "has the wrong form");
}

#[test]
fn error_of_a_program_ends_where_its_parser_speaks() {
    for (message, expected) in [
        ("values.yaml: yaml: line 4: `hunter2` is odd", "values.yaml: invalid YAML in line 4"),
        ("a.yaml: yaml: unknown anchor 'hunter2'", "a.yaml: invalid YAML, or a key or value that does not fit"),
        ("a.yaml: no such file", "a.yaml: no such file"),
    ] {
        assert_eq!(cause::of_program(message), expected);
    }
}

#[test]
fn fix_of_a_key_names_only_known_ones() {
    let fix = |key| cause::fix_of_key(key, ["name", "password"]);
    assert_eq!(fix("pasword"), "did you mean password?");
    assert_eq!(fix("password:hunter2"), "put a colon and a space after password");
    assert_eq!(fix("hunter2"), "use one of name, password");
}
