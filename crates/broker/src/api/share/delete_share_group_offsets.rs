//! DeleteShareGroupOffsets (key 92): deletes the offsets of a share group without members
//! (KIP-932).

use raftsman_coordinator::groups::ShareTopicsChange;
use raftsman_protocol::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse, DeleteShareGroupOffsetsResponseTopic,
};
use raftsman_types::{ErrorCode, Uuid};

use super::alter_share_group_offsets::find;
use super::offsets::{delete_partitions, topics_of};
use crate::api::authorize::rejectable;
use crate::api::{CloseReason, Context};

rejectable!(DeleteShareGroupOffsetsRequest, Group(group_id), DeleteShareGroupOffsetsResponse {});

/// Responds once the topics' share state is deleted.
pub async fn handle(
    ctx: &Context,
    request: DeleteShareGroupOffsetsRequest,
    _version: i16,
) -> Result<DeleteShareGroupOffsetsResponse, CloseReason> {
    let reject = |error: ErrorCode| DeleteShareGroupOffsetsResponse { error_code: error.code(), ..Default::default() };
    let group = request.group_id;
    let known = match topics_of(ctx, &group, ShareTopicsChange::default()).await {
        Ok((true, _, known)) => known,
        Ok(_) => return Ok(reject(ErrorCode::NonEmptyGroup)),
        Err(error) => return Ok(reject(error)),
    };
    let mut responses = Vec::new();
    let mut removed = Vec::new();
    for topic in request.topics {
        let found = find(ctx, &topic.topic_name);
        let partitions = known.iter().find(|(id, ..)| Ok(*id) == found).map(|(.., partitions)| partitions.as_slice());
        let error = match (found, partitions) {
            (Ok(id), Some(partitions)) => delete_partitions(ctx, &group, id, partitions).await,
            (Ok(_), None) => ErrorCode::None,
            (Err(error), _) => error,
        };
        let topic_id = found.unwrap_or(Uuid::ZERO);
        if error == ErrorCode::None {
            ctx.audit(|| format!("deleted offsets of group {group} for topic {}", topic.topic_name));
            removed.push(topic_id);
        }
        responses.push(DeleteShareGroupOffsetsResponseTopic {
            topic_name: topic.topic_name,
            topic_id,
            error_code: error.code(),
            ..Default::default()
        });
    }
    match topics_of(ctx, &group, ShareTopicsChange { added: Vec::new(), removed }).await {
        Ok(_) => Ok(DeleteShareGroupOffsetsResponse { responses, ..Default::default() }),
        Err(error) => Ok(reject(error)),
    }
}
