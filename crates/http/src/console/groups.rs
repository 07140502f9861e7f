//! Groups of all types, with their consumer lag.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::State;
use raftsman_client::{ByPartition, Client, CommittedOffset, GroupListing, ListedOffset, OffsetAt};
use raftsman_metadata::Resource;
use raftsman_replica::ConsumerLag;
use raftsman_types::{TopicIdPartition, TopicPartition};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::Shared;
use super::group::{Group, Kind, ask};
use super::query::Query;
use super::response::{Failure, HandlerResult, Json};
use super::user::ConsoleUser;

/// Groups in one response. The page asks to type a part of the name if there are more.
const GROUPS: usize = 500;
/// Groups that are asked for at the same time.
const AT_ONCE: usize = 16;

type Offsets = ByPartition<Option<ListedOffset>>;

/// The groups whose names contain `find`, by name.
pub(crate) async fn groups(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let find = query.get("find").unwrap_or_default().trim().to_lowercase();
    let topic = query.get("topic");
    let mut listed = user.client.list_groups(&[], &[]).await?;
    listed.retain(|group| group.group_id.to_lowercase().contains(&find));
    listed.retain(|group| user.may_describe(Resource::Group(&group.group_id)));
    let found = listed.len();
    listed.truncate(GROUPS);
    let mut details = ask_all(&user.client, &listed).await;
    details.values_mut().for_each(|group| hide_topics(group, &user));
    if let Some(topic) = topic {
        details.retain(|_, group| reads(topic, group));
        listed.retain(|group| details.contains_key(&group.group_id));
    }
    let mut lag = consumer_lag(&console, details.values().flat_map(|group| &group.committed)).await.into_iter();
    // The responses are in the order of the requests, so each group takes its own.
    let behind: BTreeMap<&str, Vec<Option<ConsumerLag>>> = details
        .iter()
        .map(|(name, group)| (name.as_str(), lag.by_ref().take(group.committed.len()).collect()))
        .collect();
    let groups = listed.iter().map(|group| {
        let name = group.group_id.as_str();
        summary(group, details.get(name), behind.get(name).map_or(&[], Vec::as_slice))
    });
    Ok(Json(json!({ "groups": groups.collect::<Vec<_>>(), "found": found })))
}

/// The lags from these offsets, in the same order. `None` where a lag is unknown.
async fn consumer_lag<'a>(
    console: &Shared,
    committed: impl Iterator<Item = (&'a TopicPartition, &'a CommittedOffset)>,
) -> Vec<Option<ConsumerLag>> {
    let image = console.metadata.load();
    let position = |(at, committed): (&TopicPartition, &CommittedOffset)| {
        // The topic may have been deleted. Then there is no partition with the id zero either.
        let topic_id = image.topic_ids.get(&at.topic).copied().unwrap_or_default();
        (TopicIdPartition { topic_id, partition: at.partition }, committed.offset)
    };
    console.replicas.consumer_lag(committed.map(position).collect()).await
}

/// Brokers pass on the assignments of a classic group without looking into them.
fn hide_topics(group: &mut Group, user: &ConsoleUser) {
    for member in &mut group.described.members {
        member.assignment.retain(|at| user.may_describe(Resource::Topic(&at.topic)));
    }
}

fn reads(topic: &str, group: &Group) -> bool {
    read_by(group).any(|at| *at.topic == *topic)
}

/// The partitions that the group's members have or for which it has offsets.
fn read_by(group: &Group) -> impl Iterator<Item = &TopicPartition> {
    let assigned = group.described.members.iter().flat_map(|member| &member.assignment);
    assigned.chain(group.committed.keys()).chain(group.unfinished.keys())
}

/// Asks the groups' coordinators. A group that is gone or moving is left out.
async fn ask_all(client: &Client, listed: &[GroupListing]) -> BTreeMap<String, Group> {
    let mut groups = listed.iter();
    let mut asked = JoinSet::new();
    let mut details = BTreeMap::new();
    loop {
        while asked.len() < AT_ONCE
            && let Some(group) = groups.next()
        {
            asked.spawn(ask(client.clone(), group.group_id.clone(), Kind::of(group)));
        }
        match asked.join_next().await {
            None => return details,
            Some(Ok(Ok(group))) => drop(details.insert(group.described.group_id.clone(), group)),
            Some(Ok(Err(error))) => {
                tracing::debug!(target: super::LOGGER, "the console cannot describe a group and omits it: {error}")
            }
            Some(Err(error)) => {
                tracing::warn!(target: super::LOGGER, "the console's task for describing a group failed: {error}")
            }
        }
    }
}

fn summary(listed: &GroupListing, group: Option<&Group>, lag: &[Option<ConsumerLag>]) -> Value {
    let topics = group.map(|group| read_by(group).map(|at| at.topic.to_string()).collect::<BTreeSet<_>>());
    let known = || lag.iter().flatten();
    let lag = group.map(|group| match group.kind {
        Kind::Share => group.unfinished.values().copied().fold(0, i64::saturating_add),
        _ => known().map(|lag| lag.records).fold(0, i64::saturating_add),
    });
    json!({
        "name": listed.group_id,
        "kind": Kind::of(listed).name(),
        "state": group.map_or(&listed.state, |group| &group.described.state),
        "members": group.map(|group| group.described.members.len()),
        "topics": topics,
        "lag": lag,
        "age": known().filter(|lag| lag.records > 0).filter_map(age_ms).max(),
    })
}

