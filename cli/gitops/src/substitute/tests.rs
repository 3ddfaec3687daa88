use super::*;

fn source(values: &[(&str, &str)]) -> Source {
    Source {
        values: values.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        doubt: None,
    }
}

/// The object with `value` in its field `spec`, and the number of errors.
fn substitute(value: Value, sources: Vec<Source>, given: &Vars) -> (Object, usize) {
    let (mut object, mut problems) = (Object::new(Document::new("", json!({"spec": value}))), Vec::new());
    Scope { given, sources: Some(sources) }.apply(&mut object, &mut problems);
    (object, problems.len())
}

fn flux(text: &str) -> Option<Value> {
    let values =
        source(&[("IP", "192.0.2.7/32"), ("N", "64512"), ("W", "aBc"), ("E", ""), ("L", "[a, b]"), ("C", "a: b")]);
    let (mut object, errors) = substitute(text.into(), vec![values], &Vars::default());
    (errors == 0).then(|| object.document.value["spec"].take())
}

#[test]
fn expressions_have_the_values_that_flux_gives_them() {
    for (text, expected) in [
        ("${IP%/*}", "192.0.2.7"),
        ("${IP%.*}.9", "192.0.2.9"),
        ("x${IP%%.*}", "x192"),
        ("${IP#*.}", "0.2.7/32"),
        ("${IP##*.}", "7/32"),
        ("${IP%[0-9]}", "192.0.2.7/32"),
        (r"${IP/\/32/}", "192.0.2.7"),
        ("${IP//./-}", "192-0-2-7/32"),
        ("${IP/#192/10}", "10.0.2.7/32"),
        ("${IP/%32/24}", "192.0.2.7/24"),
        ("${IP:0:9}", "192.0.2.7"),
        ("x${#W}${W:1}", "x3Bc"),
        ("${W^} ${W^^} ${W,,}", "ABc ABC abc"),
        ("${E:=a}${U:-b}${U=c}${U:+d}${W:+e}", "abcdaBc"),
        ("${U:=x${W}y}", "xaBcy"),
        ("$${W} $W $$", "${W} $W $"),
    ] {
        assert_eq!(flux(text), Some(expected.into()), "{text}");
    }
}

#[test]
fn forms_that_flux_rejects_are_errors() {
    for text in
        ["${W-a}", "${W+a}", "${W", "${}", "${W[0]}", "${a.b}", "${W/a}", "${W%}", "${W:}", "${W#a${W}}", "${C}"]
    {
        assert_eq!(flux(text), None, "{text}");
    }
    assert_eq!(flux(&"${U:=".repeat(10_000)), None);
}

#[test]
fn result_is_parsed_as_yaml_unless_the_original_needs_quotes() {
    assert_eq!(
        ["${N}", "${L}", "a: ${N}\n"].map(flux),
        [json!(64512), json!(["a", "b"]), json!("a: 64512\n")].map(Some)
    );
}

#[test]
fn keys_are_substituted() {
    let (object, _) = substitute(json!({"${P}/ip": "a"}), vec![source(&[("P", "example.com")])], &Vars::default());
    assert_eq!(object.document.value["spec"], json!({"example.com/ip": "a"}));
}

#[test]
fn without_variables_not_even_a_default_is_substituted() {
    let (object, _) = substitute("${A:=a}".into(), Vec::new(), &Vars::default());
    assert_eq!(
        (&object.document.value["spec"], object.variables[0].unset),
        (&json!("${A:=a}"), Some(Unset::NoPostBuild))
    );
}

#[test]
fn ciphertext_is_recorded_behind_a_default_and_a_given_value() {
    let given = Vars { values: source(&[("A", "a")]).values, is_per_version: false };
    for (given, unset) in [(&given, None), (&Vars::default(), Some(Unset::Secret))] {
        let (object, _) = substitute("${A:=b}".into(), vec![source(&[("A", "ENC[x]")])], given);
        assert_eq!((object.variables[0].unset, &object.variables[0].origin[..]), (unset, &[json!("ENC[x]")][..]));
    }
}

#[test]
fn no_short_text_panics() {
    let alphabet = ["${", "}", "W", ":", "-", "1", "/", "\\", "%", "#", "[", "é", "$"];
    for number in 0..alphabet.len().pow(4) {
        let text: String = (0..4).map(|place| alphabet[number / alphabet.len().pow(place) % alphabet.len()]).collect();
        let expanded = expression::expand(&format!("${{W{text}}}"), &mut |_, _| Some("aéb".to_owned()));
        assert!(expanded.is_err() || expanded.is_ok_and(|it| it.len() < 100), "{text}");
    }
}
