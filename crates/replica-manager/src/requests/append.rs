use raftsman_records::RecordError;
use raftsman_types::{ErrorCode, LeaderEpoch, Offset};

use super::transactions::TransactionalBatch;

/// When a produce request gets its response (Kafka's `acks`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acks {
    /// `acks=0`: the producer gets no response.
    None,
    /// `acks=1`: the producer gets a response once the leader has written the records.
    Leader,
    /// `acks=all` (-1): the producer gets a response once the records are committed.
    All,
}

/// The source of an append. Clients are subject to more restrictions than the broker's own coordinators.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendOrigin {
    Client,
    /// A client's batch that was already in flight when an earlier batch of the same producer was rejected (see
    /// [`RejectedBatches`](crate::RejectedBatches)). It is appended only if the log has the producer's preceding batch.
    ClientAfterRejection,
    /// A client whose batch is part of a transaction.
    Transaction(TransactionalBatch),
    /// A coordinator on this broker that loaded its state in the given leader epoch.
    Coordinator(LeaderEpoch),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the first record. For a duplicate batch, the offset at which the batch was originally appended.
    pub base_offset: Offset,
    /// The offset of the last record. Pass it to [`await_commit`](crate::ReplicaManager::await_commit).
    pub last_offset: Offset,
    /// The timestamp that the broker assigned if the topic uses `LogAppendTime`, in milliseconds since 1970; otherwise
    /// -1.
    pub log_append_time_ms: i64,
    pub log_start_offset: Offset,
    /// The epoch in which the records were appended.
    pub leader_epoch: LeaderEpoch,
    /// Whether the log had this batch already, so that nothing was written (KIP-98).
    pub duplicate: bool,
    /// Whether even a request with acks=1 has to [wait for the flush](crate::ReplicaManager::await_flush).
    pub awaits_flush: bool,
}

/// Why records were not appended or not committed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    /// This broker is not the partition's leader, or can no longer be certain that it is.
    #[error("this broker does not lead the partition now: refresh the metadata and retry")]
    NotLeaderOrFollower,
    #[error("the topic was deleted")]
    UnknownTopicOrPartition,
    /// Fewer replicas are in sync than `min.insync.replicas`. Nothing was written.
    #[error("{in_sync} replicas are in sync, but min.insync.replicas is {required}: start the missing brokers")]
    NotEnoughReplicas { in_sync: usize, required: usize },
    /// Too few replicas were in sync after the append. The records may still be committed.
    #[error("too few replicas are in sync since the records were written; they may still be committed")]
    NotEnoughReplicasAfterAppend,
    /// The records were not committed before the deadline. They may still be committed later.
    #[error("the records were not replicated in time; they may still be committed")]
    TimedOut,
    /// Only the reserved disk space is left. Nothing was written.
    #[error("the disk of {directory} is full ({free_bytes} bytes free): nothing was written; retry when it has space")]
    DiskFull {
        directory: String,
        /// Free bytes at the last check.
        free_bytes: u64,
    },
    /// The broker cannot open the log's files because too many are open. Nothing was written.
    #[error("the broker has too many open files: nothing was written; retry")]
    TooManyOpenFiles,
    /// The log directory has failed. The broker has logged the cause.
    #[error("the partition's log directory is offline")]
    Storage,
    /// The records violate the format or the topic's settings.
    #[error("{message}")]
    Invalid {
        /// Kafka's error code.
        code: ErrorCode,
        message: String,
        /// The invalid records, if the error concerns individual records instead of the whole batch (KIP-467).
        records: Vec<RecordError>,
    },
    /// The producer's sequence numbers have a gap.
    #[error("out of order sequence number: {0}")]
    OutOfOrderSequence(String),
    /// The producer is fenced: the log already has a higher epoch for its producer id.
    #[error("a newer instance of the producer has written: {0}")]
    InvalidProducerEpoch(String),
    /// The transaction ended between the batch's verification and its append. Nothing was written.
    #[error("the transaction ended while the batch was in flight")]
    TransactionEnded,
    /// The log has no state for this producer, and the batch does not start a new sequence.
    #[error("unknown producer: {0}")]
    UnknownProducer(String),
}

impl AppendError {
    pub fn error_code(&self) -> ErrorCode {
        match self {
            AppendError::NotLeaderOrFollower => ErrorCode::NotLeaderOrFollower,
            AppendError::UnknownTopicOrPartition => ErrorCode::UnknownTopicOrPartition,
            AppendError::NotEnoughReplicas { .. } => ErrorCode::NotEnoughReplicas,
            AppendError::NotEnoughReplicasAfterAppend => ErrorCode::NotEnoughReplicasAfterAppend,
            AppendError::TimedOut => ErrorCode::RequestTimedOut,
            // Kafka has no more specific code for these errors. Clients retry after `KafkaStorageError`.
            AppendError::DiskFull { .. } | AppendError::TooManyOpenFiles | AppendError::Storage => {
                ErrorCode::KafkaStorageError
            }
            AppendError::Invalid { code, .. } => *code,
            AppendError::OutOfOrderSequence(_) => ErrorCode::OutOfOrderSequenceNumber,
            AppendError::InvalidProducerEpoch(_) => ErrorCode::InvalidProducerEpoch,
            // Clients of all versions retry after `NotEnoughReplicas`. The broker then verifies the retried batch with
            // the transaction coordinator, which returns the precise error.
            AppendError::TransactionEnded => ErrorCode::NotEnoughReplicas,
            AppendError::UnknownProducer(_) => ErrorCode::UnknownProducerId,
        }
    }
}
