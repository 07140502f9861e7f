use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, MonotonicTime, Offset, PartitionEpoch};

use crate::Durability;

/// Identifies a follower's subscription to a partition. Among the keys of one follower, a later subscription compares
/// as greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SubscriptionKey {
    pub broker: BrokerId,
    /// The broker epoch of the follower's registration (KIP-903).
    pub broker_epoch: BrokerEpoch,
    /// The number that the follower gave its stream. Increases with every stream it opens.
    pub stream: u64,
    /// The subscription's number, which increases with every subscription on the same stream.
    pub subscription: u32,
}

/// What the cluster metadata says about one replica and its broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaView {
    pub broker: BrokerId,
    /// The broker's current epoch; [`BrokerEpoch::NONE`] while it is not registered.
    pub broker_epoch: BrokerEpoch,
    /// Whether the replica may be in the ISR: registered, not fenced, not shutting down.
    pub eligible: bool,
    /// Whether the replica's broker is demoted (for example for being slow) and the ISR is large enough without the
    /// replica. A spare replica keeps replicating, but does not join the ISR, and acks do not wait for it to join.
    pub is_spare: bool,
}

/// The metadata that a leader needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeadershipView {
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    /// All replicas, including the leader's.
    pub replicas: Vec<ReplicaView>,
    pub isr: Vec<BrokerId>,
    /// Replicas outside the ISR that may be elected without data loss (KIP-966).
    pub elr: Vec<BrokerId>,
    /// The value of `unclean.leader.election.enable` in the metadata. If it is `None`, the value in the active
    /// controller's server.properties applies.
    pub unclean_election: Option<bool>,
    /// `min.insync.replicas`, limited by the number of replicas.
    pub min_insync_replicas: usize,
    pub durability: Durability,
    /// Whether the controller assumes that committed records may be unflushed, because the durability is or was
    /// `Written`. False if the cluster does not support flush reports.
    pub awaits_flush_report: bool,
    /// Whether this leader was elected from outside the ISR and has not reported yet that it has
    /// recovered.
    pub recovering: bool,
}

/// A follower's request for a partition's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SubscribeRequest {
    pub key: SubscriptionKey,
    /// The follower's leader epoch (KIP-320).
    pub leader_epoch: LeaderEpoch,
    pub log_end_offset: Offset,
    /// The last epoch in the follower's log; [`LeaderEpoch::NONE`] if there is none.
    pub last_epoch: LeaderEpoch,
    /// All records below this offset are on the follower's disk.
    pub flushed_offset: Offset,
    /// The follower's durable log start offset, which it would recover after a crash.
    pub log_start_offset: Offset,
    /// Whether the follower flushes up to the leader's flush target. Releases before 0.5.0 flush a `written` topic only
    /// every few seconds, so the leader does not wait for that.
    pub supports_flush_target: bool,
}

/// The controller's response to an [`IsrProposal`](super::IsrProposal).
///
/// The leader takes the new ISR from the metadata, not from this response, because the controller may have used newer
/// settings than the leader knows. Suppose `min.insync.replicas` was raised, so that a follower removed from the ISR
/// joins the ELR and may still be elected. A leader that combined the new ISR with the old minimum would commit records
/// that this follower lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IsrResponse {
    /// The controller has committed the ISR change. A metadata update will deliver the new ISR.
    Committed,
    /// The controller rejected the request with this error, so the request will never take effect.
    Rejected(ErrorCode),
    /// The request reached no active controller.
    NotTaken,
    /// The outcome is unknown: the ISR change may have taken effect, or may still do so.
    Unknown,
}

/// An event that a partition leader's state machine handles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaderEvent {
    /// The leader has written records.
    Appended {
        /// The offset after the last record.
        log_end_offset: Offset,
        /// Whether the records raise the [flush target](crate::LogPosition::flush_target) to `log_end_offset`.
        needs_flush: bool,
    },
    /// All records below `flushed_offset` are on the leader's disk.
    Flushed {
        flushed_offset: Offset,
    },
    /// A follower subscribes to the partition, to replicate its records.
    Subscribed {
        request: SubscribeRequest,
        log_start_offset: Offset,
        /// The largest epoch in the leader's log that is at most `request.last_epoch`, and that epoch's end offset.
        epoch_end: Option<(LeaderEpoch, Offset)>,
        /// Set if compaction has left a gap where the follower's last epoch ends. The epoch may end as late as this.
        gap_end: Option<Offset>,
    },
    /// A follower reports which records it has.
    Acked {
        /// The subscription that the ack belongs to. The ack is ignored unless this subscription is still current.
        key: SubscriptionKey,
        /// The follower has written all records below this offset, but may not have flushed them.
        written_offset: Offset,
        /// All records below this offset are on the follower's disk.
        flushed_offset: Offset,
        /// The follower's durable log start offset, which it would recover after a crash.
        log_start_offset: Offset,
    },
    /// The log start offset has changed (DeleteRecords, retention), or has become durable.
    LogStartMoved {
        log_start_offset: Offset,
        /// The leader's durable log start offset, which it would recover after a crash.
        durable_log_start_offset: Offset,
    },
    /// A follower ended a subscription.
    Unsubscribed {
        key: SubscriptionKey,
    },
    /// The stream of a subscription broke.
    StreamBroken {
        key: SubscriptionKey,
        /// The send time of the last liveness probe that the follower responded to on this stream.
        probed: Option<MonotonicTime>,
    },
    /// A follower ended a subscription because its disk is full.
    FollowerDiskFull {
        key: SubscriptionKey,
    },
    /// The metadata changed within the same leader epoch.
    ViewChanged(LeadershipView),
    /// The outcome of the AlterPartition request for the proposal that was based on `partition_epoch`.
    IsrResponse {
        partition_epoch: PartitionEpoch,
        response: IsrResponse,
    },
    Tick,
}
