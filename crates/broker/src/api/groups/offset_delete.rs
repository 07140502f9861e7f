//! OffsetDelete (key 47): deletes a group's committed offsets for the given partitions (KIP-496).

use std::collections::BTreeMap;

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse, OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource, rejectable};
use crate::api::{CloseReason, Context};

rejectable!(OffsetDeleteRequest, Group(group_id), OffsetDeleteResponse {});

/// Responds once the deletions are committed. Unknown and unauthorized partitions are not passed to the coordinator.
pub async fn handle(
    ctx: &Context,
    request: OffsetDeleteRequest,
    version: i16,
) -> Result<OffsetDeleteResponse, CloseReason> {
    let image = ctx.state.metadata.load();
    let rejection = |topic: &str, partition: i32| {
        if !ctx.is_authorized(Operation::Read, Resource::Topic(topic)) {
            return Some(ErrorCode::TopicAuthorizationFailed);
        }
        let is_known = image.topic_by_name(topic).is_some_and(|topic| topic.partition(partition).is_some());
        (!is_known).then_some(ErrorCode::UnknownTopicOrPartition)
    };
    let (accepted, rejected) = split(request.topics, rejection);
    // Ask the coordinator even if all partitions were rejected, because a group-level error takes precedence.
    let asked = Request::OffsetDelete(OffsetDeleteRequest { group_id: request.group_id.clone(), topics: accepted });
    let mut deleted = response(ctx.state.coordinator.ask(&ctx.request_context(version), &asked).await)?;
    if deleted.error_code == ErrorCode::None.code() {
        for topic in deleted.topics.iter().filter(|topic| topic.partitions.iter().any(|it| it.error_code == 0)) {
            ctx.audit(|| format!("deleted offsets of group {} for topic {}", request.group_id, topic.name));
        }
        deleted.topics = merge(rejected, deleted.topics);
    }
    Ok(deleted)
}

/// Splits the topics into the accepted partitions and the error responses of the rejected partitions.
fn split(
    topics: Vec<OffsetDeleteRequestTopic>,
    rejection: impl Fn(&str, i32) -> Option<ErrorCode>,
) -> (Vec<OffsetDeleteRequestTopic>, Vec<OffsetDeleteResponseTopic>) {
    let mut accepted = Vec::with_capacity(topics.len());
    let mut rejected = Vec::new();
    for OffsetDeleteRequestTopic { name, mut partitions } in topics {
        let mut rejected_here = Vec::new();
        partitions.retain(|partition| {
            let error = rejection(&name, partition.partition_index);
            rejected_here.extend(error.map(|error| OffsetDeleteResponsePartition {
                partition_index: partition.partition_index,
                error_code: error.code(),
            }));
            error.is_none()
        });
        if !rejected_here.is_empty() {
            rejected.push(OffsetDeleteResponseTopic { name: name.clone(), partitions: rejected_here });
        }
        if !partitions.is_empty() {
            accepted.push(OffsetDeleteRequestTopic { name, partitions });
        }
    }
    (accepted, rejected)
}

/// Merges the results of rejected and deleted partitions. As in Kafka, each topic appears once.
fn merge(
    rejected: Vec<OffsetDeleteResponseTopic>,
    deleted: Vec<OffsetDeleteResponseTopic>,
) -> Vec<OffsetDeleteResponseTopic> {
    let mut topics: BTreeMap<Str, Vec<OffsetDeleteResponsePartition>> = BTreeMap::new();
    for topic in rejected.into_iter().chain(deleted) {
        topics.entry(topic.name).or_default().extend(topic.partitions);
    }
    topics.into_iter().map(|(name, partitions)| OffsetDeleteResponseTopic { name, partitions }).collect()
}

fn response(reply: Reply) -> Result<OffsetDeleteResponse, CloseReason> {
    match reply {
        Reply::OffsetDelete(response) => Ok(response),
        other => Err(CloseReason::because(format!("unexpected coordinator response to OffsetDelete: {other:?}"))),
    }
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::messages::offset_delete::OffsetDeleteRequestPartition;

    use super::*;

    #[test]
    fn only_partitions_that_exist_reach_the_coordinator() {
        let partition = |partition_index| OffsetDeleteRequestPartition { partition_index };
        let topic = |name: &str| OffsetDeleteRequestTopic {
            name: Str::copy_from(name),
            partitions: vec![partition(0), partition(7)],
        };
        let missing = ErrorCode::UnknownTopicOrPartition;
        let rejection = |topic: &str, partition| (topic == "gone" || partition == 7).then_some(missing);
        let (accepted, rejected) = split(vec![topic("a"), topic("gone")], rejection);
        let only = OffsetDeleteRequestTopic { partitions: vec![partition(0)], ..topic("a") };
        assert_eq!(accepted, [only]);

        let respond = |partition_index, error_code| OffsetDeleteResponsePartition { partition_index, error_code };
        let deleted = OffsetDeleteResponseTopic { name: Str::copy_from("a"), partitions: vec![respond(0, 0)] };
        let told: Vec<_> =
            merge(rejected, vec![deleted]).into_iter().map(|t| (t.name.to_string(), t.partitions)).collect();
        let code = missing.code();
        let expected = [("a", [respond(7, code), respond(0, 0)]), ("gone", [respond(0, code), respond(7, code)])];
        assert_eq!(told, expected.map(|(name, partitions)| (name.to_owned(), partitions.to_vec())));
    }
}
