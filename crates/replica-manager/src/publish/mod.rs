//! Applies changes of the metadata to the replicas on this broker. The cost of a change depends
//! only on the partitions that it touches.
//!
//! This file makes replicas lead or follow. `creating` and `removing` add and remove replicas, `keeping` keeps those of
//! deleted topics, and `reconfiguring` applies settings. `isr_changes` counts and logs ISR changes.
//! `corrupt` handles replicas that cannot be opened, and `moving` starts and cancels moves between log directories.

pub(crate) mod abandoned;
mod corrupt;
pub(crate) mod creating;
mod isr_changes;
pub(crate) mod keeping;
pub(crate) mod moving;
mod reconfiguring;
pub(crate) mod removing;

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_env::sync::MutexGuard;
use raftsman_metadata::{
    BrokerRegistration, BrokerState, Durability, MetadataDelta, MetadataImage, PartitionImage, RecoveryState,
    TopicImage, features,
};
use raftsman_replication::{LeadershipView, ReplicaView};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, TopicIdPartition};

use crate::bookkeeping::publishing::{Inspection, PublishState};
use crate::bookkeeping::watched_peers::unrelated;
use crate::conditions::events::Event;
use crate::disk::recorded_directory;
use crate::incidents::{Incident, REPLICA_UNCONFIRMED};
use crate::publish::isr_changes::report_isr_changes;
use crate::publish::reconfiguring::{reconfigure, reconfigure_all};
use crate::replicas::Replicas;
use crate::settings::CurrentImage;
use crate::startup::absent::find_absent;
use crate::startup::leftover_copies::resolve_copies;
use crate::subscriptions::fetch_state::LeaderAddress;

/// Holds the `publishing` lock. Replicas are added, removed and given their roles only under this lock.
pub(crate) struct Publisher<'a> {
    replicas: &'a Replicas,
    state: MutexGuard<'a, PublishState>,
}

