//! Writes batches of jobs, with or without transactions.

use std::time::Duration;

use raftsman_client::{
    Acked, Client, ClientError, CommittedOffset, GroupMetadata, Producer, ProducerOptions, ProducerRecord,
    TransactionOptions, TransactionalProducer,
};
use raftsman_types::TopicPartition;

use crate::journal::Entry;
use crate::{DeadLetters, Queue};

/// The open transaction of a killed redrive holds back later jobs for this long.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(10);
const BATCH_BYTES: usize = 512 << 10;

pub(super) enum Writer {
    DryRun,
    Plain(Box<Producer>),
    Transactional(Box<JournalWriter>),
}

pub(super) fn producer_options(client: &Client) -> ProducerOptions {
    ProducerOptions {
        batch_bytes: BATCH_BYTES,
        delivery_timeout: client.options().api_timeout,
        ..ProducerOptions::default()
    }
}

/// Returns each job's outcome, with the offset of its dead letter.
pub(super) async fn send(
    producer: &Producer,
    jobs: Vec<(i64, ProducerRecord)>,
) -> Vec<(i64, Result<Acked, ClientError>)> {
    let mut deliveries = Vec::new();
    for (offset, job) in jobs {
        deliveries.push((offset, producer.send(job).await));
    }
    let mut outcomes = Vec::new();
    for (offset, delivery) in deliveries {
        outcomes.push((offset, async { delivery?.await }.await));
    }
    outcomes
}

pub(super) enum Outcome {
    /// Has the position of the last job.
    Committed(Option<Acked>),
    /// Somebody else has added to the record, so the jobs may be redriven or purged already.
    Overtaken,
}

pub(super) struct JournalWriter {
    client: Client,
    producer: TransactionalProducer,
    journal: GroupMetadata,
}

impl JournalWriter {
    /// Fences the queue's other redrives, and ends their open transaction.
    pub async fn start(client: &Client, queue: &Queue) -> Result<JournalWriter, ClientError> {
        let options = TransactionOptions {
            transactional_id: queue.redrive_group(),
            timeout: TRANSACTION_TIMEOUT,
            producer: producer_options(client),
        };
        let journal = GroupMetadata {
            group_id: queue.journal_group(),
            generation_id: -1,
            member_id: String::new(),
            instance_id: None,
        };
        let producer = TransactionalProducer::start(client.clone(), options).await?;
        Ok(JournalWriter { client: client.clone(), producer, journal })
    }

    /// Writes the jobs and the journal's entry atomically. Fencing does not stop a redrive without transactions, so
    /// this compares `letters` with the record as late as possible.
    pub async fn commit(
        &mut self,
        letters: &DeadLetters,
        at: &TopicPartition,
        entry: Entry,
        jobs: Vec<(i64, ProducerRecord)>,
    ) -> Result<Outcome, ClientError> {
        let mut transaction = self.producer.begin().await?;
        let mut last = None;
        let offset = CommittedOffset { offset: -1, leader_epoch: letters.partitions.get(at).and_then(|it| it.epoch) };
        let is_overtaken = async {
            transaction
                .send_offsets_with_metadata(&self.journal, &[(at.clone(), offset)].into(), &entry.encode())
                .await?;
            let mut delivery = None;
            for (_, job) in jobs {
                delivery = Some(transaction.send(job).await?);
            }
            let Some(delivery) = delivery else { return Ok(false) };
            last = Some(delivery.await);
            letters.is_outdated(&self.client).await
        };
        let is_overtaken = is_overtaken.await;
        if !matches!(is_overtaken, Ok(false)) {
            // If the abort fails too, the transaction times out.
            let _ = transaction.abort().await;
            return is_overtaken.map(|_| Outcome::Overtaken);
        }
        match transaction.commit().await {
            Err(ClientError::Aborted { cause }) => Err(*cause),
            Err(error) => Err(error),
            Ok(()) => last.transpose().map(Outcome::Committed),
        }
    }
}
