//! DescribeClients: who uses this broker. The caller sees only the topics and groups that it may describe.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use raftsman_metadata::{MetadataImage, ResourceType};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_clients::{
    ClientFailure, ClientTopic, DescribeClientsRequest, DescribeClientsResponse, DescribedClient,
};
use raftsman_types::MonotonicTime;

use crate::api::authorize::{Operation, Resource, rejectable};
use crate::api::{CloseReason, Context};
use crate::clients::{ClientSummary, Direction, Failure, Identity, RETENTION, Subject};

/// The maximum number of clients in a response. Clients with failures are kept first, and then the busiest clients.
const MAX_CLIENTS: usize = 20_000;

rejectable!(DescribeClientsRequest, Cluster, DescribeClientsResponse {});

pub async fn handle(
    ctx: &Context,
    request: DescribeClientsRequest,
    _version: i16,
) -> Result<DescribeClientsResponse, CloseReason> {
    let (now, image) = (ctx.state.clients.now(), ctx.state.metadata.load());
    let wanted = BTreeSet::from_iter(request.client_ids.iter().map(Str::as_str));
    let mut all = Vec::from_iter(ctx.state.clients.summarize(now));
    all.retain(|(identity, _)| {
        // Selecting by a masked ID would reveal it.
        let is_visible = || masked(&identity.client_id, |it| ctx.permits(Operation::Describe, it)).is_none();
        wanted.is_empty() || wanted.contains(&*identity.client_id) && is_visible()
    });
    let omitted = all.len().saturating_sub(MAX_CLIENTS);
    if omitted > 0 {
        all.sort_by_key(|(_, ClientSummary { activity: it, .. })| {
            (it.failures.is_empty(), Reverse(it.written.recent(now) + it.read.recent(now)))
        });
        all.truncate(MAX_CLIENTS);
    }
    Ok(DescribeClientsResponse {
        omitted_clients: count(omitted),
        clients: all.into_iter().map(|(identity, summary)| describe(ctx, &image, identity, summary, now)).collect(),
        ..Default::default()
    })
}

fn describe(
    ctx: &Context,
    image: &MetadataImage,
    identity: Identity,
    ClientSummary { connections, idle_connections, activity }: ClientSummary,
    now: MonotonicTime,
) -> DescribedClient {
    let topics = activity.topics.iter().filter_map(|used| {
        let name = &image.topic(used.id)?.name;
        ctx.permits(Operation::Describe, Resource::Topic(name)).then(|| ClientTopic {
            name: name.clone().into(),
            is_write: used.direction == Direction::Write,
            rate: used.bytes.per_second(now).ceil() as i64,
            idle_ms: age_ms(used.last_used, now),
            is_from_start: used.reading.is_from_start,
            reading_ms: used.reading.time.as_millis().try_into().unwrap_or(i64::MAX),
        })
    });
    let groups = activity.groups.iter().filter(|group| ctx.permits(Operation::Describe, Resource::Group(group)));
    let failures = activity.failures.iter().filter(|failure| now.since(failure.at) < RETENTION);
    let software = activity.software.clone().unwrap_or_default();
    DescribedClient {
        principal: identity.user.map(Str::from),
        client_id: masked(&identity.client_id, |resource| ctx.permits(Operation::Describe, resource))
            .map_or_else(|| identity.client_id.into(), Str::from),
        host: identity.host.to_string().into(),
        software_name: software.name.into(),
        software_version: software.version.into(),
        connections: count(connections),
        idle_connections: count(idle_connections),
        idle_ms: age_ms(activity.last_used, now),
        request_rate: activity.requests.per_second(now),
        write_rate: activity.written.per_second(now).ceil() as i64,
        read_rate: activity.read.per_second(now).ceil() as i64,
        oldest_produce_version: activity.oldest_produce_version.unwrap_or(-1),
        oldest_fetch_version: activity.oldest_fetch_version.unwrap_or(-1),
        lowest_acks: activity.lowest_acks.unwrap_or(-1),
        has_untracked_topics: activity.has_untracked_topics,
        groups: groups.cloned().map(Str::from).collect(),
        topics: topics.collect(),
        failures: failures.map(|failure| describe_failure(ctx, image, failure, now)).collect(),
    }
}

/// Masks a client ID that contains a group or transactional ID that the caller may not describe. Returns `None` if
/// there is nothing to hide. Java's default client IDs are `consumer-GROUP-SUFFIX` and `producer-TRANSACTIONAL_ID`, or
/// `producer-NUMBER`.
fn masked(client_id: &str, may_describe: impl Fn(Resource<'_>) -> bool) -> Option<String> {
    if let Some(rest) = client_id.strip_prefix("consumer-") {
        let (_, suffix) = rest.rsplit_once('-')?;
        let is_visible = rest.match_indices('-').any(|(end, _)| may_describe(Resource::Group(&rest[..end])));
        return (!is_visible).then(|| format!("consumer-(hidden)-{suffix}"));
    }
    let id = client_id.strip_prefix("producer-").filter(|rest| rest.parse::<u64>().is_err())?;
    (!may_describe(Resource::TransactionalId(id))).then(|| "producer-(hidden)".to_owned())
}

fn describe_failure(ctx: &Context, image: &MetadataImage, failure: &Failure, now: MonotonicTime) -> ClientFailure {
    let may_describe = |resource| ctx.permits(Operation::Describe, resource);
    let (is_visible, topic) = match &failure.subject {
        Subject::None | Subject::Resource(ResourceType::Cluster, _) => (true, None),
        Subject::Resource(ResourceType::Topic, name) => (may_describe(Resource::Topic(name)), Some(name)),
        Subject::Resource(ResourceType::Group, name) => (may_describe(Resource::Group(name)), None),
        Subject::Resource(ResourceType::TransactionalId, name) => (may_describe(Resource::TransactionalId(name)), None),
        Subject::Resource(..) | Subject::Any => (!ctx.authorizer().restricts(image, &ctx.caller), None),
    };
    ClientFailure {
        api_key: failure.api.map_or(-1, |api| api.code()),
        code: failure.code.code(),
        topic: topic.filter(|_| is_visible).cloned().map(Str::from),
        message: if is_visible { failure.message.clone().into() } else { Str::default() },
        count: i64::try_from(failure.count).unwrap_or(i64::MAX),
        age_ms: age_ms(failure.at, now),
    }
}

fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

fn age_ms(time: MonotonicTime, now: MonotonicTime) -> i64 {
    i64::try_from(now.since(time).as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_client_id_reveals_no_hidden_name() {
        for (client_id, expected) in [
            ("consumer-secret-group-1", Some("consumer-(hidden)-1")),
            ("consumer-my-own-pod-7", None),
            ("producer-secret", Some("producer-(hidden)")),
            ("producer-my-own", None),
            ("producer-12", None),
            ("billing", None),
        ] {
            assert_eq!(masked(client_id, |resource| resource.name() == "my-own").as_deref(), expected);
        }
    }
}
