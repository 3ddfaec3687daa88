//! Shows the plan and the outcome on a terminal.

use crds::names::object::TEST as NAME;

use super::objects::LIFETIME;
use super::plan::Plan;
use super::verdict::{NodeResult, Outcome, PoolResult};
use crate::cluster::platform::Severity;
use crate::output::{Tone, list, safe, table};

/// The platform's findings, and all objects that the test may create.
pub(crate) fn plan(plan: &Plan, server: &str) -> String {
    let mut lines = Vec::from_iter(plan.platform.iter().map(|finding| format!("Platform: {finding}")));
    if lines.is_empty() {
        lines.push(
            "Platform: no setting of the network plugin, the service proxy or another load balancer is in the way."
                .into(),
        );
    }
    for namespace in plan.namespaces() {
        lines.push(format!("The test creates these objects in namespace {namespace} of {server}:"));
        lines.push(format!("  Job {NAME}, which runs nothing and owns the others"));
        lines.push(format!(
            "  a pod with the speakers' image on each of these nodes: {}",
            list(plan.nodes_in(namespace))
        ));
        lines.push(format!("  NetworkPolicy {NAME}, which admits connections to those pods"));
        for case in plan.cases_in(namespace) {
            let spares = match case.spares.len() {
                0 => String::new(),
                spares => format!(", and up to {spares} more if a result needs them"),
            };
            lines.push(format!("  Service {} with an address of pool {}{spares}", case.service.name(), case.pool));
        }
    }
    if !plan.cases.is_empty() {
        lines.push(format!("It removes them at the end. If it is killed, Kubernetes does so after {LIFETIME:?}."));
    }
    lines.iter().map(|line| format!("{}\n", safe(line))).collect()
}

pub(crate) fn outcome(outcome: &Outcome) -> String {
    let mut text = String::from("\n");
    if !outcome.pools.is_empty() {
        let rows = outcome.pools.iter().flat_map(|pool| pool.nodes.iter().map(move |node| row(pool, node)));
        text += &table(&["POOL", "ADDRESS", "PROTOCOL", "NODE", "ANSWERS", "GAP", "LARGE TRANSFERS"], rows);
        text.push('\n');
    }

    let mut add = |mark: String, message: String, fix: Option<&str>| {
        text += &format!("{mark} {}\n", safe(&message));
        text.extend(fix.map(|fix| format!("  {} {}\n", Tone::Warning.paint("Fix:"), safe(fix))));
    };
    for finding in outcome.platform.iter().filter(|finding| finding.severity != Severity::Note) {
        add(Tone::Bad.paint("✗"), format!("Platform: {:?}: {}", finding.reason, finding.message), Some(&finding.fix));
    }
    for pool in &outcome.pools {
        let subject = format!("Pool {}, {}", pool.pool, pool.family);
        for failure in &pool.failures {
            add(
                Tone::Bad.paint("✗"),
                format!("{subject}: {:?}: {}", failure.cause, failure.message),
                Some(&failure.fix),
            );
        }
        pool.notes.iter().for_each(|note| add("·".to_owned(), format!("{subject}: {note}"), None));
    }
    for skip in &outcome.skipped {
        add(Tone::Warning.paint("!"), format!("Pool {}, {}: skipped: {}", skip.pool, skip.family, skip.message), None);
    }
    text + &summary(outcome)
}

fn row(pool: &PoolResult, node: &NodeResult) -> Vec<String> {
    let word = |has_worked: bool| if has_worked { "yes" } else { "no" }.to_owned();
    vec![
        pool.pool.clone(),
        pool.address.to_string(),
        list(&pool.protocols),
        node.node.clone(),
        word(node.answered),
        node.gap_milliseconds.map(|gap| format!("{gap} ms")).unwrap_or_default(),
        node.large_transfers.map(word).unwrap_or_default(),
    ]
}

fn summary(outcome: &Outcome) -> String {
    if outcome.passed {
        let has_gaps = outcome.pools.iter().any(|pool| pool.nodes.len() > 1);
        let gap = " A gap includes the service proxy's delay, but not the time to detect a dead node.";
        return format!("{}{}\n", Tone::Good.paint("Passed."), if has_gaps { gap } else { "" });
    }

    let findings = outcome.platform.iter().filter(|finding| finding.severity != Severity::Note).count();
    let failures = findings + outcome.pools.iter().map(|pool| pool.failures.len()).sum::<usize>();
    if failures == 0 {
        return format!(
            "{} A part was skipped or not checked, see above. --pool limits it to some pools.\n",
            Tone::Warning.paint("Incomplete.")
        );
    }
    format!("{} If no fix helps, `lbstack report` writes an archive for a bug report.\n", Tone::Bad.paint("Failed."))
}
