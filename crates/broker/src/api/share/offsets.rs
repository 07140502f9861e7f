use futures::future::join_all;
use raftsman_coordinator::groups::{Reply, Request, ShareGroupTopics, ShareTopicsChange};
use raftsman_coordinator::share_state::{self, Action, Key};
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, Uuid};

use std::time::Duration;

use super::serves_share_groups;
use crate::api::Context;

/// How long admin requests wait for a share coordinator.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks the group coordinator to apply `change` to the list of topics for which a share group may have offsets. The
/// default `change` only reads the list. Returns whether the group is empty, the group epoch, and the list.
pub(super) async fn topics_of(
    ctx: &Context,
    group: &Str,
    change: ShareTopicsChange,
) -> Result<ShareGroupTopics, ErrorCode> {
    if !serves_share_groups(&ctx.state) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    match ctx.state.coordinator.ask(&ctx.request_context(0), &Request::ShareGroupTopics(group.clone(), change)).await {
        Reply::ShareGroupTopics(topics) => topics,
        other => {
            tracing::error!("unexpected coordinator response to a request for a share group's topics: {other:?}");
            Err(ErrorCode::UnknownServerError)
        }
    }
}

/// Sends `action` to the share coordinator for this group and partition, and returns the response.
pub(super) async fn ask(ctx: &Context, group: &Str, topic: Uuid, partition: i32, action: Action) -> share_state::Reply {
    let key = Key { group: group.detached(), topic, partition };
    ctx.state.share_states.ask(&share_state::Request { key, action }, WAIT_TIMEOUT).await
}

/// Deletes the share state of partitions. Returns the first error.
pub(super) async fn delete_partitions(ctx: &Context, group: &Str, topic: Uuid, partitions: &[i32]) -> ErrorCode {
    let deleted = join_all(partitions.iter().map(|partition| ask(ctx, group, topic, *partition, Action::Delete))).await;
    deleted.into_iter().find_map(Result::err).unwrap_or(ErrorCode::None)
}

/// Deletes the share state of an empty share group, before the group itself is deleted. Does
/// nothing for other groups.
pub(crate) async fn delete_states(ctx: &Context, group: &Str) -> ErrorCode {
    let topics = match topics_of(ctx, group, ShareTopicsChange::default()).await {
        Ok((true, _, topics)) => topics,
        // The deletion must fail in these cases too. If the last member left or the coordinator finished loading before
        // the caller's next request, the state would outlive the group.
        Ok(_) => return ErrorCode::NonEmptyGroup,
        Err(error) if error.is_retriable() => return error,
        // The group is not a share group. The caller gets any error when it asks the coordinator to delete the group.
        Err(_) => return ErrorCode::None,
    };
    for (topic, _, partitions) in topics {
        let error = delete_partitions(ctx, group, topic, &partitions).await;
        if error != ErrorCode::None {
            return error;
        }
    }
    ErrorCode::None
}
