use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_types::{ErrorCode, TopicPartition};
use tokio::sync::mpsc;

use super::session::Session;
use super::{GroupMetadata, TransactionOptions};
use crate::{Acks, Client, ClientError, CommittedOffset, Delivery, Producer, ProducerOptions, ProducerRecord};

/// Sends records in transactions, one after the other.
#[derive(Debug)]
pub struct TransactionalProducer {
    session: Session,
    producer: Producer,
    state: LastTransaction,
}

/// The state that the last transaction may have at the coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LastTransaction {
    /// The transaction was committed or aborted.
    Ended,
    /// The transaction may be open, and its batches may be in flight.
    Open,
}

impl TransactionalProducer {
    /// Takes over a transactional ID. Its earlier producers are fenced, and their open transaction is aborted.
    ///
    /// # Errors
    /// The brokers reject the transactional id or the timeout, or no server responded in time.
    pub async fn start(client: Client, options: TransactionOptions) -> Result<TransactionalProducer, ClientError> {
        let timeout_ms = i32::try_from(options.timeout.as_millis()).unwrap_or(i32::MAX);
        let session = Session::begin(client.clone(), &options.transactional_id, timeout_ms).await?;
        let always = ProducerOptions { acks: Acks::All, is_idempotent: true, ..options.producer };
        let producer = Producer::in_transactions(client, always, session.identity.clone());
        Ok(TransactionalProducer { session, producer, state: LastTransaction::Ended })
    }

    /// Begins a transaction. If the previous one was dropped unfinished, it is aborted first.
    ///
    /// # Errors
    /// That abort failed. After [`ClientError::Fenced`], this producer is unusable.
    pub async fn begin(&mut self) -> Result<Transaction<'_>, ClientError> {
        self.settle().await?;
        let (failures, failed) = mpsc::channel(1);
        Ok(Transaction { of: self, partitions: BTreeSet::new(), is_started: false, failures, failed })
    }

    /// Ensures that the previous transaction has ended. Aborts it if it was dropped unfinished, or if its commit
    /// had an unknown outcome and did not reach the coordinator.
    ///
    /// # Errors
    /// As for [`begin`](Self::begin).
    pub async fn settle(&mut self) -> Result<(), ClientError> {
        if self.state == LastTransaction::Open { self.abort(false).await } else { Ok(()) }
    }

    /// Aborts the last transaction. Unacknowledged records may still arrive later, and only a new epoch keeps them
    /// out of the next transaction.
    async fn abort(&mut self, is_settled: bool) -> Result<(), ClientError> {
        if !is_settled {
            self.producer.stop_sending().await;
        }
        let needs_epoch = match self.session.end(false).await {
            Ok(()) => !is_settled && !self.session.identity.has_epochs(),
            // The coordinator has no open transaction: it had already ended, or none of its requests arrived.
            Err(error) if error.code() == Some(ErrorCode::InvalidTxnState) => true,
            Err(error) => return Err(error),
        };
        if needs_epoch {
            self.session.renew().await?;
        }
        self.state = LastTransaction::Ended;
        Ok(())
    }
}

/// An open transaction. If it is dropped, it is aborted when the next one begins or when it times out.
#[derive(Debug)]
pub struct Transaction<'a> {
    of: &'a mut TransactionalProducer,
    /// The partitions that were added with AddPartitionsToTxn.
    partitions: BTreeSet<TopicPartition>,
    is_started: bool,
    /// Each record in flight holds a clone.
    failures: mpsc::Sender<ClientError>,
    failed: mpsc::Receiver<ClientError>,
}

impl Transaction<'_> {
    /// Enqueues a record. The caller need not await the [`Delivery`], because [`commit`](Transaction::commit) does.
    ///
    /// # Errors
    /// The topic does not exist or has no such partition, or the coordinator rejects the partition.
    pub async fn send(&mut self, record: ProducerRecord) -> Result<Delivery, ClientError> {
        let partition = self.of.producer.partition_of(&record).await?;
        let at = TopicPartition { topic: Arc::clone(&record.topic), partition };
        self.start();
        if !self.of.session.identity.has_epochs() && !self.partitions.contains(&at) {
            self.of.session.add_partition(&at.topic, partition).await?;
            self.partitions.insert(at);
        }
        self.of.producer.enqueue(record, partition, Some(self.failures.clone()), None).await
    }

    /// Commits offsets of a group together with the records: the offset after the last record read of each partition.
    ///
    /// # Errors
    /// The group coordinator rejected the offsets, for example because the member was replaced. The caller should
    /// abort.
    pub async fn send_offsets(
        &mut self,
        group: &GroupMetadata,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<(), ClientError> {
        let offsets = offsets.iter().map(|(at, &offset)| (at.clone(), CommittedOffset { offset, leader_epoch: None }));
        self.send_offsets_with_metadata(group, &offsets.collect(), "").await
    }

    /// Like [`send_offsets`](Self::send_offsets), and stores a leader epoch and `metadata` with each offset.
    ///
    /// # Errors
    /// As for [`send_offsets`](Self::send_offsets).
    pub async fn send_offsets_with_metadata(
        &mut self,
        group: &GroupMetadata,
        offsets: &BTreeMap<TopicPartition, CommittedOffset>,
        metadata: &str,
    ) -> Result<(), ClientError> {
        if offsets.is_empty() {
            return Ok(());
        }
        self.start();
        self.of.session.commit_offsets(group, offsets, metadata).await
    }

    fn start(&mut self) {
        self.is_started = true;
        self.of.state = LastTransaction::Open;
    }

    /// Waits until all records are acknowledged, and commits.
    ///
    /// # Errors
    /// [`ClientError::Aborted`] if a record could not be written, in which case nothing is committed. After any
    /// other error, it is unknown whether the transaction was committed.
    pub async fn commit(self) -> Result<(), ClientError> {
        let Transaction { of, is_started, failures, mut failed, .. } = self;
        drop(failures);
        if let Some(cause) = failed.recv().await {
            // If the abort fails too, the next `begin` retries it.
            let aborted = of.abort(false).await;
            tracing::debug!(?aborted, %cause, "transaction aborted");
            return Err(ClientError::Aborted { cause: Box::new(cause) });
        }
        if is_started {
            of.session.end(true).await?;
            of.state = LastTransaction::Ended;
        }
        Ok(())
    }

    /// Aborts the transaction.
    ///
    /// # Errors
    /// The abort request failed. Even so, the transaction will not be committed.
    pub async fn abort(self) -> Result<(), ClientError> {
        let Transaction { of, is_started, failures, mut failed, .. } = self;
        drop(failures);
        if !is_started {
            return Ok(());
        }
        let is_settled = matches!(failed.try_recv(), Err(mpsc::error::TryRecvError::Disconnected));
        of.abort(is_settled).await
    }
}
