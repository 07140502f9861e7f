use std::collections::BTreeSet;

use futures::future::join_all;
use raftsman_client::{Client, ClusterDescription, LogDirDescription, Metadata};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{DIRECTORY_FAILED, DISK_FULL, PERMISSION_DENIED};
use raftsman_settings::node;
use raftsman_types::ErrorCode;
use tokio::time::{Instant, timeout_at};

/// What DescribeLogDirs shows, which Kafka and older releases serve too.
#[derive(Debug, Default)]
pub struct Directories {
    /// Directories that have failed, or that have no more free space than their reserve.
    amiss: Vec<Condition>,
    /// How many topics in the directories the user may not describe, so that their state is unknown.
    denied_topics: usize,
}

impl Directories {
    /// Leaves out the directories of the `complete` nodes, which have reported their own conditions.
    pub fn conditions(mut self, complete: &BTreeSet<i32>) -> Vec<Condition> {
        self.amiss.retain(|condition| condition.node.is_none_or(|node| !complete.contains(&node.0)));
        let count = self.denied_topics;
        self.amiss.extend((count > 0).then(|| {
            let message = format!("the check needs Describe on all topics, and lacks it on {count}");
            Condition::new(&PERMISSION_DENIED, message)
        }));
        self.amiss
    }
}

/// What brokers say of their log directories. All are asked at once. A broker that does not
/// respond in time, or rejects the request, is left out.
pub async fn ask(
    server: &Client,
    client: &Client,
    cluster: &ClusterDescription,
    visible: &Metadata,
    deadline: Instant,
) -> Directories {
    let asked = cluster.brokers.iter().filter(|broker| !broker.is_fenced).map(|broker| async {
        let node_id = broker.node_id;
        let told = timeout_at(deadline, client.describe_log_dirs(node_id)).await;
        let told = told.ok().and_then(Result::ok).unwrap_or_default();
        // A broker that has no such setting keeps nothing free.
        let reserve = timeout_at(deadline, client.broker_config(node_id, node::LOG_DIRS_RESERVED_BYTES.name())).await;
        let reserve = reserve.ok().and_then(Result::ok).flatten().and_then(|bytes| bytes.parse().ok());
        (node_id, told, reserve.unwrap_or(0))
    });
    let mut found = Directories::default();
    let mut stored = BTreeSet::new();
    for (node_id, told, reserve) in join_all(asked).await {
        for directory in told {
            stored.extend(directory.replicas.keys().map(|at| at.topic.clone()));
            let named = format!("{} of node {node_id}", directory.path);
            if directory.error != ErrorCode::None {
                found.amiss.push(Condition::new(&DIRECTORY_FAILED, named).on_node(node_id));
            } else if let Some(left) = left_of_a_full_one(&directory, reserve) {
                let message = format!("{named} ({left} bytes left, Produce is refused)");
                found.amiss.push(Condition::new(&DISK_FULL, message).on_node(node_id));
            }
        }
    }
    // A topic is also missing from the metadata if it has just been created or deleted.
    let missing: Vec<&str> =
        stored.iter().map(|name| &**name).filter(|name| !visible.topics.contains_key(*name)).collect();
    if !missing.is_empty()
        && let Ok(Ok(described)) = timeout_at(deadline, server.describe_topics(Some(&missing))).await
    {
        let denied = described.topics.iter().filter(|(_, topic)| topic.error == ErrorCode::TopicAuthorizationFailed);
        found.denied_topics = denied.count();
    }
    found
}

/// How many bytes are left in a directory, if that is no more than the broker keeps free: its
/// reserve, but never more than a twentieth of the volume.
fn left_of_a_full_one(directory: &LogDirDescription, reserve: i64) -> Option<i64> {
    let (total, usable) = (directory.total_bytes?, directory.usable_bytes?);
    (usable < reserve.min(total / 20).max(1)).then_some(usable)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_full_once_its_reserve_is_begun() {
        let left = |total_bytes, usable_bytes, reserve| {
            let (path, error, replicas) = (String::new(), ErrorCode::None, Default::default());
            left_of_a_full_one(&LogDirDescription { path, error, replicas, total_bytes, usable_bytes }, reserve)
        };
        assert_eq!(left(Some(100_000), Some(4_000), 4_000), None);
        assert_eq!(left(Some(100_000), Some(3_999), 4_000), Some(3_999));
        assert_eq!(left(Some(10_000), Some(500), 4_000), None, "a small volume keeps a small reserve");
        assert_eq!(left(Some(10_000), Some(499), 4_000), Some(499));
        assert_eq!((left(Some(10_000), Some(1), 0), left(Some(10_000), Some(0), 0)), (None, Some(0)));
        assert_eq!((left(None, Some(0), 0), left(Some(10_000), None, 4_000)), (None, None), "it does not tell");
    }
}
