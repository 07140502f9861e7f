//! An idempotent producer (KIP-98). Each partition has its own task, which keeps one batch in
//! flight and retries it with the same producer id and sequence until the current leader
//! acknowledges it. So a partition's records stay in order and are written once, whichever broker
//! dies.

mod delivery;
mod identity;
mod options;
mod sender;

use std::collections::HashMap;
use std::sync::Arc;

use raftsman_env::runtime::boxed;
use raftsman_env::task::JoinSet;
use raftsman_env::time::Instant;
use tokio::sync::{Mutex, mpsc, oneshot};

pub use delivery::{Acked, Delivery};
pub(crate) use identity::{Identity, TransactionalIdentity};
pub use options::{Acks, ProducerOptions};

use crate::partitioner::{Partitioner, StickyPartitioner, partition_for_key};
use crate::{Client, ClientError, ProducerRecord};
use identity::IdentitySource;
use sender::{PartitionSender, Queued};

/// The capacity of each partition's queue, in records. A full queue makes the caller wait.
const QUEUED_PER_PARTITION: usize = 4_096;

/// Sends records to partitions, and reports the outcome of each.
#[derive(Debug)]
pub struct Producer {
    client: Client,
    options: ProducerOptions,
    identities: Arc<IdentitySource>,
    transactions: Option<TransactionalIdentity>,
    state: Mutex<Senders>,
}

#[derive(Debug, Default)]
struct Senders {
    queues: HashMap<(Arc<str>, i32), mpsc::Sender<Queued>>,
    sticky: HashMap<Arc<str>, StickyPartitioner>,
    senders: JoinSet<()>,
}

impl Producer {
    /// A producer on a client's cluster. Nothing is sent before the first record.
    pub fn new(client: Client, options: ProducerOptions) -> Producer {
        let identities = Arc::new(IdentitySource::new(client.clone()));
        Producer { client, options, identities, transactions: None, state: Mutex::default() }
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
                let turn_bytes = if partitioner == Partitioner::RoundRobin { 1 } else { self.options.batch_bytes };
                let mut state = self.state.lock().await;
                state.sticky.entry(topic.clone()).or_default().next(partitions, record.size_in_bytes(), turn_bytes)
            }
        };
        if !(0..partitions).contains(&partition) {
            let message = format!("topic {topic} has {partitions} partitions, so partition {partition} does not exist");
            return Err(ClientError::Server { code: raftsman_types::ErrorCode::UnknownTopicOrPartition, message });
        }
        Ok(partition)
    }

    /// Passes a record to its partition's task. If the record fails, the error is sent to `failures`. That sender
    /// is dropped once the record's outcome is known.
    pub(crate) async fn enqueue(
        &self,
        record: ProducerRecord,
        partition: i32,
        failures: Option<mpsc::Sender<ClientError>>,
        deadline: Option<Instant>,
    ) -> Result<Delivery, ClientError> {
        let queue = self.queue(&mut *self.state.lock().await, record.topic.clone(), partition);
        let (settle, delivery) = oneshot::channel();
        let timestamp_ms = record.timestamp_ms.unwrap_or_else(|| self.client.options().record_clock.now().0);
        queue
            .send(Queued { record, timestamp_ms, settle, failures, deadline })
            .await
            .map_err(|_| ClientError::Closed)?;
        Ok(Delivery::new(delivery))
    }

    fn queue(&self, state: &mut Senders, topic: Arc<str>, partition: i32) -> mpsc::Sender<Queued> {
        let at = (topic, partition);
        if let Some(queue) = state.queues.get(&at) {
            return queue.clone();
        }
        let (queue, queued) = mpsc::channel(QUEUED_PER_PARTITION);
        let (client, options) = (self.client.clone(), self.options.clone());
        let sender = PartitionSender::new(client, options, self.identities.clone(), at.clone(), queued);
        let sender = sender.in_transactions(self.transactions.clone());
        state.senders.spawn(boxed(sender.run()));
        state.queues.insert(at, queue.clone());
        queue
    }

    /// Abandons all unacknowledged records. They may still be written.
    pub(crate) async fn stop_sending(&self) {
        let mut state = self.state.lock().await;
        state.queues.clear();
        state.senders.shutdown().await;
    }

    /// Waits until every enqueued record is acknowledged or has failed, and closes the producer.
    pub async fn close(self) {
        let Senders { queues, mut senders, .. } = self.state.into_inner();
        drop(queues);
        // A sender ends when its queue is closed and empty.
        while senders.join_next().await.is_some() {}
    }
}
