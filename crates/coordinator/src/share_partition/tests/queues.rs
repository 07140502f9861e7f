//! Tests retry backoff, delivery delays and ordering by key, with a leader that stores its state in a share
//! coordinator.

use super::Acknowledgement::{Accept, Reject, Release};
use super::*;
use crate::runtime::{Machine, Record as _};
use crate::share_state::tests::{log_without_history, write};
use crate::share_state::{Action, Record, ShareState, State, Value};

const DELAYED: DeliveryRules = DeliveryRules { delay_ms: Some(0), is_ordered: false, is_read_committed: false };
const ORDERED: DeliveryRules = DeliveryRules { delay_ms: None, is_ordered: true, ..DELAYED };
const HOUR_MS: i64 = 3_600_000;
const NONE: [Offset; 0] = [];

struct Queue {
    log: Vec<InspectedRecords>,
    limits: Limits,
    rules: DeliveryRules,
    kept: KeptPartition,
    now: MonotonicTime,
    wall_ms: i64,
    coordinator: State,
    /// The coordinator's log after compaction.
    compacted: Vec<Record>,
}

impl Queue {
    /// Creates a queue over a log whose records have the given timestamps and keys.
    fn new(limits: Limits, rules: DeliveryRules, records: impl IntoIterator<Item = (i64, Option<u64>)>) -> Queue {
        let log =
            (0..).zip(records).map(|(first, (timestamp, key))| InspectedRecords { first, last: first, timestamp, key });
        let mut coordinator = State::new();
        let compacted =
            write(&mut coordinator, Action::Initialize { state_epoch: 0, start: 0, history: Default::default() });
        let kept = load(&coordinator, &limits);
        Queue { log: log.collect(), limits, rules, kept, now: at(0), wall_ms: 0, coordinator, compacted }
    }

    fn machine(&mut self) -> &mut SharePartition {
        let machine = self.kept.machine_mut();
        machine.set_rules(self.rules);
        machine.set_wall_time(WallTime(self.wall_ms));
        machine.expire(self.now, &self.limits);
        machine
    }

    fn fetch(&mut self, member: &str, max_records: i64) -> Vec<Offset> {
        let Queue { limits, now, .. } = *self;
        let end = self.log.last().unwrap().last + 1;
        while let Some((from, count)) = self.machine().next_to_inspect(&limits).filter(|(from, _)| *from < end) {
            let rest = self.log[self.log.partition_point(|records| records.last < from)..].iter().copied();
            let records: Vec<_> = rest.take_while(|records| records.first < from + count + 3).collect();
            self.machine().inspect(&limits, &Inspection { from, end: records.last().unwrap().last + 1, records });
        }
        let Some(from) = self.machine().next_offset(&limits) else { return Vec::new() };
        let request = AcquireRequest { member: &Str::copy_from(member), max_records, is_strict: true, batch_size: 500 };
        let acquired = self.machine().acquire(now, &limits, request, from, &found(&[(0, end - 1)]));
        acquired.iter().flat_map(|range| range.first..=range.last).collect()
    }

    fn poll(&mut self) -> Vec<Offset> {
        self.fetch("a", 500)
    }

    fn acknowledge(&mut self, member: &str, offsets: &[Offset], kind: Acknowledgement) {
        for run in offsets.chunk_by(|one, next| one + 1 == *next) {
            let batches = say(run[0], run[run.len() - 1], kind);
            self.kept.machine_mut().acknowledge(self.now, &self.limits, member, &batches).unwrap();
        }
    }

    /// Persists the leader's pending changes in the share coordinator. Returns the records that the coordinator wrote.
    fn store(&mut self) -> Vec<Record> {
        let Some((changes, change)) = self.kept.next_write() else { return Vec::new() };
        assert!(!self.was_reset());
        let records = write(&mut self.coordinator, Action::Write(change));
        assert!(!self.was_reset());
        for record in &records {
            self.compacted.retain(|old| std::mem::discriminant(&old.value) != std::mem::discriminant(&record.value));
            self.compacted.push(record.clone());
        }
        self.kept.written(changes);
        records
    }

