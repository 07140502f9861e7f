//! One replica of the model. It uses its log as a broker does.

use std::path::Path;

use bytes::Bytes;
use raftsman_log::fs::FileSystem;
use raftsman_log::{CompactionLimits, Log, LogConfig, LogError};
use raftsman_types::{Offset, WallTime};

use crate::conformance::compaction::{Unlimited, flush_and_checkpoint, limits};
use crate::conformance::rig::{DIRECTORY, NOW, Rig};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Membership {
    InSync,
    Lagging,
    /// The replica has its files, but the others keep no tombstones for it.
    Unassigned,
}

pub struct Replica {
    pub rig: Rig,
    pub membership: Membership,
    pub high_watermark: Offset,
    /// Whether the replica got all its records from the current leader.
    pub is_new_copy: bool,
}

impl Replica {
    pub fn new(config: &LogConfig, membership: Membership) -> Replica {
        Replica { rig: Rig::new(config.clone()), membership, high_watermark: 0, is_new_copy: false }
    }

    /// Copies up to `reads` pieces of the leader's log, and joins the ISR if that was all.
    pub fn follow(&mut self, leader: &Log, epoch_start: Offset, reads: usize) {
        self.truncate_to(leader);
        self.membership = Membership::Lagging;
        for _ in 0..reads {
            let from = self.rig.log.log_end_offset();
            if from == leader.log_end_offset() {
                self.membership = Membership::InSync;
                break;
            }
            let batches = Bytes::from(leader.read(from, 300, Offset::MAX, true).unwrap().chunks.concat());
            if !self.is_new_copy && leader.may_lack_deletions(from, &batches, epoch_start) {
                self.start_new_copy(leader);
            } else {
                self.rig.log.append_as_follower(batches, NOW).unwrap();
            }
        }
        self.commit();
        self.rig.log.advance_log_start_offset(leader.log_start_offset(), NOW).unwrap();
    }

    pub fn commit(&mut self) {
        self.high_watermark = self.rig.log.log_end_offset();
        self.rig.log.on_high_watermark_updated(self.high_watermark);
    }

    fn truncate_to(&mut self, leader: &Log) {
        loop {
            let log = &mut self.rig.log;
            let last = log.latest_epoch().filter(|_| log.log_end_offset() >= leader.log_start_offset());
            let Some((epoch, end)) = last.and_then(|last| leader.known_end_offset_for(last)) else {
                assert!(self.high_watermark <= leader.log_start_offset(), "the leader has lost an epoch");
                return self.start_new_copy(leader);
            };
            if Some(epoch) == last && end >= log.log_end_offset() {
                return;
            }
            let to = log.end_offset_for(epoch).map_or(end, |(_, own)| own.min(end));
            assert!(to >= self.high_watermark, "committed records from {to} on are truncated");
            log.truncate_to(to).unwrap();
        }
    }

    fn start_new_copy(&mut self, leader: &Log) {
        let start = leader.log_start_offset();
        self.rig.log.reset_with_producers(start, &leader.producers_below(start)).unwrap();
        self.is_new_copy = true;
    }

    /// Runs a pass with memory for `keys` keys, for at most `swaps` swaps. Returns whether it replaced a segment.
    pub fn compact(&mut self, keys: usize, swaps: usize, replicated: Offset, now: WallTime) -> bool {
        let log = &mut self.rig.log;
        flush_and_checkpoint(log);
        let limits = CompactionLimits { dedupe_buffer_bytes: 24 * keys, ..limits() };
        let Some(pass) = log.begin_compaction(self.high_watermark, limits, now).unwrap() else { return false };
        let mut pass = pass.keeping_deletions_from(replicated);
        pass.read_keys(&Unlimited).unwrap();
        for done in 0..swaps {
            let Some(group) = pass.next_group(&Unlimited).unwrap() else {
                log.on_compaction_finished(&pass);
                return done > 0;
            };
            assert!(log.announce_swap(&group).unwrap());
            group.sync_names().unwrap();
            assert!(log.swap(group, now).unwrap());
        }
        true
    }

    /// Restarts without the files that `is_lost` selects.
    pub fn restart(&mut self, is_clean: bool, mut is_lost: impl FnMut(&str) -> bool) -> Result<(), LogError> {
        let rig = &mut self.rig;
        let (start, compacted) = (rig.log.log_start_offset(), rig.log.compacted_upto());
        flush_and_checkpoint(&mut rig.log);
        if is_clean {
            rig.log.close(NOW)?
        } else {
            _ = rig.log.flush(NOW)?
        }
        rig.fs.crash();
        for name in rig.file_names("").iter().filter(|name| is_lost(name)) {
            rig.fs.remove_file(&Path::new(DIRECTORY).join(name)).unwrap();
        }
        rig.fs.sync_directory(Path::new(DIRECTORY)).unwrap();
        rig.log = rig.try_open(is_clean, rig.log.recovery_point())?.0;
        rig.log.restore_compacted_upto(compacted);
        rig.log.restore_log_start_offset(start, NOW)?;
        assert_eq!(rig.log.log_start_offset(), start, "a restart has moved the log start");
        self.is_new_copy = false;
        Ok(())
    }
}
