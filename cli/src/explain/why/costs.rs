//! The links that say what a drain and a death would cost a Service, and how to lower that.

use operator_core::address::input::view::ServiceView;
use operator_core::forecast::{Event, Forecast};

use super::chain::{Link, State};
use crate::explain::forecast::Facts;

/// If the chain `has_partners`, each link names its Service.
pub(super) fn links(facts: &Facts<'_>, view: &ServiceView, has_partners: bool) -> Vec<Link> {
    let prefix = if has_partners { format!("{}: ", view.key()) } else { String::new() };
    let link = |step, message: &str| Link::new(step, State::Info, format!("{prefix}{message}"));

    let cluster = facts.cluster();
    let mut links = Vec::new();
    for (_, service) in facts.services([view]) {
        let forecast = Forecast::new(&cluster, &service);
        links.extend(forecast.messages(Event::Death).map(|message| link("Death", message)));
        if cluster.keeps_connections {
            links
                .push(link("Death", "a connection from before a move also needs the node through which it was opened"));
        }
        links.extend(forecast.messages(Event::Drain).map(|message| link("Drain", message)));
        for advice in forecast.advice(&cluster, &service) {
            links.push(link("Advice", &advice.message(view.selector())));
        }
    }
    links.extend(facts.notes(&cluster).iter().map(|note| link("Note", note)));
    links
}
