//! Passes the flush and scheduling delays from broker heartbeats to `Degradation`, which detects slow brokers. Queues
//! the resulting requests to demote or restore brokers.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_types::MonotonicTime;
use rand::Rng;

use super::pipeline::Internal;
use super::{Actor, Effect, Incident, Severity};
use crate::decide::{BrokerReference, awaits_demoted_broker};
use crate::heartbeat::{Degradation, DegradationEffect, Heartbeat};

/// How long a broker's controlled shutdown waits for a demoted (slow) broker to rejoin the ISRs. The shutdown waits
/// only if an ISR would become too small without the broker that is stopping.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Demotions {
    pub degradation: Degradation,
    /// The time at which each controlled shutdown started waiting for a demoted broker to rejoin the ISRs.
    shutdowns: BTreeMap<BrokerReference, MonotonicTime>,
}

impl<R: Rng> Actor<R> {
    pub(super) fn take_delays(&mut self, now: MonotonicTime, heartbeat: &Heartbeat, effects: &mut Vec<Effect>) {
        if !self.is_active() {
            return;
        }
        let file = &self.config.settings.file;
        let Some(round) =
            self.demotions.degradation.heartbeat(now, &self.applied, file, heartbeat.sender, heartbeat.delays)
        else {
            return;
        };
        for effect in round {
            match effect {
                DegradationEffect::Demote(broker, demotion) => {
                    self.request_internally(Internal::Demote(broker, demotion))
                }
                DegradationEffect::Restore(broker) => self.request_internally(Internal::Restore(broker)),
                DegradationEffect::Tolerate(broker, slowness, reason) => {
                    let text = format!("broker {broker} is slow: {slowness}. It is not demoted, because {reason}");
                    effects.push(Effect::Report(Incident { severity: Severity::Warning, text }));
                }
            }
        }
        self.demotions.shutdowns.retain(|broker, _| self.sessions.is_stopping(broker.broker));
        if !self.applied.demotions.is_empty() && self.pacing.may_step(now, &self.sessions, &self.applied, effects) {
            self.request_internally(Internal::EnforceDemotions);
        }
    }

    /// Queues the next batch of leadership transfers for a controlled shutdown. Does nothing while brokers are still
    /// applying the previous batch. The broker's next heartbeat then repeats the shutdown request.
    pub(super) fn continue_shutdown(&mut self, now: MonotonicTime, broker: BrokerReference, effects: &mut Vec<Effect>) {
        if !self.pacing.may_step(now, &self.sessions, &self.applied, effects) {
            return;
        }
        let waits = awaits_demoted_broker(&self.applied, broker.broker, |id| self.sessions.is_stopping(id))
            && now.since(*self.demotions.shutdowns.entry(broker).or_insert(now)) < REJOIN_TIMEOUT;
        self.request_internally(if waits { Internal::EnforceDemotions } else { Internal::Shutdown(broker) });
    }
}