    fn was_reset(&self) -> bool {
        self.kept.was_reset(self.kept.confirmed(), self.coordinator.values().next().unwrap())
    }

    /// Simulates a failover of both the share coordinator and the partition leader, which reload from the compacted
    /// log.
    fn fail_over(&mut self) {
        let mut loaded = State::new();
        self.compacted.iter().for_each(|record| ShareState::replay(&mut loaded, record));
        assert_eq!(loaded, self.coordinator);
        self.kept = load(&loaded, &self.limits);
        self.kept.machine_mut().restart_backoffs(self.now, &self.limits, None);
    }

    fn waiting(&mut self) -> WaitingSummary {
        let Queue { limits, now, wall_ms, .. } = *self;
        self.machine().waiting(now, WallTime(wall_ms), &limits)
    }

    fn close(&mut self) {
        let Queue { limits, now, .. } = *self;
        self.machine().release(now, &"a".into(), &limits, SessionEnd::Closed);
    }

    fn wake_up(&self) -> Duration {
        self.kept.machine().next_wake_up(self.now, &self.limits).unwrap()
    }
}

fn load(coordinator: &State, limits: &Limits) -> KeptPartition {
    KeptPartition::load(coordinator.values().next().unwrap(), log_without_history(0, Offset::MAX), limits).unwrap().0
}

fn with_backoff(seconds: u64) -> Limits {
    Limits { backoff: Duration::from_secs(seconds), ..Limits::DEFAULT }
}

#[test]
fn the_backoff_doubles_up_to_its_limit_and_a_new_leader_restarts_it() {
    let mut queue = Queue::new(with_backoff(60), DeliveryRules::default(), [(0, None)]);
    for seconds in [60, 120, 240, 300] {
        let expected = Duration::from_secs(seconds)..=Duration::from_secs(seconds * 6 / 5);
        assert_eq!(queue.poll(), [0]);
        queue.acknowledge("a", &[0], Release);
        assert!(expected.contains(&queue.wake_up()));
        queue.store();
        queue.now = queue.now + Duration::from_secs(seconds - 1);
        assert_eq!(queue.poll(), NONE);
        queue.fail_over();
        assert!(expected.contains(&queue.wake_up()));
        queue.now = queue.now + queue.wake_up();
    }
    assert_eq!(queue.poll(), [0]);
    queue.acknowledge("a", &[0], Release);
    assert_eq!(queue.machine().start(), 1);
}

#[test]
fn a_reload_on_the_same_broker_keeps_the_deadlines() {
    let mut queue = Queue::new(with_backoff(100), DeliveryRules::default(), [(0, None); 2]);
    for (offset, seconds) in [(0, 90), (1, 150)] {
        assert_eq!(queue.fetch("a", 1), [offset]);
        queue.acknowledge("a", &[offset], Release);
        queue.now = at(seconds);
    }
    queue.store();
    let before = queue.waiting();
    let previous = std::mem::replace(&mut queue.kept, load(&queue.coordinator, &queue.limits));
    queue.kept.machine_mut().restart_backoffs(queue.now, &queue.limits, Some(previous.machine()));
    assert_eq!((queue.waiting(), queue.poll()), (before, vec![0]));
}

#[test]
fn a_lower_backoff_applies_to_the_records_that_wait() {
    let mut queue = Queue::new(with_backoff(86_400), DeliveryRules::default(), [(0, None)]);
    assert_eq!(queue.poll(), [0]);
    queue.acknowledge("a", &[0], Release);
    let before = queue.wake_up();
    queue.machine().shorten_backoffs(at(1), &with_backoff(86_400));
    assert_eq!(queue.wake_up(), before);
    queue.machine().shorten_backoffs(at(0), &with_backoff(10));
    assert!((10..=12).contains(&queue.wake_up().as_secs()));
    queue.machine().shorten_backoffs(at(0), &with_backoff(0));
    assert_eq!(queue.poll(), [0]);
}

