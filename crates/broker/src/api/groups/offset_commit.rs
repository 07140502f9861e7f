//! OffsetCommit (key 8): stores a group's offsets.

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestTopic, OffsetCommitResponse, OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
};
use raftsman_types::{ErrorCode, TopicId};

use crate::api::authorize::{Operation, Rejectable, Resource, rejectable};
use crate::api::faults::{RequestFaults, Target};
use crate::api::group_handlers::close_reason;
use crate::api::{CloseReason, Context, console_user};
use crate::faults::RequestKind;

/// From this version on topics are named by id.
const TOPIC_IDS_FROM: i16 = 10;

rejectable!(OffsetCommitRequest, Group(group_id), |request, version, error| {
    response(Request::OffsetCommit(request).rejection(version, error))
});

/// Responds once the in-sync replicas of `__consumer_offsets` have the offsets.
pub async fn handle(
    ctx: &Context,
    request: OffsetCommitRequest,
    version: i16,
) -> Result<OffsetCommitResponse, CloseReason> {
    let mut faults = RequestFaults::of(ctx, RequestKind::Commit).map(|faults| (faults, request.group_id.clone()));
    if let Some(error) = faults.as_mut().and_then(|(faults, group)| faults.rejection(Target::Named(group))) {
        return request.rejection(version, error);
    }
    let names_ids = version >= TOPIC_IDS_FROM;
    let software = ctx.connection.software.get().map_or("", |software| &*software.name);
    let is_member = !request.member_id.is_empty();
    let store = async |known| {
        let (order, request) = (&ctx.connection.commit_order, Request::OffsetCommit(known));
        let (context, confirm) = (|| ctx.request_context(version), |suspicion| ctx.confirm(suspicion, !is_member));
        response(ctx.state.coordinator.ask_in_order(order, context, &request, confirm).await)
    };
    let client_id = ctx.caller.client_id.as_deref().unwrap_or_default();
    let reset = is_reset(&request, client_id, software).then(|| request.group_id.clone());
    let mut reply = commit(ctx, request, names_ids, store).await?;
    if is_member && !names_ids {
        acknowledge_deleted_partitions(&ctx.state.metadata.load(), &mut reply);
    }
    if let Some(group) = reset {
        for topic in reply.topics.iter().filter(|topic| topic.partitions.iter().any(|it| it.error_code == 0)) {
            ctx.audit(|| format!("reset offsets of group {group} for topic {}", topic.name));
        }
    }
    if let Some((faults, group)) = faults
        && reply.topics.iter().flat_map(|topic| &topic.partitions).any(|partition| partition.error_code == 0)
    {
        Box::pin(faults.hold_response(&[Target::Named(&group)])).await?;
    }
    Ok(reply)
}

/// Reports success for the partitions that a recreated topic no longer has. Before it rejoins its group, Java's
/// consumer would retry such a commit until the rebalance times out.
fn acknowledge_deleted_partitions(image: &MetadataImage, reply: &mut OffsetCommitResponse) {
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    for OffsetCommitResponseTopic { name, partitions, .. } in &mut reply.topics {
        let mut failed = partitions.iter_mut().filter(|partition| partition.error_code == unknown).peekable();
        let Some(topic) = failed.peek().and_then(|_| image.topic_by_name(name)) else { continue };
        let deleted = image.deleted_topics.values().filter(|deleted| deleted.topic.name == topic.name);
        let old_count = deleted.map(|deleted| deleted.topic.partitions.len()).max().unwrap_or(0);
        let missing = topic.partitions.len()..old_count;
        for partition in failed.filter(|it| usize::try_from(it.partition_index).is_ok_and(|it| missing.contains(&it))) {
            partition.error_code = ErrorCode::None.code();
        }
    }
}

