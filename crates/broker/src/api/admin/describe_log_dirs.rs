//! DescribeLogDirs (key 35): the contents of this broker's log directories, and the space on their
//! disks (KIP-113, KIP-827).

use std::collections::{BTreeSet, HashSet};

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse,
    DescribeLogDirsResult, DescribeLogDirsTopic, DescribeLogDirsTraffic,
};
use raftsman_types::{ErrorCode, Rates, TopicIdPartition, TopicPartition};

use crate::api::authorize::rejectable;
use crate::api::{CloseReason, Context};
use raftsman_replica_manager::{DirectoryDescription, ReplicationLags};

/// Kafka's value for a lag that is not available.
const UNKNOWN_OFFSET_LAG: i64 = -1;

rejectable!(DescribeLogDirsRequest, Cluster, DescribeLogDirsResponse {});

/// Describes every log directory, including those that hold none of the requested replicas.
pub async fn handle(
    ctx: &Context,
    request: DescribeLogDirsRequest,
    _: i16,
) -> Result<DescribeLogDirsResponse, CloseReason> {
    let wanted = request.topics.as_ref().map(|topics| resolve(&ctx.state.metadata.load(), topics));
    let lags = ctx.state.replicas.replication_lags(wanted.as_ref()).await;
    let directories = match &wanted {
        Some(wanted) => ctx.state.replicas.describe_directories_with(wanted),
        None => ctx.state.replicas.describe_directories(),
    };
    let results = directories.iter().map(|directory| describe(directory, lags.as_ref())).collect();
    let mut response = DescribeLogDirsResponse { results, ..Default::default() };
    if let Ok(periods) = usize::try_from(request.traffic_periods) {
        let topics = BTreeSet::from_iter(request.topics.iter().flatten().map(|asked| &*asked.topic));
        let (traffic, observed) = ctx.state.replicas.traffic(Some(&topics).filter(|it| !it.is_empty()), periods);
        response.traffic = traffic.iter().map(describe_traffic).collect();
        response.traffic_periods = i32::try_from(observed).unwrap_or(i32::MAX);
    }
    Ok(response)
}

fn describe_traffic((at, rates): &(TopicPartition, Rates)) -> DescribeLogDirsTraffic {
    DescribeLogDirsTraffic {
        topic: Str::copy_from(&at.topic),
        partition: at.partition,
        written: bytes(rates.written),
        read: bytes(rates.read),
        history: rates.history.iter().map(|rate| i32::try_from(*rate).unwrap_or(i32::MAX)).collect(),
    }
}

/// Resolves the requested partitions to topic ids, and skips unknown topics.
fn resolve(image: &MetadataImage, topics: &[DescribableLogDirTopic]) -> HashSet<TopicIdPartition> {
    let known = topics.iter().filter_map(|asked| Some((image.topic_by_name(&asked.topic)?.id, &asked.partitions)));
    known
        .flat_map(|(topic_id, indexes)| indexes.iter().map(move |&partition| TopicIdPartition { topic_id, partition }))
        .collect()
}

fn describe(directory: &DirectoryDescription, lags: Option<&ReplicationLags>) -> DescribeLogDirsResult {
    let log_dir = Str::from(directory.path.display().to_string());
    if directory.is_offline {
        let error_code = ErrorCode::KafkaStorageError.code();
        return DescribeLogDirsResult { error_code, log_dir, ..Default::default() };
    }
    let mut topics: Vec<DescribeLogDirsTopic> = Vec::new();
    for replica in &directory.replicas {
        let at = (replica.topic.clone(), replica.partition);
        let behind_leader = lags.map_or(Some(&None), |lags| lags.get(&at)).filter(|_| !replica.is_future);
        let partition = DescribeLogDirsPartition {
            partition_index: replica.partition,
            partition_size: bytes(replica.size_bytes),
            offset_lag: behind_leader.map_or(replica.offset_lag, |lag| lag.unwrap_or(UNKNOWN_OFFSET_LAG)),
            is_future_key: replica.is_future,
        };
        match topics.last_mut() {
            Some(topic) if *topic.name == *replica.topic => topic.partitions.push(partition),
            _ => {
                topics.push(DescribeLogDirsTopic { name: Str::copy_from(&replica.topic), partitions: vec![partition] })
            }
        }
    }
    let is_cordoned = directory.is_cordoned;
    let mut described = DescribeLogDirsResult { log_dir, topics, is_cordoned, ..Default::default() };
    if let Some((total, usable)) = directory.volume {
        described.total_bytes = bytes(total);
        described.usable_bytes = bytes(usable);
    }
    described
}

fn bytes(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offline_directory_reports_only_its_path_and_error() {
        let failed = DirectoryDescription {
            path: "/gone".into(),
            is_offline: true,
            volume: None,
            is_cordoned: false,
            replicas: Vec::new(),
        };
        let described = describe(&failed, Some(&ReplicationLags::new()));
        assert_eq!((described.error_code, &*described.log_dir), (ErrorCode::KafkaStorageError.code(), "/gone"));
        assert_eq!((described.topics.len(), described.total_bytes, described.usable_bytes), (0, -1, -1));
    }
}
