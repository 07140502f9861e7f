mod queues;

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;

const LIMITS: Limits = Limits { deliveries: 2, records: 100, ..Limits::DEFAULT };

fn at(seconds: u64) -> MonotonicTime {
    MonotonicTime::from_millis(seconds * 1_000)
}

fn partition() -> SharePartition {
    SharePartition::load(10, &[], &LIMITS).unwrap()
}

fn found(ranges: &[(Offset, Offset)]) -> Vec<BatchRange> {
    ranges.iter().map(|(first, last)| BatchRange { first: *first, last: *last, is_visible: true }).collect()
}

fn acquire(
    partition: &mut SharePartition,
    member: &str,
    max: i64,
    ranges: &[(Offset, Offset)],
) -> Vec<(Offset, Offset, i16)> {
    let wish =
        AcquireRequest { member: &Str::copy_from(member), max_records: max, is_strict: false, batch_size: 1_000 };
    let from = partition.next_offset(&LIMITS).unwrap_or(partition.end());
    let acquired = partition.acquire(at(0), &LIMITS, wish, from, &found(ranges));
    acquired.into_iter().map(|acquired| (acquired.first, acquired.last, acquired.deliveries)).collect()
}

fn say(first: Offset, last: Offset, kind: Acknowledgement) -> Vec<AcknowledgedBatch> {
    vec![AcknowledgedBatch { first, last, kinds: vec![kind] }]
}

#[test]
fn members_share_the_records_and_finish_them() {
    let mut partition = partition();
    assert_eq!(acquire(&mut partition, "a", 5, &[(10, 12), (13, 19), (20, 25)]), [(10, 19, 1)], "whole batches");
    assert_eq!(acquire(&mut partition, "b", 5, &[(10, 12), (13, 19), (20, 25)]), [(20, 25, 1)]);
    let rejected = partition.acknowledge(at(1), &LIMITS, "b", &say(19, 20, Acknowledgement::Accept));
    assert_eq!(rejected, Err(ErrorCode::InvalidRecordState));
    partition.acknowledge(at(1), &LIMITS, "b", &say(20, 25, Acknowledgement::Accept)).unwrap();
    assert_eq!((partition.start(), partition.finished_count()), (10, 6));
    let kinds = [Acknowledgement::Accept, Acknowledgement::Release, Acknowledgement::Reject];
    let each = vec![AcknowledgedBatch { first: 10, last: 12, kinds: kinds.to_vec() }];
    partition.acknowledge(at(1), &LIMITS, "a", &each).unwrap();
    assert_eq!((partition.start(), partition.next_offset(&LIMITS)), (11, Some(11)));
    assert_eq!(acquire(&mut partition, "b", 5, &[(10, 12)]), [(11, 11, 2)]);
}

#[test]
fn releases_rejections_and_timeouts_are_failed_attempts() {
    let mut partition = partition();
    acquire(&mut partition, "a", 5, &[(10, 14)]);
    let kinds = vec![Acknowledgement::Accept, Acknowledgement::Release, Acknowledgement::Reject];
    partition.acknowledge(at(1), &LIMITS, "a", &[AcknowledgedBatch { first: 10, last: 12, kinds }]).unwrap();
    partition.expire(at(40), &LIMITS);
    assert_eq!(partition.take_failed_attempts(), [11..12, 12..13, 13..15]);
    assert_eq!(partition.take_failed_attempts(), []);
}

