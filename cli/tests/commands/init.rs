//! `init` as the quick start runs it, with its output piped to kubectl.

use super::*;

#[test]
fn init_names_the_server_that_it_read_on_standard_error() {
    let checkout = Checkout::with(&[]);
    let url = api_server::start(&checkout);
    let run = checkout.run("init --kubeconfig kubeconfig --force --subnet 192.0.2.0/24");
    run.expect(0, &[&format!("Reading the cluster at {url}\n")]);
    assert!(run.text.starts_with("apiVersion: "), "{}", run.text);
}
