//! Tells the user why a tool gets no responses or records.

use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_client::{Client, describe_unserved};
use raftsman_env::runtime::boxed;
use raftsman_types::TopicPartition;

use crate::failure::Failure;
use crate::output::complain;

/// How often connections are checked. A broker that starts again is back before the second check.
const EVERY: Duration = Duration::from_secs(2);
/// How long a partition may be without a serving leader before that is reported. A leader change takes less time.
const UNSERVED_TIMEOUT: Duration = Duration::from_secs(5);

/// Reports each unreachable broker once, while the tool keeps retrying. Runs until the tool ends.
pub fn report_unreachable(client: &Client) {
    let client = client.clone();
    tokio::spawn(boxed(async move {
        let mut told = BTreeSet::new();
        let mut before = BTreeSet::new();
        loop {
            tokio::time::sleep(EVERY).await;
            let now: BTreeSet<String> = unreachable(&client).into_iter().collect();
            for line in now.intersection(&before) {
                if told.insert(line.clone()) {
                    complain!("WARN {line}; trying again");
                }
            }
            before = now;
        }
    }));
}

/// Returns a line for each broker whose last connection attempt failed.
pub fn unreachable(client: &Client) -> Vec<String> {
    let brokers = client.unreachable_brokers().into_iter();
    let line = |(id, why)| format!("broker {id} cannot be reached at its advertised address: {why}");
    brokers.map(line).collect()
}

/// Says when no leader serves partitions of the topics that a consumer reads. Runs until the tool
/// ends.
pub fn report_unserved(client: &Client) {
    let client = client.clone();
    tokio::spawn(boxed(async move {
        let mut told = BTreeSet::new();
        loop {
            tokio::time::sleep(UNSERVED_TIMEOUT).await;
            let metadata = client.metadata();
            let partitions = metadata.topics.iter().flat_map(|(name, topic)| {
                topic.partitions.iter().map(|p| TopicPartition { topic: name.clone(), partition: p.index })
            });
            let partitions: Vec<TopicPartition> = partitions.collect();
            let unserved = client.unserved_partitions(partitions, UNSERVED_TIMEOUT).await;
            let is_news = unserved.keys().any(|at| !told.contains(at));
            if let Some(line) = describe_unserved(&unserved).filter(|_| is_news) {
                complain!("WARN no leader serves {line}; trying again");
            }
            told = unserved.into_keys().collect();
        }
    }));
}

/// Checks that the partitions are served, so that receiving no records really means that there are none.
///
/// # Errors
/// No leader serves one of the partitions.
pub async fn check_served(client: &Client, partitions: Vec<TopicPartition>) -> Result<(), Failure> {
    match describe_unserved(&client.unserved_partitions(partitions, UNSERVED_TIMEOUT).await) {
        Some(line) => Err(Failure::Message(format!("records may be missing: no leader serves {line}"))),
        None => Ok(()),
    }
}
