use std::time::Duration;

use raftsman_metadata::{MetadataImage, StaticSettings};
use raftsman_settings::node;
use raftsman_types::MonotonicTime;

use crate::decide::{MAX_MOVES_PER_BROKER, ProposedMove, moves_under_way, settings_to_adopt};

/// The interval between balancer steps while replicas are moving.
const STEP_INTERVAL: Duration = Duration::from_secs(1);
/// How long the balancer waits before it plans again, if the last plan found nothing to move.
const IDLE_PLAN_INTERVAL: Duration = Duration::from_secs(10);

/// Schedules the balancer's steps. The moves themselves are chosen by [`crate::decide::propose_moves`].
#[derive(Debug, Default)]
pub(super) struct Balancer {
    next: Option<MonotonicTime>,
    is_planning: bool,
    /// The number of replica moves when planning last finished: those already running plus those newly proposed.
    planned_moves: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BalancerStep {
    Wait,
    /// Plan the next moves.
    Plan,
    /// Update the balancer's dynamic settings without planning new moves. This is needed if the balancer was disabled
    /// during moves, or if settings from server.properties have yet to be stored in the metadata.
    CleanUp,
}

impl Balancer {
    /// Returns what the balancer should do next. Call this after every event while the controller is active.
    pub fn step(&mut self, now: MonotonicTime, image: &MetadataImage, file: &StaticSettings) -> BalancerStep {
        if settings_to_adopt(image, file).next().is_some() {
            return BalancerStep::CleanUp;
        }
        if image.cluster_setting(node::BALANCER_ENABLE) != Some(true) {
            self.next = None;
            return if image.balancer().moves.is_empty() { BalancerStep::Wait } else { BalancerStep::CleanUp };
        }
        let due = *self.next.get_or_insert(now + STEP_INTERVAL);
        if self.is_planning || now < due {
            return BalancerStep::Wait;
        }
        self.next = Some(now + STEP_INTERVAL);
        // Planning is expensive, so wait until about half of the moves have finished. The next plan can then start
        // several.
        if moves_under_way(image) > self.planned_moves.max(MAX_MOVES_PER_BROKER) / 2 {
            return BalancerStep::Wait;
        }
        self.is_planning = true;
        BalancerStep::Plan
    }

    /// Schedules the balancer's next step after planning has finished. Returns whether there are new moves to start, or
    /// earlier moves to check for completion.
    pub fn on_plan_finished(&mut self, now: MonotonicTime, image: &MetadataImage, moves: &[ProposedMove]) -> bool {
        self.is_planning = false;
        self.planned_moves = moves_under_way(image) + moves.len();
        let has_work = !moves.is_empty() || !image.balancer().moves.is_empty();
        self.next = Some(now + if has_work { STEP_INTERVAL } else { IDLE_PLAN_INTERVAL });
        has_work
    }

    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        self.next.filter(|_| !self.is_planning)
    }
}
