//! Share state whose partition loses records.

use std::collections::BTreeSet;
use std::convert::Infallible;

use raftsman_types::{LeaderEpoch, MonotonicTime};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::tests::{ask, batch, replay_update};
use super::*;
use crate::share_partition::{
    AcknowledgedBatch, Acknowledgement, AcquireRequest, BatchRange, KeptPartition, LeaderLog, Limits,
};

const LIMITS: Limits = Limits { deliveries: 1_000, ..Limits::DEFAULT };

/// A leader's log. A record is identified by its leader epoch and offset.
#[derive(Clone, Default)]
struct Log {
    epoch: i32,
    start: Offset,
    record_epochs: Vec<i32>,
}

impl Log {
    fn end(&self) -> Offset {
        self.record_epochs.len() as Offset
    }

    fn record(&self, offset: Offset) -> (i32, Offset) {
        (self.record_epochs[offset as usize], offset)
    }

    fn records(&self) -> BTreeSet<(i32, Offset)> {
        (self.start..self.end()).map(|offset| self.record(offset)).collect()
    }

    fn end_of(&self, wanted: LeaderEpoch) -> EpochEnd {
        let kept = &self.record_epochs[self.start as usize..];
        let count = kept.partition_point(|epoch| *epoch <= wanted.0);
        let found = kept[..count].last().map_or(wanted, |epoch| LeaderEpoch(*epoch));
        (wanted.0 >= 0).then_some((found, self.start + count as Offset))
    }

    fn common_end(&self, history: &EpochHistory) -> Option<Offset> {
        let mut comparison = history.compare(LeaderEpoch(self.epoch));
        while let Some(epoch) = comparison.next_epoch() {
            comparison.observe(self.end_of(epoch));
        }
        comparison.common_end()
    }
}

/// One partition with its share state.
#[derive(Default)]
struct Model {
    log: Log,
    /// The logs of earlier leaders, which an unclean election brings back.
    stale_logs: Vec<Log>,
    state: State,
    kept: Option<KeptPartition>,
    losses: usize,
    /// The records that were ever accepted or deleted.
    handled: BTreeSet<(i32, Offset)>,
    /// The handled records that every later leader has had. They must not be delivered again.
    finished: BTreeSet<(i32, Offset)>,
}

impl Model {
    fn elect(&mut self, log: Log) {
        let start = self.log.start.min(log.end());
        let next = Log { epoch: self.log.epoch + 1, start, ..log };
        self.stale_logs.push(std::mem::replace(&mut self.log, next));
        self.finished = &self.finished & &self.log.records();
        self.kept = None;
    }

    fn read(&mut self) -> Arc<Stored> {
        ask(&mut self.state, Action::Read { leader_epoch: self.log.epoch }).unwrap().unwrap()
    }

    fn load(&mut self) -> KeptPartition {
        let stored = self.read();
        let epoch = LeaderEpoch(self.log.epoch);
        let Ok(history) = EpochHistory::of_log(epoch, |epoch| Ok::<_, Infallible>(self.log.end_of(epoch)));
        let common_end = self.log.common_end(&stored.history);
        let log = LeaderLog { epoch, history, first: 0, latest: self.log.end(), common_end };
        let (kept, change) = KeptPartition::load(&stored, log, &LIMITS).unwrap();
        if let Some(change) = change {
            ask(&mut self.state, Action::Write(change)).unwrap();
        }
        kept
    }

    /// Delivers the available records, and releases those that `accepts` rejects.
    fn work(&mut self, mut accepts: impl FnMut() -> bool) {
        let mut kept = self.kept.take().unwrap_or_else(|| self.load());
        let machine = kept.machine_mut();
        let now = MonotonicTime::default();
        let member = "worker".into();
        machine.trim(self.log.start, false);
        let mut acquired = Vec::new();
        while let Some(from) = machine.next_offset(&LIMITS).filter(|from| *from < self.log.end()) {
            let request = AcquireRequest { member: &member, max_records: 1, is_strict: true, batch_size: 1 };
            let found = [BatchRange { first: from, last: from, is_visible: true }];
            acquired.extend(machine.acquire(now, &LIMITS, request, from, &found));
        }
        for offset in acquired.iter().map(|range| range.first) {
            let record = self.log.record(offset);
            assert!(!self.finished.contains(&record), "{record:?} is delivered again");
            let is_accepted = accepts();
            let kinds = vec![if is_accepted { Acknowledgement::Accept } else { Acknowledgement::Release }];
            let batches = [AcknowledgedBatch { first: offset, last: offset, kinds }];
            machine.acknowledge(now, &LIMITS, &member, &batches).unwrap();
            self.handled.extend(is_accepted.then_some(record));
            self.finished.extend(is_accepted.then_some(record));
        }
        while let Some((changes, change)) = kept.next_write() {
            ask(&mut self.state, Action::Write(change)).unwrap();
            kept.written(changes);
        }
        self.kept = Some(kept);
    }

