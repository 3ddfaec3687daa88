//! Shows the status on a terminal. A healthy cluster with six Services fits in 24 lines.

use std::collections::{BTreeMap, BTreeSet};

use crds::speaker::{BFDState, SessionState};
use k8s_openapi::jiff::Timestamp;

use super::details::{self, Table};
use super::{NodeRow, Served, ServiceProblem, Session, Shown, Status, is_ready};
use crate::cluster::platform::Severity;
use crate::explain::hold_downs;
use crate::explain::protections::State;
use crate::output::{Tone, between, count, first_of, list, safe, short_revision, table};

/// Without `--all`, a table shows this many rows, problems first.
const MAX_ROWS: usize = 12;
/// The number of pools, peers or nodes that one line or cell names.
const MAX_NAMES: usize = 4;

pub(crate) fn text(status: &Status, all: bool) -> String {
    let section = |(header, mut rows): Table| {
        let hidden = if all { 0 } else { rows.len().saturating_sub(MAX_ROWS) };
        rows.truncate(rows.len() - hidden);
        let more = if hidden == 0 { String::new() } else { format!("... and {hidden} more; --all lists them\n") };
        if rows.is_empty() { String::new() } else { format!("\n{}{more}", table(&header, rows)) }
    };
    let mut tables = vec![nodes(status), sessions(status, all), services(status)];
    if all {
        tables.extend(details::tables(status));
    }
    heading(status, all) + &tables.into_iter().map(section).collect::<String>()
}

fn heading(status: &Status, all: bool) -> String {
    let mut lines =
        Vec::from_iter(status.without_operator.iter().map(|message| ("Operator", Tone::Bad.paint(message))));
    match &status.stack {
        Some(name) => lines.push(("Stack", safe(&format!("{}/{name}", status.namespace)).into_owned())),
        None => {
            let effect = status.without_stack.as_deref().unwrap_or_default();
            lines.push(("Stack", format!("{}; {effect}", Tone::Bad.paint("none"))));
        }
    }
    let ready = status.conditions.iter().find(|found| is_ready(found));
    if let Some(ready) = ready.filter(|_| status.without_operator.is_some()) {
        lines.push((
            "Ready",
            format!("{}; the last operator wrote {}", Tone::Warning.paint("Unknown"), safe(&ready.status)),
        ));
    } else if status.stack.is_some() && !status.is_current {
        lines.push((
            "Ready",
            Tone::Warning.paint("Unknown") + ": the operator has not finished with this version of the stack",
        ));
    } else if let Some(ready) = ready {
        let tone = if status.ready { Tone::Good } else { Tone::Bad };
        let lasts = lasting((!status.ready).then_some(ready.last_transition_time.0));
        lines.push(("Ready", format!("{} ({}){lasts}", tone.paint(&ready.status), safe(&ready.message))));
    }
    lines.extend(status.revision.iter().map(|revision| ("Revision", safe(&short_revision(revision)).into_owned())));
    lines.extend(status.attention.iter().map(|Shown { reason, message, since }| {
        ("Attention", format!("{}{}: {}", Tone::Warning.paint(reason), lasting(*since), safe(message)))
    }));
    lines.extend(status.platform.iter().map(|found| {
        let label = if found.severity == Severity::Note { "Note" } else { "Attention" };
        (label, safe(&found.to_string()).into_owned())
    }));
    lines.extend(status.protections.iter().filter(|it| !all && needs_a_line(it.state)).map(|it| {
        let label = if matches!(it.state, State::Partial | State::Unknown) { "Note" } else { "Attention" };
        (label, safe(&format!("{} ({:?}): {}", it.title, it.state, it.message)).into_owned())
    }));
    lines.extend(status.notes.iter().map(|note| ("Note", safe(note).into_owned())));
    let summaries = [("Pools", pools(status)), ("Peers", peers(status)), ("Protected", protections(status))];
    lines.extend(
        summaries
            .into_iter()
            .filter(|(_, text)| !text.is_empty())
            .map(|(label, text)| (label, safe(&text).into_owned())),
    );
    lines.push(("Services", service_counts(status)));
    lines.into_iter().map(|(label, text)| format!("{:<11}{text}\n", format!("{label}:"))).collect()
}