#[test]
fn only_what_can_be_acquired_has_to_be_read() {
    let mut partition = partition();
    assert_eq!([1, 30, 500].map(|max| partition.offsets_to_read(&LIMITS, max)), [1, 30, 100]);
    acquire(&mut partition, "a", 90, &[(10, 99)]);
    partition.acknowledge(at(1), &LIMITS, "a", &say(20, 22, Acknowledgement::Release)).unwrap();
    assert_eq!([1, 3, 4, 500].map(|max| partition.offsets_to_read(&LIMITS, max)), [1, 3, 3, 3]);
    partition.acknowledge(at(1), &LIMITS, "a", &say(30, 30, Acknowledgement::Release)).unwrap();
    partition.acknowledge(at(1), &LIMITS, "a", &say(90, 90, Acknowledgement::Release)).unwrap();
    assert_eq!(partition.offsets_to_read(&LIMITS, 500), 11, "only the small gap is read");
    acquire(&mut partition, "b", 500, &[(10, 89)]);
    assert_eq!([1, 2, 500].map(|max| partition.offsets_to_read(&LIMITS, max)), [1, 11, 20]);
    acquire(&mut partition, "b", 500, &[(10, 99), (100, 109)]);
    assert_eq!(partition.offsets_to_read(&LIMITS, 500), 0);
    partition.acknowledge(at(1), &LIMITS, "a", &say(10, 10, Acknowledgement::Release)).unwrap();
    assert_eq!(partition.offsets_to_read(&LIMITS, 500), 1, "there is no room for new records");
}

#[test]
fn a_member_is_rejected_that_comes_after_another_has_finished_its_record() {
    let mut partition = partition();
    acquire(&mut partition, "a", 1, &[(10, 10)]);
    partition.expire(at(40), &LIMITS);
    assert_eq!(acquire(&mut partition, "b", 1, &[(10, 10)]), [(10, 10, 2)]);
    let accept = say(10, 10, Acknowledgement::Accept);
    partition.acknowledge(at(1), &LIMITS, "b", &accept).unwrap();
    assert_eq!(partition.start(), 11);
    assert_eq!(partition.acknowledge(at(1), &LIMITS, "a", &accept), Err(ErrorCode::InvalidRecordState));
    partition.trim(20, false);
    assert_eq!(partition.acknowledge(at(1), &LIMITS, "a", &accept), Ok(()), "it is gone from the log");
}

#[test]
fn a_record_is_named_once_in_a_request() {
    let mut partition = partition();
    acquire(&mut partition, "a", 5, &[(10, 12), (13, 14)]);
    let both = |first: (Offset, Offset), second: (Offset, Offset)| {
        let kinds = [Acknowledgement::Release, Acknowledgement::Accept];
        [first, second]
            .into_iter()
            .zip(kinds)
            .flat_map(|((first, last), kind)| say(first, last, kind))
            .collect::<Vec<_>>()
    };
    for (first, second) in [((10, 12), (11, 14)), ((11, 14), (10, 10)), ((0, i64::MAX), (10, 10))] {
        let rejected = partition.acknowledge(at(1), &LIMITS, "a", &both(first, second));
        assert_eq!(rejected, Err(ErrorCode::InvalidRequest), "{first:?}, {second:?}");
    }
    partition.acknowledge(at(1), &LIMITS, "a", &both((10, 12), (13, 14))).unwrap();
    assert_eq!((partition.start(), partition.finished_count()), (10, 2));
}

#[test]
fn records_are_taken_from_members_that_hold_them_for_too_long() {
    let mut partition = partition();
    for deliveries in 1..=LIMITS.deliveries {
        assert_eq!(acquire(&mut partition, "a", 5, &[(10, 12)]), [(10, 12, deliveries)]);
        partition.acknowledge(at(20), &LIMITS, "a", &say(12, 12, Acknowledgement::Renew)).unwrap();
        partition.expire(at(29), &LIMITS);
        assert!(partition.next_offset(&LIMITS) == Some(13));
        partition.expire(at(50), &LIMITS);
    }
    assert_eq!((partition.start(), partition.is_held()), (13, false), "delivered too often");
}

#[test]
fn offsets_without_a_record_are_finished() {
    let mut partition = partition();
    assert_eq!(acquire(&mut partition, "a", 50, &[(14, 15), (20, 21)]), [(14, 15, 1), (20, 21, 1)]);
    assert_eq!(partition.start(), 14);
    partition.acknowledge(at(1), &LIMITS, "a", &say(14, 15, Acknowledgement::Accept)).unwrap();
    assert_eq!(partition.start(), 20);
    partition.trim(21, false);
    assert_eq!((partition.start(), partition.end()), (21, 22));
}

