use std::time::Duration;

use super::*;
use crate::{CommittedOffset, GroupDescription, GroupMember, Jobs};

fn at(partition: i32) -> TopicPartition {
    TopicPartition { topic: "t".into(), partition }
}

/// A group whose member has two partitions, each with a committed offset and an end. Records are a minute old.
fn observation(partitions: [(Option<i64>, i64); 2]) -> (Group, GroupLags) {
    let member = GroupMember {
        member_id: "m".to_owned(),
        instance_id: None,
        client_id: "c".to_owned(),
        host: String::new(),
        assignment: vec![at(0), at(1)],
    };
    let described = GroupDescription {
        group_id: "g".to_owned(),
        coordinator: 1,
        state: "Stable".to_owned(),
        protocol_type: "consumer".to_owned(),
        assignor: "range".to_owned(),
        members: vec![member],
        ..GroupDescription::default()
    };
    let (committed, unfinished, waiting, jobs, coverage) = Default::default();
    let mut group = Group { kind: Kind::Consumer, described, committed, unfinished, waiting, jobs, coverage };
    let mut lags = GroupLags::default();
    for (at, (committed, end)) in (0..).map(at).zip(partitions) {
        lags.starts.insert(at.clone(), 0);
        lags.ends.insert(at.clone(), end);
        if let Some(offset) = committed {
            group.committed.insert(at.clone(), CommittedOffset { offset, leader_epoch: None });
            let age = Some(Duration::from_secs(60));
            lags.unread.insert((at, offset), ConsumerLag { age, ..ConsumerLag::of_offsets(offset, 0..end) });
        } else {
            group.coverage.uncommitted.insert(at);
        }
    }
    (group, lags)
}

#[test]
fn a_lag_is_exact_only_if_that_of_every_partition_is() {
    for (partitions, min, max) in [
        ([(Some(4), 10), (None, 0)], 6, Some(6)),
        ([(Some(4), 10), (None, 3)], 6, Some(9)),
        ([(Some(4), 10), (Some(4), 3)], 6, None),
    ] {
        let (group, lags) = observation(partitions);
        assert_eq!(lags.total(&group), LagBounds { min, max }, "{partitions:?}");
        assert_eq!(lags.range_problem(&group, &at(1)).is_some(), max.is_none());
    }
    let (group, lags) = observation([(Some(4), 10), (Some(3), 3)]);
    let share = Group { kind: Kind::Share, unfinished: [(at(0), 2), (at(1), 1)].into(), ..group };
    assert_eq!(lags.total(&share).exact(), Some(2));
}

/// Observes the group every 15 s for a minute.
fn watch(observation: &dyn Fn(i64) -> (Group, GroupLags)) -> Vec<Stall> {
    let mut stalls = Stalls::default();
    for step in 0..5 {
        let (group, lags) = observation(step);
        stalls.observe(step * 15_000, &[group], &lags);
    }
    stalls.of("g")
}

fn stalled(observation: &dyn Fn(i64) -> (Group, GroupLags)) -> Vec<(i32, i64)> {
    watch(observation).iter().map(|stall| (stall.at.partition, stall.since_ms)).collect()
}

fn causes(observation: &dyn Fn(i64) -> (Group, GroupLags)) -> Vec<StallCause> {
    watch(observation).iter().map(|stall| stall.cause).collect()
}

#[test]
fn a_group_without_members_is_stalled_only_while_it_commits_elsewhere() {
    let without_members = |other: i64| {
        let (mut group, lags) = observation([(Some(0), 10), (Some(other), other)]);
        group.described.members.clear();
        (group, lags)
    };
    assert_eq!(causes(&|_| without_members(0)), [StallCause::NoMembers]);
    assert_eq!(causes(&|n| without_members(n.min(1))), [StallCause::NoMembers]);
    assert_eq!(causes(&without_members), [StallCause::NoProgress]);
}

