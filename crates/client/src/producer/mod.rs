//! An idempotent producer (KIP-98). It retries a batch with the same producer id and sequence until the current leader
//! acknowledges it. So a partition's records stay in order and are written once, whichever broker dies.
//!
//! Callers pass their records to one task, `sender`. It has a `queue` for each partition, and several `request`s in
//! flight to each leader.

mod delivery;
mod identity;
mod options;
mod queue;
mod request;
mod sender;

use std::collections::HashMap;
use std::sync::Arc;

use raftsman_env::runtime::boxed;
use raftsman_env::sync::Mutex;
use raftsman_env::task::JoinSet;
use raftsman_env::time::Instant;
use tokio::sync::{Semaphore, mpsc, oneshot};

pub use delivery::{Acked, Delivery};
pub(crate) use identity::{Identity, TransactionalIdentity};
pub use options::{Acks, ProducerOptions};

use crate::partitioner::{Partitioner, StickyPartitioner, partition_for_key};
use crate::{Client, ClientError, ProducerRecord};
use queue::{Queued, Settings};

/// The capacity of each partition's queue, unless its batches need more. A full queue makes the caller wait.
const QUEUED_BYTES: usize = 8 << 20;
/// Records without a key go to the next partition after this many bytes, or after a smaller batch.
const MAX_TURN_BYTES: usize = 16 << 10;

/// Sends records to partitions, and reports the outcome of each.
#[derive(Debug)]
pub struct Producer {
    client: Client,
    options: ProducerOptions,
    transactions: Option<TransactionalIdentity>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The number and the free bytes of each partition's queue.
    queues: HashMap<(Arc<str>, i32), (usize, Arc<Semaphore>)>,
    sticky: HashMap<Arc<str>, StickyPartitioner>,
    /// Set by the first record.
    records: Option<mpsc::UnboundedSender<sender::Message>>,
    sender: JoinSet<()>,
}

impl Producer {
    /// A producer on a client's cluster. Nothing is sent before the first record.
    pub fn new(client: Client, options: ProducerOptions) -> Producer {
        Producer { client, options, transactions: None, state: Mutex::default() }
    }

    /// A producer whose records belong to the transactions of this identity.
    pub(crate) fn in_transactions(
        client: Client,
        options: ProducerOptions,
        identity: TransactionalIdentity,
    ) -> Producer {
        Producer { transactions: Some(identity), ..Producer::new(client, options) }
    }

    /// Enqueues a record. The returned [`Delivery`] resolves when the record is acknowledged or has failed.
    /// Dropping the `Delivery` does not cancel the send. Waits while the partition's queue is full.
    ///
    /// # Errors
    /// The topic does not exist or has no such partition.
    pub async fn send(&self, record: ProducerRecord) -> Result<Delivery, ClientError> {
        let partition = self.partition_of(&record).await?;
        self.enqueue(record, partition, None, None).await
    }

    /// Like [`send`](Producer::send), for a partition that is known to exist. The record is retried until
    /// `deadline`, however many batches precede it. If a broker rejects the record as invalid, only records with
    /// the same deadline fail with it.
    ///
    /// # Errors
    /// The producer has ended.
    pub async fn send_until(
        &self,
        record: ProducerRecord,
        partition: i32,
        deadline: Instant,
    ) -> Result<Delivery, ClientError> {
        self.enqueue(record, partition, None, Some(deadline)).await
    }

    /// Chooses the record's partition.
    pub(crate) async fn partition_of(&self, record: &ProducerRecord) -> Result<i32, ClientError> {
        let topic = record.topic.clone();
        let mut partitions = self.client.recent_metadata().await.partition_count(&topic);
        if partitions == 0 {
            partitions = self.client.topic(&topic).await?.partition_count(&topic);
        }
        let partition = match (record.partition, &record.key, self.options.partitioner) {
            (Some(partition), ..) => partition,
            (None, Some(key), Partitioner::ByKey) => partition_for_key(key, partitions),
            (None, _, partitioner) => {
                let turn_bytes = if partitioner == Partitioner::RoundRobin {
                    1
                } else {
                    self.options.batch_bytes.min(MAX_TURN_BYTES)
                };
                let mut state = self.state.lock();
                state.sticky.entry(topic.clone()).or_default().next(partitions, record.size_in_bytes(), turn_bytes)
            }
        };
        if !(0..partitions).contains(&partition) {
            let message = format!("topic {topic} has {partitions} partitions, so partition {partition} does not exist");
            return Err(ClientError::Server { code: raftsman_types::ErrorCode::UnknownTopicOrPartition, message });
        }
        Ok(partition)
    }

    /// Passes a record to its partition's queue. If the record fails, the error is sent to `failures`. That sender
    /// is dropped once the record's outcome is known.
    pub(crate) async fn enqueue(
        &self,
        record: ProducerRecord,
        partition: i32,
        failures: Option<mpsc::Sender<ClientError>>,
        deadline: Option<Instant>,
    ) -> Result<Delivery, ClientError> {
        let capacity = self.options.batch_bytes.saturating_mul(8).clamp(QUEUED_BYTES, i32::MAX as usize);
        let (number, space) = {
            let queues = &mut self.state.lock().queues;
            let next = queues.len();
            let new = || (next, Arc::new(Semaphore::new(capacity)));
            queues.entry((record.topic.clone(), partition)).or_insert_with(new).clone()
        };
        let timestamp_ms = record.timestamp_ms.unwrap_or_else(|| self.client.options().record_clock.now().0);
        let bytes = (record.size_in_bytes() + size_of::<Queued>()).min(capacity) as u32;
        let space = space.acquire_many_owned(bytes).await.map_err(|_| ClientError::Closed)?;
        let (settle, delivery) = oneshot::channel();
        self.pass_on((number, partition, Queued { record, timestamp_ms, settle, failures, deadline, _space: space }))?;
        Ok(Delivery::new(delivery))
    }

    fn pass_on(&self, message: sender::Message) -> Result<(), ClientError> {
        let State { records, sender, .. } = &mut *self.state.lock();
        let records = records.get_or_insert_with(|| {
            let (options, client) = (self.options.clone(), self.client.options().clone());
            let settings = Settings { options, client, transactions: self.transactions.clone() };
            let (records, received) = mpsc::unbounded_channel();
            sender.spawn(boxed(sender::run(self.client.clone(), settings, received)));
            records
        });
        records.send(message).map_err(|_| ClientError::Closed)
    }

    /// Abandons all unacknowledged records. They may still be written.
    pub(crate) async fn stop_sending(&self) {
        let mut sender = {
            let mut state = self.state.lock();
            state.records = None;
            std::mem::take(&mut state.sender)
        };
        sender.shutdown().await;
    }

    /// Waits until every enqueued record is acknowledged or has failed, and closes the producer.
    pub async fn close(self) {
        let State { records, mut sender, .. } = self.state.into_inner();
        drop(records);
        sender.join_next().await;
    }
}
