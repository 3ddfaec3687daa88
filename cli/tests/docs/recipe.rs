//! The page about MetalLB's objects names each field in which its files differ from the usual setup for MetalLB.

use serde_json::Value;

use crate::read;

fn objects(files: &[&str]) -> Vec<Value> {
    files.iter().flat_map(|file| serde_yaml::from_multiple::<Value>(&read(file)).unwrap()).collect()
}

#[test]
fn page_about_metallbs_objects_lists_each_edit() {
    let usual = objects(&["tests/fixtures/metallb/recipe/flux.yaml", "tests/fixtures/metallb/recipe/config.yaml"]);
    let ours = objects(&[
        "flux/metallb/lb.yaml",
        "flux/metallb/metallb-system/release.yaml",
        "flux/metallb/metallb-config/config.yaml",
    ]);
    let page = read("docs/start/metallb-objects.md");

    for before in &usual {
        let kind = before["kind"].as_str().unwrap();
        let after = ours.iter().find(|it| it["kind"] == kind && it["metadata"] == before["metadata"]).unwrap();
        let rows = String::from_iter(page.lines().filter(|line| line.starts_with('|') && line.contains(kind)));
        let fields = [before, after].into_iter().flat_map(|object| object["spec"].as_object().unwrap().keys());
        for field in fields.filter(|field| before["spec"][field] != after["spec"][field]) {
            assert!(rows.contains(&format!("`{field}")), "the page does not name the edit of {field} in the {kind}");
        }
    }
}

#[test]
fn move_from_plain_manifests_deletes_frr_k8s() {
    let page = read("docs/start/moving-from-metallb.md");
    let command =
        page.split("```").find(|block| block.contains("kubectl delete") && block.contains("ds/speaker")).unwrap();
    for part in ["ds/frr-k8s-daemon", "frr-k8s-statuscleaner", "frr-k8s-validating-webhook", "--ignore-not-found"] {
        assert!(command.contains(part), "{part}");
    }
}
