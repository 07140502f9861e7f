//! Applies the model's steps to the replicas and to the truth.

use std::collections::BTreeSet;
use std::fmt;

use bytes::Bytes;
use raftsman_log::sim::Feature;
use raftsman_log::{AppendError, Log, LogConfig, LogError};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, WallTime};

use super::Step;
use super::replica::{Membership, Replica};
use super::truth::{Records, Truth, live_keys, read_committed};
use crate::conformance::compaction::{DAY_MS, compacted, keyed};
use crate::conformance::rig::{NOW, marker, read_all};

/// The producer that gets a new epoch with each marker.
const BUMPS_EPOCH: usize = 2;
/// The producer without transactions.
const PLAIN: usize = 3;

#[derive(Debug, Clone, Copy, Default)]
struct Producer {
    epoch: i16,
    sequence: i32,
    /// The offset and record count of its last batch in this epoch.
    last: Option<(Offset, usize)>,
}

pub struct Partition {
    pub enabled: BTreeSet<Feature>,
    /// The features that have taken effect.
    pub met: BTreeSet<Feature>,
    config: LogConfig,
    keys: u8,
    replicas: [Replica; 3],
    leader: usize,
    epoch: LeaderEpoch,
    epoch_start: Offset,
    producers: [Producer; 3],
    /// What consumers get from object storage.
    tiered: Records,
    truth: Truth,
    now: WallTime,
}

impl Partition {
    pub fn new(enabled: BTreeSet<Feature>, keys: u8, segment_bytes: u64) -> Partition {
        let compact = enabled.contains(&Feature::Compaction);
        let is_tiered = enabled.contains(&Feature::Tiering) && !compact;
        let retention_bytes = if is_tiered { 500 } else { -1 };
        let config = LogConfig { compact, is_tiered, segment_bytes, retention_bytes, retention_ms: -1, ..compacted() };
        Partition {
            enabled,
            met: BTreeSet::new(),
            keys,
            replicas: std::array::from_fn(|_| Replica::new(&config, Membership::InSync)),
            config,
            leader: 0,
            epoch: LeaderEpoch(0),
            epoch_start: 0,
            producers: Default::default(),
            tiered: Records::new(),
            truth: Truth::default(),
            now: NOW,
        }
    }

    pub fn apply(&mut self, i: usize, step: &Step) {
        let is_follower = i != self.leader;
        let is_in_sync = self.replicas[i].membership == Membership::InSync;
        match *step {
            Step::Write { producer, ref records } => return self.write(producer, records),
            Step::End { producer, commits } => return self.end(producer, commits),
            Step::ReuseSequence { producer } => return self.reuse_sequence(producer),
            Step::Compact { keys, swaps } => self.compact(i, keys, swaps),
            Step::Expire => self.expire(i),
            Step::DeleteRecords { percent } => self.delete_records(percent),
            Step::Tier if self.config.is_tiered => self.tier(),
            Step::Elect { diverges } if is_in_sync => self.elect(i, diverges && is_follower),
            Step::Stop if is_follower && is_in_sync => self.replicas[i].membership = Membership::Lagging,
            Step::Unassign if is_follower && self.uses(Feature::Reassignment) => {
                self.replicas[i].membership = Membership::Unassigned;
                self.replicas[i].is_new_copy = false;
            }
            Step::ReplaceDisk if is_follower && self.uses(Feature::ReplacedDisk) => {
                self.replicas[i] = Replica::new(&self.config, Membership::Lagging);
            }
            Step::MoveLeader if is_follower && self.uses(Feature::Reassignment) => {
                self.replicas[i] = Replica::new(&self.config, Membership::Unassigned);
                self.expire(self.leader);
                self.follow(i, usize::MAX);
                self.elect(i, false);
            }
            Step::CatchUp { reads } if !is_in_sync => self.follow(i, reads),
            Step::Restart { is_clean } => self.restart(i, is_clean, 0),
            Step::LoseDerivedFiles { mask } if self.uses(Feature::Corruption) => self.restart(i, mask % 2 == 0, mask),
            Step::LoseOldestSegments { count } if is_follower => self.lose_oldest_segments(i, count),
            _ => return,
        }
        self.check(i);
    }