/// Whether the commit is an administrator's offset reset. A reset looks like a commit by a consumer that assigns its
/// own partitions, so this function relies on the default client IDs of the console, of Raftsman's commands and of
/// Java's admin client.
fn is_reset(request: &OffsetCommitRequest, client_id: &str, software: &str) -> bool {
    let is_admin_client = match client_id {
        // Applications use this ID too. Their libraries send a software name, unlike Raftsman's commands.
        "admin" => software.is_empty(),
        id => [console_user::CLIENT_ID, "raftsman-admin"].contains(&id) || id.starts_with("adminclient-"),
    };
    is_admin_client && request.member_id.is_empty() && request.generation_id_or_member_epoch < 0
}

/// Rejects the partitions that do not exist or that the client may not read, and passes the other partitions to
/// `store`.
pub(super) async fn commit(
    ctx: &Context,
    request: OffsetCommitRequest,
    names_ids: bool,
    store: impl AsyncFnOnce(OffsetCommitRequest) -> Result<OffsetCommitResponse, CloseReason>,
) -> Result<OffsetCommitResponse, CloseReason> {
    let image = ctx.state.metadata.load();
    let mut known = OffsetCommitRequest { topics: Vec::new(), ..request.clone() };
    let mut response = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let (rejected, accepted) = check(ctx, &image, topic, names_ids);
        response.push(rejected);
        known.topics.extend(accepted);
    }
    if known.topics.is_empty() {
        return Ok(OffsetCommitResponse { topics: response, ..Default::default() });
    }
    let stored = store(known).await?;
    Ok(OffsetCommitResponse { topics: merge(response, stored.topics), ..stored })
}

pub(super) fn response(reply: Reply) -> Result<OffsetCommitResponse, CloseReason> {
    match reply {
        Reply::OffsetCommit(response) => Ok(response),
        other => Err(close_reason("OffsetCommit", &other)),
    }
}

/// Authorizes and resolves one topic. Returns a preliminary response with the errors of rejected partitions, and the
/// accepted partitions for the coordinator.
fn check(
    ctx: &Context,
    image: &MetadataImage,
    topic: OffsetCommitRequestTopic,
    names_ids: bool,
) -> (OffsetCommitResponseTopic, Option<OffsetCommitRequestTopic>) {
    let found = if names_ids {
        image.topic(TopicId(topic.topic_id)).map(Some).ok_or(ErrorCode::UnknownTopicId)
    } else {
        Ok(image.topic_by_name(&topic.name))
    };
    let found = found.and_then(|found| {
        // Authorization comes first, so that an unauthorized client cannot learn whether the topic exists.
        let name = found.map_or(&*topic.name, |found| &found.name);
        match ctx.is_authorized(Operation::Read, Resource::Topic(name)) {
            true => found.ok_or(ErrorCode::UnknownTopicOrPartition),
            false => Err(ErrorCode::TopicAuthorizationFailed),
        }
    });
    let error_of = |partition: i32| match found {
        Err(error) => error,
        Ok(found) if found.partition(partition).is_none() => ErrorCode::UnknownTopicOrPartition,
        Ok(_) => ErrorCode::None,
    };
    let indexes = topic.partitions.iter().map(|partition| partition.partition_index);
    let partitions = indexes.map(|partition_index| OffsetCommitResponsePartition {
        partition_index,
        error_code: error_of(partition_index).code(),
    });
    let response = OffsetCommitResponseTopic {
        topic_id: topic.topic_id,
        name: topic.name.clone(),
        partitions: partitions.collect(),
    };
    let accepted = found.ok().map(|found| OffsetCommitRequestTopic {
        topic_id: found.id.0,
        name: Str::copy_from(&found.name),
        partitions: topic
            .partitions
            .into_iter()
            .filter(|partition| error_of(partition.partition_index) == ErrorCode::None)
            .collect(),
    });
    (response, accepted)
}

