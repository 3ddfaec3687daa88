//! `plan --render` with the real Helm, a chart repository and an OCI registry. `make kustomize` runs these tests.

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::*;
use crate::advice::path_with;
use crate::layouts::{pinned, release, with_stack};
use crate::rules::manifest;

/// Version 2 changes nothing, version 3 drops the load balancer, and version 4 fails.
const TEMPLATE: &str = r#"
{{ if not (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}{{ fail "no monitoring" }}{{ end }}
{{ if eq .Chart.Version "4.0.0" }}{{ fail "broken on purpose" }}{{ end }}
apiVersion: v1
kind: Service
metadata:
  name: game
  finalizers: [example.com/{{ randAlpha 20 }}]
spec:
  type: {{ if eq .Chart.Version "3.0.0" }}ClusterIP{{ else }}LoadBalancer{{ end }}
"#;
const LOSES: [&str; 1] = ["Disruptive: 1 Service loses"];
const UNTRUSTED: [&str; 2] = ["the old version does not name the source", "Unknown: "];

fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", Vec::from_iter(Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}"))).concat())
}

/// The chart `app` by the paths of a chart repository and of a registry.
fn published() -> HashMap<String, Vec<u8>> {
    let (chart, mut paths) = (Checkout::with(&[("app/templates/service.yaml", TEMPLATE)]), HashMap::new());
    let helm = |arguments: &[&str]| {
        Run::of(Command::new(programs().unwrap().join("helm")).args(arguments).current_dir(&chart.0)).expect(0, &[]);
    };
    for version in ["1.0.0", "2.0.0", "3.0.0", "4.0.0"] {
        chart.write("app/Chart.yaml", &format!("apiVersion: v2\nname: app\nversion: {version}"));
        helm(&["package", "app"]);
        let archive = fs::read(chart.0.path().join(format!("app-{version}.tgz"))).unwrap();
        let mut blob = |kind: &str, bytes: &[u8]| {
            paths.insert(format!("/v2/app/blobs/{}", digest(bytes)), bytes.to_vec());
            json!({"mediaType": format!("application/vnd.cncf.helm.{kind}"), "digest": digest(bytes), "size": bytes.len()})
        };
        let (config, layer) = (blob("config.v1+json", b"{}"), blob("chart.content.v1.tar+gzip", &archive));
        let image = json!({"schemaVersion": 2, "config": config, "layers": [layer]}).to_string().into_bytes();
        paths.insert(format!("/v2/app/manifests/{}", digest(&image)), image.clone());
        paths.insert(format!("/v2/app/manifests/{version}"), image);
        paths.insert(format!("/app-{version}.tgz"), archive);
    }
    helm(&["repo", "index", "."]);
    paths.insert("/index.yaml".to_owned(), fs::read(chart.0.path().join("index.yaml")).unwrap());
    paths
}

/// Serves the chart on the loopback interface. Returns the address, and the number of connections so far.
fn serve() -> (String, Arc<AtomicUsize>) {
    let (listener, paths) = (TcpListener::bind("127.0.0.1:0").unwrap(), published());
    let (address, connections) = (listener.local_addr().unwrap().to_string(), Arc::new(AtomicUsize::new(0)));
    let counter = Arc::clone(&connections);
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            counter.fetch_add(1, Ordering::SeqCst);
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let request = String::from_iter(lines.take_while(|line| !line.is_empty()));
            let found = request.split(' ').nth(1).and_then(|path| paths.get(path));
            let (status, body) = found.map_or(("404 Not Found", Vec::new()), |body| ("200 OK", body.clone()));
            let head = format!(
                "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Type: application/vnd.oci.image.manifest.v1+json\r\n\
                 Content-Length: {}\r\nDocker-Content-Digest: {}\r\n\r\n",
                body.len(),
                digest(&body)
            );
            _ = stream.write_all(&[head.into_bytes(), body].concat());
        }
    });
    (address, connections)
}

fn installed_from(url: &str) -> String {
    let chart = "app, version: 1.0.0, sourceRef: {kind: HelmRepository, name: charts}";
    let spec = format!("spec: {{url: '{url}', insecure: {}}}", url.starts_with("oci"));
    release(chart, &format!("values: {}", pinned("192.0.2.5")))
        + &manifest("source.toolkit.fluxcd.io/v1", "HelmRepository", "charts", &spec)
}

