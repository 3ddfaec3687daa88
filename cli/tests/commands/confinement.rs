//! A build reads nothing outside the repository, and requests no URL. `make kustomize` repeats this with kustomize.

use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::sync::mpsc;

use super::*;

const PRIVATE: &str = "text-of-the-runner";
/// Copies the generated ConfigMap's text into a field that `plan` prints.
const INTO_SERVICE: &str = "replacements: [{source: {kind: ConfigMap, fieldPath: data.text}, \
    targets: [{select: {kind: Service}, fieldPaths: [spec.loadBalancerIP], options: {create: true}}]}]";

/// Kustomizations that load `NAME`, directly or through the plugins of [`loading`].
const LOADERS: &[&str] = &[
    "configMapGenerator: [{name: note, files: ['text=NAME']}]\nINTO_SERVICE",
    "secretGenerator: [{name: note, envs: ['NAME']}]",
    "patches: [{path: 'NAME'}]",
    "patches: [{PATH: 'NAME'}]",
    "patchesStrategicMerge: ['NAME']",
    "replacements: [{path: 'NAME'}]",
    "configurations: ['NAME']",
    "openapi: {path: 'NAME'}",
    "crds: ['NAME']",
    "transformers: ['NAME']",
    "transformers: [plugin.yaml]",
    "Transformers: [plugin.yaml]",
    "transformers: [patched]",
    "generators: ['{apiVersion: builtin, kind: ConfigMapGenerator, metadata: {name: note}, files: [\"text=NAME\"]}']\n\
     INTO_SERVICE",
];

/// A repository whose working tree adds `loader` to the kustomization of a Service.
fn loading(loader: &str, name: &str) -> Checkout {
    let resources = "resources: [web.yaml]\n";
    let checkout = Checkout::with(&[
        ("lb/stack.yaml", &stack(&pool(1, 9))),
        ("apps/web.yaml", &service("a", "")),
        ("apps/kustomization.yaml", resources),
    ]);
    let plugin = "{apiVersion: builtin, kind: PatchTransformer, metadata: {name: patch}, path: 'NAME'}";
    let patch = format!("[{{op: replace, path: /path, value: '{name}'}}]");
    let patched = format!("resources: [plugin.yaml]\npatches: [{{target: {{name: patch}}, patch: {patch:?}}}]");
    let loader = loader.replace("INTO_SERVICE", INTO_SERVICE).replace("NAME", name);
    checkout
        .write("apps/kustomization.yaml", &format!("{resources}{loader}\n"))
        .write("apps/plugin.yaml", &plugin.replace("NAME", name))
        .write("apps/patched/plugin.yaml", plugin)
        .write("apps/patched/kustomization.yaml", &patched);
    checkout
}

#[test]
fn path_outside_the_repository_is_an_error_that_names_it() {
    let outside = tempfile::NamedTempFile::new().unwrap();
    fs::write(&outside, PRIVATE).unwrap();
    let (absolute, file) = (outside.path().display().to_string(), outside.path().file_name().unwrap().display());
    let names = [format!("../../{file}"), "link".into(), format!("directory/{file}"), "../.git/config".into()];
    let every_field = LOADERS.iter().map(|loader| (*loader, &absolute));
    for (loader, name) in every_field.chain(names.iter().map(|name| (LOADERS[0], name))) {
        println!("{loader} with {name}");
        let checkout = loading(loader, name);
        symlink(&outside, checkout.0.path().join("apps/link")).unwrap();
        symlink(outside.path().parent().unwrap(), checkout.0.path().join("apps/directory")).unwrap();
        let message = format!("{name:?} is outside the repository");
        checkout.run("plan").expect(1, &[&message]).hides(PRIVATE);
        checkout.commit().run("plan HEAD~1...HEAD").expect(1, &[&message]).hides(PRIVATE);
    }
}

#[test]
fn link_to_a_manifest_or_to_variables_outside_is_not_read() {
    let (outside, checkout) = (tempfile::NamedTempFile::new().unwrap(), loading("", ""));
    fs::write(&outside, service(PRIVATE, "")).unwrap();
    symlink(&outside, checkout.0.path().join("lb/link.yaml")).unwrap();
    checkout.run("plan --all").hides(PRIVATE);
    checkout.run("plan --vars-from lb/link.yaml").expect(1, &["lb/link.yaml is a link to a file outside"]);
}

#[test]
fn url_is_not_requested_and_makes_the_plan_unknown() {
    let (server, (sender, requests)) = (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let url = format!("http://{}/patch.yaml", server.local_addr().unwrap());
    std::thread::spawn(move || server.incoming().try_for_each(|_connection| sender.send(())));
    for loader in LOADERS {
        println!("{loader}");
        let checkout = loading(loader, &url);
        checkout.run("plan").expect(3, &["Unknown: "]);
        // A unit that has the stack is no exception.
        checkout.write("lb/stack.yaml", "").write("apps/web.yaml", &(stack(&pool(1, 9)) + &services())).run("plan");
        assert!(requests.try_recv().is_err(), "{loader} made a request");
    }
}

#[test]
#[ignore = "needs kustomize; `make kustomize` runs it"]
fn plugin_may_load_a_file_of_the_repository() {
    for loader in ["transformers: [plugin.yaml]", "transformers: [patched]"] {
        let checkout = loading(loader, "../shared/request.txt");
        checkout.write("shared/request.txt", &service("a", "annotations: {lbstack.dev/loadBalancerIPs: 192.0.2.7}"));
        assert_eq!(checkout.plan(""), "3: move web/a 192.0.2.7", "{loader}");
    }
}
