//! Groups of all types, with their consumer lag.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use axum::extract::State;
use raftsman_client::any_group::{Group, Kind, ask};
use raftsman_client::{GroupListing, OffsetAt, Offsets, WaitingRecords};
use raftsman_metadata::{MetadataImage, Resource};
use raftsman_replica::ConsumerLag;
use raftsman_types::{CollectMap, TopicIdPartition, TopicPartition};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};

use super::history::Trend;
use super::lag::{self, Lag, read_by};
use super::query::Query;
use super::response::{Failure, HandlerResult, Json};
use super::user::ConsoleUser;
use super::{Shared, stall};

/// Groups in one response. The page asks to type a part of the name if there are more.
const GROUPS: usize = 500;
/// For all groups of a response together.
const STALL_CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// What the partitions' replicas know about some groups. Whatever is missing is unknown.
#[derive(Default)]
struct Progress {
    /// By partition and committed offset.
    unread: BTreeMap<(TopicPartition, i64), ConsumerLag>,
    ends: Offsets,
    retained: Offsets,
}

impl Progress {
    /// Looks up the ends of `partitions`, which must include those without a committed offset.
    async fn read(console: &Shared, user: &ConsoleUser, groups: &[Group], partitions: Vec<TopicPartition>) -> Progress {
        let image = console.metadata.load();
        let mut committed = Vec::new();
        let mut positions = Vec::new();
        for (at, position) in groups.iter().flat_map(|group| &group.committed) {
            let Some(topic_id) = image.topic_ids.get(&at.topic).copied() else { continue };
            committed.push((at.clone(), position.offset));
            positions.push((TopicIdPartition { topic_id, partition: at.partition }, position.offset));
        }
        let (unread, ends) = tokio::join!(
            console.replicas.consumer_lag(positions),
            lag::offsets(&user.client, &image, partitions, OffsetAt::Latest),
        );
        let retained = lag::retained(&user.client, &image, groups, &ends).await;
        let unread = committed.into_iter().zip(unread).filter_map(|(key, unread)| Some((key, unread?))).collect_map();
        Progress { unread, ends, retained }
    }

    fn unread(&self, group: &Group, at: &TopicPartition) -> Option<&ConsumerLag> {
        self.unread.get(&(at.clone(), group.committed.get(at)?.offset))
    }

    fn lag(&self, group: &Group, at: &TopicPartition) -> Lag {
        Lag::of(group, at, self.unread(group, at).map(|unread| unread.records), &self.retained)
    }

    fn total(&self, group: &Group) -> Lag {
        Lag::total(read_by(group).into_iter().map(|at| self.lag(group, at)))
    }

    /// How long the first unread record has waited.
    fn age_ms(&self, group: &Group, at: &TopicPartition) -> Option<u64> {
        self.unread(group, at)?.age.map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX))
    }

    fn oldest_ms(&self, group: &Group) -> Option<u64> {
        group.committed.keys().filter(|at| self.lag(group, at).min > 0).filter_map(|at| self.age_ms(group, at)).max()
    }

    async fn trend(&self, console: &Shared, user: &ConsoleUser, group: &Group, deadline: Instant) -> Option<Trend> {
        let sampled = console.history.trend(&group.described.group_id, user)?;
        if !matches!(sampled, Trend::Stalled { .. }) {
            return Some(sampled);
        }
        let image = console.metadata.load();
        let mut is_known = true;
        for at in read_by(group) {
            let count = self.lag(group, at).max?;
            if count == 0 || self.is_waiting(&image, group, at, count) {
                continue;
            }
            let Some(committed) = group.committed.get(at) else { return Some(sampled) };
            match timeout_at(deadline, stall::has_records(console, user, at, committed.offset, count)).await.ok()? {
                Some(true) => return Some(sampled),
                Some(false) => {}
                None => is_known = false,
            }
        }
        is_known.then_some(Trend::Steady)
    }

    /// Whether none of the `count` unread records is due.
    fn is_waiting(&self, image: &MetadataImage, group: &Group, at: &TopicPartition, count: i64) -> bool {
        if let Some(waiting) = group.waiting.get(at).copied().flatten() {
            return waiting.next_due_ms.is_some() && waiting.backoff + waiting.delayed + waiting.blocked >= count;
        }
        let delay_ms = image.topic_by_name(&at.topic).and_then(|topic| image.delivery_delay_ms(topic));
        delay_ms.zip(self.age_ms(group, at)).is_some_and(|(delay_ms, age_ms)| age_ms <= delay_ms.unsigned_abs())
    }
}

/// The groups whose names contain `find`, by name.
pub(crate) async fn groups(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let find = query.get("find").unwrap_or_default().trim().to_lowercase();
    let topic = query.get("topic");
    let mut listed = user.client.list_groups(&[], &[]).await?;
    listed.retain(|group| group.group_id.to_lowercase().contains(&find));
    listed.retain(|group| user.may_describe(Resource::Group(&group.group_id)));
    let found = listed.len();
    listed.truncate(GROUPS);
    let mut groups = lag::describe_groups(&user.client, &listed).await;
    groups.iter_mut().for_each(|group| hide_topics(group, &user));
    let is_incomplete = lacks_coordinator(&console.metadata.load()) || (topic.is_some() && groups.len() < found);
    groups.retain(|group| topic.is_none_or(|topic| read_by(group).iter().any(|at| *at.topic == *topic)));
    let progress = Progress::read(&console, &user, &groups, lag::uncommitted(&groups)).await;
    let details = groups.iter().map(|group| (&group.described.group_id, group)).collect_map();
    listed.retain(|group| topic.is_none() || details.contains_key(&group.group_id));
    let deadline = Instant::now() + STALL_CHECK_TIMEOUT;
    let mut rows = Vec::new();
    for listed in &listed {
        let group = details.get(&listed.group_id).copied();
        let trend = match group {
            Some(group) => progress.trend(&console, &user, group, deadline).await,
            None => None,
        };
        let mut row = summary(listed, group, &progress);
        row["trend"] = json!(trend);
        rows.push(row);
    }
    Ok(Json(json!({ "groups": rows, "found": found, "isIncomplete": is_incomplete })))
}