#[test]
fn in_flight_records_are_limited() {
    let limits = Limits { records: 4, ..LIMITS };
    let mut partition = partition();
    let member = Str::from("a");
    let wish = AcquireRequest { member: &member, max_records: 3, is_strict: true, batch_size: 2 };
    let first = partition.acquire(at(0), &limits, wish, 10, &found(&[(10, 11), (12, 30)]));
    assert_eq!(first.iter().map(|acquired| (acquired.first, acquired.last)).collect::<Vec<_>>(), [(10, 11), (12, 12)]);
    partition.acquire(at(0), &limits, wish, 13, &found(&[(12, 30)]));
    assert_eq!((partition.end(), partition.next_offset(&limits)), (16, None));
    partition.acknowledge(at(0), &limits, "a", &say(10, 13, Acknowledgement::Accept)).unwrap();
    assert_eq!(partition.next_offset(&limits), Some(16));
}

#[test]
fn records_that_come_back_often_are_delivered_in_smaller_numbers() {
    let limits = Limits { deliveries: 5, ..LIMITS };
    let (mut partition, member) = (partition(), Str::from("a"));
    let wish = AcquireRequest { member: &member, max_records: 500, is_strict: false, batch_size: 500 };
    let mut sizes = Vec::new();
    while let Some(from) = partition.next_offset(&limits).filter(|from| *from < 18) {
        let acquired = partition.acquire(at(0), &limits, wish, from, &found(&[(10, 11), (12, 17)]));
        sizes.push(acquired.iter().map(|acquired| acquired.last - acquired.first + 1).sum::<i64>());
        partition.release(at(1), &"a".into(), &limits, SessionEnd::Lost);
    }
    // The first three attempts deliver all 8 records. Then each half is tried separately: the fourth attempt delivers
    // its 4 records together, and the fifth and last attempt delivers them one at a time.
    assert_eq!(sizes, [8, 8, 8, 4, 1, 1, 1, 1, 4, 1, 1, 1, 1]);
    assert_eq!(partition.start(), 18);
}

#[test]
fn dead_letters_are_archived_after_they_are_written() {
    let limits = Limits { keeps_dead_letters: true, ..LIMITS };
    let mut partition = partition();
    acquire(&mut partition, "a", 50, &[(10, 19)]);
    partition.acknowledge(at(1), &limits, "a", &say(10, 12, Acknowledgement::Reject)).unwrap();
    partition.acknowledge(at(1), &limits, "a", &say(13, 17, Acknowledgement::Accept)).unwrap();
    partition.release(at(1), &"a".into(), &limits, SessionEnd::Lost);
    acquire(&mut partition, "b", 50, &[(10, 19)]);
    partition.expire(at(40), &limits);
    assert_eq!(
        (partition.start(), partition.next_offset(&limits)),
        (10, Some(20)),
        "nobody gets them, and they are not lost"
    );
    // The next leader resumes from the stored state.
    let mut partition = SharePartition::load(partition.start(), &partition.batches(), &limits).unwrap();
    let rejected = partition.dead_letters().unwrap();
    assert_eq!(rejected, DeadLetters { first: 10, last: 12, deliveries: 1, is_rejected: true });
    partition.archive(&rejected, 11);
    assert_eq!((partition.start(), partition.dead_letters().unwrap().first), (12, 12));
    partition.archive(&rejected, 12);
    let often = partition.dead_letters().unwrap();
    assert_eq!(often, DeadLetters { first: 18, last: 19, deliveries: 2, is_rejected: false });
    partition.archive(&often, 19);
    assert_eq!((partition.start(), partition.dead_letters()), (20, None));
}

#[derive(Debug, Clone)]
enum Step {
    Fetch {
        member: u8,
        max: i64,
        is_strict: bool,
    },
    Say {
        member: u8,
        kind: i8,
    },
    Wait(u64),
    Leave(u8),
    /// Simulates a leader change: the share partition is reloaded from its stored state.
    Reload,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let member = 0..3_u8;
    let step = prop_oneof![
        4 => (member.clone(), 1..20_i64, any::<bool>()).prop_map(|(member, max, is_strict)| Step::Fetch { member, max, is_strict }),
        4 => (member.clone(), 1..4_i8).prop_map(|(member, kind)| Step::Say { member, kind }),
        1 => (1..40_u64).prop_map(Step::Wait),
        1 => member.prop_map(Step::Leave),
        1 => Just(Step::Reload),
    ];
    prop::collection::vec(step, 1..80)
}

