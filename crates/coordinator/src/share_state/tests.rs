use bytes::{BufMut, Bytes};
use raftsman_types::{LeaderEpoch, WallTime};

use super::decide::decide;
use super::*;
use crate::runtime::Record as _;
use crate::share_partition::{KeptPartition, LeaderLog, Limits};

const FINISHED: i8 = 2;

pub(super) fn batch(first: Offset, last: Offset, state: i8, deliveries: i16) -> StateBatch {
    StateBatch { first, last, state, deliveries }
}

fn key() -> Key {
    Key { group: "g".into(), topic: Uuid([7; 16]), partition: 3 }
}

/// Handles a request, and replays its records after a round trip through their encoded form.
pub(super) fn ask(state: &mut State, action: Action) -> Reply {
    let (records, reply) = decide(state, WallTime(5), &Request { key: key(), action });
    for record in records {
        let (key, value) = record.encode().unwrap();
        let decoded = Record::decode(key, value).unwrap().unwrap();
        assert_eq!(decoded, record);
        ShareState::replay(state, &decoded);
    }
    reply
}

pub(crate) fn log_without_history(epoch: i32, latest: Offset) -> LeaderLog {
    LeaderLog { epoch: LeaderEpoch(epoch), history: EpochHistory::default(), first: 0, latest, common_end: None }
}

/// Handles a request that must succeed. Replays and returns its records.
pub(crate) fn write(state: &mut State, action: Action) -> Vec<Record> {
    let (records, reply) = decide(state, WallTime(5), &Request { key: key(), action });
    records.iter().for_each(|record| ShareState::replay(state, record));
    assert_eq!(reply.unwrap().as_ref(), state.get(&key()));
    records
}

#[test]
fn an_update_outlives_neither_a_reset_nor_a_deletion() {
    for action in [Action::Initialize { state_epoch: 1, start: 0, history: EpochHistory::default() }, Action::Delete] {
        let mut state = State::new();
        write(&mut state, Action::Read { leader_epoch: 1 });
        write(&mut state, change(0, 1, 0, (1..20).map(|n| batch(2 * n, 2 * n, FINISHED, 1)).collect()));
        let update = write(&mut state, change(0, 1, 0, vec![batch(50, 50, FINISHED, 1)])).remove(0);
        assert!(matches!(&update.value, Value::Update(update) if update.batches.len() == 1));
        let is_empty = |record: &Record| matches!(&record.value, Value::Update(update) if update.batches.is_empty());
        assert!(write(&mut state, action).iter().any(is_empty), "older releases replay every update");
        let expected = state.clone();
        ShareState::replay(&mut state, &update);
        assert_eq!(state, expected);
    }
}

fn change(state_epoch: i32, leader_epoch: i32, start: Offset, batches: Vec<StateBatch>) -> Action {
    Action::Write(Change { state_epoch, leader_epoch, start, finished_count: 0, batches, ..Change::default() })
}

#[test]
fn removed_records_are_counted_once_and_until_a_reset() {
    let mut state = State::new();
    write(&mut state, Action::Read { leader_epoch: 1 });
    write(&mut state, change(0, 1, 0, (1..40).map(|n| batch(2 * n, 2 * n, FINISHED, 1)).collect()));
    let trim = Change { leader_epoch: 1, start: 9, log_start: 7, ..Change::default() };
    for _ in 0..2 {
        ask(&mut state, Action::Write(trim.clone())).unwrap();
        assert_eq!((state[&key()].removed_count, state[&key()].removed_ms), (4, 5));
    }
    write(&mut state, Action::Initialize { state_epoch: 1, start: 9, history: EpochHistory::default() });
    assert_eq!(state[&key()].removed_count, 0);
}