/// No broker lists the groups of an offline partition of the offsets topic.
fn lacks_coordinator(image: &MetadataImage) -> bool {
    let offsets = image.topic_by_name("__consumer_offsets");
    offsets.is_some_and(|topic| topic.partitions.values().any(|partition| partition.leader.is_none()))
}

/// Brokers pass on the assignments of a classic group without looking into them.
fn hide_topics(group: &mut Group, user: &ConsoleUser) {
    for member in &mut group.described.members {
        member.assignment.retain(|at| user.may_describe(Resource::Topic(&at.topic)));
    }
}

fn summary(listed: &GroupListing, group: Option<&Group>, progress: &Progress) -> Value {
    group.map_or(Lag::UNKNOWN, |group| progress.total(group)).add_to(json!({
        "name": listed.group_id,
        "kind": Kind::of(listed).name(),
        "state": group.map_or(&listed.state, |group| &group.described.state),
        "members": group.map(|group| group.described.members.len()),
        "topics": group.map(|group| BTreeSet::from_iter(read_by(group).into_iter().map(|at| &*at.topic))),
        "age": group.and_then(|group| progress.oldest_ms(group)),
    }))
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
    let partitions = read_by(&group).into_iter().cloned().collect();
    let progress = Progress::read(&console, &user, std::slice::from_ref(&group), partitions).await;
    let mut view = describe(&group, &progress);
    let trend = progress.trend(&console, &user, &group, Instant::now() + STALL_CHECK_TIMEOUT).await;
    view["trend"] = json!(trend);
    Ok(Json(view))
}

fn describe(group: &Group, progress: &Progress) -> Value {
    let described = &group.described;
    let readers = |at: &TopicPartition| {
        let members = described.members.iter().enumerate();
        members.filter(|(_, member)| member.assignment.contains(at)).map(|(index, _)| index).collect::<Vec<_>>()
    };
    let partitions = read_by(group).into_iter().map(|at| {
        progress.lag(group, at).add_to(json!({
            "topic": &*at.topic,
            "partition": at.partition,
            "committed": group.committed.get(at).map(|offset| offset.offset),
            "end": progress.ends.get(at),
            "age": progress.age_ms(group, at),
            "members": readers(at),
            "mayWait": group.waiting.contains_key(at),
            "waiting": group.waiting.get(at).copied().flatten().map(describe_waiting),
        }))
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
    progress.total(group).add_to(json!({
        "name": described.group_id,
        "kind": group.kind.name(),
        "state": described.state,
        "assignor": described.assignor,
        "coordinator": described.coordinator,
        "age": progress.oldest_ms(group),
        "members": members.collect::<Vec<_>>(),
        "partitions": partitions.collect::<Vec<_>>(),
    }))
}

fn describe_waiting(waiting: WaitingRecords) -> Value {
    json!({
        "backoff": waiting.backoff,
        "delayed": waiting.delayed,
        "blocked": waiting.blocked,
        "nextDue": waiting.next_due_ms,
        "blockingOffset": waiting.blocking_offset,
        "isLimitReached": waiting.is_limit_reached,
    })
}

#[cfg(test)]
mod tests {
    use raftsman_client::{CommittedOffset, GroupDescription, GroupMember};

    use super::*;

    #[test]
    fn a_lag_is_exact_only_if_that_of_every_partition_is() {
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
        let committed = [(at(0), CommittedOffset { offset: 4, leader_epoch: None })].into();
        let unfinished = [(at(0), 2)].into();
        let group = Group { kind: Kind::Consumer, described, committed, unfinished, waiting: BTreeMap::new() };
        let unread = ConsumerLag { records: 6, age: Some(Duration::from_secs(2)) };
        for (kind, unread, retained, expected) in [
            (Kind::Consumer, Some(unread), Some(0), json!([6, 6, 6, 2_000])),
            (Kind::Consumer, Some(unread), Some(3), json!([null, 6, 9, 2_000])),
            (Kind::Consumer, Some(unread), None, json!([null, 6, null, 2_000])),
            (Kind::Consumer, None, Some(0), json!([null, 0, null, null])),
            (Kind::Share, Some(unread), Some(0), json!([2, 2, 2, 2_000])),
        ] {
            let progress = Progress {
                unread: BTreeMap::from_iter(unread.map(|unread| ((at(0), 4), unread))),
                retained: BTreeMap::from_iter(retained.map(|records| (at(1), records))),
                ..Progress::default()
            };
            let view = describe(&Group { kind, ..group.clone() }, &progress);
            assert_eq!(json!([view["lag"], view["minLag"], view["maxLag"], view["age"]]), expected);
            assert_eq!(json!([view["partitions"][1]["members"], view["members"][0]["host"]]), json!([[0], "10.0.0.1"]));
        }
    }
}
