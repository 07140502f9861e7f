//! The simulator's invariant about log start offsets detects violations.

use raftsman_replica::sim::ReplicaInspection;
use raftsman_testkit::simulation::Cleanup;
use raftsman_testkit::simulation::invariants::LogStarts;
use raftsman_types::{LeaderEpoch, Offset, TopicId, TopicIdPartition, Uuid};

const AT: TopicIdPartition = TopicIdPartition { topic_id: TopicId(Uuid([1; 16])), partition: 0 };

fn replica(log_start_offset: Offset) -> ReplicaInspection {
    ReplicaInspection {
        leader: None,
        follows: None,
        leader_epoch: LeaderEpoch(0),
        log_epoch: LeaderEpoch(0),
        high_watermark: 20,
        log_start_offset,
        flushed_offset: 20,
        log_end_offset: 20,
        cuts: 0,
        swaps: 0,
        is_offline: false,
    }
}

#[test]
fn records_go_where_somebody_asked_or_retention_takes_them() {
    let mut starts = LogStarts::default();
    assert!(starts.check(1, AT, Cleanup::All, &replica(5)).is_err(), "nobody asked");
    assert!(starts.check(1, AT, Cleanup::Keys, &replica(5)).is_err(), "compaction moves no start");
    assert_eq!(starts.check(1, AT, Cleanup::Newest, &replica(5)), Ok(()));
    starts.asked(AT, 5);
    assert_eq!(starts.check(1, AT, Cleanup::All, &replica(5)), Ok(()));
    assert!(starts.check(1, AT, Cleanup::All, &replica(6)).is_err(), "more than was asked");
    assert_eq!(starts.furthest(AT), 6);
}

#[test]
fn what_is_said_to_be_deleted_is_and_stays_so() {
    let mut starts = LogStarts::default();
    assert!(starts.deleted(AT, 5, &[(1, 5), (2, 4)]).is_err(), "broker 2 has it still");
    assert_eq!(starts.deleted(AT, 5, &[(1, 5), (2, 7)]), Ok(()));
    starts.asked(AT, 7);
    assert!(starts.check(1, AT, Cleanup::All, &replica(4)).is_err(), "back after a crash");
    assert_eq!(starts.check(2, AT, Cleanup::All, &replica(5)), Ok(()), "it was asked about 5 only");
    let empty = ReplicaInspection { log_end_offset: 0, ..replica(0) };
    assert_eq!(starts.check(1, AT, Cleanup::All, &empty), Ok(()), "it has no records to be back");
    starts.wiped(1);
    assert_eq!(starts.check(1, AT, Cleanup::All, &replica(4)), Ok(()));
}