    /// Ends all transactions and faults. Every replica must then be right, and compaction must leave nothing obsolete.
    pub fn settle(&mut self) {
        (0..3).for_each(|producer| self.end(producer, producer != 0));
        (0..3).for_each(|i| self.follow(i, usize::MAX));
        for i in 0..3 {
            self.check(i);
            if self.config.compact {
                self.expire(i);
                self.check(i);
                let data = read_all(&self.replicas[i].rig.log).into_iter().filter(|batch| !batch.is_control());
                let offsets = data.flat_map(|batch| Vec::from_iter(batch.records().map(|it| it.unwrap().offset)));
                let left: BTreeSet<Offset> = offsets.filter(|offset| *offset >= self.truth.start).collect();
                assert_eq!(left, live_keys(self.truth.visible.range(self.truth.start..)), "obsolete records stay");
            }
        }
    }

    /// Returns whether this history has `feature`, and if so counts it as having taken effect.
    fn uses(&mut self, feature: Feature) -> bool {
        self.met.extend(self.enabled.get(&feature));
        self.enabled.contains(&feature)
    }

    fn log(&mut self) -> &mut Log {
        &mut self.replicas[self.leader].rig.log
    }

    fn check(&mut self, i: usize) {
        let Replica { rig, membership: Membership::InSync, .. } = &self.replicas[i] else { return };
        let found = self.truth.check(&rig.log, &self.tiered);
        if self.truth.has_expired_tombstone(&found, rig.log.last_stable_offset()) {
            self.met.insert(Feature::ExpiredTombstones);
        }
        let markers = rig.all().iter().filter(|batch| batch.is_control()).count();
        if markers < self.truth.markers.range(rig.log.log_start_offset()..).count() {
            self.met.insert(Feature::ExpiredMarkers);
        }
    }

    fn builder(&self, producer: usize, sequences_back: usize) -> BatchBuilder {
        let builder = BatchBuilder::new(Compression::None);
        let Some(Producer { epoch, sequence, .. }) = self.producers.get(producer) else { return builder };
        let sequence = sequence - sequences_back as i32;
        builder.producer(ProducerId(producer as i64), ProducerEpoch(*epoch), sequence).transactional(true)
    }

    fn write(&mut self, producer: usize, records: &[(u8, bool)]) {
        let producer = if producer != PLAIN && self.uses(Feature::Transactions) { producer } else { PLAIN };
        let mut builder = self.builder(producer, 0);
        for (offset, (key, deletes)) in (self.truth.end..).zip(records) {
            let key = Bytes::from((key % self.keys).to_string());
            let value = (!*deletes || !self.uses(Feature::Tombstones)).then(|| Bytes::from(offset.to_string()));
            builder.append(NOW.0, Some(&key), value.as_deref(), &[]);
            self.truth.open.get_mut(producer).unwrap_or(&mut self.truth.visible).insert(offset, (key, value));
        }
        if let Some(state) = self.producers.get_mut(producer) {
            state.sequence += records.len() as i32;
            state.last = Some((self.truth.end, records.len()));
        }
        self.append(builder.build(0, self.epoch));
    }

    fn end(&mut self, producer: usize, commits: bool) {
        let records = std::mem::take(&mut self.truth.open[producer]);
        if records.is_empty() {
            return;
        }
        self.truth.visible.extend(records.into_iter().filter(|_| commits));
        self.truth.markers.insert(self.truth.end);
        if producer == BUMPS_EPOCH {
            self.producers[producer] = Producer { epoch: self.producers[producer].epoch + 1, ..Producer::default() };
        }
        self.append(marker(producer as i64, self.producers[producer].epoch, commits));
    }

    fn reuse_sequence(&mut self, producer: usize) {
        let start = self.log().log_start_offset();
        let Some((_, count)) = self.producers[producer].last.filter(|(offset, _)| *offset >= start) else { return };
        let mut builder = self.builder(producer, count);
        // The first batch of a new transaction may have any length.
        let count = if self.truth.open[producer].is_empty() { 2 } else { count };
        for _ in 0..count {
            builder.append(NOW.0, Some(b"other"), None, &[]);
        }
        let epoch = self.epoch;
        let appended = self.log().append_as_leader(builder.build(0, epoch), epoch, NOW);
        assert!(matches!(appended, Err(AppendError::ReusedSequence { .. })), "{appended:?}");
    }

