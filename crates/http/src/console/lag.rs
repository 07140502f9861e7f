//! Consumer lag that may be known only in part, for the group pages and the charts.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_client::any_group::{Group, Kind, ask};
use raftsman_client::{Client, GroupListing, OffsetAt, Offsets};
use raftsman_metadata::MetadataImage;
use raftsman_types::{CollectMap, TopicPartition};
use serde_json::Value;
use tokio::task::JoinSet;

/// Groups that are described at the same time.
const MAX_CONCURRENT_GROUPS: usize = 16;

/// The bounds of a lag in records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Lag {
    pub min: i64,
    /// `None` if a leader or the coordinator has not responded.
    pub max: Option<i64>,
}

impl Lag {
    pub const UNKNOWN: Lag = Lag { min: 0, max: None };

    /// `behind` is the distance from the committed offset to the end. Without a committed offset, a consumer
    /// may have read any number of the `retained` records.
    pub fn of(group: &Group, at: &TopicPartition, behind: Option<i64>, retained: &Offsets) -> Lag {
        let exact = if group.kind == Kind::Share { group.unfinished.get(at).copied() } else { behind };
        match exact {
            Some(records) => Lag { min: records, max: Some(records) },
            None if group.committed.contains_key(at) => Lag::UNKNOWN,
            None => Lag { min: 0, max: retained.get(at).copied() },
        }
    }

    /// Without any partition the lag is unknown, because the group may be about to get some.
    pub fn total(lags: impl Iterator<Item = Lag>) -> Lag {
        let add = |sum: Lag, lag: Lag| Lag {
            min: sum.min.saturating_add(lag.min),
            max: sum.max.zip(lag.max).map(|(sum, more)| sum.saturating_add(more)),
        };
        lags.reduce(add).unwrap_or(Lag::UNKNOWN)
    }

    /// Adds the bounds to a JSON object, and `lag` if they are equal.
    pub fn add_to(self, mut view: Value) -> Value {
        view["lag"] = self.max.filter(|max| *max == self.min).into();
        view["minLag"] = self.min.into();
        view["maxLag"] = self.max.into();
        view
    }
}

/// The partitions that the group's members have or for which it has offsets.
pub(super) fn read_by(group: &Group) -> BTreeSet<&TopicPartition> {
    let assigned = group.described.members.iter().flat_map(|member| &member.assignment);
    assigned.chain(group.committed.keys()).chain(group.unfinished.keys()).collect()
}

pub(super) fn has_leader(image: &MetadataImage, at: &TopicPartition) -> bool {
    image.topic_by_name(&at.topic).and_then(|topic| topic.partition(at.partition)).is_some_and(|it| it.leader.is_some())
}

/// The offsets that are known. Does not wait for offline partitions.
pub(super) async fn offsets(
    client: &Client,
    image: &MetadataImage,
    mut partitions: Vec<TopicPartition>,
    wanted: OffsetAt,
) -> Offsets {
    partitions.retain(|at| has_leader(image, at));
    let listed = client.list_offsets(partitions, wanted).await;
    listed.into_iter().filter_map(|(at, listed)| Some((at, listed.ok()??.offset))).collect_map()
}

/// The partitions that one of the groups reads without a committed offset.
pub(super) fn uncommitted(groups: &[Group]) -> Vec<TopicPartition> {
    let partitions = groups.iter().flat_map(|it| read_by(it).into_iter().filter(|at| !it.committed.contains_key(at)));
    partitions.cloned().collect()
}

/// The number of records in each of the groups' [`uncommitted`] partitions, where it is known.
pub(super) async fn retained(client: &Client, image: &MetadataImage, groups: &[Group], ends: &Offsets) -> Offsets {
    let mut partitions = uncommitted(groups);
    partitions.retain(|at| ends.contains_key(at));
    let starts = offsets(client, image, partitions, OffsetAt::Earliest).await;
    starts.iter().filter_map(|(at, start)| Some((at.clone(), (ends.get(at)? - start).max(0)))).collect_map()
}

/// Asks the groups' coordinators. A group that is gone or moving is left out. The result is ordered by name.
pub(super) async fn describe_groups(client: &Client, listed: &[GroupListing]) -> Vec<Group> {
    let mut groups = listed.iter();
    let mut asked = JoinSet::new();
    let mut details = BTreeMap::new();
    loop {
        while asked.len() < MAX_CONCURRENT_GROUPS
            && let Some(group) = groups.next()
        {
            asked.spawn(ask(client.clone(), group.group_id.clone(), Kind::of(group)));
        }
        match asked.join_next().await {
            None => return details.into_values().collect(),
            Some(Ok(Ok(group))) => drop(details.insert(group.described.group_id.clone(), group)),
            Some(Ok(Err(error))) => {
                tracing::debug!(target: super::LOGGER, "the console cannot describe a group: {error}")
            }
            Some(Err(error)) => {
                tracing::warn!(target: super::LOGGER, "the console's task for describing a group failed: {error}")
            }
        }
    }
}
