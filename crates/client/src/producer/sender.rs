use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::time::{Instant, timeout_at};
use raftsman_protocol::messages::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceData,
};
use raftsman_protocol::{Records, Str};
use raftsman_records::BatchBuilder;
use raftsman_types::{ErrorCode, LeaderEpoch};
use tokio::sync::{mpsc, oneshot};

use super::identity::{Identity, IdentitySource, TransactionalIdentity};
use super::options::{Acks, ProducerOptions};
use super::{Acked, ClientError};
use crate::retry::Retry;
use crate::{BrokerAddress, Client, Lane, ProducerRecord};

/// The last version with topic names; hints about new leaders come with 10 (KIP-951).
const PRODUCE_VERSION: i16 = 12;
/// The last version that requires AddPartitionsToTxn. Later versions add the partition implicitly (KIP-890).
const PRODUCE_ANNOUNCED_VERSION: i16 = 11;

/// A record waiting for its batch.
#[derive(Debug)]
pub(super) struct Queued {
    pub record: ProducerRecord,
    pub timestamp_ms: i64,
    pub settle: oneshot::Sender<Result<Acked, ClientError>>,
    /// Receives the error if the record fails.
    pub failures: Option<mpsc::Sender<ClientError>>,
    /// Overrides the delivery timeout. A batch uses the latest deadline of its records.
    pub deadline: Option<Instant>,
}

/// Sends one partition's records, a batch at a time.
pub(super) struct PartitionSender {
    client: Client,
    options: ProducerOptions,
    identities: Arc<IdentitySource>,
    topic: Arc<str>,
    partition: i32,
    queued: mpsc::Receiver<Queued>,
    /// A record that did not fit in the previous batch.
    held: Option<Queued>,
    identity: Option<Identity>,
    /// Whether a batch with an unknown outcome was sent under the shared identity, so that its
    /// sequence numbers cannot be used again.
    needs_fresh_identity: bool,
    /// The sequence of the next record.
    sequence: i32,
    transactions: Option<TransactionalIdentity>,
    /// The identity under which a transactional batch failed. Its later sequence numbers cannot be used.
    failed_identity: Option<Identity>,
    /// The remaining parts of a split batch, as a stack.
    parts: Vec<Vec<Queued>>,
}

/// The outcome of one attempt to send a batch.
enum Attempt {
    Acked(Option<i64>),
    /// The batch was not appended, or the outcome is unknown. The batch is retried, immediately if the new leader
    /// is known.
    Again {
        error: ClientError,
        immediately: bool,
    },
    /// The error is not retriable.
    Failed(ClientError),
    /// The broker has no state for this producer ID, and this was the batch's first attempt.
    UnknownProducer(ClientError),
}

/// Where to split a rejected batch, so that records do not fail because of their neighbors. Records with the same
/// deadline belong together, and are separated only if the batch is too large.
fn split_point(batch: &[Queued], error: &ClientError) -> Option<usize> {
    match error.code()? {
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => (batch.len() > 1).then_some(batch.len() / 2),
        ErrorCode::InvalidRecord | ErrorCode::InvalidTimestamp => {
            batch.iter().position(|queued| queued.deadline != batch[0].deadline)
        }
        _ => None,
    }
}

impl PartitionSender {
    pub fn new(
        client: Client,
        options: ProducerOptions,
        identities: Arc<IdentitySource>,
        (topic, partition): (Arc<str>, i32),
        queued: mpsc::Receiver<Queued>,
    ) -> PartitionSender {
        PartitionSender {
            client,
            options,
            identities,
            topic,
            partition,
            queued,
            held: None,
            identity: None,
            needs_fresh_identity: false,
            sequence: 0,
            transactions: None,
            failed_identity: None,
            parts: Vec::new(),
        }
    }

    pub fn in_transactions(self, transactions: Option<TransactionalIdentity>) -> PartitionSender {
        PartitionSender { transactions, ..self }
    }

    /// Runs until the queue is closed and empty.
    pub async fn run(mut self) {
        while let Some(mut batch) = self.next_batch().await {
            let mut outcome = self.deliver(&batch).await;
            // A rejected batch has not consumed its sequence numbers.
            while let Some(at) = outcome.as_ref().err().and_then(|error| split_point(&batch, error)) {
                self.parts.push(batch.split_off(at));
                outcome = self.deliver(&batch).await;
            }
            if let (Err(error), Some(identity)) = (&outcome, &self.transactions) {
                outcome = Err(error.clone().or_fenced(&identity.transactional_id));
                self.failed_identity = Some(identity.current());
            } else if outcome.is_err() {
                // The batch may have been appended, so its sequence numbers must not be reused.
                self.needs_fresh_identity = self.identity.take().is_some() || self.needs_fresh_identity;
                self.sequence = 0;
            }
            for (queued, i) in batch.into_iter().zip(0..) {
                if let (Err(error), Some(failures)) = (&outcome, queued.failures) {
                    // One failure is enough to end a transaction.
                    let _ = failures.try_send(error.clone());
                }
                let acked = |base: Option<i64>| Acked { partition: self.partition, offset: base.map(|base| base + i) };
                // The caller may have dropped the `Delivery`.
                let _ = queued.settle.send(outcome.clone().map(acked));
            }
        }
    }

