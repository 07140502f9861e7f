//! AlterReplicaLogDirs (key 34): moves replicas to other log directories of this broker (KIP-113).

use std::collections::BTreeMap;

use raftsman_env::task::spawn_blocking;
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};
use raftsman_types::{ErrorCode, TopicPartition};

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};

/// Starts or cancels replica moves. The moves continue after the response.
pub async fn handle(
    ctx: &Context,
    request: AlterReplicaLogDirsRequest,
    _: i16,
) -> Result<AlterReplicaLogDirsResponse, CloseReason> {
    let wanted = directories(&request);
    let codes: Vec<ErrorCode> = if ctx.is_authorized(Operation::Alter, Resource::Cluster) {
        let replicas = ctx.state.replicas.clone();
        let asked = wanted.clone();
        let client = ctx.peer.address;
        let moving = move || {
            let one = |(replica, directory): &(TopicPartition, String)| {
                let outcome = replicas.move_replica(replica, directory);
                outcome.map_or_else(
                    |error| {
                        tracing::warn!(partition = %replica, directory, %client, "cannot move a replica: {error}");
                        error.error_code()
                    },
                    |()| ErrorCode::None,
                )
            };
            asked.iter().map(one).collect()
        };
        // `move_replica` creates files, so it runs on a blocking thread. The task fails only if the broker is stopping.
        spawn_blocking(moving).await.unwrap_or_else(|_| vec![ErrorCode::KafkaStorageError; wanted.len()])
    } else {
        vec![ErrorCode::ClusterAuthorizationFailed; wanted.len()]
    };
    let mut results: Vec<AlterReplicaLogDirTopicResult> = Vec::new();
    for ((replica, _), code) in wanted.into_iter().zip(codes) {
        let partition =
            AlterReplicaLogDirPartitionResult { partition_index: replica.partition, error_code: code.code() };
        match results.last_mut() {
            Some(topic) if *topic.topic_name == *replica.topic => topic.partitions.push(partition),
            _ => results.push(AlterReplicaLogDirTopicResult {
                topic_name: Str::copy_from(&replica.topic),
                partitions: vec![partition],
            }),
        }
    }
    Ok(AlterReplicaLogDirsResponse { results, ..Default::default() })
}

/// The requested directory for each replica, ordered by replica. If a replica is listed twice, the last entry applies.
fn directories(request: &AlterReplicaLogDirsRequest) -> Vec<(TopicPartition, String)> {
    let mut wanted = BTreeMap::new();
    for directory in &request.dirs {
        for topic in &directory.topics {
            for partition in &topic.partitions {
                let replica = TopicPartition { topic: topic.name.as_str().into(), partition: *partition };
                wanted.insert(replica, directory.path.to_string());
            }
        }
    }
    wanted.into_iter().collect()
}
