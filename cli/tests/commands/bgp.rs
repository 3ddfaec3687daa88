//! BGP settings as people copy them from a router or a shell.

use crate::{Checkout, object, pool, stack};

fn routed(fields: &str) -> String {
    stack(&format!("{}, bgpPeers: [{{name: tor, myASN: 64500, peerAddress: 198.51.100.1, {fields}}}]", pool(1, 2)))
}

#[test]
fn dotted_as_number_is_refused_with_the_plain_one() {
    let clone = Checkout::with(&[("stack.yaml", &routed("peerASN: 65001"))]);
    for (text, plain) in [("1.10", "write it as 65546"), ("65001.0", "write it as 4259905536")] {
        clone.write("stack.yaml", &routed(&format!("peerASN: {text}")));
        clone.run("validate stack.yaml").expect(1, &["peerASN", text, plain, "Invalid: 1 error"]);
        clone.run("plan").expect(1, &[plain]);
        clone.write("stack.yaml", &routed("peerASN: '${ROUTER}'"));
        clone.run(&format!("validate stack.yaml --var ROUTER={text}")).expect(1, &[plain]);

        let metallb = object("BGPPeer", "tor", &format!("myASN: 64500, peerASN: {text}, peerAddress: 198.51.100.1"));
        clone.write("metallb.txt", &metallb.replace("lbstack.dev/v1alpha1", "metallb.io/v1beta2"));
        clone.run("convert metallb.txt").expect(1, &[plain]);
    }
}

#[test]
fn password_that_ends_in_a_line_break_gets_a_warning_that_hides_it() {
    let secret = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: bgp}\ntype: kubernetes.io/basic-auth\n\
                  data: {password: aHVudGVyMgo=}\n";
    let named = "peerASN: 64501, passwordSecret: {name: bgp}";
    let separate = object("BGPPeer", "tor", &format!("myASN: 64500, peerAddress: 198.51.100.1, {named}"));
    for manifest in [routed(named), separate, routed(r#"peerASN: 64501, password: "hunter2\r\n""#)] {
        let clone = Checkout::with(&[("all.yaml", &(manifest + secret))]);
        clone.run("validate all.yaml").expect(0, &["warning", "tor", "ends in a line break"]).hides("hunter2");
    }
    let clean = Checkout::with(&[("all.yaml", &routed("peerASN: 64501, password: hunter2"))]);
    clean.run("validate all.yaml").expect(0, &[]).hides("line break");
}

#[test]
fn reset_is_disruptive_and_staged_unless_the_rollout_is_immediate() {
    let with = |asn: u32, rollout: &str| {
        stack(&format!("{rollout}bgpPeers: [{{name: tor, myASN: 1, peerASN: {asn}, peerAddress: 192.0.2.254}}]"))
    };
    let clone = Checkout::with(&[("stack.yaml", &with(2, ""))]);
    clone.write("stack.yaml", &with(2, "rollout: Guarded, ")).run("plan").expect(0, &["Safe"]);
    clone.write("stack.yaml", &with(3, "")).run("plan").expect(3, &["peerASN changed; the reset is staged"]);
    clone
        .write("stack.yaml", &with(3, "rollout: Immediate, "))
        .run("plan")
        .expect(3, &["peerASN changed"])
        .hides("staged");
}