impl Publisher<'_> {
    pub fn lock(replicas: &Replicas) -> Publisher<'_> {
        Publisher { replicas, state: replicas.publishing.lock() }
    }

    fn is_stopped(&self) -> bool {
        self.state.is_stopped()
    }

    /// The image to apply. `None` if there is no current one, or if the replicas are stopped.
    pub fn current_image(&self) -> Option<Arc<CurrentImage>> {
        self.replicas.core.current_image().filter(|_| !self.is_stopped())
    }

    /// Applies the next image. `delta` is the difference from the previous call's image.
    pub fn publish(&mut self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        if self.is_stopped() {
            return;
        }
        let delta = self.state.take_held_back().is_none().then_some(delta);
        self.apply_if_current(delta, image);
    }

    /// Applies `image` if it has this broker's current registration. `delta` is the difference from
    /// the last applied image, and is computed if it is `None`.
    fn apply_if_current(&mut self, delta: Option<&MetadataDelta>, image: &Arc<MetadataImage>) {
        let core = &self.replicas.core;
        let current = CurrentImage::new(image, &core.config, core.broker_epoch());
        match (current.filter(|_| self.state.may_apply_in(core.broker_epoch())), delta) {
            (Some(current), Some(delta)) => self.apply(delta, &current),
            (Some(current), None) => self.apply(&MetadataDelta::between(&core.image(), image), &current),
            (None, _) => {
                self.state.hold_back(Arc::clone(image));
                self.replicas.end_registration();
            }
        }
    }

    fn apply(&mut self, delta: &MetadataDelta, image: &Arc<CurrentImage>) {
        let before = self.replicas.core.image();
        let me = self.replicas.core.me();
        self.replicas.core.set_image(image);
        self.state.update_shared(delta, me);
        report_isr_changes(&self.replicas.core, &self.replicas.partitions, delta, &before, image);
        let changes_peers = !delta.brokers.is_empty()
            || delta
                .partitions
                .iter()
                .any(|it| it.before.as_ref().map(|it| &it.replicas) != it.after.as_ref().map(|it| &it.replicas));
        if changes_peers {
            let shares_partition = |peer| self.state.shared_with(peer).next().is_some();
            self.replicas.streams.set_unrelated_peers(unrelated(image, me, shares_partition));
            self.replicas.update_streams();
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
            affected.extend(self.state.shared_with(*broker).filter(|at| concerns_all || is_led(at)));
        }
        reconfigure(self.replicas, delta, &before, image, &mut affected);
        self.inspect_disks_once(image);
        // Report the image as applied before creating new replicas, because creating thousands takes longer than the
        // session timeout. The report promises that no replica still leads under older metadata, and a replica that
        // does not exist yet cannot break that promise.
        let (existing, new) = affected.into_iter().partition(|at| self.replicas.partitions.contains(*at));
        self.apply_states(&existing, image);
        self.replicas.core.contact.metadata_applied(image.version);
        self.apply_states(&new, image);
        if changes_peers {
            self.replicas.streams.close_unwatched();
        }
        delta.deleted_topics.iter().for_each(|topic_id| self.compare_kept(Some(*topic_id), image));
        self.replicas.awaited.update(delta, me);
    }
    /// Makes the replicas give up the roles of an earlier broker epoch, and applies the image that was held back.
    pub fn take_broker_epoch(&mut self, broker_epoch: BrokerEpoch) {
        if self.is_stopped() || !self.replicas.core.set_broker_epoch(broker_epoch) {
            return;
        }
        self.state.on_registered();
        self.replicas.absent.on_registered();
        self.replicas.streams.restart_all();
        self.replicas.end_registration();
        if let Some(image) = self.state.take_held_back() {
            self.apply_if_current(None, &image);
        }
    }

    /// Reconciles the replicas on disk with the metadata, once per broker registration: finds missing replicas and
    /// removes stray ones.
    fn inspect_disks_once(&mut self, image: &CurrentImage) {
        let Some(Inspection { at_start, has_resumed }) = self.state.begin_inspection() else { return };
        let me = self.replicas.core.me();
        if has_resumed {
            reconfigure_all(self.replicas, image);
        }
        if at_start || has_resumed {
            self.replicas.directories.begin_generations(&self.replicas.core, image);
            resolve_copies(self.replicas, image);
        }
        if at_start {
            self.replicas.awaited.begin(self.state.shared_with(me), image, me);
        }
        find_absent(self.replicas, image, at_start, has_resumed);
        self.remove_strays(image);
        self.compare_kept(None, image);
    }

    pub fn apply_states(&mut self, affected: &BTreeSet<TopicIdPartition>, image: &CurrentImage) {
        self.delete_moved(affected.iter().copied(), image);
        self.revive(affected, image);
        for at in affected {
            if let Some(topic) = image.topic(at.topic_id)
                && let Some(state) = topic.partition(at.partition)
            {
                self.apply_state(*at, topic, state, image);
            }
            self.replicas.leaderless.update(&self.replicas.partitions, self.replicas.core.me(), *at, image);
        }
    }

    /// Gives a replica its role in the image, and creates it if necessary.
    fn apply_state(&self, at: TopicIdPartition, topic: &TopicImage, state: &PartitionImage, image: &CurrentImage) {
        let core = &self.replicas.core;
        let me = core.me();
        let existing = self.replicas.partitions.get(at);
        if !state.has_replica(me) {
            return;
        }
        let Some(partition) = existing.or_else(|| self.create(at, topic, state, image)) else {
            return self.replicas.directories.report_failed_directory(&self.replicas.core, at, state);
        };
        let directory = self.replicas.moves.announced(at).unwrap_or(partition.directory().id);
        if self.replicas.absent.may_report_directory(at, state) {
            core.link.report_replica_directory(
                at,
                directory,
                recorded_directory(state, me).unwrap_or(DirectoryId::ZERO),
            );
        }
        partition.tiering().set_remote_log(image.remote_logs.get(&at));
        if state.leader.is_some() {
            core.incidents.withdraw(at, &Incident::Leaderless(REPLICA_UNCONFIRMED));
        }
        match state.leader {
            Some(leader) if leader == me => {
                if state.recovery_state == RecoveryState::Recovering {
                    core.events.record(core.now(), Event::ElectedUncleanly, at, String::new());
                }
                if !partition.lead(view(topic, state, image)) {
                    self.replicas.pending.insert(at);
                }
            }
            Some(leader) => {
                let stream = self.replicas.stream(leader, at);
                if let Some(address) = LeaderAddress::of(image, leader) {
                    stream.set_address(address);
                }
                if !partition.follow(leader, state.leader_epoch, durability(topic, state, image), &stream) {
                    self.replicas.pending.insert(at);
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