proptest! {
    /// No record is held by two members at the same time, lost, or redelivered after it was finished.
    #[test]
    fn each_record_has_one_holder_and_one_end(steps in steps(), keeps_dead_letters in any::<bool>()) {
        const END: Offset = 60;
        let limits = Limits { records: 25, deliveries: 5, keeps_dead_letters, ..LIMITS };
        let log = found(&(0..END / 5).map(|batch| (batch * 5, batch * 5 + 4)).collect::<Vec<_>>());
        let (mut partition, mut now) = (SharePartition::load(0, &[], &limits).unwrap(), 0);
        let mut held: BTreeMap<Offset, (u8, u64, i16)> = BTreeMap::new();
        let mut finished: BTreeSet<Offset> = BTreeSet::new();
        for step in steps {
            partition.expire(at(now), &limits);
            held.retain(|offset, (_, until, deliveries)| {
                let stays = *until > now;
                if !stays && *deliveries >= limits.deliveries { finished.insert(*offset); }
                stays
            });
            match step {
                Step::Fetch { member, max, is_strict } => {
                    let Some(from) = partition.next_offset(&limits) else { continue };
                    let name = Str::from(member.to_string());
                    let wish = AcquireRequest { member: &name, max_records: max, is_strict, batch_size: 7 };
                    let batches: Vec<BatchRange> = log.iter().filter(|batch| batch.last >= from).copied().collect();
                    let acquired = partition.acquire(at(now), &limits, wish, from, &batches);
                    let count: i64 = acquired.iter().map(|acquired| acquired.last - acquired.first + 1).sum();
                    prop_assert!(!is_strict || count <= max);
                    prop_assert!(count > 0 || from >= END, "there is something to acquire at {}", from);
                    for acquired in acquired {
                        for offset in acquired.first..=acquired.last {
                            prop_assert!(!finished.contains(&offset), "{} was finished", offset);
                            let before = held.insert(offset, (member, now + 30, acquired.deliveries));
                            prop_assert!(before.is_none(), "{} is held by {:?}", offset, before);
                        }
                    }
                }
                Step::Say { member, kind } => {
                    let own: Vec<Offset> = held.iter().filter(|(_, held)| held.0 == member).map(|(at, _)| *at).collect();
                    let Some(offset) = own.first() else { continue };
                    let kind = Acknowledgement::from_number(kind).unwrap();
                    prop_assert_eq!(partition.acknowledge(at(now), &limits, &member.to_string(), &say(*offset, *offset, kind)), Ok(()));
                    let (_, _, deliveries) = held.remove(offset).unwrap();
                    if kind != Acknowledgement::Release || deliveries >= limits.deliveries { finished.insert(*offset); }
                }
                Step::Wait(seconds) => now += seconds,
                Step::Leave(member) => {
                    partition.release(at(now), &member.to_string().into(), &limits, SessionEnd::Lost);
                    held.retain(|offset, (holder, _, deliveries)| {
                        if *holder == member && *deliveries >= limits.deliveries { finished.insert(*offset); }
                        *holder != member
                    });
                }
                Step::Reload => {
                    partition = SharePartition::load(partition.start(), &partition.batches(), &limits).unwrap();
                    held.clear();
                }
            }
            while let Some(letters) = partition.dead_letters() {
                prop_assert!((letters.first..=letters.last).all(|offset| finished.contains(&offset)), "{:?}", letters);
                partition.archive(&letters, letters.last);
            }
            prop_assert!((0..partition.start()).all(|offset| finished.contains(&offset)), "lost before {}", partition.start());
            prop_assert_eq!(partition.finished_count() as usize, finished.iter().filter(|at| **at >= partition.start()).count());
        }
    }
}