/// A group without members, which has an offset only in partition 0.
fn stopped(committed: i64, uncommitted_records: i64) -> (Group, GroupLags) {
    let (mut group, lags) = observation([(Some(committed), committed), (None, uncommitted_records)]);
    group.described.members.clear();
    (group, lags)
}

#[test]
fn a_partition_without_an_offset_counts_for_a_stopped_group() {
    let (mut group, lags) = stopped(2, 500);
    assert_eq!(lags.total(&group), LagBounds { min: 0, max: Some(500) });
    assert_eq!(lags.uncommitted_records(&group), [(&at(1), 500)]);
    group.coverage.has_hidden_topics = true;
    assert_eq!(lags.total(&group), LagBounds::UNKNOWN);
    assert_eq!(causes(&|n| stopped(2, 500 * n.min(1))), [StallCause::NoMembers], "one burst");
    assert_eq!(causes(&|_| stopped(2, 500)), [], "it may have started at the end");
}

#[test]
fn whole_topics_count_only_for_consumers_that_subscribe() {
    let (mut group, _) = stopped(2, 500);
    group.described.state = "Empty".to_owned();
    group.described.last_subscription = vec!["refunds".to_owned()];
    assert_eq!(group.topics(), ["refunds", "t"].into());
    group.described.protocol_type.clear();
    group.described.last_subscription.clear();
    assert!(group.topics().is_empty());
}

#[test]
fn a_new_member_may_skip_the_records_that_arrived_before_it() {
    let restarted = |n: i64| if n < 4 { stopped(2, n.min(1)) } else { observation([(Some(2), 2), (None, 1)]) };
    assert_eq!(causes(&restarted), []);
    assert_eq!(stalled(&|n| observation([(Some(2), 2), (None, n.min(1))])), [(1, 15_000)]);
}

#[test]
fn an_open_transaction_is_the_cause_only_if_no_record_precedes_it() {
    let open_at = |stable: i64, records: i64| {
        let (group, mut lags) = observation([(Some(4), 10), (Some(0), 0)]);
        lags.open_transactions.insert(at(0), stable);
        lags.unread.insert((at(0), stable), ConsumerLag::of_offsets(stable, 0..10));
        lags.unread.insert((at(0), 4), ConsumerLag { records: Some(records), age: None, deleted: 0 });
        (group, lags)
    };
    assert_eq!(causes(&|_| open_at(4, 6)), [StallCause::OpenTransaction(4)]);
    assert_eq!(causes(&|_| open_at(5, 5)), [StallCause::OpenTransaction(5)], "offset 4 is a marker");
    assert_eq!(causes(&|_| open_at(5, 6)), [StallCause::NoProgress]);
    assert_eq!(causes(&|_| open_at(3, 6)), [StallCause::NoProgress], "it reads uncommitted records");
    let ends = |n: i64| if n < 4 { open_at(4, 6) } else { observation([(Some(4), 11), (Some(0), 0)]) };
    assert!(watch(&ends).is_empty(), "the records have only just been committed");
}

#[test]
fn a_scan_that_found_no_record_is_no_stall() {
    let without_age = |records: i64| {
        let (group, mut lags) = observation([(Some(1), 253), (Some(0), 0)]);
        lags.unread.insert((at(0), 1), ConsumerLag { records: Some(records), age: None, deleted: 0 });
        (group, lags)
    };
    assert_eq!(stalled(&|_| without_age(52)), []);
    assert_eq!(stalled(&|_| without_age(252)), [(0, 0)], "the records have no timestamps");
}