    fn step(&mut self, rng: &mut StdRng) {
        match rng.random_range(0..20) {
            0..7 => self.log.record_epochs.extend(vec![self.log.epoch; rng.random_range(1..20)]),
            7..11 => self.work(|| rng.random_bool(0.6)),
            11..13 => self.elect(self.log.clone()),
            // The leader fails between its read and its first write.
            13 => drop(self.read()),
            14 => self.kept = None,
            15 if rng.random_bool(0.3) => {
                let before = self.log.records();
                self.log.start = rng.random_range(self.log.start..=self.log.end());
                self.handled.extend(&before - &self.log.records());
            }
            16 | 17 if self.losses < 3 => {
                self.losses += 1;
                let index = self.stale_logs.len().saturating_sub(rng.random_range(0..3));
                let mut log = self.stale_logs.get(index).unwrap_or(&self.log).clone();
                log.record_epochs.truncate(log.record_epochs.len().saturating_sub(rng.random_range(0..10)));
                self.elect(log);
            }
            _ => {}
        }
    }
}

#[test]
fn every_record_in_the_log_is_delivered_and_no_finished_record_twice() {
    for seed in 0..200 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut model = Model::default();
        (0..60).for_each(|_| model.step(&mut rng));
        model.work(|| true);
        let skipped = &model.log.records() - &model.handled;
        assert!(skipped.is_empty(), "seed {seed} skips the records with these epochs and offsets: {skipped:?}");
    }
}

fn in_epoch(epoch: i32, start: Offset, batches: Vec<StateBatch>) -> Change {
    Change { history: EpochHistory::of_epoch(LeaderEpoch(epoch)), start, batches, ..Change::default() }
}

#[test]
fn a_late_truncation_drops_nothing() {
    let mut state = State::new();
    ask(&mut state, Action::Read { leader_epoch: 0 }).unwrap();
    ask(&mut state, Action::Write(in_epoch(1, 4, vec![batch(6, 20, ACKNOWLEDGED, 1)]))).unwrap();
    let truncation = Change { lost_from: Some(10), finished_count: -1, ..in_epoch(2, 4, Vec::new()) };
    let stored = ask(&mut state, Action::Write(truncation.clone())).unwrap().unwrap();
    assert_eq!(stored.batches, [batch(6, 9, ACKNOWLEDGED, 1)]);
    let later = ask(&mut state, Action::Write(in_epoch(2, 15, Vec::new())));
    assert_eq!(ask(&mut state, Action::Write(truncation)), later);
}

#[test]
fn a_writer_that_knows_no_history_makes_it_unknown() {
    let writers: [fn(&mut State); 3] = [
        |state| replay_update(state, 0, 100, &[]),
        |state| drop(ask(state, Action::Write(Change { start: 100, ..Change::default() }))),
        |state| drop(ask(state, Action::Initialize { state_epoch: 1, start: 100, history: EpochHistory::default() })),
    ];
    for write in writers {
        let mut state = State::new();
        let history = EpochHistory::of_epoch(LeaderEpoch(0));
        ask(&mut state, Action::Initialize { state_epoch: 0, start: 3, history }).unwrap();
        write(&mut state);
        let record_epochs = [vec![0; 10], vec![1; 90]].concat();
        let mut model = Model { log: Log { epoch: 2, start: 0, record_epochs }, state, ..Model::default() };
        assert_eq!(model.load().machine().start(), 100);
        assert_eq!(model.read().history.to_pairs(), [2, 100, 1, 10, 0, 0]);
    }
}