/// How long the first unread record has waited, in milliseconds.
fn age_ms(lag: &ConsumerLag) -> Option<u64> {
    lag.age.map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX))
}

fn end(offsets: &Offsets, at: &TopicPartition) -> Option<i64> {
    offsets.get(at)?.as_ref().ok()?.map(|listed| listed.offset)
}

/// One group with its members and partitions.
pub(crate) async fn group(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let name = query.need("name")?;
    let kind = Kind::look_up(&user.client, name).await?;
    let mut group = ask(user.client.clone(), name.to_owned(), kind).await?;
    hide_topics(&mut group, &user);
    if group.described.state == "Dead" && group.committed.is_empty() {
        let message = format!("there is no group {name:?}; it may have been deleted, or its offsets expired");
        return Err(Failure::not_found(message));
    }
    let all: BTreeSet<TopicPartition> = read_by(&group).cloned().collect();
    let (ends, lag) = tokio::join!(
        user.client.list_offsets(all.iter().cloned(), OffsetAt::Latest),
        consumer_lag(&console, group.committed.iter()),
    );
    let lag = group.committed.keys().zip(lag).filter_map(|(at, lag)| Some((at, lag?))).collect();
    Ok(Json(describe(&group, &lag, &ends)))
}

fn describe(group: &Group, lag: &BTreeMap<&TopicPartition, ConsumerLag>, ends: &Offsets) -> Value {
    let described = &group.described;
    let readers = |at: &TopicPartition| {
        let members = described.members.iter().enumerate();
        members.filter(|(_, member)| member.assignment.contains(at)).map(|(index, _)| index).collect::<Vec<_>>()
    };
    let partitions = ends.keys().map(|at| {
        let lag = lag.get(at);
        json!({
            "topic": &*at.topic,
            "partition": at.partition,
            "committed": group.committed.get(at).map(|offset| offset.offset),
            "end": end(ends, at),
            "lag": group.unfinished.get(at).copied().or(lag.map(|lag| lag.records)),
            "age": lag.and_then(age_ms),
            "members": readers(at),
        })
    });
    let members = described.members.iter().map(|member| {
        json!({
            "id": member.member_id,
            "instance": member.instance_id,
            "client": member.client_id,
            "host": member.host.trim_start_matches('/'),
            "partitions": member.assignment.len(),
        })
    });
    json!({
        "name": described.group_id,
        "kind": group.kind.name(),
        "state": described.state,
        "assignor": described.assignor,
        "coordinator": described.coordinator,
        "members": members.collect::<Vec<_>>(),
        "partitions": partitions.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use raftsman_client::{GroupDescription, GroupMember};

    use super::*;

    #[test]
    fn lag_is_counted_by_partition_where_the_group_has_committed() {
        let at = |partition| TopicPartition { topic: "t".into(), partition };
        let member = GroupMember {
            member_id: "m".to_owned(),
            instance_id: None,
            client_id: "c".to_owned(),
            host: "/10.0.0.1".to_owned(),
            assignment: vec![at(0), at(1)],
        };
        let described = GroupDescription {
            group_id: "g".to_owned(),
            coordinator: 1,
            state: "Stable".to_owned(),
            protocol_type: "consumer".to_owned(),
            assignor: "range".to_owned(),
            members: vec![member],
        };
        let (first, second) = (at(0), at(1));
        let committed = [(at(0), CommittedOffset { offset: 4, leader_epoch: None })].into();
        let group = Group { kind: Kind::Consumer, described, committed, unfinished: BTreeMap::new() };
        let listed = |offset| Ok(Some(ListedOffset { offset, timestamp_ms: None }));
        let ends: Offsets = [(first.clone(), listed(10)), (second, listed(3))].into();
        let lag = ConsumerLag { records: 6, age: Some(Duration::from_secs(2)) };
        let view = describe(&group, &[(&first, lag)].into(), &ends);
        assert_eq!((&view["partitions"][0]["lag"], &view["partitions"][1]["lag"]), (&json!(6), &Value::Null));
        assert_eq!((&view["partitions"][1]["members"], &view["members"][0]["host"]), (&json!([0]), &json!("10.0.0.1")));
        let listing = GroupListing {
            group_id: "g".to_owned(),
            protocol_type: "consumer".to_owned(),
            state: String::new(),
            group_type: String::new(),
        };
        let view = summary(&listing, Some(&group), &[Some(lag), None]);
        assert_eq!((&view["lag"], &view["age"], &view["topics"]), (&json!(6), &json!(2_000), &json!(["t"])));

        let group = Group { kind: Kind::Share, unfinished: [(at(0), 3)].into(), ..group };
        let listing = GroupListing { group_type: "Share".to_owned(), ..listing };
        let view = summary(&listing, Some(&group), &[Some(lag)]);
        assert_eq!((&view["lag"], &view["kind"]), (&json!(3), &json!("share")), "some are finished out of order");
        let view = describe(&group, &[(&first, lag)].into(), &ends);
        assert_eq!(view["partitions"][0]["lag"], json!(3));
    }
}