    /// Collects the next batch. Waits for the first record, and then up to `linger` for more.
    async fn next_batch(&mut self) -> Option<Vec<Queued>> {
        if let Some(part) = self.parts.pop() {
            return Some(part);
        }
        let first = match self.held.take() {
            Some(held) => held,
            None => self.queued.recv().await?,
        };
        let mut size = first.record.size_in_bytes();
        let mut batch = vec![first];
        let full_at = Instant::now() + self.options.linger;
        let max_bytes = self.options.batch_bytes.min(self.options.max_request_bytes);
        while size < max_bytes {
            let next = match self.queued.try_recv() {
                Ok(next) => next,
                Err(_) if self.options.linger.is_zero() => break,
                Err(_) => match timeout_at(full_at, self.queued.recv()).await {
                    Ok(Some(next)) => next,
                    Ok(None) | Err(_) => break,
                },
            };
            size += next.record.size_in_bytes();
            if size > max_bytes {
                self.held = Some(next);
                break;
            }
            batch.push(next);
        }
        Some(batch)
    }

    /// Sends one batch until it is acknowledged. Returns the offset of its first record.
    async fn deliver(&mut self, batch: &[Queued]) -> Result<Option<i64>, ClientError> {
        let (size, max_bytes) = (batch[0].record.size_in_bytes(), self.options.max_request_bytes);
        if size > max_bytes {
            let message = format!("the record has about {size} bytes, and max.request.size is {max_bytes}");
            return Err(ClientError::Server { code: ErrorCode::RecordListTooLarge, message });
        }
        let left = batch.iter().filter_map(|queued| queued.deadline).max().map(|deadline| deadline - Instant::now());
        if left == Some(Duration::ZERO) {
            let what =
                || format!("not sent, because earlier records for {}-{} took too long", self.topic, self.partition);
            return Err(ClientError::server(ErrorCode::RequestTimedOut.code(), None, what));
        }
        let mut retry = Retry::new(self.client.options(), left.unwrap_or(self.options.delivery_timeout));
        let mut bytes = self.encode(batch, &mut retry).await?;
        let mut attempts = 0;
        loop {
            match self.attempt(&bytes, attempts, &retry).await {
                Attempt::Acked(base_offset) => {
                    self.sequence = next_sequence(self.sequence, batch.len());
                    return Ok(base_offset);
                }
                Attempt::Failed(error) => return Err(error),
                Attempt::UnknownProducer(error) => {
                    tracing::debug!(topic = %self.topic, partition = self.partition, %error, "producer id renewed");
                    self.identity = Some(self.identities.fresh(&mut retry).await?);
                    self.sequence = 0;
                    bytes = self.encode(batch, &mut retry).await?;
                }
                Attempt::Again { error, .. } if attempts == self.options.retries => return Err(error),
                Attempt::Again { error, immediately } => {
                    attempts += 1;
                    tracing::debug!(topic = %self.topic, partition = self.partition, %error, "batch sent again");
                    if !immediately {
                        let at = format!("{}-{}", self.topic, self.partition);
                        retry.pause(|| format!("records for {at}: {error}")).await?;
                    }
                }
            }
        }
    }

