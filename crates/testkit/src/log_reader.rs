use std::time::Duration;

use raftsman_client::{ClientError, ClientOptions, Consumer, ConsumerOptions, Found, OffsetReset, StartAt};
use raftsman_types::TopicPartition;

use crate::Access;

/// Reads the first `partitions` partitions of a topic from the start to their high watermarks. The
/// result is ordered by partition and offset.
///
/// # Errors
/// A partition cannot be read to its end within `at_most`.
pub async fn read_log(
    access: impl Into<Access>,
    topic: &str,
    partitions: i32,
    at_most: Duration,
) -> Result<Vec<Found>, ClientError> {
    read(&access.into(), topic, partitions, false, at_most).await
}

/// The same as a `read_committed` consumer sees it: without aborted records, and up to the first
/// open transaction.
///
/// # Errors
/// As for [`read_log`].
pub async fn read_committed_log(
    access: impl Into<Access>,
    topic: &str,
    partitions: i32,
    at_most: Duration,
) -> Result<Vec<Found>, ClientError> {
    read(&access.into(), topic, partitions, true, at_most).await
}

async fn read(
    access: &Access,
    topic: &str,
    partitions: i32,
    read_committed: bool,
    at_most: Duration,
) -> Result<Vec<Found>, ClientError> {
    let reading = read_to_the_end(access, topic, partitions, read_committed);
    let timed_out = |_| ClientError::TimedOut { ms: at_most.as_millis(), what: format!("reading topic {topic}") };
    tokio::time::timeout(at_most, reading).await.map_err(timed_out)?
}

async fn read_to_the_end(
    access: &Access,
    topic: &str,
    partitions: i32,
    read_committed: bool,
) -> Result<Vec<Found>, ClientError> {
    let options = ClientOptions { request_timeout: Duration::from_secs(2), ..ClientOptions::default() };
    let client = access.client(options)?;
    client.topic(topic).await?;
    let options = ConsumerOptions {
        offset_reset: OffsetReset::Fail,
        max_wait: Duration::from_millis(100),
        read_committed,
        ..ConsumerOptions::default()
    };
    let mut consumer = Consumer::new(client, options);
    let at = |partition| (TopicPartition { topic: topic.into(), partition }, StartAt::Earliest);
    consumer.assign((0..partitions).map(at).collect()).await?;
    let mut found: Vec<Found> = Vec::new();
    loop {
        let is_at_end = consumer.is_at_end().await?;
        let records = consumer.poll(if is_at_end { Duration::ZERO } else { Duration::from_millis(200) }).await?;
        // Records that the consumer has already fetched are returned by later polls.
        if is_at_end && records.is_empty() {
            break;
        }
        for record in records {
            let name = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned();
            found.push(Found { partition: record.partition, offset: record.offset, name });
        }
    }
    // A stable sort: the records of each partition are already ordered by offset.
    found.sort_by_key(|record| record.partition);
    Ok(found)
}
