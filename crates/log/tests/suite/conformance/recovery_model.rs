//! After any history of snapshots, summaries, truncations and crashes, a log must equal one that has received the same
//! batches and was never closed.

use std::collections::BTreeMap;
use std::path::Path;

use proptest::collection::vec;
use proptest::prelude::*;
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, Survival};
use raftsman_log::{Log, LogConfig, SnapshotDraft};
use raftsman_records::{BatchBuilder, Compression, RecordBatch};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, WallTime};

use super::rig::{DIRECTORY, NOW, Rig, marker, read_all};

#[derive(Debug, Clone, Copy)]
enum Step {
    /// Producer 0 has no ID, producer 1 is idempotent, and the others are transactional.
    Append {
        producer: i64,
        timestamp: i64,
    },
    EndTransaction {
        producer: i64,
        commit: bool,
    },
    NewEpoch,
    Truncate {
        batches: usize,
    },
    /// A truncation by a program that ignores the recovery snapshot.
    TruncateAsKafka {
        batches: usize,
    },
    Roll,
    Flush,
    Checkpoint,
    Snapshot,
    BeginSnapshot,
    FinishSnapshot,
    InterruptSnapshot {
        skip: u64,
        survival: u64,
    },
    Summarize,
    Restart,
    Kill,
    Crash {
        survival: u64,
    },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        24 => (0i64..4, 0i64..50).prop_map(|(producer, timestamp)| Step::Append { producer, timestamp }),
        6 => (2i64..4, any::<bool>()).prop_map(|(producer, commit)| Step::EndTransaction { producer, commit }),
        2 => Just(Step::NewEpoch),
        2 => (1usize..6).prop_map(|batches| Step::Truncate { batches }),
        1 => (1usize..6).prop_map(|batches| Step::TruncateAsKafka { batches }),
        1 => Just(Step::Roll),
        2 => Just(Step::Flush),
        1 => Just(Step::Checkpoint),
        4 => Just(Step::Snapshot),
        2 => Just(Step::BeginSnapshot),
        2 => Just(Step::FinishSnapshot),
        1 => (0u64..16, any::<u64>()).prop_map(|(skip, survival)| Step::InterruptSnapshot { skip, survival }),
        2 => Just(Step::Summarize),
        1 => Just(Step::Restart),
        2 => Just(Step::Kill),
        3 => any::<u64>().prop_map(|survival| Step::Crash { survival }),
    ]
}

struct Model {
    rig: Rig,
    batches: Vec<RecordBatch>,
    epoch: i32,
    checkpointed: Offset,
    draft: Option<SnapshotDraft>,
}

