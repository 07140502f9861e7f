use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_coordinator::groups::Groups;
use raftsman_coordinator::runtime::{Machine, Record, RecordError, Stored, TransactionEnd};
use raftsman_coordinator::share_state::ShareState;
use raftsman_coordinator::transactions::Transactions;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::{Instant, sleep};
use raftsman_records::{BatchError, ControlRecordType, RecordBatch, split_batches};
use raftsman_replica_manager::{AppendError, FetchError, PartitionState, ReplicaRole};
use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition};

use super::CoordinatorLog;
use super::runtime::Runtime;
use super::shard_driver::ShardDriver;
use crate::conditions::operations::LOAD_COORDINATOR;

/// The size of each read while a partition is loaded (`offsets.load.buffer.size`).
const READ_BYTES: usize = 5 << 20;
/// The pause before a failed load is tried again.
const RETRY: Duration = Duration::from_millis(200);
/// How long one load attempt waits for the log's existing records to be committed.
const COMMIT_WAIT: Duration = Duration::from_secs(10);

/// Why a partition could not be loaded. The load is retried as long as this broker leads the partition.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoadError {
    #[error("this broker does not lead the partition yet")]
    NotLeader,
    #[error("the previous leader's records are not committed: {0}")]
    NotCommitted(#[from] AppendError),
    #[error("the log could not be read: {0}")]
    Read(#[from] FetchError),
    #[error("the log holds a corrupt batch: {0}")]
    Corrupt(#[from] BatchError),
    #[error("the log ends at offset {found} instead of {expected}")]
    Short { found: Offset, expected: Offset },
    #[error("the broker is stopping")]
    Stopping,
}

/// Rebuilds the coordinator state of one partition (a shard) from its log, and starts serving it. Retries until the
/// load succeeds or the shard is retired, for example because leadership moved.
pub(super) async fn run<M: Machine>(runtime: Arc<Runtime<M>>, driver: Arc<ShardDriver<M>>) {
    let started = Instant::now();
    while !driver.is_retired() {
        match load(&runtime, driver.at, driver.leader_epoch).await {
            Ok(stored) => {
                let ms = started.elapsed().as_millis();
                tracing::debug!(topic = M::TOPIC, partition = driver.at.partition, ms, "coordinator loaded");
                driver.activate(stored);
                break;
            }
            Err(error) => {
                runtime.conditions.failed(&LOAD_COORDINATOR, driver.subject(), &error);
                sleep(RETRY).await;
            }
        }
    }
    runtime.conditions.succeeded(&LOAD_COORDINATOR, &driver.subject());
}

async fn load<M: Machine>(
    runtime: &Runtime<M>,
    at: TopicIdPartition,
    leader_epoch: LeaderEpoch,
) -> Result<Stored<M>, LoadError> {
    let log = Arc::clone(&runtime.log);
    let leads = |state: &PartitionState| state.role == ReplicaRole::Leader && state.leader_epoch == leader_epoch;
    let state = log.state(at).filter(leads).ok_or(LoadError::NotLeader)?;
    // The log cannot grow during the load, because its only writer is the coordinator that is being loaded.
    let (start, end) = (state.log_start_offset, state.log_end_offset);
    // The shard must never serve state that a later leader might lack.
    if end > start {
        log.committed(at, leader_epoch, end - 1, COMMIT_WAIT).await?;
    }
    // Loads run on a limited number of blocking threads, because a failover can move many large partitions to this
    // broker.
    let _place = runtime.loads.acquire().await.map_err(|_| LoadError::Stopping)?;
    spawn_blocking(move || read_all(&*log, at, leader_epoch, start, end)).await.map_err(|_| LoadError::Stopping)?
}

/// Replays everything from `start` to `end`.
pub(super) fn read_all<M: Machine>(
    log: &dyn CoordinatorLog,
    at: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    start: Offset,
    end: Offset,
) -> Result<Stored<M>, LoadError> {
    let mut replayer = Replayer { stored: Stored::<M>::default(), unknown: 0 };
    let mut next = start;
    while next < end {
        let fetched = log.read(at, leader_epoch, next, READ_BYTES)?;
        if fetched.next_offset <= next {
            return Err(LoadError::Short { found: next, expected: end });
        }
        for chunk in fetched.chunks {
            replayer.replay_batches(chunk)?;
        }
        next = fetched.next_offset;
    }
    Ok(replayer.finish())
}

/// Checks that a record of a coordinator's internal topic can be decoded when its partition is loaded.
///
/// # Errors
/// The reason why loading would leave the record out.
pub fn is_readable(topic: &str, key: &[u8], value: Option<&[u8]>) -> Result<(), String> {
    let (key, value) = (Bytes::copy_from_slice(key), value.map(Bytes::copy_from_slice));
    let decoded = match topic {
        Groups::TOPIC => <Groups as Machine>::Record::decode(key, value).map(drop),
        Transactions::TOPIC => <Transactions as Machine>::Record::decode(key, value).map(drop),
        ShareState::TOPIC => <ShareState as Machine>::Record::decode(key, value).map(drop),
        _ => return Err(format!("{topic} is not the topic of a coordinator")),
    };
    decoded.map_err(|error| error.to_string())
}

/// Replays a log to rebuild a coordinator's state.
struct Replayer<M: Machine> {
    stored: Stored<M>,
    unknown: u64,
}

impl<M: Machine> Replayer<M> {
    fn replay_batches(&mut self, bytes: Bytes) -> Result<(), LoadError> {
        for batch in split_batches(bytes, false) {
            let batch = batch?;
            if batch.is_control() {
                self.end_transaction(&batch)?;
            } else {
                self.replay_batch(&batch)?;
            }
        }
        Ok(())
    }

    fn replay_batch(&mut self, batch: &RecordBatch) -> Result<(), LoadError> {
        let transaction = batch.is_transactional().then(|| batch.header().producer_id);
        for record in batch.records() {
            let record = record?;
            let Some(key) = record.key else { continue };
            let decoded = match M::Record::decode(key, record.value) {
                Ok(Some(decoded)) => decoded,
                Ok(None) => continue,
                Err(RecordError::UnknownType(_)) => {
                    self.unknown += 1;
                    continue;
                }
                Err(error) => {
                    // Skipping the record lets the rest of the partition be served.
                    tracing::error!(topic = M::TOPIC, offset = record.offset, "skipping a record: {error}");
                    continue;
                }
            };
            self.stored.replay(&decoded, transaction);
        }
        Ok(())
    }

    fn end_transaction(&mut self, batch: &RecordBatch) -> Result<(), LoadError> {
        let Some(marker) = batch.control_record()? else { return Ok(()) };
        let end = match marker.control_type {
            ControlRecordType::Commit => TransactionEnd::Committed,
            ControlRecordType::Abort => TransactionEnd::Aborted,
            _ => return Ok(()),
        };
        self.stored.end_transaction(batch.header().producer_id, end);
        Ok(())
    }

    fn finish(self) -> Stored<M> {
        if self.unknown > 0 {
            let records = self.unknown;
            tracing::warn!(topic = M::TOPIC, records, "skipped records of types that this version does not support");
        }
        let transactions = self.stored.open_transactions().count();
        if transactions > 0 {
            tracing::debug!(topic = M::TOPIC, transactions, "records of open transactions are pending");
        }
        self.stored
    }
}
