//! How long a broker holds a request that Kafka would answer at once, mostly with a retriable error.

use std::time::Duration;

use raftsman_types::ErrorCode;

/// The time that a controller failover, a new connection and a running request each get to finish.
pub const GRACE: Duration = Duration::from_secs(1);

/// A client may notice a dead leader before this broker does, because a killed process needs some tens of milliseconds to
/// close its connections. A refresh waits this long for the broker to notice too.
pub(super) const LOSS_DETECTION: Duration = Duration::from_millis(40);
/// How long a refresh waits for a new leader, if this broker has lost its connection to the old one.
pub(super) const LEADER_ELECTION: Duration = Duration::from_millis(600);
// The wait for an election begins when the loss is noticed.
const _: () = assert!(LOSS_DETECTION.as_millis() < LEADER_ELECTION.as_millis());
/// How long a Metadata or describe request waits for a new topic to become visible. The topic may be queued behind a
/// slow metadata change, as when this broker takes over hundreds of partitions from a broker that has stopped.
pub(crate) const NEW_TOPIC: Duration = Duration::from_secs(1);

/// How long a request waits if the coordinator's internal topic does not exist yet, or its partition has no leader.
pub(crate) const COORDINATOR_CREATION: Duration = Duration::from_secs(2);
/// How long a request waits for this broker to become the coordinator. A client may learn of the election before the
/// broker does.
pub(crate) const COORDINATOR_ELECTION: Duration = Duration::from_millis(50);
/// How long Produce and TxnOffsetCommit wait while the transaction coordinator moves to another broker.
pub(crate) const COORDINATOR_MOVE: Duration = Duration::from_secs(3);
/// How long Produce and TxnOffsetCommit retry while the producer's previous transaction is still ending. The time that
/// a request waits inside the transaction coordinator counts towards this limit.
pub(crate) const TRANSACTION_END: Duration = Duration::from_secs(1);
/// How long after AddOffsetsToTxn the TxnOffsetCommit is overdue. This exceeds the 1 s that librdkafka waits between
/// coordinator lookups, in case the client's first lookup has failed.
pub(crate) const ANNOUNCED_COMMIT: Duration = Duration::from_millis(1300);

/// How long a request that seems late waits for the client's close of the connection. TCP delivers the close with the
/// request, or after one delayed acknowledgement and one round trip.
pub(super) const CLIENT_CLOSE: Duration = Duration::from_millis(250);
/// A connection waits for its close at most once in this period, because clients that share an offset keep seeming late.
pub(super) const CLIENT_CLOSE_PERIOD: Duration = Duration::from_mins(10);

/// How long a broker without jobs keeps a share consumer that fetches from one broker at a time. It may have jobs on the
/// next broker.
pub(crate) const SHARE_FETCH_IN_TURN: Duration = Duration::from_millis(50);

/// How long a response with this error waits at most until request handlers see the metadata that caused the error. That
/// usually takes milliseconds.
pub(crate) fn for_metadata(rejection: ErrorCode) -> Option<Duration> {
    match rejection {
        ErrorCode::UnknownTopicOrPartition => Some(Duration::from_secs(5)),
        ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch => Some(Duration::from_millis(100)),
        _ => None,
    }
}
