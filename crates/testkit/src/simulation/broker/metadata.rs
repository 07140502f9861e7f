use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{MetadataDelta, MetadataEntry, MetadataRecord};

use super::BrokerProcess;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{EndEvent, Endpoint, Frame, NodeTimer};

const REDIAL: Duration = Duration::from_millis(30);
/// How long the stream from a standby controller may lag, as in the product.
const OUTDATED_AFTER: Duration = Duration::from_millis(500);

impl BrokerProcess {
    /// Subscribes to the metadata at any controller, from the version that this broker has.
    pub(super) fn follow_metadata(&mut self, env: &mut Environment) {
        if self.watch.is_none()
            && let Some(target) = env.choose(&self.setup.controllers).copied()
        {
            self.watch = Some(env.dial(self.me(), self.setup.life, Endpoint::Controller(target)));
        }
    }

    /// Notes the version that the active controller has reported.
    pub(super) fn expect_metadata(&self, version: u64, env: &mut Environment) {
        if self.watched.version < version {
            self.set_timer(env, OUTDATED_AFTER, NodeTimer::MetadataDue(version));
        }
    }

    /// Switches to the active controller if the stream has not delivered a version.
    pub(super) fn metadata_is_due(&mut self, version: u64, env: &mut Environment) {
        let (Some(watch), Some(active)) = (self.watch, self.asks.active().map(Endpoint::Controller)) else { return };
        if self.watched.version < version && env.peer(watch, self.me()) != Some(active) {
            env.close(watch, self.me());
            self.watch = Some(env.dial(self.me(), self.setup.life, active));
        }
    }

    pub(super) fn watch_event(&mut self, what: EndEvent, env: &mut Environment) {
        match what {
            EndEvent::Connected => {
                if let Some(watch) = self.watch {
                    env.send(watch, self.me(), Frame::Watch { from_version: self.watched.version });
                }
            }
            EndEvent::NotConnected { .. } | EndEvent::Closed => self.watch_elsewhere(env),
            EndEvent::Frame(Frame::Entry(entry)) => self.take_entry(&entry, env),
            EndEvent::Frame(Frame::Snapshot(image)) => {
                if image.version < self.watched.version {
                    return self.watch_elsewhere(env);
                }
                self.watched = *image;
                self.publish_soon(env);
            }
            EndEvent::Frame(_) => {}
        }
    }

    fn take_entry(&mut self, entry: &MetadataEntry, env: &mut Environment) {
        let is_activation = matches!(entry.records[..], [MetadataRecord::Activate { .. }]);
        if entry.base_version > self.watched.version && !is_activation {
            return self.watch_elsewhere(env);
        }
        self.watched.replay(entry);
        self.publish_soon(env);
    }

    fn watch_elsewhere(&mut self, env: &mut Environment) {
        if let Some(watch) = self.watch.take() {
            env.close(watch, self.me());
        }
        self.set_timer(env, REDIAL, NodeTimer::FollowMetadata);
    }

    /// Schedules publishing. In the product the publisher has its own thread, which may be busy, so
    /// images that arrive meanwhile are published as one.
    fn publish_soon(&mut self, env: &mut Environment) {
        if !std::mem::replace(&mut self.publish_is_due, true) {
            let us = if env.one_in(10) { env.between(1000, 60_000) } else { env.between(10, 500) };
            self.set_timer(env, Duration::from_micros(us), NodeTimer::Publish);
        }
    }

    pub(super) fn publish(&mut self, env: &mut Environment) {
        self.publish_is_due = false;
        if self.watched.version == self.published.version {
            return;
        }
        // The coordinators get the previous image before the replicas get the next.
        self.tell_coordinators();
        let image = Arc::new(self.watched.clone());
        let delta = MetadataDelta::between(&self.published, &image);
        self.replicas.manager().publish(&delta, &image);
        self.published = image;
        self.tell_coordinators_soon(env);
        env.trace.note(env.now(), "published", &[self.setup.node.into(), self.published.version as i64]);
        if !self.lifecycle.unfenced || self.replicas.manager().has_log_reports() {
            self.beat(env);
        }
    }
}