fn pools(status: &Status) -> String {
    let pools = status.pools.iter().map(|pool| {
        let families = details::families(pool);
        let free = families.iter().map(|(family, _, free)| match families.len() {
            1 => details::free_count(*free),
            _ => format!("{} {family}", details::free_count(*free)),
        });
        format!("{} has {} free", details::pool_name(pool), Vec::from_iter(free).join(" and "))
    });
    first_of(pools, MAX_NAMES)
}

fn peers(status: &Status) -> String {
    let mut peers = BTreeMap::<&str, (usize, usize)>::new();
    for Session { status, .. } in &status.sessions {
        let (established, all) = peers.entry(&status.peer).or_default();
        (*established, *all) = (*established + usize::from(status.state == SessionState::Established), *all + 1);
    }
    first_of(
        peers.iter().map(|(peer, (established, all))| format!("{peer} {established}/{all} Established")),
        MAX_NAMES,
    )
}

fn protections(status: &Status) -> String {
    let titles = |is_wanted: fn(State) -> bool| {
        list(status.protections.iter().filter(|it| is_wanted(it.state)).map(|it| it.title))
    };
    let groups =
        [("by", titles(|it| it == State::Active)), ("not by", titles(|it| it != State::Active && !needs_a_line(it)))];
    let groups = groups.iter().filter(|(_, titles)| !titles.is_empty());
    Vec::from_iter(groups.map(|(words, titles)| format!("{words} {titles}"))).join("; ")
}

/// Whether a protection is turned on and could work here, but does not work fully.
const fn needs_a_line(state: State) -> bool {
    matches!(state, State::Partial | State::PrivilegeMissing | State::Blocked | State::Unknown)
}

/// The waiting, unreachable and idle Services. The lists of the JSON form overlap; the text shows each Service once.
fn disjoint(Status { waiting, unreachable, idle, .. }: &Status) -> [Vec<&ServiceProblem>; 3] {
    let mut seen = BTreeSet::new();
    let [idle, waiting, unreachable] =
        [idle, waiting, unreachable].map(|all| all.iter().filter(|it| seen.insert(&it.service)).collect());
    [waiting, unreachable, idle]
}

fn service_counts(status: &Status) -> String {
    let (services, [waiting, unreachable, idle]) = (status.services, disjoint(status));
    let served = services - waiting.len() - unreachable.len() - idle.len();
    let rare = [(unreachable, "unreachable"), (idle, "idle")].into_iter().filter(|(all, _)| !all.is_empty());
    let rare: String = rare.map(|(all, state)| format!(", {} {state}", all.len())).collect();
    format!("{served} served, {} waiting{rare} ({services} in total)", waiting.len())
}

/// The columns about problems appear only if there is one.
fn with_problems(mut header: Vec<&'static str>, columns: &[&'static str], mut rows: Vec<Vec<String>>) -> Table {
    if rows.iter().any(|row| row.len() > header.len()) {
        header.extend(columns);
        rows.iter_mut().for_each(|row| row.resize(header.len(), String::new()));
    }
    (header, rows)
}

/// Failing Services come first, and idle ones last.
fn services(status: &Status) -> Table {
    let [waiting, unreachable, idle] = disjoint(status);
    let states = [("waiting", waiting), ("unreachable", unreachable), ("idle", idle)];
    let problems = states.iter().flat_map(|(state, all)| all.iter().map(move |it| (&it.service, (*state, *it))));
    let problems = BTreeMap::from_iter(problems);

    let mut served = Vec::from_iter(&status.served);
    served.sort_by_key(|it| problems.get(&it.service).map_or(1, |(state, _)| if *state == "idle" { 2 } else { 0 }));
    let row = |it: &Served| {
        let mut row = vec![it.service.clone(), first_of(&it.addresses, MAX_NAMES), announcers(it)];
        if let Some((state, ServiceProblem { problem, fix, .. })) = problems.get(&it.service) {
            let fix = fix.as_ref().map(|fix| format!(". Fix: {fix}")).unwrap_or_default();
            let age = problem.since.map(age).unwrap_or_default();
            row.extend([(*state).to_owned(), age, format!("{}: {}{fix}", problem.reason, problem.message)]);
        }
        row
    };
    with_problems(vec!["SERVICE", "ADDRESS", "NODE"], &["STATE", "FOR", "CAUSE"], served.into_iter().map(row).collect())
}

