//! Paces the transfer of many leaderships away from a broker that is still running. Leaderships move in batches, called
//! steps, and each step waits for the brokers to apply the previous one.

use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_types::MonotonicTime;

use super::{Effect, Incident, Severity};
use crate::heartbeat::Sessions;

/// How long the next batch of leadership transfers waits for a broker that has not applied the previous batch.
const LAG_TIMEOUT: Duration = Duration::from_secs(5);

/// Tracks the latest batch (step) of a large leadership transfer until all brokers have applied it.
#[derive(Debug, Default)]
pub(super) struct Pacing(Option<Step>);

#[derive(Debug)]
struct Step {
    decided_at: MonotonicTime,
    /// The `MetadataImage::version` that a broker has reached once it has applied the step.
    version: u64,
}

impl Pacing {
    pub(super) fn record_step(&mut self, now: MonotonicTime, version: u64) {
        self.0 = Some(Step { decided_at: now, version });
    }

    pub(super) fn may_step(
        &mut self,
        now: MonotonicTime,
        sessions: &Sessions,
        image: &MetadataImage,
        effects: &mut Vec<Effect>,
    ) -> bool {
        let Some(step) = &self.0 else { return true };
        let lagging = sessions.lagging(image, step.version);
        if image.version < step.version || (lagging.is_some() && now < step.decided_at + LAG_TIMEOUT) {
            return false;
        }
        effects.extend(lagging.map(|id| {
            let text = format!(
                "broker {id} has not applied new leaders for {LAG_TIMEOUT:?}: more leaderships move without it"
            );
            Effect::Report(Incident { severity: Severity::Warning, text })
        }));
        self.0 = None;
        true
    }
}