#[test]
fn expired_locks_back_off_with_jitter() {
    let mut queue = Queue::new(with_backoff(100), DeliveryRules::default(), [(0, None); 100]);
    (0..100).for_each(|member| assert_eq!(queue.fetch(&member.to_string(), 1), [member]));
    for (seconds, waiting) in [(129, 100..=100), (140, 40..=60), (150, 0..=0)] {
        queue.now = at(seconds);
        assert!(waiting.contains(&queue.waiting().backoff), "{seconds}");
    }
}

#[test]
fn a_million_records_finish_behind_one_that_waits_or_is_held() {
    for rules in [DELAYED, DeliveryRules::default()] {
        let mut queue = Queue::new(Limits::DEFAULT, rules, [(HOUR_MS, None)]);
        assert_eq!(queue.fetch("slow", 1).is_empty(), rules == DELAYED);
        let batch = |first| InspectedRecords { first, last: first + 499, timestamp: 0, key: None };
        queue.log.extend((1..1_000_000).step_by(500).map(batch));
        for kind in [Accept, Reject].repeat(1_000) {
            let offsets = queue.poll();
            queue.acknowledge("a", &offsets, kind);
            queue.store();
        }
        let stored = queue.coordinator.values().next().unwrap();
        assert_eq!((stored.start, stored.finished_count, stored.batches.len()), (0, 1_000_000, 1));
        queue.fail_over();
        queue.wall_ms = HOUR_MS;
        assert_eq!(queue.poll(), [0]);
    }
}

#[test]
#[ignore = "slow"]
fn with_ten_thousand_waiting_records_an_average_write_is_under_a_tenth_of_the_state() {
    let limits = Limits { waiting: 20_000, ..Limits::DEFAULT };
    let mut queue = Queue::new(limits, DELAYED, (0..22_000).map(|offset| (offset % 2 * HOUR_MS, None)));
    let mut process = |count: i64| {
        let offsets = queue.fetch("a", count);
        queue.acknowledge("a", &offsets, Accept);
        assert!(queue.kept.next_write().unwrap().1.batches.len() <= offsets.len());
        queue.store()
    };
    (0..10).for_each(|_| drop(process(1_000)));
    let records: Vec<Record> = (0..100).flat_map(|_| process(10)).collect();
    let bytes = |record: &Record| record.encode().unwrap().1.unwrap().len();
    let snapshot = records.iter().find(|record| matches!(record.value, Value::Snapshot(_))).map(bytes).unwrap();
    let average = records.iter().map(bytes).sum::<usize>() / 100;
    assert!(average < snapshot / 10, "{average} of {snapshot} bytes");
    queue.fail_over();
    assert_eq!(queue.poll(), NONE);
    assert_eq!(queue.waiting().delayed, 11_000);
    queue.wall_ms = HOUR_MS;
    assert_eq!(queue.fetch("a", 5_000).len(), 2_000, "the lock limit applies to due records");
}

#[test]
fn due_times_follow_the_clock_and_the_setting_both_ways() {
    let mut queue = Queue::new(Limits::DEFAULT, DELAYED, [HOUR_MS, HOUR_MS, HOUR_MS, 0].map(|ms| (ms, None)));
    assert_eq!(queue.poll(), [3]);
    assert_eq!(queue.waiting().next_due, Some(WallTime(HOUR_MS)));
    assert_eq!(queue.wake_up(), Duration::from_secs(1), "a step forward is noticed");
    queue.wall_ms = HOUR_MS;
    assert_eq!(queue.fetch("a", 1), [0]);
    queue.wall_ms -= 1;
    assert_eq!(queue.poll(), NONE);
    assert_eq!(queue.wake_up(), Duration::from_millis(1));
    queue.rules.delay_ms = None;
    assert_eq!(queue.fetch("a", 1), [1]);
    queue.rules.delay_ms = Some(i64::MAX);
    assert_eq!(queue.poll(), NONE);
}