#[test]
#[ignore = "needs helm; run `make kustomize`"]
fn chart_with_random_values_is_rendered_from_a_repository_and_a_registry() {
    for scheme in ["http", "oci"] {
        let (address, connections) = serve();
        let clone = with_stack(&[("a.yaml", &installed_from(&format!("{scheme}://{address}")))]);
        clone.edit("a.yaml", "1.0.0", "2.0.0").run("plan").expect(3, &["run `lbstack plan HEAD --render`"]);
        assert_eq!(connections.load(Ordering::SeqCst), 0);
        clone.run("plan --render").expect(0, &["Safe: "]);
        clone.edit("a.yaml", "2.0.0", "3.0.0").run("plan --render").expect(3, &LOSES);
        let failed = clone.edit("a.yaml", "3.0.0", "4.0.0").run("plan --render");
        failed.expect(3, &["was not rendered", "broken on purpose", "--rendered old.yaml new.yaml", "Unknown: "]);
        clone.run("plan --render --var A=b").expect(3, &["may quote a secret"]).hides("broken on purpose");
        clone.write("a.yaml", "").run("plan --render").expect(3, &["web/game", LOSES[0]]);
    }
}

#[test]
#[ignore = "needs helm; run `make kustomize`"]
fn source_that_only_the_new_version_names_is_never_contacted() {
    let ((known, _), (other, connections)) = (serve(), serve());
    for scheme in ["http", "oci"] {
        let clone = with_stack(&[("a.yaml", &installed_from(&format!("{scheme}://{known}")))]);
        clone
            .edit("a.yaml", &known, &other)
            .edit("a.yaml", "1.0.0", "2.0.0")
            .run("plan --render")
            .expect(3, &UNTRUSTED);
    }
    let dependency = format!("{{name: app, version: 1.0.0, repository: 'http://{known}'}}");
    let chart = format!("apiVersion: v2\nname: a\nversion: 0.1.0\ndependencies: [{dependency}]");
    let clone = with_stack(&[("a/Chart.yaml", &chart), ("a/values.yaml", &format!("app: {}", pinned("192.0.2.5")))]);
    clone.write("a/values.schema.json", &json!({"$ref": format!("http://{other}/schema.json")}).to_string());
    clone.edit("a/Chart.yaml", "1.0.0", "3.0.0").run("plan --render").expect(3, &LOSES);
    clone.edit("a/Chart.yaml", &known, &other).run("plan --render").expect(3, &UNTRUSTED);
    assert_eq!(connections.load(Ordering::SeqCst), 0);
}

#[test]
#[ignore = "needs helm; run `make kustomize`"]
fn advice_settles_two_clusters_and_each_version_is_downloaded_once() {
    let ((address, connections), home) = (serve(), TempDir::new().unwrap());
    let text = installed_from(&format!("http://{address}")) + &stack(&pool(1, 9));
    let clone = Checkout::with(&[("clusters/a/all.yaml", &text), ("clusters/b/all.yaml", &text)]);
    clone.edit("clusters/a/all.yaml", "1.0.0", "2.0.0").edit("clusters/b/all.yaml", "1.0.0", "3.0.0");
    clone.run("plan --offline").expect(3, &["run `lbstack plan HEAD --render --offline`"]);
    for _ in 0..2 {
        let mut command = Command::new(env!("CARGO_BIN_EXE_lbstack"));
        command.env_clear().env("PATH", programs().unwrap()).env("HOME", home.path()).current_dir(&clone.0);
        Run::of(command.args(["plan", "HEAD", "--render", "--offline"])).expect(3, &["Safe: ", LOSES[0]]);
        // The index and the archive, for each of three versions.
        assert_eq!(connections.load(Ordering::SeqCst), 6);
    }
}

#[test]
fn plan_without_helm_falls_back_and_says_why() {
    let clone = with_stack(&[("a.yaml", &installed_from("https://example.com"))]);
    let directory = clone.edit("a.yaml", "1.0.0", "2.0.0").0.path();
    lbstack_with(directory, directory, "plan --render").expect(3, &["helm is not on the PATH", "Unknown: "]);
}

