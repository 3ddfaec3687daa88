//! `init` as the quick start runs it, and as it writes a Flux install.

use super::*;

#[test]
fn init_names_the_server_that_it_read_on_standard_error() {
    let checkout = Checkout::with(&[]);
    let url = api_server::start(&checkout);
    let run = checkout.run("init --kubeconfig kubeconfig --force --subnet 192.0.2.0/24");
    run.expect(0, &[&format!("Reading the cluster at {url}\n")]);
    assert!(run.text.starts_with("apiVersion: "), "{}", run.text);
}

pub(crate) const INIT_FLUX: &str = "init --flux clusters/home --registry oci://example.com/team/";

#[test]
fn flux_install_has_the_registry_and_a_pool_of_the_subnet() {
    let checkout = Checkout::with(&[("clusters/home/kustomization.yaml", "resources: []")]);
    api_server::start(&checkout);
    let run = checkout.run(&format!(
        "{INIT_FLUX} --pull-secret login -n edge --kubeconfig kubeconfig --force --subnet 10.0.0.0/24 --production"
    ));
    run.expect(0, &["Wrote infra/lb/values.yaml", "add lb.yaml to the resources"]).hides("kustomize/components");

    for (file, part) in [
        ("infra/lb/values.yaml", "- name: lan\n"),
        ("infra/lb/values.yaml", "10.0.0.240-10.0.0.249"),
        ("infra/lb/release.yaml", "kustomize.toolkit.fluxcd.io/prune: disabled"),
        ("infra/lb/release.yaml", "url: oci://example.com/team/charts/lbstack\n"),
        ("infra/lb/release.yaml", "\n  secretRef: {name: login}\n"),
        ("clusters/home/lb.yaml", "namespace: edge}"),
    ] {
        let text = read(checkout.0.path().join(file));
        assert!(text.contains(part) && !text.contains("lbstack-system"), "{file} lacks {part:?}:\n{text}");
    }
}

#[test]
fn flux_install_takes_a_converted_stack_in_any_layout() {
    let converted = Checkout::of("repositories/convert-class-in-values").run("convert .").text;
    let converted = converted.split("warning: ").next().unwrap();
    let stack: Value = serde_yaml::from_str(converted).unwrap();
    for text in [converted.to_owned(), converted.replace('\n', "\r\n"), stack.to_string()] {
        let checkout = Checkout::with(&[("clusters/home/.keep", ""), ("stack.txt", &text)]);
        checkout.run(&format!("{INIT_FLUX} --stack stack.txt")).expect(0, &[]);
        let values: Value = serde_yaml::from_str(&read(checkout.0.path().join("infra/lb/values.yaml"))).unwrap();
        assert_eq!(values["stack"], stack["spec"]);
    }
}

#[test]
fn flux_install_writes_nothing_after_an_error() {
    for (file, text, message) in [
        ("clusters/home/lb.yaml", "mine".to_owned(), "clusters/home/lb.yaml exists"),
        ("infra/lb/install.yaml", "mine".to_owned(), "infra/lb/install.yaml exists"),
        ("stack.txt", stack(&pool(9, 1)), "spec.pools[0].addresses"),
        ("stack.txt", services(), "must hold one LoadBalancerStack"),
    ] {
        let checkout =
            Checkout::with(&[("clusters/home/.keep", ""), ("stack.txt", &stack(&pool(1, 9))), (file, &text)]);
        checkout.run(&format!("{INIT_FLUX} --stack stack.txt")).expect(1, &[message]);
        assert!(Repository::open(&checkout.0).unwrap().statuses(None).unwrap().is_empty(), "{message}");
    }
}

fn stack_with_peer(fields: &str) -> String {
    format!(
        "apiVersion: lbstack.dev/v1alpha1\nkind: LoadBalancerStack\nmetadata: {{name: lbstack}}\nspec:\n  \
         pools: [{{name: lan, addresses: [192.0.2.16/28]}}]\n  bgpPeers:\n    - name: tor\n      peerASN: 64501\n      \
         peerAddress: 192.0.2.1\n      {}\n",
        fields.replace('\n', "\n      ")
    )
}

#[test]
fn flux_install_has_a_secrets_name_in_place_of_a_password() {
    for fields in [
        "myASN: 1\npassword: hunter2 # or hunter3",
        "myASN: ${ASN}\npassword: hunter2",
        "myASN: 1\npassword: ${PASSWORD:=hunter2}",
        "myASN: 1\n# password: hunter2\npasswordSecret: {name: bgp-password-64501}",
    ] {
        let checkout = Checkout::with(&[("clusters/home/.keep", ""), ("stack.txt", &stack_with_peer(fields))]);
        let run = checkout.run(&format!("{INIT_FLUX} --stack stack.txt -n edge"));
        let has_command = run.expect(0, &[]).hides("hunter").text.contains("secret generic bgp-password-64501 -n edge");
        assert_eq!(has_command, !fields.contains("passwordSecret"), "{}", run.text);

        let text = read(checkout.0.path().join("infra/lb/values.yaml"));
        let values: Value = serde_yaml::from_str(&text).unwrap();
        assert_eq!(values["stack"]["bgpPeers"][0]["passwordSecret"]["name"], "bgp-password-64501", "{text}");
        assert!(!text.contains("hunter") && !text.contains("password:"), "{text}");
    }
}

#[test]
fn flux_install_refuses_a_misspelt_password_also_beside_a_variable() {
    for fields in
        ["myASN: 1\npasword: hunter2", "myASN: ${ASN}\npasword: hunter2", "myASN: ${ASN}\npasswordSecret: hunter2"]
    {
        let checkout = Checkout::with(&[("clusters/home/.keep", ""), ("stack.txt", &stack_with_peer(fields))]);
        checkout.run(&format!("{INIT_FLUX} --stack stack.txt")).expect(1, &["11", "password"]).hides("hunter");
        assert!(!checkout.0.path().join("infra").exists());
    }
}

#[test]
fn second_cluster_gets_its_own_directory_and_names_stay_text() {
    let files = [("clusters/home/.keep", ""), ("clusters/lab/.keep", ""), ("stack.txt", &stack(&pool(1, 9)))];
    let checkout = Checkout::with(&files);
    checkout.run(&format!("{INIT_FLUX} --stack stack.txt")).expect(0, &[]);
    let second = "init --flux clusters/lab --stack stack.txt -n no --pull-secret 123 --registry example.com:5000/team";
    checkout.run(&format!("{second}:v1")).expect(2, &["leave out the tag"]);
    checkout.run(second).expect(0, &["Wrote infra/lb-lab/values.yaml"]);

    let text = |file: &str| read(checkout.0.path().join(file));
    assert!(text("clusters/lab/lb.yaml").contains("path: ./infra/lb-lab\n"));
    assert!(text("infra/lb-lab/kustomization.yaml").contains("namespace: \"no\""));
    assert!(text("infra/lb-lab/release.yaml").contains("{name: \"123\"}"));
}

#[test]
fn kustomization_that_applies_the_parent_directory_is_named() {
    let infra = crate::layouts::flux("infra", "./infra", "");
    let checkout = Checkout::with(&[("clusters/home/infra.yaml", &infra), ("stack.txt", &stack(&pool(1, 9)))]);
    checkout.run(&format!("{INIT_FLUX} --stack stack.txt")).expect(0, &["clusters/home/infra.yaml", "a second time"]);
}