#[test]
fn a_key_is_free_only_after_its_dead_letter_is_written_and_that_is_stored() {
    let limits = Limits { keeps_dead_letters: true, ..Limits::DEFAULT };
    let mut queue = Queue::new(limits, ORDERED, [Some(7), Some(7), None, None].map(|key| (0, key)));
    assert_eq!(queue.poll(), [0, 2, 3]);
    queue.acknowledge("a", &[0], Reject);
    queue.store();
    queue.fail_over();
    assert_eq!(queue.poll(), [2, 3]);
    let letters = queue.machine().dead_letters().unwrap();
    queue.machine().archive(&letters, 0);
    assert_eq!(queue.poll(), NONE);
    queue.store();
    assert_eq!(queue.poll(), [1]);
}

#[test]
fn a_stuck_key_stops_at_the_limit_and_is_reported() {
    let limits = Limits { waiting: 5, ..Limits::DEFAULT };
    let mut queue = Queue::new(limits, ORDERED, [1, 1, 2, 2, 2, 2, 2, 3].map(|key| (0, Some(key))));
    assert_eq!(queue.poll(), [0, 2]);
    let stuck = WaitingSummary { blocked: 5, blocking_offset: Some(2), is_limit_reached: true, ..Default::default() };
    assert_eq!(queue.waiting(), stuck);
    assert_eq!(queue.machine().next_to_inspect(&limits), None);
    queue.machine().trim(4, true);
    queue.store();
    assert_eq!((queue.poll(), queue.waiting().removed), (vec![4, 7], 2));
}

#[test]
fn removed_records_are_counted_although_the_new_leader_has_not_read_them() {
    for (rules, removed) in [(DELAYED, 3), (DeliveryRules::default(), 0)] {
        let mut queue = Queue::new(Limits::DEFAULT, rules, [HOUR_MS, 0, HOUR_MS, HOUR_MS].map(|ms| (ms, None)));
        assert!(queue.poll().contains(&1));
        queue.acknowledge("a", &[1], Accept);
        queue.store();
        queue.fail_over();
        queue.machine().trim(4, rules.needs_inspection());
        assert_eq!(queue.waiting().removed, removed);
    }
}

#[test]
fn a_huge_batch_is_delivered_in_parts_whose_state_fits_into_one_record() {
    const LAST: Offset = MAX_UNFINISHED + 999;
    let limits = Limits { records: LAST, ..Limits::DEFAULT };
    for (rules, max_records) in [(DELAYED, LAST), (DeliveryRules::default(), 500)] {
        let mut queue = Queue::new(limits, rules, []);
        let request = AcquireRequest { member: &"a".into(), max_records, is_strict: false, batch_size: 500 };
        for (first, last) in [(0, MAX_UNFINISHED - 1), (MAX_UNFINISHED, LAST)] {
            if rules.needs_inspection() {
                let records = vec![InspectedRecords { first: 0, last: LAST, timestamp: 0, key: None }];
                queue.machine().inspect(&Limits::DEFAULT, &Inspection { from: first, end: LAST + 1, records });
            }
            let acquired = queue.machine().acquire(at(0), &limits, request, first, &found(&[(0, LAST)]));
            assert_eq!(acquired, [Acquired { first, last, deliveries: 1 }]);
            queue.acknowledge("a", &Vec::from_iter(first..=last), Accept);
        }
    }
}

#[test]
fn an_aborted_record_frees_its_key_when_the_group_switches_to_read_committed() {
    let rules = DeliveryRules { is_ordered: true, ..DELAYED };
    let mut queue = Queue::new(Limits::DEFAULT, rules, [(HOUR_MS, Some(1)), (0, Some(1))]);
    assert_eq!(queue.poll(), NONE);
    queue.rules.is_read_committed = true;
    queue.log.remove(0);
    assert_eq!(queue.poll(), NONE);
    queue.store();
    assert_eq!(queue.poll(), [1]);
}

