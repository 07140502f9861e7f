//! Applies changes of the metadata to the replicas on this broker. The cost of a change depends
//! only on the partitions that it touches.
//!
//! This file makes replicas lead or follow. `creating` and `removing` add and remove replicas, `keeping` keeps those of
//! deleted topics, and `reconfiguring` applies settings. `isr_changes` counts and logs ISR changes.

mod abandoned;
mod creating;
mod isr_changes;
mod keeping;
mod reconfiguring;
mod removing;

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{
    BrokerRegistration, BrokerState, Durability, MetadataDelta, MetadataImage, PartitionImage, features,
};
use raftsman_metadata::{RecoveryState, TopicImage};
use raftsman_replication::{LeadershipView, ReplicaView};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, TopicIdPartition};

use crate::ReplicaManager;
use crate::bookkeeping::watched_peers::unrelated;
use crate::disk::recorded_directory;
use crate::incidents::{Incident, REPLICA_UNCONFIRMED};
use crate::manager::PublishState;
use crate::settings::CurrentImage;
use crate::subscriptions::fetch_state::LeaderAddress;

impl ReplicaManager {
    /// Applies a change of the metadata: replicas are created or deleted, and start to lead or to
    /// follow. Call it with every image, in order, on one thread. The first delta starts from the
    /// empty image. Images without this broker's latest registration are not applied.
    pub fn publish(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        let mut publishing = self.inner.publishing.lock();
        if publishing.stopped {
            return;
        }
        let delta = publishing.held_back.take().is_none().then_some(delta);
        self.apply_if_current(&mut publishing, delta, image);
    }

    /// Applies `image` if it has this broker's current registration. `delta` is the difference from
    /// the last applied image, and is computed if it is `None`.
    fn apply_if_current(
        &self,
        publishing: &mut PublishState,
        delta: Option<&MetadataDelta>,
        image: &Arc<MetadataImage>,
    ) {
        let core = &self.inner.core;
        let current = CurrentImage::new(image, &core.config, core.broker_epoch());
        match (current.filter(|_| publishing.resumed_in != Some(core.broker_epoch())), delta) {
            (Some(current), Some(delta)) => self.apply(publishing, delta, &current),
            (Some(current), None) => self.apply(publishing, &MetadataDelta::between(&core.image(), image), &current),
            (None, _) => {
                publishing.held_back = Some(Arc::clone(image));
                self.end_registration();
            }
        }
    }

    /// Invalidates the metadata image that was applied under this broker's previous registration, and makes all
    /// replicas stop leading and following.
    pub(crate) fn end_registration(&self) {
        if self.inner.core.invalidate_image() {
            self.inner.replicas().iter().for_each(|replica| replica.resign());
        }
    }

    fn apply(&self, publishing: &mut PublishState, delta: &MetadataDelta, image: &Arc<CurrentImage>) {
        let before = self.inner.core.image();
        let me = self.inner.core.me();
        self.inner.core.set_image(image);
        publishing.shared.update(delta, me);
        self.report_isr_changes(delta, &before, image);
        let changes_peers = !delta.brokers.is_empty()
            || delta
                .partitions
                .iter()
                .any(|it| it.before.as_ref().map(|it| &it.replicas) != it.after.as_ref().map(|it| &it.replicas));
        if changes_peers {
            self.set_unrelated_peers(unrelated(image, me, |peer| publishing.shared.with(peer).next().is_some()));
        }
        self.delete_with_topics(delta, image);
        let mut affected: BTreeSet<TopicIdPartition> = delta.partitions.iter().map(|change| change.at).collect();
        affected.extend(&delta.remote_logs);
        for broker in &delta.brokers {
            let (old, new) = (before.broker(*broker), image.broker(*broker));
            let durability = |registration: &Arc<BrokerRegistration>| registration.log_durability;
            // When another broker's registration changes, update the partitions that this broker leads and that have a
            // replica there. Update the ones that this broker follows only if that broker's `log_durability` has
            // changed.
            let concerns_all = *broker == me || old.map(durability) != new.map(durability);
            let is_led = |at: &TopicIdPartition| image.partition(*at).is_some_and(|state| state.leader == Some(me));
            affected.extend(publishing.shared.with(*broker).filter(|at| concerns_all || is_led(at)));
        }
        self.reconfigure(delta, &before, image, &mut affected);
        self.inspect_disks_once(publishing, image);
        // Report the image as applied before creating new replicas, because creating thousands takes longer than the
        // session timeout. The report promises that no replica still leads under older metadata, and a replica that
        // does not exist yet cannot break that promise.
        let (existing, new) = affected.into_iter().partition(|at| self.inner.partitions.read().contains_key(at));
        self.apply_states(&existing, image);
        self.inner.core.contact.metadata_applied(image.version);
        self.apply_states(&new, image);
        if changes_peers {
            self.close_unwatched_streams();
        }
        delta.deleted_topics.iter().for_each(|topic_id| self.compare_kept(Some(*topic_id), image));
        self.inner.awaited.update(delta, me);
    }

    /// Sets the broker epoch after a new registration. Replicas give up the roles that they had under an earlier epoch.
    pub fn on_registered(&self, broker_epoch: BrokerEpoch) {
        self.take_broker_epoch(broker_epoch);
        self.inner.core.contact.on_registered();
    }

    fn take_broker_epoch(&self, broker_epoch: BrokerEpoch) {
        let mut publishing = self.inner.publishing.lock();
        if publishing.stopped || !self.inner.core.set_broker_epoch(broker_epoch) {
            return;
        }
        publishing.disks_inspected = false;
        self.inner.absent.on_registered();
        for stream in self.inner.streams.lock().values() {
            stream.restart();
        }
        self.end_registration();
        if let Some(image) = publishing.held_back.take() {
            self.apply_if_current(&mut publishing, None, &image);
        }
    }