/// Copies the coordinator's results (`stored`) into the entries of `response` that have no error yet. Both lists are in
/// request order.
fn merge(
    mut response: Vec<OffsetCommitResponseTopic>,
    stored: Vec<OffsetCommitResponseTopic>,
) -> Vec<OffsetCommitResponseTopic> {
    let mut results = stored.into_iter().flat_map(|topic| topic.partitions);
    let open =
        response.iter_mut().flat_map(|topic| &mut topic.partitions).filter(|partition| partition.error_code == 0);
    for partition in open {
        // The coordinator returns one result for each partition. A missing result is reported as an unknown error.
        partition.error_code = results.next().map_or(ErrorCode::UnknownServerError.code(), |result| result.error_code);
    }
    response
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::{MetadataRecord, PartitionImage};
    use raftsman_types::{BrokerId, DirectoryId, Uuid, WallTime};

    use super::*;

    fn topic(errors: &[ErrorCode]) -> OffsetCommitResponseTopic {
        let partition = |(index, error): (usize, &ErrorCode)| OffsetCommitResponsePartition {
            partition_index: index as i32,
            error_code: error.code(),
        };
        OffsetCommitResponseTopic {
            partitions: errors.iter().enumerate().map(partition).collect(),
            ..Default::default()
        }
    }

    #[test]
    fn a_consumers_commit_is_no_reset_whatever_its_client_id() {
        let standalone = OffsetCommitRequest::default();
        let member =
            OffsetCommitRequest { member_id: Str::from("m"), generation_id_or_member_epoch: 1, ..Default::default() };
        assert!(is_reset(&standalone, "admin", "") && is_reset(&standalone, "adminclient-1", "java"));
        assert!(!is_reset(&standalone, "admin", "librdkafka"));
        assert!(!is_reset(&member, "admin", "") && !is_reset(&member, "adminclient-1", "java"));
    }

    #[test]
    fn only_the_partitions_that_a_recreated_topic_lacks_are_acknowledged() {
        use ErrorCode::{None, TopicAuthorizationFailed as Denied, UnknownTopicOrPartition as Unknown};
        let mut image = MetadataImage::default();
        let create = |image: &mut MetadataImage, topic_id, count| {
            image.replay_record(&MetadataRecord::CreateTopic { name: "t".into(), topic_id });
            for partition in 0..count {
                let (replicas, directories) = (vec![BrokerId(1)], vec![DirectoryId::ZERO]);
                let state = PartitionImage { replicas, directories, ..PartitionImage::default() }.into();
                image.replay_record(&MetadataRecord::CreatePartition { topic_id, partition, state });
            }
        };
        let check = |image: &MetadataImage, expected: &[ErrorCode]| {
            let named = |errors| OffsetCommitResponseTopic { name: "t".into(), ..topic(errors) };
            let topics = vec![named(&[Unknown, Unknown, Denied, Unknown])];
            let mut reply = OffsetCommitResponse { topics, ..Default::default() };
            acknowledge_deleted_partitions(image, &mut reply);
            assert_eq!(reply.topics, [named(expected)]);
        };
        let topic_id = TopicId(Uuid([1; 16]));
        create(&mut image, topic_id, 3);
        image.replay_record(&MetadataRecord::KeepTopic { topic_id, deleted_at: WallTime(0), expires_at: WallTime(1) });
        image.replay_record(&MetadataRecord::DeleteTopic { topic_id });
        check(&image, &[Unknown, Unknown, Denied, Unknown]);
        create(&mut image, TopicId(Uuid([2; 16])), 1);
        check(&image, &[Unknown, None, Denied, Unknown]);
    }

    #[test]
    fn results_go_where_nothing_was_rejected() {
        use ErrorCode::{
            None, OffsetMetadataTooLarge as TooLarge, UnknownServerError, UnknownTopicOrPartition as Unknown,
        };
        let response = vec![topic(&[Unknown]), topic(&[None, Unknown, None]), topic(&[None])];
        let merged = merge(response.clone(), vec![topic(&[]), topic(&[TooLarge, None]), topic(&[None])]);
        assert_eq!(merged, [topic(&[Unknown]), topic(&[TooLarge, Unknown, None]), topic(&[None])]);
        let merged = merge(response, vec![topic(&[None, None])]);
        assert_eq!(merged[2], topic(&[UnknownServerError]), "a missing result is no success");
    }
}
