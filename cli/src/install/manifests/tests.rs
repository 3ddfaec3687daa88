use clap::Parser;
use serde_json::Value;

use super::{Options, VERSION, image, namespace, objects, read};

#[derive(Parser)]
struct Command {
    #[command(flatten)]
    options: Options,
}

fn manifests(flags: &str) -> Vec<Value> {
    objects(&Command::parse_from(["manifests"].into_iter().chain(flags.split_whitespace())).options).unwrap()
}

fn of_kind<'a>(objects: &'a [Value], kind: &str) -> Option<&'a Value> {
    objects.iter().find(|object| object["kind"] == kind)
}

#[test]
fn kustomization_uses_only_the_fields_that_the_command_implements() {
    let kustomization = read("operator/kustomization.yaml").unwrap().remove(0);
    let fields: Vec<_> = kustomization.as_object().unwrap().keys().collect();
    assert_eq!(fields, ["apiVersion", "kind", "labels", "resources"]);
    let objects = manifests("");
    assert_eq!(objects[0]["metadata"]["name"], crds::schema::stack_crd_name());
    assert!(objects[1..].iter().all(|object| object["metadata"]["labels"]["app.kubernetes.io/name"] == "lbstack"));
}

#[test]
fn flags_move_every_object_and_set_the_image() {
    let objects = manifests("-n edge --image example.com/lb:7 --fast-failover --node-rules");
    let patches_pods =
        |objects: &[Value]| objects.iter().any(|object| object["rules"].to_string().contains("pods/status"));
    assert!(patches_pods(&objects) && !patches_pods(&manifests("")));
    let allows_rules = |objects: &[Value]| objects.iter().any(|it| it["metadata"]["name"] == "lbstack-node-rules");
    assert!(allows_rules(&objects) && !allows_rules(&manifests("")));
    assert!(objects.iter().all(|object| !object.to_string().contains("lbstack-system")));
    assert_eq!(of_kind(&objects, "Namespace").unwrap()["metadata"]["name"], "edge");
    assert_eq!(of_kind(&objects, "ClusterRoleBinding").unwrap()["subjects"][0]["namespace"], "edge");
    let pod = &of_kind(&objects, "Deployment").unwrap()["spec"]["template"]["spec"];
    assert_eq!(pod["containers"][0]["image"], "example.com/lb:7");
    assert_eq!(of_kind(&manifests("--existing-namespace"), "Namespace"), None);
}

#[test]
fn image_without_a_tag_gets_this_version() {
    assert_eq!(image("localhost:5000/lbstack").unwrap(), format!("localhost:5000/lbstack:{VERSION}"));
    assert_eq!(image("example.com/lbstack@sha256:0a").unwrap(), "example.com/lbstack@sha256:0a");
}

#[test]
fn malformed_images_and_namespaces_are_refused() {
    for text in ["", "oci://example.com/lbstack", "example.com/", "lbstack:", "lb stack"] {
        assert!(image(text).is_err(), "{text:?}");
    }
    for text in ["", "Edge", "-edge", "a.b", &"a".repeat(64)] {
        assert!(namespace(text).is_err(), "{text:?}");
    }
}
