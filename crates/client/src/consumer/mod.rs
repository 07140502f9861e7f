//! A consumer with manual assignment. Its task keeps a fetch request in flight to each leader of an
//! assigned partition, and passes on the records through a bounded channel.

mod fetcher;
mod options;
mod partition;
mod response;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::boxed;
use raftsman_env::task::JoinHandle;
use raftsman_types::TopicPartition;
use tokio::sync::{mpsc, oneshot, watch};

pub use options::{ConsumerOptions, OffsetReset, StartAt};

use crate::{Client, ClientError, ConsumerRecord};
use fetcher::Command;
pub use fetcher::Fetcher;
pub use response::records_of;

/// The number of record batches that may be buffered for [`Consumer::poll`].
const BATCHES_AHEAD: usize = 8;

/// Reads records from assigned partitions.
#[derive(Debug)]
pub struct Consumer {
    commands: mpsc::Sender<Command>,
    records: mpsc::Receiver<Result<Vec<ConsumerRecord>, ClientError>>,
    starts: watch::Receiver<BTreeMap<TopicPartition, i64>>,
    task: JoinHandle<()>,
}

impl Consumer {
    /// Creates a consumer without assigned partitions.
    pub fn new(client: Client, options: ConsumerOptions) -> Consumer {
        let (commands, to_do) = mpsc::channel(16);
        let (fetched, records) = mpsc::channel(BATCHES_AHEAD);
        let fetcher = Fetcher::new(client, options);
        let starts = fetcher.starts.subscribe();
        let task = raftsman_env::task::spawn(boxed(fetcher.run(to_do, fetched)));
        Consumer { commands, records, starts, task }
    }

    /// Replaces the assignment. [`poll`](Consumer::poll) may still return buffered records of the previous assignment.
    ///
    /// # Errors
    /// The consumer has ended.
    pub async fn assign(&self, partitions: Vec<(TopicPartition, StartAt)>) -> Result<(), ClientError> {
        self.commands.send(Command::Assign(partitions)).await.map_err(|_| ClientError::Closed)
    }

    /// Removes partitions, then adds others. The rest keep their positions.
    ///
    /// # Errors
    /// The consumer has ended.
    pub async fn change_assignment(
        &self,
        removed: Vec<TopicPartition>,
        added: Vec<(TopicPartition, StartAt)>,
    ) -> Result<(), ClientError> {
        self.commands.send(Command::Change { removed, added }).await.map_err(|_| ClientError::Closed)
    }

    /// The offsets at which reading began, for partitions that needed an offset lookup.
    pub(crate) fn starts(&self) -> BTreeMap<TopicPartition, i64> {
        self.starts.borrow().clone()
    }

    /// The next records of any partition, in order for each partition. Empty if none arrive within
    /// `timeout`.
    ///
    /// # Errors
    /// A non-retriable error occurred, such as an offset out of range with [`OffsetReset::Fail`].
    pub async fn poll(&mut self, timeout: Duration) -> Result<Vec<ConsumerRecord>, ClientError> {
        match raftsman_env::time::timeout(timeout, self.records.recv()).await {
            Ok(Some(records)) => records,
            Ok(None) => Err(ClientError::Closed),
            Err(_) => Ok(Vec::new()),
        }
    }

    /// The high watermark of each partition according to its last fetch.
    ///
    /// # Errors
    /// The consumer has ended.
    pub async fn high_watermarks(&self) -> Result<Vec<(TopicPartition, i64)>, ClientError> {
        let (response, receiver) = oneshot::channel();
        self.commands.send(Command::HighWatermarks(response)).await.map_err(|_| ClientError::Closed)?;
        receiver.await.map_err(|_| ClientError::Closed)
    }

    /// Whether all readable records, according to the last fetches, have been returned or wait for
    /// [`poll`](Consumer::poll). With `read_committed`, an open transaction and everything after it
    /// is not readable.
    ///
    /// # Errors
    /// The consumer has ended.
    pub async fn is_at_end(&self) -> Result<bool, ClientError> {
        let (response, receiver) = oneshot::channel();
        self.commands.send(Command::IsAtEnd(response)).await.map_err(|_| ClientError::Closed)?;
        receiver.await.map_err(|_| ClientError::Closed)
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Builds a `TopicPartition` that shares the topic name's allocation.
pub(crate) fn at(topic: &Arc<str>, partition: i32) -> TopicPartition {
    TopicPartition { topic: topic.clone(), partition }
}