    async fn encode(&mut self, batch: &[Queued], retry: &mut Retry) -> Result<Bytes, ClientError> {
        let mut builder = BatchBuilder::new(self.options.compression);
        if let Some(transactions) = &self.transactions {
            let identity = transactions.current();
            if self.failed_identity == Some(identity) {
                return Err(ClientError::Closed);
            }
            if self.identity.replace(identity) != Some(identity) {
                self.sequence = 0;
            }
            builder = builder.producer(identity.id, identity.epoch, self.sequence).transactional(true);
        } else if self.options.is_idempotent && self.options.acks == Acks::All {
            let identity = match self.identity {
                Some(identity) => identity,
                None if self.needs_fresh_identity => self.identities.fresh(retry).await?,
                None => self.identities.shared(retry).await?,
            };
            self.identity = Some(identity);
            builder = builder.producer(identity.id, identity.epoch, self.sequence);
        }
        for Queued { record, timestamp_ms, .. } in batch {
            let headers: Vec<(&str, Option<&[u8]>)> =
                record.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref())).collect();
            builder.append(*timestamp_ms, record.key.as_deref(), record.value.as_deref(), &headers);
        }
        Ok(builder.build(0, LeaderEpoch::NONE))
    }

    async fn attempt(&mut self, bytes: &Bytes, attempts: u32, retry: &Retry) -> Attempt {
        // Do not hold the metadata during the request, or each leader change would have to copy it.
        let (seen, leader) = {
            let metadata = self.client.metadata();
            (metadata.version, metadata.leader(&self.topic, self.partition))
        };
        let Some(leader) = leader else {
            return self.refresh_leaders(seen, ErrorCode::LeaderNotAvailable).await;
        };
        let version = self.version();
        let sent = async {
            let connection = self.client.connection(leader, Lane::Ordinary).await?;
            let request = self.request(bytes);
            if self.options.acks == Acks::None {
                connection.send_without_response(&request, version).await?;
                return Ok(None);
            }
            // The broker responds within the request's own timeout, so a longer wait means that the connection is
            // dead.
            let left = retry.deadline().saturating_duration_since(Instant::now());
            let max_wait =
                (self.options.request_timeout + Duration::from_secs(1)).min(left.max(Duration::from_secs(1)));
            connection.request_slow(&request, version, max_wait).await.map(Some)
        };
        match sent.await {
            Ok(None) => Attempt::Acked(None),
            Ok(Some(response)) => self.handle_response(response, attempts, seen).await,
            Err(error) if error.is_retriable() => {
                // The connection is gone; the metadata may already name another leader.
                let fresh = self.client.refresh(seen, &[&self.topic]).await;
                let moved = fresh.is_ok_and(|m| m.leader(&self.topic, self.partition).is_some_and(|l| l != leader));
                Attempt::Again { error, immediately: moved }
            }
            Err(error) => Attempt::Failed(error),
        }
    }

    fn version(&self) -> i16 {
        let is_announced = self.transactions.as_ref().is_some_and(|identity| !identity.has_epochs());
        if is_announced { PRODUCE_ANNOUNCED_VERSION } else { PRODUCE_VERSION }
    }

    fn request(&self, bytes: &Bytes) -> ProduceRequest {
        let data = PartitionProduceData { index: self.partition, records: Some(Records::from(bytes.clone())) };
        let topic = TopicProduceData {
            name: Str::from(self.topic.clone()),
            partition_data: vec![data],
            ..TopicProduceData::default()
        };
        ProduceRequest {
            transactional_id: self.transactions.as_ref().map(|identity| identity.transactional_id.clone()),
            acks: self.options.acks.code(),
            timeout_ms: i32::try_from(self.options.request_timeout.as_millis()).unwrap_or(i32::MAX),
            topic_data: vec![topic],
        }
    }

    async fn handle_response(&mut self, response: ProduceResponse, attempts: u32, seen: u64) -> Attempt {
        let ProduceResponse { mut responses, node_endpoints, .. } = response;
        let Some(partition) = responses.pop().and_then(|mut topic| topic.partition_responses.pop()) else {
            return self.refresh_leaders(seen, ErrorCode::UnknownServerError).await;
        };
        let code = ErrorCode::from_code(partition.error_code);
        let error = || self.error(&partition);
        match code {
            ErrorCode::None => Attempt::Acked((partition.base_offset >= 0).then_some(partition.base_offset)),
            // An earlier attempt appended the batch, and its response was lost.
            ErrorCode::DuplicateSequenceNumber => Attempt::Acked(None),
            ErrorCode::UnknownProducerId if attempts == 0 && self.transactions.is_none() => {
                Attempt::UnknownProducer(error())
            }
            ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch => {
                let leader = (partition.current_leader.leader_id, partition.current_leader.leader_epoch);
                let endpoint = node_endpoints.iter().find(|node| node.node_id == leader.0);
                let address = endpoint.and_then(|node| {
                    let (host, port) = (node.host.to_string(), u16::try_from(node.port).ok()?);
                    Some(BrokerAddress { node_id: node.node_id, host, port, rack: None })
                });
                if self.client.learn_leader(&self.topic, self.partition, leader, address) {
                    return Attempt::Again { error: error(), immediately: true };
                }
                self.refresh_leaders(seen, code).await
            }
            _ if code.is_retriable() => self.refresh_leaders_after(seen, error()).await,
            _ => Attempt::Failed(error()),
        }
    }

    fn error(&self, partition: &PartitionProduceResponse) -> ClientError {
        let message = partition.error_message.as_ref().map(Str::as_str);
        ClientError::server(partition.error_code, message, || format!("records for {}-{}", self.topic, self.partition))
    }

    async fn refresh_leaders(&self, seen: u64, code: ErrorCode) -> Attempt {
        let what = || format!("records for {}-{}", self.topic, self.partition);
        self.refresh_leaders_after(seen, ClientError::server(code.code(), None, what)).await
    }

    async fn refresh_leaders_after(&self, seen: u64, error: ClientError) -> Attempt {
        // After a failed refresh the sender pauses too; the next attempt refreshes again.
        match self.client.refresh(seen, &[&self.topic]).await {
            Ok(_) => Attempt::Again { error, immediately: false },
            Err(error) => Attempt::Again { error, immediately: false },
        }
    }
}

/// Sequence numbers wrap from `i32::MAX` to 0 (KIP-98).
fn next_sequence(sequence: i32, records: usize) -> i32 {
    ((i64::from(sequence) + records as i64) % (i64::from(i32::MAX) + 1)) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_wrap_to_zero() {
        assert_eq!(next_sequence(0, 3), 3);
        assert_eq!(next_sequence(i32::MAX, 1), 0);
        assert_eq!(next_sequence(i32::MAX - 1, 3), 1);
    }
}
