//! Replica sizes, traffic and disk usage. All brokers are queried together, and the result is cached for a
//! few seconds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_client::{Client, ClusterTraffic, LogDirDescription};
use raftsman_env::task::JoinSet;
use raftsman_env::time::Instant;
use raftsman_types::TopicPartition;
use tokio::sync::Mutex;

/// How old a response may be.
const FRESH: Duration = Duration::from_secs(3);

/// The log directories of each broker that responded.
#[derive(Debug, Default)]
pub(super) struct Disks {
    pub brokers: BTreeMap<i32, Vec<LogDirDescription>>,
    pub traffic: ClusterTraffic,
    replicas: BTreeMap<TopicPartition, Vec<Replica>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Replica {
    pub broker: i32,
    pub bytes: i64,
    /// The number of records that the replica lacks, if it is known.
    pub lag: Option<i64>,
}

impl Disks {
    fn new(brokers: BTreeMap<i32, Vec<LogDirDescription>>) -> Disks {
        let mut replicas: BTreeMap<TopicPartition, Vec<Replica>> = BTreeMap::new();
        for (broker, directories) in &brokers {
            for (at, size) in directories.iter().flat_map(|directory| &directory.replicas) {
                let lag = Some(size.offset_lag).filter(|lag| *lag >= 0);
                let replica = Replica { broker: *broker, bytes: size.size_bytes, lag };
                // A future replica, which will replace another on the same broker, is not counted.
                if !size.is_future {
                    replicas.entry(at.clone()).or_default().push(replica);
                }
            }
        }
        Disks { brokers, replicas, ..Disks::default() }
    }

    pub fn replicas(&self, at: &TopicPartition) -> &[Replica] {
        self.replicas.get(at).map_or(&[], Vec::as_slice)
    }

    /// Bytes of a partition's largest replica. Others may lack records, or have kept more.
    pub fn bytes(&self, at: &TopicPartition) -> Option<i64> {
        self.replicas(at).iter().map(|replica| replica.bytes).max()
    }
}

/// The last survey of the disks. Pages that ask at the same time share one.
#[derive(Default)]
pub(super) struct DiskCache(Mutex<Option<(Instant, Arc<Disks>)>>);

impl DiskCache {
    /// Brokers that do not respond are left out.
    pub async fn load(&self, client: &Client) -> Arc<Disks> {
        let mut cached = self.0.lock().await;
        if let Some((at, disks)) = cached.as_ref()
            && at.elapsed() < FRESH
        {
            return disks.clone();
        }
        let disks = Arc::new(ask(client).await);
        *cached = Some((Instant::now(), disks.clone()));
        disks
    }
}

async fn ask(client: &Client) -> Disks {
    // A failure leaves the brokers that were known before.
    let known = client.refresh(client.metadata().version, &[]).await.unwrap_or_else(|_| client.metadata());
    let mut asked = JoinSet::new();
    for id in known.brokers.keys().copied() {
        let client = client.clone();
        asked.spawn(async move { (id, client.describe_log_dirs(id).await) });
    }
    let traffic = client.traffic(&Vec::from_iter(known.brokers.keys().copied()), None, 0).await;
    let mut brokers = BTreeMap::new();
    while let Some(outcome) = asked.join_next().await {
        match outcome {
            Ok((id, Ok(directories))) => drop(brokers.insert(id, directories)),
            Ok((id, Err(error))) => {
                tracing::debug!("the console cannot describe the log directories of broker {id}: {error}")
            }
            Err(error) => {
                tracing::warn!("the console's task for describing log directories failed: {error}")
            }
        }
    }
    Disks { traffic, ..Disks::new(brokers) }
}

#[cfg(test)]
mod tests {
    use raftsman_client::ReplicaSize;
    use raftsman_types::ErrorCode;

    use super::*;

    #[test]
    fn replicas_of_all_brokers_are_found_by_partition() {
        let at = TopicPartition { topic: "t".into(), partition: 0 };
        let directory = |size_bytes, is_future| LogDirDescription {
            path: "/d".to_owned(),
            error: ErrorCode::None,
            replicas: [(at.clone(), ReplicaSize { size_bytes, offset_lag: 1, is_future })].into(),
            total_bytes: None,
            usable_bytes: None,
        };
        let disks =
            Disks::new([(1, vec![directory(5, false), directory(9, true)]), (2, vec![directory(7, false)])].into());
        assert_eq!(disks.replicas(&at).iter().map(|r| (r.broker, r.bytes)).collect::<Vec<_>>(), [(1, 5), (2, 7)]);
        assert_eq!((disks.bytes(&at), disks.brokers.len()), (Some(7), 2));
    }
}
