//! Tests the computation of outages and the response parser.

use super::*;

#[test]
fn outages_last_from_the_first_failed_start_to_the_end_of_the_next_success() {
    // (start, latency, answered) in milliseconds, and the outages as (from, to, ended, failed).
    type Case = (&'static str, &'static [(i64, u64, bool)], &'static [(i64, i64, bool, usize)]);
    let cases: &[Case] = &[
        ("no attempt", &[], &[]),
        ("no failure", &[(0, 1, true), (10, 1, true)], &[]),
        ("one lost", &[(0, 1, true), (10, 1_000, false), (20, 2, true)], &[(10, 22, true, 1)]),
        (
            "two outages",
            &[(0, 5, false), (10, 5, false), (20, 5, true), (30, 5, true), (40, 5, false), (50, 5, true)],
            &[(0, 25, true, 2), (40, 55, true, 1)],
        ),
        (
            "a delayed response does not split an outage",
            &[(0, 1_000, false), (10, 990, true), (20, 1_000, false), (990, 12, true), (1_001, 1, true)],
            &[(0, 1_002, true, 2)],
        ),
        ("no recovery", &[(0, 1, true), (10, 5, false), (20, 5, false)], &[(10, 5_000, false, 2)]),
        (
            "recorded in the order of completion",
            &[(20, 2, true), (0, 1, true), (10, 1_000, false)],
            &[(10, 22, true, 1)],
        ),
    ];
    for (name, attempts, wanted) in cases {
        let report = report(attempts);
        let found: Vec<_> = report.outages();
        let wanted: Vec<_> = wanted
            .iter()
            .map(|(from, to, ended, failed)| Outage { from: at(*from), to: at(*to), ended: *ended, failed: *failed })
            .collect();
        assert_eq!(found, wanted, "{name}");
    }
}

#[test]
fn slow_response_counts_as_an_outage_only_with_a_limit() {
    let report = report(&[(0, 1, true), (10, 700, true), (20, 1, true)]);
    assert_eq!(report.longest_outage(), Duration::ZERO);
    let slow = report.outages_slower_than(Duration::from_millis(500));
    assert_eq!(slow, [Outage { from: at(10), to: at(21), ended: true, failed: 1 }]);
    assert_eq!(report.slowest(), Duration::from_millis(700));
}

#[test]
fn pods_and_failures_are_counted_by_name() {
    let mut attempts = report(&[(0, 1, true), (10, 1, true), (20, 1, false)]).attempts;
    attempts[1].outcome = Ok(Answer { pod: "web-2".into(), message: String::new() });
    let report = Report::new(at(0), at(5_000), attempts);
    assert_eq!(report.pods(), [("web-1".to_owned(), 1), ("web-2".to_owned(), 1)].into());
    assert_eq!(report.failures(), [(Failure::TimedOut, 1)].into());
    let text = report.to_string();
    for part in ["3 attempts", "1 failed [1 timed out]", "web-2"] {
        assert!(text.contains(part), "{part} in {text}");
    }
}

#[test]
fn podinfo_page_yields_pod_and_message() {
    let page = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n\r\n{\n  \"hostname\": \"web-1\",\n  \"message\": \"node-a\"\n}";
    let wanted = Answer { pod: "web-1".into(), message: "node-a".into() };
    assert_eq!(Answer::parse(page), Ok(wanted));
}

#[test]
fn other_page_yields_an_empty_answer() {
    assert_eq!(Answer::parse(b"HTTP/1.1 200 OK\r\n\r\nhello"), Ok(Answer::default()));
}

#[test]
fn error_status_and_truncated_response_are_failures() {
    assert_eq!(Answer::parse(b"HTTP/1.1 503 Busy\r\n\r\n"), Err(Failure::Status("503".into())));
    for page in [b"".as_slice(), b"HTTP/1.1 200 OK\r\nContent-"] {
        assert_eq!(Answer::parse(page), Err(Failure::Truncated));
    }
}

fn report(attempts: &[(i64, u64, bool)]) -> Report {
    let attempts = attempts
        .iter()
        .map(|(start, latency, answered)| Attempt {
            at: at(*start),
            latency: Duration::from_millis(*latency),
            outcome: if *answered {
                Ok(Answer { pod: "web-1".into(), ..Answer::default() })
            } else {
                Err(Failure::TimedOut)
            },
        })
        .collect();
    Report::new(at(0), at(5_000), attempts)
}

fn at(milliseconds: i64) -> Timestamp {
    Timestamp::from_millisecond(1_700_000_000_000 + milliseconds).unwrap()
}