#[test]
fn a_reset_is_detected_even_if_it_reuses_the_state_epoch() {
    for start in 0..3 {
        let mut queue = Queue::new(Limits::DEFAULT, DeliveryRules::default(), [(0, None); 3]);
        assert_eq!(queue.poll(), [0, 1, 2]);
        queue.acknowledge("a", &[0, 2], Accept);
        queue.store();
        assert!(!queue.was_reset());
        write(&mut queue.coordinator, Action::Delete);
        write(&mut queue.coordinator, Action::Initialize { state_epoch: 0, start, history: Default::default() });
        assert!(queue.was_reset(), "{start}");
    }
}

#[test]
fn a_compacted_record_frees_its_key() {
    let mut queue = Queue::new(Limits::DEFAULT, ORDERED, [(0, Some(1)); 3]);
    assert_eq!(queue.poll(), [0]);
    queue.acknowledge("a", &[0], Release);
    let request = AcquireRequest { member: &"a".into(), max_records: 5, is_strict: false, batch_size: 5 };
    assert_eq!(queue.machine().acquire(at(0), &Limits::DEFAULT, request, 0, &found(&[(2, 2)])), []);
    queue.store();
    assert_eq!(queue.poll(), [2]);
}

#[test]
fn only_a_queue_splits_a_batch_for_a_member_that_wants_fewer_records() {
    for (limits, last) in [(with_backoff(1), 1), (Limits::DEFAULT, 39)] {
        let request = AcquireRequest { member: &"a".into(), max_records: 2, is_strict: false, batch_size: 500 };
        let acquired = SharePartition::default().acquire(at(0), &limits, request, 0, &found(&[(0, 39)]));
        assert_eq!(acquired, [Acquired { first: 0, last, deliveries: 1 }]);
    }
}

#[test]
fn closing_uses_no_attempts_except_of_a_record_that_ends_every_worker() {
    let mut queue = Queue::new(with_backoff(60), DeliveryRules::default(), [(0, None); 3]);
    for restart in 1..=15 {
        assert_eq!(queue.poll().first(), Some(&0));
        queue.close();
        assert!(restart > 10 || queue.machine().batches().is_empty());
        queue.store();
        let previous = std::mem::replace(&mut queue.kept, load(&queue.coordinator, &queue.limits));
        queue.kept.machine_mut().restart_backoffs(queue.now, &queue.limits, Some(previous.machine()));
    }
    assert_eq!((queue.machine().batches(), queue.poll()), (vec![], vec![1, 2]));
}

#[test]
fn a_returned_record_waits_again_if_the_clock_has_gone_back() {
    let mut queue = Queue::new(Limits::DEFAULT, DELAYED, [(0, None)]);
    assert_eq!(queue.poll(), [0]);
    queue.wall_ms = -1;
    assert_eq!(queue.poll(), NONE);
    queue.close();
    assert_eq!(queue.poll(), NONE);
}

#[test]
fn every_way_to_give_up_a_record_is_counted_unless_it_leaves_a_dead_letter() {
    for keeps_dead_letters in [false, true] {
        let limits = Limits { deliveries: 1, keeps_dead_letters, ..Limits::DEFAULT };
        let mut queue = Queue::new(limits, DeliveryRules::default(), [(0, None); 6]);
        assert_eq!((queue.fetch("a", 5).len(), queue.fetch("expiring", 1)), (5, vec![5]));
        for (offset, kind) in (0..).zip([Accept, Acknowledgement::Gap, Reject, Release]) {
            queue.acknowledge("a", &[offset], kind);
        }
        queue.close();
        queue.now = at(31);
        let expected = (!keeps_dead_letters).then_some(Abandoned { records: 4, first: 2, last: 5 });
        assert_eq!(queue.machine().take_abandoned(), expected);
        queue.machine().trim(6, false);
        assert_eq!(queue.waiting().removed, if keeps_dead_letters { 4 } else { 0 });
    }
}

