//! What the broker reports to the controller, so that no stale, incomplete or unreachable replica is elected.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_metadata::{BrokerCondition, Generations, LogReport, features};
use raftsman_replication::Reachability;
use raftsman_types::{BrokerId, PartitionEpoch, TopicIdPartition};

use crate::ReplicaManager;
use crate::bookkeeping::absent::MissingReplicas;
use crate::partition::Partition;

impl ReplicaManager {
    /// Returns the replicas that are corrupt below the flushed offset. The broker's registration must not claim that
    /// these replicas are complete. An unreadable replica is reported as [`missing`](Self::missing) if its partition
    /// has other replicas.
    pub fn corrupt(&self) -> Vec<TopicIdPartition> {
        self.inner.corrupt.given_up()
    }

    /// Whether replicas are missing from disk although the metadata expects this broker to have their records. If so,
    /// the broker should register again and report those replicas before it is unfenced.
    pub fn has_missing(&self) -> bool {
        self.inner.absent.has_missing()
    }

    /// Returns the replicas that this broker has to report as missing when it registers again.
    pub fn missing(&self) -> MissingReplicas {
        self.inner.absent.missing()
    }

    /// Returns the replicas of deleted or undeleted topics that the metadata expects on this broker, but whose files
    /// are missing. The caller reports these replicas to the controller, which then stops counting this broker as a
    /// holder of their records.
    pub fn lost_replicas(&self) -> Vec<(TopicIdPartition, PartitionEpoch)> {
        let has_files = |at| self.inner.corrupt.is_unreadable(at) || self.inner.partitions.responsive(at).is_some();
        self.inner.absent.lost_replicas(&self.inner.core, &self.inner.directories, has_files)
    }

    /// Returns the generation of each online log directory (see `disk::generation`). Never blocks on a disk.
    pub fn generations(&self) -> Generations {
        self.inner.directories.generations()
    }

    /// Raises each log directory's generation, a counter stored in the directory. Earlier backups or snapshots then
    /// have a lower generation, and are detected as stale. Blocks on the disks.
    pub fn advance_generations(&self) {
        self.inner.directories.advance_generations(&self.inner.core);
    }

    pub fn has_log_reports(&self) -> bool {
        self.inner.leaderless.has_unsent()
    }

    /// Takes the log reports to send with the next heartbeat. Each describes the local log of a leaderless partition.
    pub fn take_log_reports(&self) -> Vec<LogReport> {
        self.inner.leaderless.take_unsent()
    }

    /// Queues all log reports to be sent again. Call it for each new heartbeat stream, because the controller
    /// may lack the earlier reports.
    pub fn resend_log_reports(&self) {
        self.inner.leaderless.resend_all();
    }

    /// Returns how many replicas have not been in sync since this broker started; `None` until it knows its replicas.
    /// Replicas on a failed or full disk are excluded, because they cannot catch up.
    /// So are those that have caught up, but stay out of the ISR because this broker is slow.
    pub fn catching_up(&self) -> Option<usize> {
        let core = &self.inner.core;
        let image = core.image();
        let is_kept_out = self.is_kept_out_as_slow();
        let is_spare = |at: TopicIdPartition| {
            let known = image.topic(at.topic_id).zip(image.partition(at));
            known.is_some_and(|(topic, state)| image.is_spare(topic, state, core.me()))
        };
        let is_hopeless = |replica: &Arc<Partition>| {
            (is_kept_out && is_spare(replica.at)) || replica.directory().is_offline() || replica.directory().is_full()
        };
        let lacks_disk = || self.offline_directories() > 0 || !self.full_directories().is_empty();
        self.inner.awaited.count(|at| self.inner.partitions.with(*at, is_hopeless).unwrap_or_else(lacks_disk))
    }

    /// Whether this broker has caught up, but is demoted as slow. It then stays out of every ISR that has enough other
    /// replicas.
    pub fn is_kept_out_as_slow(&self) -> bool {
        self.is_demoted_as_slow() && !self.inner.core.catch_up.is_running(self.inner.core.now())
    }

    /// Returns the state of this broker's links and disks. Call it for each heartbeat.
    pub fn condition(&self) -> BrokerCondition {
        let core = &self.inner.core;
        // Call `awaited_peer` for its side effect: it ends the wait for the peers, even if no readiness check calls it.
        self.awaited_peer();
        let worst = self.inner.streams.worst_reachability(core);
        let peers =
            |wanted| worst.iter().filter(|(_, it)| **it == wanted).map(|(peer, _)| *peer).collect::<BTreeMap<_, _>>();
        BrokerCondition {
            has_full_disk: self.inner.directories.has_full_disk(),
            reached: Some(peers(Reachability::Reached)),
            unreachable: peers(Reachability::Broken),
            unwatched: self.inner.streams.unwatched_peers(),
            ..BrokerCondition::default()
        }
    }

    /// Returns a peer that has not connected to this broker since this broker started. A rolling restart should wait
    /// for that connection, because this broker cannot take over leaderships until then.
    pub fn awaited_peer(&self) -> Option<BrokerId> {
        let core = &self.inner.core;
        let image = core.image();
        let peers = image.brokers.values().filter(|it| it.id != core.me() && features::watches_peers(it));
        let peers = peers.map(|it| it.id).filter(|id| image.is_active(*id) && self.is_related_to(*id));
        if image.is_active(core.me()) { core.followers.first_awaited(core.now(), peers) } else { None }
    }

    /// Whether `peer` shares partitions or coordinator traffic with this broker, or is this broker's neighbor by ID.
    pub fn is_related_to(&self, peer: BrokerId) -> bool {
        self.inner.streams.is_related_to(peer)
    }
}