    /// Reconciles the replicas on disk with the metadata, once per broker registration: finds missing replicas and
    /// removes stray ones.
    fn inspect_disks_once(&self, publishing: &mut PublishState, image: &CurrentImage) {
        if !publishing.disks_inspected {
            publishing.disks_inspected = true;
            let at_start = !std::mem::replace(&mut publishing.was_ever_registered, true);
            let me = self.inner.core.me();
            let has_resumed = publishing.resumed_in.take().is_some();
            if has_resumed {
                self.reconfigure_all(image);
            }
            if at_start || has_resumed {
                self.begin_generations(image);
                self.resolve_copies(image);
            }
            if at_start {
                self.inner.awaited.begin(publishing.shared.with(me), image, me);
            }
            self.find_absent(image, at_start, has_resumed);
            self.remove_strays(image);
            self.compare_kept(None, image);
        }
    }

    /// Every partition of the image with a replica on this broker.
    pub(crate) fn assigned(&self, image: &MetadataImage) -> Vec<TopicIdPartition> {
        let me = self.inner.core.me();
        let mut assigned = Vec::new();
        for topic in image.topics.values() {
            let mine = topic.partitions.iter().filter(|(_, partition)| partition.has_replica(me));
            assigned.extend(mine.map(|(index, _)| TopicIdPartition { topic_id: topic.id, partition: *index }));
        }
        assigned
    }

    pub(crate) fn apply_states(&self, affected: &BTreeSet<TopicIdPartition>, image: &CurrentImage) {
        self.delete_moved(affected.iter().copied(), image);
        self.revive(affected, image);
        for at in affected {
            if let Some(topic) = image.topic(at.topic_id)
                && let Some(state) = topic.partition(at.partition)
            {
                self.apply_state(*at, topic, state, image);
            }
            self.update_log_report(*at, image);
        }
    }

    /// Gives a replica its role in the image, and creates it if necessary.
    fn apply_state(&self, at: TopicIdPartition, topic: &TopicImage, state: &PartitionImage, image: &CurrentImage) {
        let core = &self.inner.core;
        let me = core.me();
        let existing = self.inner.partitions.read().get(&at).cloned();
        if !state.has_replica(me) {
            return;
        }
        let Some(partition) = existing.or_else(|| self.create(at, topic, state, image)) else {
            return self.report_failed_directory(at, state);
        };
        let directory = self.inner.moves.announced(at).unwrap_or(partition.directory().id);
        if self.may_report_directory(at, state) {
            core.link.report_replica_directory(
                at,
                directory,
                recorded_directory(state, me).unwrap_or(DirectoryId::ZERO),
            );
        }
        partition.set_remote_log(image.remote_logs.get(&at));
        if state.leader.is_some() {
            core.incidents.withdraw(at, &Incident::Leaderless(REPLICA_UNCONFIRMED));
        }
        match state.leader {
            Some(leader) if leader == me => {
                if !partition.lead(view(topic, state, image)) {
                    self.inner.pending_replicas.lock().insert(at);
                }
            }
            Some(leader) => {
                let stream = self.inner.stream(leader, at);
                if let Some(address) = LeaderAddress::of(image, leader) {
                    stream.set_address(address);
                }
                if !partition.follow(leader, state.leader_epoch, durability(topic, state, image), &stream) {
                    self.inner.pending_replicas.lock().insert(at);
                }
            }
            None => {
                partition.become_idle(state.leader_epoch);
                let log = partition.log_end();
                if state.holders().is_empty() && log.start < log.end {
                    let example = || format!("{} with offsets {}..{}", partition.name(), log.start, log.end);
                    core.incident_in(at, Incident::Leaderless(REPLICA_UNCONFIRMED), example);
                }
            }
        }
    }
}

/// Returns the partition's durability under the current settings. Do not confuse it with `PartitionImage::durability`,
/// the weakest durability in effect since the leader's last flush report. The controller uses that value to decide
/// whether an unclean shutdown may have lost records.
fn durability(topic: &TopicImage, state: &PartitionImage, image: &MetadataImage) -> raftsman_replication::Durability {
    match image.durability_of(&topic.name, &state.replicas) {
        Durability::Written => raftsman_replication::Durability::Written,
        Durability::Flushed => raftsman_replication::Durability::Flushed,
    }
}

/// Whether the metadata allows unclean elections for a topic; `None` if that depends on the
/// controllers' own settings.
fn unclean_election(topic: &str, image: &MetadataImage) -> Option<bool> {
    let allowed = image.unclean_leader_election(topic, true);
    (allowed == image.unclean_leader_election(topic, false)).then_some(allowed)
}

fn view(topic: &TopicImage, state: &PartitionImage, image: &MetadataImage) -> LeadershipView {
    let replica_view = |id: &BrokerId| {
        let registration = image.broker(*id);
        ReplicaView {
            broker: *id,
            broker_epoch: registration.map_or(BrokerEpoch::NONE, |r| r.broker_epoch),
            eligible: registration.is_some_and(|r| r.state == BrokerState::Unfenced),
            is_spare: image.is_spare(topic, state, *id),
        }
    };
    LeadershipView {
        leader_epoch: state.leader_epoch,
        partition_epoch: state.partition_epoch,
        replicas: state.replicas.iter().map(replica_view).collect(),
        isr: state.isr.clone(),
        elr: state.elr.clone(),
        unclean_election: unclean_election(&topic.name, image),
        min_insync_replicas: image.min_insync_replicas(topic, state),
        durability: durability(topic, state, image),
        awaits_flush_report: state.durability == Durability::Written && features::has_flush_reports(image),
        recovering: state.recovery_state == RecoveryState::Recovering,
    }
}