    fn append(&mut self, batch: Bytes) {
        let epoch = self.epoch;
        let appended = self.log().append_as_leader(batch, epoch, NOW).unwrap();
        assert_eq!(appended.first_offset, self.truth.end);
        self.truth.end = appended.last_offset + 1;
        self.truth.epoch_ends.insert(epoch, self.truth.end);
        self.replicate();
    }

    fn replicate(&mut self) {
        for i in 0..3 {
            if self.replicas[i].membership == Membership::InSync {
                self.follow(i, usize::MAX);
            }
        }
    }

    fn follow(&mut self, i: usize, reads: usize) {
        match self.replicas.get_disjoint_mut([i, self.leader]) {
            Ok([follower, leader]) => follower.follow(&leader.rig.log, self.epoch_start, reads),
            Err(_) => self.replicas[i].commit(),
        }
    }

    fn elect(&mut self, i: usize, diverges: bool) {
        if diverges {
            let former = &mut self.replicas[self.leader];
            former.rig.append(keyed(&[("0", Some("uncommitted")), ("1", None)]), self.epoch.0);
            former.membership = Membership::Lagging;
        }
        self.leader = i;
        self.epoch.0 += 1;
        self.epoch_start = self.truth.end;
        self.replicas[i].rig.log.assign_epoch_start(self.epoch, self.epoch_start).unwrap();
        self.replicas.iter_mut().for_each(|replica| replica.is_new_copy = false);
    }

    fn compact(&mut self, i: usize, keys: usize, swaps: usize) {
        let assigned = self.replicas.iter().filter(|replica| replica.membership != Membership::Unassigned);
        let replicated = assigned.map(|replica| replica.high_watermark).min().unwrap();
        if self.config.compact && self.replicas[i].compact(keys, swaps, replicated, self.now) {
            self.met.insert(Feature::Compaction);
        }
    }

    /// A marker needs three passes: one removes its records, the next starts its retention, and the last removes it.
    fn expire(&mut self, i: usize) {
        for _ in 0..3 {
            self.write(PLAIN, &[(0, false)]);
            self.replicas[i].rig.log.roll_if_due(WallTime(i64::MAX / 2)).unwrap();
            self.compact(i, 100, usize::MAX);
            self.now.0 += DAY_MS;
        }
    }

    fn delete_records(&mut self, percent: i64) {
        let to = self.truth.start + (self.truth.end - self.truth.start) * percent / 100;
        if to > self.truth.start && self.uses(Feature::DeleteRecords) {
            self.truth.start = to;
            self.log().advance_log_start_offset(to, NOW).unwrap();
            self.replicate();
        }
    }

    /// Uploads the stable records, and applies the local retention to them.
    fn tier(&mut self) {
        let log = &mut self.replicas[self.leader].rig.log;
        self.tiered.extend(read_committed(log, log.log_start_offset()));
        if log.delete_old_segments(log.last_stable_offset(), NOW, &|_| false).unwrap().segments > 0 {
            self.met.insert(Feature::Tiering);
        }
        self.replicate();
    }

    fn restart(&mut self, i: usize, is_clean: bool, mut lost_files: u64) {
        let is_lost = |name: &str| {
            lost_files = lost_files.rotate_right(1);
            lost_files % 2 == 1 && ["index", "snapshot", "checkpoint", "progress"].iter().any(|end| name.ends_with(end))
        };
        self.replicas[i].restart(is_clean, is_lost).unwrap();
        if i == self.leader {
            self.elect(i, false);
        }
    }

    fn lose_oldest_segments(&mut self, i: usize, count: usize) {
        let segments = self.replicas[i].rig.file_names(".log");
        let Some(first_kept) = segments.get(count).filter(|_| self.uses(Feature::Corruption)) else { return };
        match self.replicas[i].restart(true, |name| name < &first_kept[..20]) {
            Err(LogError::CorruptBelowRecoveryPoint { .. }) => {
                self.replicas[i] = Replica::new(&self.config, Membership::Lagging);
            }
            opened => opened.unwrap(),
        }
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "leader {} in epoch {}", self.leader, self.epoch)?;
        self.replicas.iter().try_for_each(|Replica { rig, membership, .. }| {
            write!(f, " [{membership:?} {}..{}]", rig.log.log_start_offset(), rig.log.log_end_offset())
        })
    }
}
