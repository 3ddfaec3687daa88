//! The latency of one Service at a time: until it has an address, and until a client gets a response.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use crds::names::annotation;
use e2e::platform::plain::{plain, typed};
use e2e::platform::{Platform, workload};
use serde_json::json;

use crate::POOL;
use crate::report::{Report, millis};

/// The namespace for Services without pods.
const ADDRESSES: &str = "addresses";
/// The namespace for Services with pods.
const PAGES: &str = "pages";
/// Pause between samples, so that the event and the announcement after an allocation do not slow the baseline.
const PAUSE: Duration = Duration::from_millis(250);
const ADDRESSES_PER_ROUND: usize = 10;
const PAGES_PER_ROUND: usize = 4;

/// Pairs each sample with a baseline: a create and a status patch of a Service that no controller handles.
pub(super) fn to_address(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    platform.lab.apply(&workload::namespace(ADDRESSES).to_string())?;
    // The first pair opens connections; it is not counted.
    pair(platform, 0)?;
    for number in 1..=rounds * ADDRESSES_PER_ROUND {
        let (ours, baseline) = pair(platform, number)?;
        report.sample("service_to_address_ms", ours);
        report.sample("create_and_patch_ms", baseline);
    }
    platform.lab.remove_namespace(ADDRESSES)
}

/// Returns the milliseconds with lbstack and for the baseline, alternating which runs first.
fn pair(platform: &Platform<'_>, number: usize) -> Result<(f64, f64)> {
    let service = plain(json!({}), &[(annotation::ADDRESS_POOL, POOL)]);
    let service = typed(&service, ADDRESSES, &format!("ours-{number}"))?;
    let ours = || {
        sleep(PAUSE);
        platform.service_to_address(&service).map(|(took, _)| millis(took))
    };
    let baseline = || {
        sleep(PAUSE);
        platform.bare_requests(ADDRESSES, &format!("alone-{number}")).map(millis)
    };
    if number.is_multiple_of(2) {
        return Ok((ours()?, baseline()?));
    }
    let baseline = baseline()?;
    Ok((ours()?, baseline))
}

/// Every Service stays until the end, so each gets an address that is not in the client's neighbor cache.
pub(super) fn to_first_page(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    lab.apply(&workload::manifest(&[workload::namespace(PAGES), workload::deployment(PAGES, "web", 3)]))?;
    lab.kubectl(&["rollout", "status", "-n", PAGES, "deployment/web", "--timeout=300s"])?;
    for number in 1..=rounds * PAGES_PER_ROUND {
        let service = typed(&workload::service(PAGES, "web"), PAGES, &format!("number-{number}"))?;
        let answer = platform.first_answer(&service)?;
        let took = millis(answer.to_answer);
        lab.log(format_args!("a page from {} after {took:.1} ms", answer.address));
        report.sample("service_to_page_ms", took);
    }
    platform.lab.remove_namespace(PAGES)
}
