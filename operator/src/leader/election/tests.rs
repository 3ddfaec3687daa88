use super::*;

const DURATION: Duration = Duration::from_secs(10);

fn lease(holder: &str, renewal: i64) -> LeaseSpec {
    LeaseSpec {
        holder_identity: Some(holder.to_owned()),
        lease_duration_seconds: Some(10),
        lease_transitions: Some(3),
        renew_time: Some(MicroTime(k8s_openapi::jiff::Timestamp::from_second(renewal).unwrap())),
        ..LeaseSpec::default()
    }
}

fn election() -> (Election, Instant) {
    (Election::new("me".to_owned(), DURATION), Instant::now())
}

/// The times of a request that is answered instantly.
fn at(now: Instant) -> (Instant, Instant) {
    (now, now)
}

#[test]
fn a_missing_lease_is_taken() {
    let (mut election, now) = election();
    assert_eq!(election.step(None, at(now)), Step::Take { transitions: 0 });
}

#[test]
fn a_lease_that_is_deleted_under_its_holder_is_respected_as_if_it_were_there() {
    let (mut election, now) = election();
    election.step(Some(&lease("other", 1)), at(now));
    assert_eq!(election.step(None, at(now + DURATION - Duration::from_millis(1))), Step::Wait);
    assert_eq!(election.step(None, at(now + DURATION)), Step::Take { transitions: 0 });
}

#[test]
fn our_own_lease_is_renewed_without_a_transition() {
    let (mut election, now) = election();
    assert_eq!(election.step(Some(&lease("me", 1)), at(now)), Step::Take { transitions: 3 });
}

#[test]
fn a_released_lease_is_taken_immediately() {
    let (mut election, now) = election();
    assert_eq!(election.step(Some(&lease("", 1)), at(now)), Step::Take { transitions: 4 });
}

#[test]
fn a_stale_lease_is_respected_for_its_whole_duration_as_observed() {
    let (mut election, now) = election();
    // The old `renewTime` is ignored, because it comes from another machine's clock.
    assert_eq!(election.step(Some(&lease("other", 1)), at(now)), Step::Wait);
    assert_eq!(election.step(Some(&lease("other", 1)), at(now + DURATION - Duration::from_millis(1))), Step::Wait);
    assert_eq!(election.step(Some(&lease("other", 1)), at(now + DURATION)), Step::Take { transitions: 4 });
}

#[test]
fn a_renewal_restarts_the_wait() {
    let (mut election, now) = election();
    election.step(Some(&lease("other", 1)), at(now));
    election.step(Some(&lease("other", 2)), at(now + Duration::from_secs(9)));
    assert_eq!(election.step(Some(&lease("other", 2)), at(now + Duration::from_secs(18))), Step::Wait);
    assert_eq!(
        election.step(Some(&lease("other", 2)), at(now + Duration::from_secs(19))),
        Step::Take { transitions: 4 }
    );
}

#[test]
fn longer_lease_duration_of_the_holder_is_respected() {
    let (mut election, now) = election();
    let long = LeaseSpec { lease_duration_seconds: Some(30), ..lease("other", 1) };
    election.step(Some(&long), at(now));
    assert_eq!(election.step(Some(&long), at(now + Duration::from_secs(29))), Step::Wait);
    assert_eq!(election.step(Some(&long), at(now + Duration::from_secs(30))), Step::Take { transitions: 4 });
}

#[test]
fn a_slow_response_does_not_cause_an_early_takeover() {
    let (mut election, now) = election();
    let later = |seconds| now + Duration::from_secs(seconds);
    // The holder may have renewed the Lease just before the response.
    assert_eq!(election.step(Some(&lease("other", 1)), (now, later(2))), Step::Wait);
    assert_eq!(election.step(Some(&lease("other", 1)), (later(11), later(13))), Step::Wait);
    assert_eq!(election.step(Some(&lease("other", 1)), at(later(12))), Step::Take { transitions: 4 });
}

#[test]
fn a_deleted_lease_is_respected_for_its_holders_longer_duration() {
    let (mut election, now) = election();
    election.step(Some(&LeaseSpec { lease_duration_seconds: Some(60), ..lease("other", 1) }), at(now));
    assert_eq!(election.step(None, at(now + DURATION * 5)), Step::Wait);
    assert_eq!(election.step(None, at(now + DURATION * 6)), Step::Take { transitions: 0 });
}
