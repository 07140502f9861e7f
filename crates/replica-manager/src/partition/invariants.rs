//! The relations that hold in a replica's state whenever its lock is released.

use raftsman_replication::Durability;
use raftsman_types::{LeaderEpoch, Offset};

use super::{Availability, LeaderRole, ReplicaState, Role};
use crate::activity::Invariants;

/// The replica's progress at the previous check.
#[derive(Default)]
pub(super) struct CheckedState(Option<Box<Progress>>);

#[derive(Debug, Clone, Copy)]
struct Progress {
    /// Changes when the log is truncated, reset, repaired or moved.
    generation: u64,
    leader_epoch: LeaderEpoch,
    /// `None` unless the replica leads.
    leader_durability: Option<Durability>,
    start: Offset,
    end: Offset,
    flushed: Offset,
    high_watermark: Offset,
    /// `None` while a corrupt segment may hide a transaction.
    last_stable: Option<Offset>,
}

impl Invariants for ReplicaState {
    fn check_invariants(&mut self) {
        let previous = self.checked.0.take();
        if self.availability != Availability::Online {
            return self.ensure(matches!(self.role, Role::Idle), "only an online replica has a role");
        }
        if self.log.offline_error().is_some() {
            return;
        }
        self.log.check_invariants();
        self.ensure(self.high_watermark <= self.log.log_end_offset(), "the high watermark is within the log");
        self.check_role();
        let progress = self.progress();
        let mut checked = previous.unwrap_or_else(|| Box::new(progress));
        self.check_progress(&checked, &progress);
        *checked = progress;
        self.checked.0 = Some(checked);
    }
}

impl ReplicaState {
    fn check_role(&self) {
        let is_idle = matches!(self.role, Role::Idle);
        self.ensure(is_idle || !self.repair.is_withdrawn(), "a withdrawn replica has no role");
        self.ensure(self.pending_view.is_none() || matches!(self.role, Role::Leader(_)), "only a leader has a view");
        match &self.role {
            Role::Idle => {}
            Role::Leader(leader) => self.check_leader(leader),
            Role::Follower(follower) => {
                self.ensure(follower.machine.leader_epoch() == self.leader_epoch, "a follower is in the newest epoch");
                self.ensure(self.latest_epoch() <= self.leader_epoch, "a follower has no epoch after its leader's");
            }
        }
    }

    fn check_leader(&self, LeaderRole { machine, .. }: &LeaderRole) {
        self.ensure(machine.leader_epoch() == self.leader_epoch, "a leader is in the newest epoch");
        self.ensure(self.latest_epoch() == self.leader_epoch, "a leader's log ends with its epoch");
        self.ensure(machine.high_watermark() == self.high_watermark, "a leader has one high watermark");
        self.ensure(machine.epoch_start_offset() <= self.log.log_end_offset(), "a leader keeps its records");
        self.ensure(self.log.log_start_offset() <= self.high_watermark, "a leader deletes only committed records");
    }

    fn progress(&self) -> Progress {
        let is_intact = !self.log.lacks_producer_state() && self.log.corrupt_segments().next().is_none();
        Progress {
            generation: self.log.generation(),
            leader_epoch: self.leader_epoch,
            leader_durability: matches!(self.role, Role::Leader(_)).then(|| self.durability()),
            start: self.log.log_start_offset(),
            end: self.log.log_end_offset(),
            flushed: self.log.flushed_offset(),
            high_watermark: self.high_watermark,
            last_stable: is_intact.then(|| self.last_stable_offset()),
        }
    }

    fn check_progress(&self, before: &Progress, now: &Progress) {
        let ensure = |holds: bool, rule: &str| assert!(holds, "{}: {before:?} became {now:?}", self.violation(rule));
        ensure(before.leader_epoch <= now.leader_epoch, "the leader epoch never decreases");
        if before.generation != now.generation {
            return;
        }
        ensure(before.start <= now.start && before.end <= now.end, "only a truncation lowers the log's offsets");
        ensure(before.flushed <= now.flushed, "only a truncation lowers the flushed offset");
        ensure(before.high_watermark <= now.high_watermark, "only a truncation lowers the high watermark");
        let stable = before.last_stable.zip(now.last_stable);
        ensure(stable.is_none_or(|(before, now)| before <= now), "only a truncation lowers the last stable offset");
        let is_same_leadership =
            before.leader_epoch == now.leader_epoch && before.leader_durability == now.leader_durability;
        if is_same_leadership && before.high_watermark < now.high_watermark {
            let stored = match now.leader_durability {
                Some(Durability::Flushed) => now.flushed,
                Some(Durability::Written) => self.log.written_offset(),
                None => now.end,
            };
            ensure(now.high_watermark <= stored, "a leader commits only what it has stored");
        }
    }

    #[track_caller]
    fn ensure(&self, holds: bool, rule: &str) {
        assert!(holds, "{}: {:?}", self.violation(rule), self.progress());
    }

    fn violation(&self, rule: &str) -> String {
        format!("{}: violated invariant \"{rule}\"", self.log.directory().display())
    }
}
