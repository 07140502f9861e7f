//! Passes the delays and conditions in heartbeats to the machines that find brokers that cannot serve. Queues the
//! resulting requests to demote, restore or fence brokers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_types::MonotonicTime;
use rand::Rng;

use super::pipeline::Internal;
use super::{Actor, Effect, Incident, Severity};
use crate::decide::{BrokerReference, awaits_demoted_broker};
use crate::heartbeat::{Conditions, Degradation, DegradationEffect, Heartbeat};

/// How long a broker's controlled shutdown waits for a demoted broker to rejoin the ISRs. The shutdown waits
/// only if an ISR would become too small without the broker that is stopping.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Demotions {
    pub degradation: Degradation,
    pub conditions: Conditions,
    /// The time at which each controlled shutdown started waiting for a demoted broker to rejoin the ISRs.
    shutdowns: BTreeMap<BrokerReference, MonotonicTime>,
}

impl<R: Rng> Actor<R> {
    /// Multiplies the time that brokers get to respond, because this controller is short of CPU. Call it before each step.
    pub fn set_slowdown(&mut self, slowdown: u32) {
        let timeout = self.config.session_timeout * slowdown.max(1);
        self.sessions.set_timeout(timeout);
        self.isolation.set_session_timeout(timeout);
        self.demotions.conditions.set_extra_wait(timeout - self.config.session_timeout);
    }

    pub(super) fn check_fitness(&mut self, now: MonotonicTime, heartbeat: &mut Heartbeat, effects: &mut Vec<Effect>) {
        if !self.is_active() {
            return;
        }
        self.isolation.on_heartbeat(now, &self.applied, heartbeat.sender);
        let has_changed = self.take_condition(now, heartbeat, effects);
        let file = &self.config.settings.file;
        let degradation = &mut self.demotions.degradation;
        if !degradation.heartbeat(now, &self.applied, file, heartbeat.sender, heartbeat.delays) && !has_changed {
            return;
        }
        for effect in degradation.judge(now, &self.applied, file, &self.reports.received.fitness) {
            match effect {
                DegradationEffect::Demote(broker, demotion) => {
                    self.request_internally(Internal::Demote(broker, demotion))
                }
                DegradationEffect::Restore(broker) => self.request_internally(Internal::Restore(broker)),
                DegradationEffect::Tolerate(broker, cause, reason) => {
                    let state = if cause.slowness().is_some() { "is slow" } else { "is degraded" };
                    let text = format!("broker {broker} {state}: {cause}. It is not demoted, because {reason}");
                    effects.push(Effect::Report(Incident { severity: Severity::Warning, text }));
                }
            }
        }
        self.demotions.shutdowns.retain(|broker, _| self.sessions.is_stopping(broker.broker));
        let has_work = !self.applied.demotions.is_empty()
            || !self.applied.maintenance.is_empty()
            || !self.applied.recorded_broken_links.is_empty()
            || self.reports.received.fitness.has_faults();
        if has_work && self.pacing.may_step(now, &self.sessions, &self.applied, effects) {
            self.request_internally(Internal::EnforceDemotions);
        }
    }

    /// Updates the fitness that decisions see. Returns whether the full disks or broken links have changed.
    fn take_condition(&mut self, now: MonotonicTime, heartbeat: &mut Heartbeat, effects: &mut Vec<Effect>) -> bool {
        let condition = std::mem::take(&mut heartbeat.condition);
        let fitness = self.demotions.conditions.heartbeat(now, &self.applied, heartbeat.sender, condition);
        let Some(after) = fitness.filter(|it| *it != *self.reports.received.fitness).map(Arc::new) else {
            return false;
        };
        let before = std::mem::replace(&mut self.reports.received.fitness, Arc::clone(&after));
        for link in after.broken.difference(&before.broken) {
            let text = format!("{link}, although both are running: check advertised.listeners, DNS and firewalls");
            effects.push(Effect::Report(Incident { severity: Severity::Warning, text }));
        }
        if !before.full.is_subset(&after.full) {
            // An election may have passed over a broker that has disk space now.
            self.reports.repeat_elections(now);
        }
        // An earlier rebalance may have skipped a broker that can lead now.
        self.rebalance_soon(now);
        before.broken != after.broken || before.full != after.full
    }

    /// Transfers the leadership if this controller may be cut off from the brokers, and fences them if that fails.
    pub(super) fn check_isolation(&mut self, now: MonotonicTime, effects: &mut Vec<Effect>) {
        if !self.is_active() {
            return;
        }
        let has_standby = self.controllers.0.len().max(self.applied.controllers.len()) > 1;
        if has_standby && self.isolation.begin_transfer(now) {
            effects.push(Effect::TransferLeadership);
        }
        for (broker, expiry) in self.isolation.take_due(now, &self.applied, &self.demotions.conditions) {
            self.request_internally(Internal::Fence(broker, expiry));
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
