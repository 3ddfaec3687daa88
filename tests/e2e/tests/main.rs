//! The lab tests. Each module is a suite, whose submodules are its areas. `docs/lab.md` explains how to run them.

use e2e::platform::installed::installed;

mod allocation;
mod api_server;
mod bgp;
mod install;
mod lab;
mod large;
mod layer2;
mod node_rules;
mod reconfiguration;
mod single_node;
mod stack;
mod upgrade;

fn main() {
    e2e::harness::main(&[
        allocation::SUITE,
        api_server::SUITE,
        bgp::SUITE,
        install::SUITE,
        lab::SUITE,
        large::SUITE,
        layer2::SUITE,
        node_rules::SUITE,
        reconfiguration::SUITE,
        single_node::SUITE,
        stack::SUITE,
        upgrade::SUITE,
    ]);
}
