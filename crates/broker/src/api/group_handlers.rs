//! The describe and heartbeat handling that consumer, share and streams groups have in common.
//!
//! Both requests check that the group type is enabled, then authorize the group, and then its topics.

use std::collections::HashSet;

use futures::future::join_all;
use raftsman_coordinator::groups::{Reply, Request, Subscriber};
use raftsman_protocol::Str;
use raftsman_types::ErrorCode;

use super::authorize::{Operation, Resource};
use super::{BrokerState, CloseReason, Context};

/// One group in the describe response of a group type.
pub(super) trait GroupDescription: Sized {
    /// Kafka's error message for a group that uses topics that the client may not describe.
    const HIDDEN_TOPICS: &str = "The group has described topic(s) that the client is not authorized to describe.";
    const IS_ENABLED: fn(&BrokerState) -> bool;
    const REQUEST: fn(Str) -> Request;

    fn from_reply(reply: Reply) -> Result<Self, CloseReason>;

    fn rejected(group_id: Str, error: ErrorCode, error_message: Option<Str>) -> Self;

    fn error_code(&self) -> i16;

    /// The topics whose names the description reveals.
    fn topics(&self) -> impl IntoIterator<Item = &Str>;

    fn with_operations(self, authorized_operations: i32) -> Self;
}

/// Describes each group. Changes that are not yet committed to `__consumer_offsets` are not reported.
pub(super) async fn describe_all<G: GroupDescription>(
    ctx: &Context,
    mut group_ids: Vec<Str>,
    with_operations: bool,
    version: i16,
) -> Result<Vec<G>, CloseReason> {
    // Duplicate groups are removed to bound the response, because the description of a group can be large.
    let mut seen = HashSet::new();
    group_ids.retain(|group_id| seen.insert(group_id.clone()));
    let described = group_ids.into_iter().map(|group_id| describe::<G>(ctx, group_id, with_operations, version));
    join_all(described).await.into_iter().collect()
}

async fn describe<G: GroupDescription>(
    ctx: &Context,
    group_id: Str,
    with_operations: bool,
    version: i16,
) -> Result<G, CloseReason> {
    let checked = check_group(ctx, G::IS_ENABLED(&ctx.state), Operation::Describe, &group_id);
    let described = G::from_reply(ask_or_reject(ctx, checked, &G::REQUEST(group_id.clone()), version).await)?;
    if described.error_code() != ErrorCode::None.code() {
        return Ok(described);
    }
    if let Err(error) = check_topics(ctx, described.topics()) {
        return Ok(G::rejected(group_id, error, Some(G::HIDDEN_TOPICS.into())));
    }
    if with_operations {
        return Ok(described.with_operations(ctx.authorized_operations(Resource::Group(&group_id))));
    }
    Ok(described)
}

/// Checks whether the client may be a member of the group and use `topics`.
pub(super) fn check_heartbeat<'a>(
    ctx: &Context,
    is_enabled: bool,
    group_id: &Str,
    topics: impl IntoIterator<Item = &'a Str>,
) -> Result<(), ErrorCode> {
    check_group(ctx, is_enabled, Operation::Read, group_id)?;
    check_topics(ctx, topics)
}

fn check_group(ctx: &Context, is_enabled: bool, operation: Operation, group_id: &Str) -> Result<(), ErrorCode> {
    if !is_enabled {
        return Err(ErrorCode::UnsupportedVersion);
    }
    match ctx.is_authorized(operation, Resource::Group(group_id)) {
        true => Ok(()),
        false => Err(ErrorCode::GroupAuthorizationFailed),
    }
}

fn check_topics<'a>(ctx: &Context, topics: impl IntoIterator<Item = &'a Str>) -> Result<(), ErrorCode> {
    match topics.into_iter().all(|topic| ctx.is_authorized(Operation::Describe, Resource::Topic(topic))) {
        true => Ok(()),
        false => Err(ErrorCode::TopicAuthorizationFailed),
    }
}

/// Passes the request to the coordinator, or rejects it with the error in `checked`.
pub(super) async fn ask_or_reject(
    ctx: &Context,
    checked: Result<(), ErrorCode>,
    request: &Request,
    version: i16,
) -> Reply {
    match checked {
        Ok(()) => ctx.ask_groups(request, version).await,
        Err(error) => request.rejection(version, error),
    }
}

pub(super) fn subscriber(ctx: &Context) -> Subscriber {
    Subscriber { caller: ctx.caller.clone(), authorizer: ctx.authorizer().clone() }
}

/// The reason for closing the connection if the coordinator's reply has no response for the request. That is the case
/// for a late request, which a newer connection may have overtaken.
pub(super) fn close_reason(api: &str, reply: &Reply) -> CloseReason {
    CloseReason::because(match reply {
        Reply::Late(late) => {
            format!("a newer connection may have overtaken its {api} for the group {:?}", late.id)
        }
        other => format!("unexpected coordinator response to {api}: {other:?}"),
    })
}