#[test]
fn a_partition_is_stalled_whatever_the_others_do() {
    assert_eq!(stalled(&|n| observation([(Some(0), 10), (Some(n), n + 5)])), [(0, 0)]);
    assert_eq!(stalled(&|n| observation([(Some(0), n), (Some(0), n / 2)])), [(0, 15_000)]);
    assert_eq!(stalled(&|n| observation([(None, 10 + n), (Some(n), n)])), [(0, 15_000)]);
    assert_eq!(stalled(&|_| observation([(None, 10), (None, 0)])), [], "it may have started at the end");
    assert_eq!(stalled(&|n| observation([(None, 10 + n), (None, 0)])), [(0, 15_000)]);
    assert_eq!(stalled(&|n| observation([(None, 10), (Some(n), n)])), [], "it may have started at the end");
}

#[test]
fn a_group_that_never_commits_is_stalled_unless_it_keeps_reading() {
    use raftsman_protocol::messages::describe_clients::{ClientTopic, DescribeClientsResponse, DescribedClient};

    let read_by = |client_id: &'static str, reading_ms, end| {
        let topic = ClientTopic { name: "t".into(), is_from_start: true, reading_ms, ..Default::default() };
        let client = DescribedClient { client_id: client_id.into(), topics: vec![topic], ..Default::default() };
        let (group, mut lags) = observation([(None, end), (None, 0)]);
        lags.readers.add(DescribeClientsResponse { clients: vec![client], ..Default::default() });
        (group, lags)
    };
    assert_eq!(stalled(&|_| read_by("c", 0, 10)), [(0, 0)]);
    assert_eq!(stalled(&|_| read_by("another", 0, 10)), []);
    assert_eq!(stalled(&|n| read_by("c", 400_000, 10 + n)), []);
}

/// A queue with ten unfinished jobs in each partition.
fn queue(jobs: [Jobs; 2]) -> (Group, GroupLags) {
    let (mut group, lags) = observation([(Some(0), 99), (Some(0), 99)]);
    for (at, jobs) in (0..).map(at).zip(jobs) {
        group.unfinished.insert(at.clone(), 10);
        group.waiting.insert(at.clone(), None);
        group.jobs.insert(at, Jobs { unfinished: 10, ..jobs });
    }
    (Group { kind: Kind::Share, ..group }, lags)
}

#[test]
fn a_queue_is_stalled_only_if_jobs_are_due_and_none_runs_or_finishes() {
    let ready = Jobs { scheduled: Some(0), ..Jobs::default() };
    let waiting = Jobs { scheduled: Some(5), retrying: 3, behind_key: 2, ..ready };
    assert_eq!(stalled(&|_| queue([ready, waiting])), [(0, 0)]);
    assert_eq!(stalled(&|finished| queue([ready, Jobs { finished, ..waiting }])), []);
    assert_eq!(stalled(&|retrying| queue([Jobs { retrying, ..ready }, ready])), []);
    assert_eq!(stalled(&|_| queue([ready, Jobs { running: 1, ..ready }])), []);
    assert_eq!(stalled(&|n| queue([Jobs { running: (n < 2).into(), ..ready }, waiting])), [(0, 15_000)]);
    let without_members = |name: &str| {
        let (mut group, lags) = queue([ready; 2]);
        group.described.members.clear();
        group.described.group_id = name.to_owned();
        lags.has_due_records(&group, &at(0))
    };
    assert_eq!(["emails", "emails.redrive"].map(without_members), [true, false]);
}

#[test]
fn delayed_records_and_finished_jobs_are_no_stall() {
    let delayed = |delay_ms| {
        let (group, lags) = observation([(Some(0), 10), (Some(0), 0)]);
        (group, GroupLags { delays_ms: [("t".into(), delay_ms)].into(), ..lags })
    };
    assert_eq!((stalled(&|_| delayed(70_000)).len(), stalled(&|_| delayed(50_000)).len()), (0, 1));
    let share = |step: i64| {
        let (group, lags) = observation([(Some(0), 10), (Some(0), 10)]);
        (Group { kind: Kind::Share, unfinished: [(at(0), 9 - step), (at(1), 1 + step)].into(), ..group }, lags)
    };
    assert_eq!(stalled(&share), [(1, 0)]);
}
