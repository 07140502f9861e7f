use std::time::Duration;

use raftsman_metadata::{BalancerSettings, MetadataImage, StaticSettings};
use raftsman_settings::node;
use raftsman_types::MonotonicTime;

use super::returns::Returns;
use crate::decide::{Absences, MAX_MOVES_PER_BROKER, PlanRequest, ProposedMove, moves_under_way, settings_to_adopt};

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
    planned_at: MonotonicTime,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum BalancerStep {
    Wait,
    /// Plan the next moves.
    Plan(Box<PlanRequest>),
    /// Update the balancer's dynamic settings without planning new moves. This is needed if the balancer was disabled
    /// during moves, or if settings from server.properties have yet to be stored in the metadata.
    CleanUp,
}

impl Balancer {
    /// Returns what the balancer should do next. Call this after every event while the controller is active.
    pub fn step(
        &mut self,
        now: MonotonicTime,
        image: &MetadataImage,
        returns: &Returns,
        file: &StaticSettings,
    ) -> BalancerStep {
        let settings = image.balancer();
        if settings_to_adopt(image, file).next().is_some() || (!settings.is_enabled && !settings.moves.is_empty()) {
            return BalancerStep::CleanUp;
        }
        let needed_from = match settings.is_enabled || !settings.repairs.is_empty() {
            true => Some(now),
            false => returns.absent_since().values().min().map(|since| *since + Absences::grace(timeout(image, file))),
        };
        if needed_from.is_none_or(|from| now < from) {
            self.next = needed_from;
            return BalancerStep::Wait;
        }
        let due = *self.next.get_or_insert(now + STEP_INTERVAL);
        if self.is_planning || now < due {
            return BalancerStep::Wait;
        }
        self.next = Some(now + STEP_INTERVAL);
        // Planning is expensive, so wait until about half of the moves have finished. The next plan can then start
        // several. Moves to a dead broker never finish.
        if moves_under_way(image) > self.planned_moves.max(MAX_MOVES_PER_BROKER) / 2
            && now.since(self.planned_at) < IDLE_PLAN_INTERVAL
        {
            return BalancerStep::Wait;
        }
        (self.is_planning, self.planned_at) = (true, now);
        let durations = returns.absent_since().iter().map(|(id, since)| (*id, now.since(*since))).collect();
        let disk_limit = node::BALANCER_MAX_DISK_USAGE_PERCENT;
        BalancerStep::Plan(Box::new(PlanRequest {
            image: image.clone(),
            absences: Absences { durations, timeout: timeout(image, file) },
            max_disk_usage: BalancerSettings::max_disk_usage(
                image.cluster_setting(disk_limit).or(disk_limit.set_in(file)),
            ),
        }))
    }

    /// Schedules the balancer's next step after planning has finished. Returns whether there are new moves to start, or
    /// earlier moves to check for completion.
    pub fn on_plan_finished(&mut self, now: MonotonicTime, image: &MetadataImage, moves: &[ProposedMove]) -> bool {
        self.is_planning = false;
        self.planned_moves = moves_under_way(image) + moves.len();
        let has_work = !moves.is_empty() || image.balancer().all_moves().next().is_some();
        self.next = Some(now + if has_work { STEP_INTERVAL } else { IDLE_PLAN_INTERVAL });
        has_work
    }

    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        self.next.filter(|_| !self.is_planning)
    }
}

/// How long a broker is absent before it is lost.
fn timeout(image: &MetadataImage, file: &StaticSettings) -> Option<Duration> {
    let setting = node::BALANCER_LOST_BROKER_TIMEOUT_MS;
    let ms = image.cluster_setting(setting).or_else(|| setting.value_in(file))?;
    u64::try_from(ms).ok().map(Duration::from_millis)
}