#[test]
fn helm_gets_neither_the_plugins_nor_the_home_of_the_user() {
    let script =
        "#!/bin/sh\ntest -e \"$HOME/helm\" || echo \"Error: inherited [$HELM_PLUGINS$XDG_DATA_HOME]\" >&2\nexit 1\n";
    let user = Checkout::with(&[("helm", script)]);
    let home = user.0.path();
    fs::set_permissions(home.join("helm"), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let clone = with_stack(&[("a.yaml", &installed_from("https://example.com"))]);
    let mut command = Command::new(env!("CARGO_BIN_EXE_lbstack"));
    command.env_clear().envs(["PATH", "HOME", "HELM_PLUGINS", "XDG_DATA_HOME"].map(|name| (name, home)));
    command.current_dir(&clone.edit("a.yaml", "1.0.0", "2.0.0").0);
    Run::of(command.args(["plan", "--render", "--offline"])).expect(3, &["inherited []"]);
}

#[test]
#[ignore = "needs helm; run `make kustomize`"]
fn random_order_of_objects_changes_no_plan() {
    let clone = Checkout::of("repositories/plan-harmless-render-order");
    let first = clone.run("plan ./before ./after --render");
    first.expect(0, &["shop/game-main", "Safe: "]);
    for _ in 1..20 {
        assert_eq!(clone.run("plan ./before ./after --render").text, first.text);
    }
}

/// Plans a new address with a stand-in for Helm that prints `outputs` in turn. `$ip` in them is the pinned address.
fn plan_with_outputs([first, second]: [&str; 2]) -> Run {
    let script = format!(
        r#"PATH=/usr/bin:/bin; ip=$(grep -o '192[0-9.]*' $3)
        if rm odd 2>/dev/null; then echo "{second}"; else touch odd; echo "{first}"; fi"#
    );
    let path = path_with("helm", &script);
    let clone = local_chart("{{ unused }}", &format!("values: {}", pinned("192.0.2.5")));
    lbstack_with(path.0.path(), clone.edit("a.yaml", "2.5", "2.6").0.path(), "plan --render")
}

/// A repository with the release `web/a` of a chart that has one template.
fn local_chart(template: &str, spec: &str) -> Checkout {
    with_stack(&[
        ("a.yaml", &release("./chart, sourceRef: {kind: GitRepository, name: flux-system}", spec)),
        ("chart/Chart.yaml", "apiVersion: v2\nname: app\nversion: 1.0.0"),
        ("chart/templates/all.yaml", template),
    ])
}

#[test]
fn random_output_hides_no_changed_address() {
    let pinned = service("a", "annotations: {lbstack.dev/loadBalancerIPs: $ip}");
    let other = service("b", "");
    plan_with_outputs([&format!("{pinned}{other}"), &format!("{other}{pinned}")])
        .expect(3, &["1 Service moves, 1 Service keeps"]);
    plan_with_outputs([&pinned, &service("a", "")]).expect(3, &["of Service a at random", "1 Service moves"]);
}

#[test]
#[ignore = "needs helm; run `make kustomize`"]
fn release_is_rendered_as_helm_controller_applies_it() {
    let template = format!("{{{{ if .Values.expose }}}}\n{}{{{{ end }}}}", service("a", ""));
    let start = || {
        let clone =
            local_chart(&template, "valuesFrom: [{kind: ConfigMap, name: v, valuesKey: key, targetPath: expose}]");
        clone.write("v.yaml", &manifest("v1", "ConfigMap", "v", "data: {key: 'True'}")).commit();
        clone
    };
    start().edit("v.yaml", "True", "False").run("plan --render").expect(3, &LOSES);
    start().edit("v.yaml", "True", "\"False\"").run("plan --render").expect(0, &["Safe: "]);
    start()
        .edit("chart/templates/all.yaml", "Values.expose", "Release.IsInstall")
        .run("plan --render")
        .expect(3, &LOSES);
    start().edit("chart/Chart.yaml", "app", "other").run("plan --render").expect(3, &["Flux first uninstalls"]);
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs helm; run `make kustomize`"]
fn oversized_chart_is_refused_before_its_end() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("'http://{}/app.tgz'", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        // The chart never ends: after 48 MiB, the server waits until Helm is gone.
        let (mut stream, _) = listener.accept().unwrap();
        let mut request = BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok);
        request.find(String::is_empty);
        _ = stream.write_all(&[b"HTTP/1.1 200 OK\r\n\r\n".to_vec(), vec![0; 48 << 20]].concat());
        request.next();
    });
    let clone = with_stack(&[("a.yaml", &release(&url, &format!("values: {}", pinned("192.0.2.5"))))]);
    clone.edit("a.yaml", "2.5", "2.6").run("plan --render").expect(3, &["the download has more than"]);
}