#[test]
fn earlier_leaders_and_earlier_states_are_fenced() {
    let mut state = State::new();
    assert_eq!(ask(&mut state, change(0, 1, 0, Vec::new())), Err(ErrorCode::UnknownTopicOrPartition));
    let read = ask(&mut state, Action::Read { leader_epoch: 4 }).unwrap().unwrap();
    assert_eq!((read.start, read.leader_epoch, read.state_epoch), (NOT_BEGUN, 4, 0));
    assert!(ask(&mut state, change(0, 4, 10, vec![batch(12, 13, FINISHED, 1)])).is_ok());
    let read = ask(&mut state, Action::Read { leader_epoch: 5 }).unwrap().unwrap();
    assert_eq!((read.start, read.batches.as_slice()), (10, &[batch(12, 13, FINISHED, 1)][..]));
    assert_eq!(ask(&mut state, change(0, 4, 14, Vec::new())), Err(ErrorCode::FencedLeaderEpoch));
    assert_eq!(ask(&mut state, Action::Read { leader_epoch: 4 }), Err(ErrorCode::FencedLeaderEpoch));

    let reset = ask(&mut state, Action::Initialize { state_epoch: 2, start: 3, history: EpochHistory::default() })
        .unwrap()
        .unwrap();
    assert_eq!((reset.start, reset.batches.len()), (3, 0));
    assert_eq!(ask(&mut state, change(0, 5, 14, Vec::new())), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(
        ask(&mut state, Action::Initialize { state_epoch: 1, start: 0, history: EpochHistory::default() }),
        Err(ErrorCode::FencedStateEpoch)
    );
    assert_eq!(ask(&mut state, Action::Delete), Ok(None));
    assert_eq!(ask(&mut state, Action::Summarize), Ok(None));
    assert_eq!(ask(&mut state, change(2, 5, 14, Vec::new())), Err(ErrorCode::UnknownTopicOrPartition));
}

#[test]
fn a_repeated_write_changes_nothing() {
    let mut state = State::new();
    ask(&mut state, Action::Read { leader_epoch: 1 }).unwrap();
    let write = || change(0, 1, 5, vec![batch(7, 8, FINISHED, 1)]);
    let first = ask(&mut state, write()).unwrap();
    assert_eq!(ask(&mut state, write()).unwrap(), first);
}

#[test]
fn a_write_that_comes_after_a_newer_one_undoes_nothing() {
    let mut state = State::new();
    ask(&mut state, Action::Read { leader_epoch: 1 }).unwrap();
    let early = change(0, 1, 5, vec![batch(7, 9, 0, 1)]);
    ask(&mut state, early.clone()).unwrap();
    let newest = ask(&mut state, change(0, 1, 8, vec![batch(9, 9, FINISHED, 2)])).unwrap().unwrap();
    assert_eq!((newest.start, newest.finished_count), (8, 1));
    assert_eq!(ask(&mut state, early), Ok(Some(newest)));
}

#[test]
fn a_group_begins_anew_if_the_log_lacks_records_that_it_knew() {
    let mut state = State::new();
    ask(&mut state, Action::Read { leader_epoch: 1 }).unwrap();
    ask(&mut state, change(0, 1, 10, vec![batch(11, 11, FINISHED, 1), batch(15, 20, FINISHED, 1)])).unwrap();
    let stored = ask(&mut state, Action::Read { leader_epoch: 2 }).unwrap().unwrap();
    let limits = Limits::DEFAULT;
    let (_, first) = KeptPartition::load(&stored, log_without_history(2, 21), &limits).unwrap();
    assert_eq!(ask(&mut state, Action::Write(first.unwrap())), Ok(Some(stored)), "all are there");
    for (leader_epoch, latest, start, left) in [
        (2, 17, 10, vec![batch(11, 11, FINISHED, 1), batch(15, 16, FINISHED, 1)]),
        (3, 12, 10, vec![batch(11, 11, FINISHED, 1)]),
        (4, 8, 8, vec![]),
    ] {
        let stored = ask(&mut state, Action::Read { leader_epoch }).unwrap().unwrap();
        let (kept, first) = KeptPartition::load(&stored, log_without_history(leader_epoch, latest), &limits).unwrap();
        assert_eq!((kept.machine().start(), kept.machine().batches()), (start, left.clone()));
        let reset = ask(&mut state, Action::Write(first.unwrap())).unwrap().unwrap();
        assert_eq!((reset.start, &reset.batches, reset.leader_epoch), (start, &left, leader_epoch));
    }
}

#[test]
fn odd_writes_are_stored_in_order() {
    let mut state = State::new();
    ask(&mut state, Action::Read { leader_epoch: 1 }).unwrap();
    let odd = vec![batch(9, Offset::MAX, FINISHED, 1), batch(Offset::MIN, 6, FINISHED, 1), batch(8, 7, 0, 1)];
    for finished_count in [0, -1] {
        let change = Change { leader_epoch: 1, start: 5, finished_count, batches: odd.clone(), ..Change::default() };
        let stored = ask(&mut state, Action::Write(change)).unwrap().unwrap();
        assert_eq!(stored.batches, [batch(5, 6, FINISHED, 1), batch(9, Offset::MAX - 1, FINISHED, 1)]);
        assert_eq!(stored.finished_count, i32::MAX);
    }
}

#[test]
fn newer_batches_lie_over_older_ones() {
    let older = [batch(0, 9, 0, 1), batch(12, 19, 0, 2)];
    let newer = [batch(15, 30, FINISHED, 3), batch(4, 5, FINISHED, 1)];
    let merged = merge::merge(&older, &newer, 2);
    let expected = [
        batch(2, 3, 0, 1),
        batch(4, 5, FINISHED, 1),
        batch(6, 9, 0, 1),
        batch(12, 14, 0, 2),
        batch(15, 30, FINISHED, 3),
    ];
    assert_eq!(merged, expected);
    assert_eq!(merge::merge(&merged, &[batch(6, 9, FINISHED, 1)], 4)[0], batch(4, 9, FINISHED, 1));
}

/// Builds a ShareUpdate record byte for byte in Kafka's format, and replays it.
pub(super) fn replay_update(state: &mut State, leader_epoch: i32, start: Offset, batches: &[StateBatch]) {
    let key = Bytes::from([&b"\0\x01\0\x01g"[..], &[7; 16], &[0, 0, 0, 3]].concat());
    // Six zero bytes: the value's version (2 bytes) and the snapshot epoch (4 bytes).
    let mut value = vec![0; 6];
    value.put_i32(leader_epoch);
    value.put_i64(start);
    value.put_u8(u8::try_from(batches.len() + 1).unwrap());
    for batch in batches {
        value.put_i64(batch.first);
        value.put_i64(batch.last);
        value.put_i8(batch.state);
        value.put_i16(batch.deliveries);
        value.put_u8(0);
    }
    value.put_u8(0);
    let encoded = (key, Some(Bytes::from(value)));
    let record = Record::decode(encoded.0.clone(), encoded.1.clone()).unwrap().unwrap();
    assert_eq!(record.encode().unwrap(), encoded);
    ShareState::replay(state, &record);
}

#[test]
fn kafkas_updates_add_up() {
    let mut state = State::new();
    ask(&mut state, Action::Initialize { state_epoch: 2, start: NOT_BEGUN, history: EpochHistory::default() }).unwrap();
    replay_update(&mut state, 4, -1, &[]);
    assert_eq!((state[&key()].start, state[&key()].finished_count), (NOT_BEGUN, -1));
    replay_update(&mut state, 4, 0, &[batch(0, 9, AVAILABLE, 1), batch(10, 19, FINISHED, 1)]);
    replay_update(&mut state, 4, 3, &[batch(5, 6, FINISHED, 2)]);
    // A Kafka broker stored the acknowledgement of offset 19, but reported a failure and so redelivered the record.
    replay_update(&mut state, -1, -1, &[batch(9, 9, FINISHED, 1), batch(19, 19, AVAILABLE, 2)]);
    let expected = [
        batch(3, 4, AVAILABLE, 1),
        batch(5, 6, FINISHED, 2),
        batch(7, 8, AVAILABLE, 1),
        batch(9, 18, FINISHED, 1),
        batch(19, 19, AVAILABLE, 2),
    ];
    assert_eq!(ask(&mut state, Action::Read { leader_epoch: 3 }), Err(ErrorCode::FencedLeaderEpoch));
    let read = ask(&mut state, Action::Read { leader_epoch: 5 }).unwrap().unwrap();
    assert_eq!((read.start, read.batches.as_slice(), read.finished_count), (3, &expected[..], 12));
    assert_eq!((read.state_epoch, read.snapshot_epoch), (2, 1));
}

#[test]
fn a_rewrite_changes_only_the_snapshot_epoch() {
    let mut state = State::new();
    assert_eq!(ask(&mut state, Action::Rewrite), Ok(None));
    assert!(state.is_empty());
    ask(&mut state, Action::Read { leader_epoch: 1 }).unwrap();
    replay_update(&mut state, 1, 5, &[batch(7, 8, FINISHED, 1)]);
    let expected = Stored { snapshot_epoch: 1, updates: None, ..(*state[&key()]).clone() };
    ask(&mut state, Action::Rewrite).unwrap();
    assert_eq!((&*state[&key()], expected.start), (&expected, 5));
}