impl Model {
    fn apply(&mut self, step: Step) {
        let log = &mut self.rig.log;
        match step {
            Step::Append { producer, timestamp } => self.append(producer, timestamp),
            Step::EndTransaction { producer, commit } => self.push(marker(producer, 0, commit)),
            Step::NewEpoch => self.epoch += 1,
            Step::Truncate { batches } => self.truncate(batches),
            Step::TruncateAsKafka { batches } => self.truncate_as_kafka(batches),
            Step::Roll => drop(log.roll_if_due(WallTime(i64::MAX / 2)).unwrap()),
            Step::Flush => drop(log.flush(NOW).unwrap()),
            Step::Checkpoint => self.checkpoint(),
            Step::Snapshot => self.rig.write_recovery_snapshot().unwrap(),
            Step::BeginSnapshot => self.draft = log.begin_recovery_snapshot().unwrap(),
            Step::FinishSnapshot => {
                if let Some(mut draft) = self.draft.take() {
                    draft.write().unwrap();
                    log.install_recovery_snapshot(&mut draft).unwrap();
                    draft.sync_name().unwrap();
                }
            }
            Step::InterruptSnapshot { skip, survival } => {
                self.rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault: Fault::PowerCut });
                if self.rig.write_recovery_snapshot().is_ok() {
                    self.rig.fs.disarm();
                }
                self.crash(survival);
            }
            Step::Summarize => self.rig.write_summaries(),
            Step::Restart => {
                self.rig.log.close(NOW).unwrap();
                self.checkpoint();
                self.draft = None;
                self.rig.open_again(true, self.checkpointed);
            }
            Step::Kill => {
                self.draft = None;
                self.rig.fs.kill();
                self.rig.open_unsynced(self.checkpointed);
            }
            Step::Crash { survival } => self.crash(survival),
        }
    }

    fn append(&mut self, producer: i64, timestamp: i64) {
        let mut builder = BatchBuilder::new(Compression::None);
        if producer > 0 {
            let own = self.batches.iter().filter(|it| it.header().producer_id.0 == producer && !it.is_control());
            let sequence = own.count() as i32;
            builder = builder.producer(ProducerId(producer), ProducerEpoch(0), sequence).transactional(producer > 1);
        }
        builder.append(NOW.0 + self.batches.len() as i64 + timestamp, None, Some(b"value"), &[]);
        self.push(builder.build(0, LeaderEpoch(-1)));
    }

    fn push(&mut self, batch: bytes::Bytes) {
        self.batches.push(RecordBatch::parse(self.rig.append(batch, self.epoch).bytes).unwrap());
    }

    fn truncate(&mut self, batches: usize) {
        self.batches.truncate(self.batches.len().saturating_sub(batches));
        self.rig.log.truncate_to(self.batches.len() as Offset).unwrap();
        self.epoch += 1;
    }

    fn truncate_as_kafka(&mut self, batches: usize) {
        let name = "recovery-snapshot";
        let Some(content) = self.rig.file_names(name).first().map(|name| self.rig.content(name)) else { return };
        self.truncate(batches);
        (0..2 * batches).for_each(|_| self.append(0, 0));
        self.rig.log.close(NOW).unwrap();
        self.checkpoint();
        self.rig.replace(name, &content);
        self.rig.file(name).sync_data().unwrap();
        self.rig.fs.sync_directory(Path::new(DIRECTORY)).unwrap();
        self.draft = None;
        self.rig.open_again(true, self.checkpointed);
    }

    fn checkpoint(&mut self) {
        self.checkpointed = self.rig.log.recovery_point();
        self.rig.log.on_recovery_point_checkpointed(self.checkpointed).unwrap();
    }

    /// Each file loses its unsynced bytes in another way.
    fn crash(&mut self, mut survival: u64) {
        let flushed = self.rig.log.flushed_offset();
        self.draft = None;
        self.rig.fs.crash_with(|bytes| {
            survival = survival.rotate_right(2);
            [Survival::Lost, Survival::All, Survival::Zeros, Survival::Prefix(bytes / 2)][survival as usize % 4]
        });
        self.rig.open_again(false, self.checkpointed);
        assert!(self.rig.log.log_end_offset() >= flushed, "flushed records are lost");
        self.batches.truncate(self.rig.log.log_end_offset() as usize);
        self.epoch += 1;
    }

    fn check(&self) {
        assert!(read_all(&self.rig.log) == self.batches, "the batches differ");
        let mut reference = Rig::new(LogConfig::default()).log;
        self.batches.iter().for_each(|it| drop(reference.append_as_follower(it.bytes().clone(), NOW).unwrap()));
        assert_eq!(derived_state(&self.rig.log), derived_state(&reference));
    }
}

/// Everything that a log derives from its batches.
fn derived_state(log: &Log) -> impl PartialEq + std::fmt::Debug + use<> {
    let end = log.log_end_offset();
    let producers = log.active_producers().into_iter().map(|it| (it.id, it.last_sequence));
    let times = (0..end + 50).step_by(7).map(|time| log.offset_for_timestamp(NOW.0 + time).unwrap());
    (
        (end, log.last_stable_offset(), log.aborted_transactions(0, end).unwrap()),
        (BTreeMap::from_iter(producers), [2, 3].map(|id| log.transaction_start(ProducerId(id)))),
        (log.max_timestamp().unwrap(), Vec::from_iter(times)),
        Vec::from_iter((0..end).map(|offset| log.epoch_of(offset))),
    )
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "slow"]
    fn a_recovered_log_equals_one_that_was_never_closed(
        steps in vec(step(), 20..120),
        segment_bytes in 400u64..5_000,
        index_interval_bytes in 0u64..300,
    ) {
        let rig = Rig::new(LogConfig { segment_bytes, index_interval_bytes, tail_cache_bytes: 0, ..LogConfig::default() });
        let mut model = Model { rig, batches: Vec::new(), epoch: 0, checkpointed: 0, draft: None };
        for (time, step) in steps.into_iter().enumerate() {
            model.rig.fs.set_now(WallTime(NOW.0 + time as i64));
            model.apply(step);
            if !matches!(step, Step::Append { .. } | Step::EndTransaction { .. } | Step::NewEpoch) {
                model.check();
            }
        }
    }
}