fn announcers(Served { layer2, bgp, .. }: &Served) -> String {
    let routing = if bgp.len() > MAX_NAMES { count(bgp.len(), "node") } else { list(bgp) };
    match (layer2.is_empty(), bgp.is_empty()) {
        (_, true) => first_of(layer2, MAX_NAMES),
        (true, false) => format!("{routing} (BGP)"),
        (false, false) => format!("{}; {routing} (BGP)", first_of(layer2, MAX_NAMES)),
    }
}

fn nodes(status: &Status) -> Table {
    let mut nodes: Vec<_> = status.nodes.iter().collect();
    nodes.sort_by_key(|node| (node.ready && node.problems.is_empty(), node.hold_down_until.is_none()));
    let row = |node: &NodeRow| {
        let mut row = vec![node.name.clone(), speaker_state(node), node.layer2.to_string(), node.bgp.to_string()];
        row.extend([&node.costs.death, &node.costs.drain].map(|cost| cost.clone().unwrap_or_default()));
        if !node.problems.is_empty() {
            row.extend([node.since.map(age).unwrap_or_default(), node.problems.join("; ")]);
        }
        row
    };
    let header = vec!["NODE", "SPEAKER", "LAYER 2", "BGP", "IF IT DIES", "IF IT IS DRAINED"];
    with_problems(header, &["FOR", "PROBLEMS"], nodes.into_iter().map(row).collect())
}

fn speaker_state(node: &NodeRow) -> String {
    let state = match (node.ready, node.draining) {
        (false, _) if node.dead => "Dead",
        (false, _) => "NotReady",
        (true, true) => "Draining",
        (true, false) => "Ready",
    };
    let state = match node.open_connections {
        Some(1) => format!("{state}, 1 open connection"),
        Some(count) => format!("{state}, {count} open connections"),
        None => state.to_owned(),
    };
    match node.hold_down_until {
        Some(end) => format!("{state}, in hold-down {}", hold_downs::until(end, Timestamp::now())),
        None => state,
    }
}

/// Without `all`, only the sessions that have a problem.
fn sessions(status: &Status, all: bool) -> Table {
    let works = |it: &Session| {
        it.status.state == SessionState::Established && it.status.bfd.is_none_or(|it| it == BFDState::Up)
    };
    let mut sessions = Vec::from_iter(status.sessions.iter().filter(|session| all || !works(session)));
    sessions.sort_by_key(|session| (works(session), &session.status.peer));
    let header = vec!["PEER", "NODE", "ADDRESS", "STATE", "FOR", "PREFIXES", "BFD", "LAST ERROR"];
    (header, sessions.into_iter().map(session_row).collect())
}

fn session_row(Session { node, status }: &Session) -> Vec<String> {
    vec![
        status.peer.clone(),
        node.clone(),
        status.address.clone().unwrap_or_default(),
        format!("{:?}", status.state),
        status.since.as_ref().map(|since| age(since.0)).unwrap_or_default(),
        status.prefixes_sent.to_string(),
        status.bfd.map(|state| format!("{state:?}")).unwrap_or_default(),
        status.last_error.clone().unwrap_or_default(),
    ]
}

fn lasting(since: Option<Timestamp>) -> String {
    since.map(|since| format!(" for {}", age(since))).unwrap_or_default()
}

fn age(since: Timestamp) -> String {
    between(since, Timestamp::now())
}
