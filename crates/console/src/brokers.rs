//! What the page shows of single brokers: their disks, and their settings.

use std::sync::Arc;

use raftsman_client::{ConfigResource, ConfigSource, LogDirDescription, ResourceKind};
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_metadata::Resource;
use raftsman_settings::ConfigKey;
use raftsman_types::{ErrorCode, Rates, TopicPartition};
use serde_json::{Value, json};

use crate::disks::Disks;
use crate::topics::describe_settings;
use crate::user::ConsoleUser;

/// The most moving partitions that are listed.
const MOVES: usize = 200;

/// The log directories and the traffic of all brokers that respond.
pub(crate) async fn disks(user: ConsoleUser) -> HandlerResult {
    let disks = user.disks().await;
    let directory = |description| directory(description, &user);
    let brokers = disks.brokers.iter().map(|(id, directories)| {
        let traffic = disks.traffic.brokers.get(id).map(|partitions| {
            let visible = partitions.iter().filter(|(at, _)| user.may_describe(Resource::Topic(&at.topic)));
            let Rates { written, read, .. } = visible.map(|(_, rates)| rates).sum();
            json!({ "written": written, "read": read })
        });
        json!({ "broker": id, "directories": directories.iter().map(directory).collect::<Vec<_>>(), "traffic": traffic })
    });
    Ok(Json(json!({ "brokers": brokers.collect::<Vec<_>>(), "isHidden": !user.may_describe(Resource::Cluster) })))
}

fn directory(directory: &LogDirDescription, user: &ConsoleUser) -> Value {
    let visible = directory.replicas.iter().filter(|(at, _)| user.may_describe(Resource::Topic(&at.topic)));
    let sizes: Vec<i64> = visible.map(|(_, replica)| replica.size_bytes).collect();
    let is_online = directory.error == ErrorCode::None;
    json!({
        "path": directory.path,
        "isOffline": !is_online,
        "total": directory.total_bytes,
        "free": directory.usable_bytes,
        "replicas": is_online.then_some(sizes.len()),
        "bytes": is_online.then(|| sizes.iter().sum::<i64>()),
    })
}

/// The settings of a broker.
pub(crate) async fn settings(user: ConsoleUser, query: Query) -> HandlerResult {
    let id: i32 = query.number("id")?.ok_or_else(|| Failure::bad_request("the parameter id is missing"))?;
    let resource = ConfigResource { kind: ResourceKind::Broker, name: id.to_string() };
    let entries = user.client.describe_configs(&resource).await?;
    Ok(Json(describe_settings(&entries, ConfigKey::of_node, |entry| entry.source != ConfigSource::DEFAULT)))
}

/// The partitions whose replicas are being moved, and how far each new replica is.
pub(crate) async fn moves(user: ConsoleUser) -> HandlerResult {
    let disks = user.disks().await;
    // As for ListPartitionReassignments, the user has to be allowed to describe the cluster.
    let image = if user.may_describe(Resource::Cluster) { user.image() } else { Arc::default() };
    let mut moves = Vec::new();
    for topic in image.topics.values() {
        let moving = topic.partitions.iter().filter(|(_, p)| p.is_moving());
        for (index, partition) in moving.take(MOVES - moves.len()) {
            let at = TopicPartition { topic: topic.name.clone(), partition: *index };
            let adding: Vec<Value> = partition.adding_replicas.iter().map(|id| progress(&disks, &at, id.0)).collect();
            moves.push(json!({
                "topic": &*topic.name,
                "partition": index,
                "adding": adding,
                "removing": partition.removing_replicas.iter().map(|id| id.0).collect::<Vec<_>>(),
            }));
        }
    }
    Ok(Json(json!({ "moves": moves })))
}

fn progress(disks: &Disks, at: &TopicPartition, broker: i32) -> Value {
    let there = disks.replicas(at).iter().find(|replica| replica.broker == broker);
    json!({ "broker": broker, "bytes": there.map(|replica| replica.bytes), "of": disks.bytes(at) })
}
