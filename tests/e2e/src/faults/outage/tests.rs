use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

#[test]
fn finished_outage_lasts_until_its_end() {
    let outages = Outages::default();
    outages.begin(at(100));
    outages.end(at(130));
    assert_eq!(outages.spans(at(500)), [Span { from: at(100), to: at(130) }]);
}

#[test]
fn ongoing_outage_lasts_until_now() {
    let outages = Outages::default();
    outages.begin(at(100));
    assert_eq!(outages.spans(at(160)), [Span { from: at(100), to: at(160) }]);
}

#[test]
fn repeated_begin_or_end_is_ignored() {
    let outages = Outages::default();
    outages.end(at(90));
    outages.begin(at(100));
    outages.begin(at(110));
    outages.end(at(120));
    outages.end(at(150));
    assert_eq!(outages.spans(at(500)), [Span { from: at(100), to: at(120) }]);
}