#[test]
fn a_reset_to_the_same_offset_and_epoch_is_detected_by_the_missing_attempts() {
    let mut queue = Queue::new(with_backoff(60), DeliveryRules::default(), [(0, None)]);
    assert_eq!(queue.poll(), [0]);
    queue.acknowledge("a", &[0], Release);
    queue.store();
    write(&mut queue.coordinator, Action::Delete);
    write(&mut queue.coordinator, Action::Initialize { state_epoch: 0, start: 0, history: Default::default() });
    assert!(queue.kept.confirmed().needs_batches(queue.coordinator.values().next().unwrap()));
    assert!(queue.was_reset());
}

/// Processing one record takes one simulation step. One more worker starts in each step, and each worker fetches up to
/// 500 records at a time.
#[test]
fn fifty_workers_stay_busy_with_a_thousand_keys() {
    const STEPS: usize = 300;
    let mut queue = Queue::new(Limits::DEFAULT, ORDERED, (0..30_000).map(|offset| (0, Some(offset % 1_000))));
    let mut workers = vec![(Vec::new(), 0); 50];
    let mut finished = 0;
    for step in 0..STEPS {
        for (name, (held, done_at)) in workers.iter_mut().enumerate().take(step + 1) {
            if *done_at <= step {
                finished += held.len();
                queue.acknowledge(&name.to_string(), held, Accept);
                queue.store();
                *held = queue.fetch(&name.to_string(), 500);
                *done_at = step + held.len();
            }
        }
    }
    assert!(finished > 40 * STEPS, "{finished}");
}

proptest! {
    #[test]
    fn records_are_never_early_skipped_or_out_of_order(
        records in prop::collection::vec((0..100_i64, prop::option::of(0..6_u64)), 1..80),
        steps in prop::collection::vec((0..11_u8, 0..100_i64), 0..150),
        waiting in 1..60_i64,
    ) {
        let limits = Limits { waiting, records: 16, deliveries: 1_000, max_backoff: Duration::ZERO, ..with_backoff(1) };
        let mut queue = Queue::new(limits, DeliveryRules { is_ordered: true, ..DELAYED }, records.clone());
        let mut held = Vec::new();
        let mut delivered = BTreeSet::new();
        let mut accepted = BTreeSet::new();
        let draining = [(6, 100), (7, 0), (0, 0), (2, 0), (5, 0)].repeat(records.len() + 1);
        for (step, value) in steps.into_iter().chain(draining) {
            match step {
                0 | 1 => for offset in queue.fetch("a", 1 + value % 8) {
                    let (timestamp, key) = records[offset as usize];
                    prop_assert!(!delivered.insert(offset) || timestamp <= queue.wall_ms, "{} is early", offset);
                    for other in queue.log.iter().filter(|other| key.is_some() && other.key == key) {
                        prop_assert!(other.first >= offset || accepted.contains(&other.first), "{} overtakes", offset);
                        prop_assert!(other.first <= offset || !delivered.contains(&other.first), "{} is late", offset);
                    }
                    held.push(offset);
                },
                2..=4 => if let Some(offset) = held.pop() {
                    queue.acknowledge("a", &[offset], if step == 4 { Release } else { Accept });
                    accepted.extend((step != 4).then_some(offset));
                },
                5 | 8 => drop(queue.store()),
                6 => queue.wall_ms = value,
                7 => {
                    queue.now = queue.now + Duration::from_secs(40);
                    held.clear();
                }
                9 => {
                    queue.close();
                    held.clear();
                }
                _ => {
                    queue.fail_over();
                    held.clear();
                }
            }
        }
        prop_assert_eq!((accepted.len(), queue.machine().start() as usize), (records.len(), records.len()));
        prop_assert_eq!(&queue.machine().keys, &KeyQueues::default());
    }
}
