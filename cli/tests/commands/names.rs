//! Every name that a release has published still exists: CRD fields, chart values, flags, reasons, metrics, JSON keys.
//!
//! For a release, run this test with `LBSTACK_WRITE_NAMES=1`. That adds the new names to the snapshot, and removes none.

use std::collections::BTreeSet;

use super::*;

const SNAPSHOT: &str = "tests/fixtures/releases/names.txt";

#[test]
fn no_name_of_a_release_is_gone() {
    let present = [crd_fields(), chart_values(), flags(), documented(), json_keys()].concat();
    let present: BTreeSet<_> = present.iter().map(String::as_str).collect();
    let snapshot = read(SNAPSHOT);
    let released: BTreeSet<_> = snapshot.lines().collect();
    if std::env::var_os("LBSTACK_WRITE_NAMES").is_some() {
        fs::write(repository().join(SNAPSHOT), Vec::from_iter(&released | &present).join("\n") + "\n").unwrap();
    }
    let gone = Vec::from_iter(&released - &present);
    assert!(gone.is_empty(), "users rely on these released names; keep them:\n{}", gone.join("\n"));
}

fn crd_fields() -> Vec<String> {
    let of_file = |file: PathBuf| {
        let crd: Value = serde_yaml::from_str(&read(file)).unwrap();
        let (kind, version) = (crd["spec"]["names"]["kind"].as_str().unwrap(), &crd["spec"]["versions"][0]);
        properties(&format!("field {kind} "), &version["schema"]["openAPIV3Schema"])
    };
    files(&repository().join("crds/yaml")).into_iter().flat_map(of_file).collect()
}

fn chart_values() -> Vec<String> {
    let mut schema: Value = serde_json::from_str(&read("charts/lbstack/values.schema.json")).unwrap();
    // The schema of this value is generated from the stack's CRD.
    schema["properties"]["stack"].take();
    properties("value ", &schema)
}

/// The path of each property in a JSON schema.
fn properties(prefix: &str, schema: &Value) -> Vec<String> {
    let object = schema.get("items").unwrap_or(schema);
    let fields = object["properties"].as_object().into_iter().flatten();
    let with_inner = |(name, inner)| [vec![format!("{prefix}{name}")], properties(&format!("{prefix}{name}."), inner)];
    fields.flat_map(with_inner).flatten().collect()
}

/// The commands, with the flags and environment variables in their help.
fn flags() -> Vec<String> {
    let help = |line: &str| lbstack(&repository(), line).expect(0, &[]).text.clone();
    let overview = help("--help");
    let list = overview.split("\n\n").filter(|part| part.starts_with("Commands")).flat_map(|part| part.lines().skip(1));
    let mut names = Vec::new();
    for command in list.filter_map(|line| line.split_whitespace().next()) {
        let text = help(&format!("help {command}"));
        let options = text.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
        let flags = options.flat_map(|line| line.split_whitespace().take_while(|word| word.starts_with('-')));
        let variables = text.split("[env: ").skip(1).filter_map(|rest| rest.split(['=', ']']).next());
        names.extend(flags.chain(variables).map(|name| format!("flag {command} {}", name.trim_end_matches(','))));
        names.push(format!("command {command}"));
    }
    names
}

/// Conditions, reasons, metrics and label values. Other tests keep the manual's tables of them equal to the code.
fn documented() -> Vec<String> {
    let mut names = Vec::new();
    for (kind, page) in [("reason", "docs/reference/conditions.md"), ("metric", "docs/reference/metrics.md")] {
        let text = read(page);
        let first_cells = text.lines().filter_map(|line| line.strip_prefix("| ")?.split('|').next());
        let quoted = first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
        names.extend(quoted.map(|name| format!("{kind} {name}")));
    }
    names
}

/// The keys that the commands print with `-o json`. The inputs fill the optional keys and the lists.
fn json_keys() -> Vec<String> {
    let peer = "bgpPeers: [{name: tor, myASN: 64500, peerASN: 64501, peerAddress: 198.51.100.1}]";
    let release = |name: &str, values: &str| {
        format!(
            "---\napiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: {name}, namespace: web}}\n\
             spec: {{chart: {{spec: {{chart: {name}}}}}, values: {{{values}}}}}\n"
        )
    };
    let releases = |version: &str| {
        release("ingress-nginx", "controller: {service: {type: LoadBalancer}}")
            + &release("shop", &format!("service: {{type: LoadBalancer, loadBalancerIP: '${{{version}}}'}}"))
    };
    let checkout = Checkout::with(&[
        ("one/stack.yaml", &stack(&format!("requireApproval: true, {}, {peer}", pool(1, 9)))),
        ("one/apps.yaml", &(services() + &releases("OLD") + &service("web", "").replace("web, }", "shop}"))),
        ("two/stack.yaml", &stack(&pool(101, 109))),
    ]);
    api_server::start(&checkout);
    let keys_of = |line: &str| {
        let run = checkout.run(&format!("{line} -o json"));
        // Warnings on standard error may follow.
        let output = serde_json::Deserializer::from_str(&run.text).into_iter().next().and_then(Result::ok);
        let command = line.split(' ').next().unwrap();
        keys(&format!("json {command} "), &output.unwrap_or_else(|| panic!("{line}: {}", run.text)))
    };
    let live = ["status", "ledger", "history", "why shop/web --path one", "why shop/new"];
    let mut names: Vec<_> = live.iter().flat_map(|line| keys_of(&format!("{line} --kubeconfig kubeconfig"))).collect();

    let renumbered = format!("requireApproval: true, onRemoval: Renumber, drainFor: 1m, {}", pool(2, 9));
    checkout.write("one/stack.yaml", &stack(&renumbered)).write("two/stack.yaml", &stack(&pool(109, 101)));
    checkout.write("one/apps.yaml", &(services() + &releases("NEW")));
    names.extend(["validate two", "plan --offline", "plan --offline --path one"].into_iter().flat_map(keys_of));
    names
}

/// The path of each key in a JSON value.
fn keys(prefix: &str, value: &Value) -> Vec<String> {
    if let Some(items) = value.as_array() {
        return items.iter().flat_map(|item| keys(prefix, item)).collect();
    }
    let with_inner = |(name, inner)| [vec![format!("{prefix}{name}")], keys(&format!("{prefix}{name}."), inner)];
    value.as_object().into_iter().flatten().flat_map(with_inner).flatten().collect()
}
