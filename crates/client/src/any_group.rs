//! A group of any kind with its offsets: classic and consumer groups, share groups, streams groups.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_env::task::JoinSet;
use raftsman_protocol::readers::CONSOLE_CONSUMER_PREFIX;
use raftsman_protocol::redrive::{JOURNAL_SUFFIX, RECORD_SUFFIX};
use raftsman_types::{ErrorCode, TopicPartition};

use crate::{
    Client, ClientError, CommittedOffset, GroupDescription, GroupListing, GroupMember, Offsets,
    StreamsGroupDescription, StreamsMember,
};

const MAX_CONCURRENT_GROUPS: usize = 16;

pub type Committed = BTreeMap<TopicPartition, CommittedOffset>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Consumer,
    Share,
    Streams,
}

#[derive(Debug, Clone)]
pub struct Group {
    pub kind: Kind,
    pub described: GroupDescription,
    /// For a share group, the offsets of the first unfinished records.
    pub committed: Committed,
    /// The number of records that a share group has not finished, according to its coordinator. Records finish out
    /// of order, so this can be less than the distance to the log end.
    pub unfinished: BTreeMap<TopicPartition, i64>,
    /// The partitions in which records of a share group can wait. `None` where their number is unknown.
    pub waiting: BTreeMap<TopicPartition, Option<crate::WaitingRecords>>,
    /// The partitions of a share group whose leaders have counted their records.
    pub jobs: BTreeMap<TopicPartition, crate::Jobs>,
    pub coverage: Coverage,
}

/// What a group reads besides the partitions that have its offsets or are assigned to its members.
#[derive(Debug, Clone, Default)]
pub struct Coverage {
    /// The partitions of the group's topics for which it has no committed offset. Empty for a share group.
    pub uncommitted: BTreeSet<TopicPartition>,
    /// Whether the group is known to read a topic that the user may not describe.
    pub has_hidden_topics: bool,
}

impl Group {
    /// The queue whose redrives this group records. Such a group has no members, and is not expected to make progress.
    pub fn redriven_queue(&self) -> Option<&str> {
        let suffix = if self.kind == Kind::Share { RECORD_SUFFIX } else { JOURNAL_SUFFIX };
        self.described.group_id.strip_suffix(suffix).filter(|_| self.described.members.is_empty())
    }

    /// The type to show. A classic group whose members are not consumers has its protocol type, such as `connect`.
    pub fn type_name(&self) -> &str {
        match self.described.protocol_type.as_str() {
            protocol if self.kind == Kind::Consumer && !protocol.is_empty() => protocol,
            _ => self.kind.name(),
        }
    }

    /// The partitions that are assigned to a member, have offsets, or belong to a topic that the group reads.
    pub fn partitions(&self) -> BTreeSet<&TopicPartition> {
        let assigned = self.described.members.iter().flat_map(|member| &member.assignment);
        assigned.chain(self.committed.keys()).chain(self.unfinished.keys()).chain(&self.coverage.uncommitted).collect()
    }

    /// Whether this is a group of Kafka's console consumer that may never commit an offset for the partition.
    pub fn may_ignore(&self, at: &TopicPartition) -> bool {
        self.described.group_id.starts_with(CONSOLE_CONSUMER_PREFIX) && !self.committed.contains_key(at)
    }

    /// Whether the consumers have committed nothing at all. They may keep their positions elsewhere, or need none.
    pub fn has_never_committed(&self) -> bool {
        self.kind != Kind::Share && self.committed.is_empty()
    }

    /// The topics whose partitions all count for the lag. A stable group's offsets may be from an earlier subscription.
    /// Consumers that assign their own partitions leave the protocol type empty, and need not read a whole topic.
    pub(crate) fn topics(&self) -> BTreeSet<&str> {
        let GroupDescription { members, state, protocol_type, last_subscription, .. } = &self.described;
        let assigned = members.iter().flat_map(|member| &member.assignment);
        let committed = self.committed.keys().filter(|_| state != "Stable" && !protocol_type.is_empty());
        assigned.chain(committed).map(|at| &*at.topic).chain(last_subscription.iter().map(String::as_str)).collect()
    }

    /// `inputs` are the topics of a streams group's topology.
    async fn find_uncommitted(&self, client: &Client, inputs: &[String]) -> Result<Coverage, ClientError> {
        let mut topics = self.topics();
        topics.extend(inputs.iter().map(String::as_str));
        let mut coverage = Coverage { has_hidden_topics: self.described.has_hidden_topics, ..Coverage::default() };
        if topics.is_empty() || self.kind == Kind::Share || self.redriven_queue().is_some() {
            return Ok(coverage);
        }
        for (topic, metadata) in client.describe_topics(Some(&Vec::from_iter(topics))).await?.topics {
            coverage.has_hidden_topics |= metadata.error == ErrorCode::TopicAuthorizationFailed;
            let all = metadata.partitions.iter().map(|it| TopicPartition { topic: topic.clone(), partition: it.index });
            coverage.uncommitted.extend(all.filter(|at| !self.committed.contains_key(at)));
        }
        Ok(coverage)
    }
}

impl Kind {
    pub fn of(listed: &GroupListing) -> Kind {
        match listed.group_type.to_lowercase().as_str() {
            "share" => Kind::Share,
            "streams" => Kind::Streams,
            _ => Kind::Consumer,
        }
    }

    /// A nonexistent group is reported as a consumer group.
    pub async fn look_up(client: &Client, name: &str) -> Result<Kind, ClientError> {
        Ok(client.group_listing(name).await?.as_ref().map_or(Kind::Consumer, Kind::of))
    }

    /// Sets the offsets of a group of this kind. The group must have no members.
    pub async fn alter_offsets(self, client: &Client, name: &str, offsets: &Offsets) -> Result<(), ClientError> {
        match self {
            Kind::Share => client.alter_share_offsets(name, offsets).await,
            Kind::Consumer | Kind::Streams => client.alter_offsets(name, offsets).await,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Kind::Consumer => "consumer",
            Kind::Share => "share",
            Kind::Streams => "streams",
        }
    }
}

/// Fetches a group's description and offsets from its coordinator.
///
/// # Errors
/// The coordinator does not respond, or rejects the request.
pub async fn ask(client: Client, name: String, kind: Kind) -> Result<Group, ClientError> {
    let mut waiting = BTreeMap::new();
    let mut jobs = BTreeMap::new();
    let mut inputs = Vec::new();
    let (described, committed, unfinished) = match kind {
        Kind::Consumer => {
            let (described, committed) =
                tokio::try_join!(client.describe_group(&name), client.committed_offsets(&name))?;
            (described, committed, BTreeMap::new())
        }
        Kind::Streams => {
            let (described, committed) =
                tokio::try_join!(client.describe_streams_group(&name), client.committed_offsets(&name))?;
            for part in &described.subtopologies {
                inputs.extend(part.source_topics.iter().chain(&part.repartition_topics).cloned());
            }
            (of_streams(described), committed, BTreeMap::new())
        }
        Kind::Share => {
            let (described, offsets) =
                tokio::try_join!(client.describe_share_group(&name), client.share_offsets(&name))?;
            let start = |(at, offset): (&TopicPartition, &crate::ShareOffset)| {
                Some((at.clone(), CommittedOffset { offset: offset.start?, leader_epoch: offset.leader_epoch }))
            };
            let committed: BTreeMap<_, _> = offsets.iter().filter_map(start).collect();
            waiting.extend(offsets.iter().filter(|(_, it)| it.may_wait).map(|(at, it)| (at.clone(), it.waiting)));
            jobs.extend(offsets.iter().filter_map(|(at, it)| Some((at.clone(), it.jobs?))));
            let count = |offset: crate::ShareOffset| offset.jobs.map(|jobs| jobs.unfinished).or(offset.lag);
            let unfinished: BTreeMap<_, _> =
                offsets.into_iter().filter_map(|(at, offset)| Some((at, count(offset)?))).collect();
            (described.group, committed, unfinished)
        }
    };
    let group = Group { kind, described, committed, unfinished, waiting, jobs, coverage: Coverage::default() };
    Ok(Group { coverage: group.find_uncommitted(&client, &inputs).await?, ..group })
}

/// Describes groups concurrently, and returns them sorted by name. Groups that cannot be described, for example
/// after a deletion or during a coordinator change, are omitted.
pub async fn ask_all(client: &Client, listed: &[GroupListing]) -> Vec<Group> {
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
            Some(Ok(Err(error))) => tracing::debug!("cannot describe a group: {error}"),
            Some(Err(error)) => tracing::warn!("the task for describing a group failed: {error}"),
        }
    }
}

/// Presents a streams group as a consumer group, in which each member reads the partitions of its active tasks.
fn of_streams(group: StreamsGroupDescription) -> GroupDescription {
    let partitions = |member: &StreamsMember| {
        let mut read = Vec::new();
        for (id, partitions) in &member.tasks.active {
            let Some(part) = group.subtopologies.iter().find(|part| part.id == *id) else { continue };
            for topic in part.source_topics.iter().chain(&part.repartition_topics) {
                read.extend(
                    partitions.iter().map(|at| TopicPartition { topic: topic.as_str().into(), partition: *at }),
                );
            }
        }
        read
    };
    let members = group.members.iter().map(|member| GroupMember {
        member_id: member.member_id.clone(),
        instance_id: None,
        client_id: member.client_id.clone(),
        host: String::new(),
        assignment: partitions(member),
    });
    GroupDescription {
        members: members.collect(),
        group_id: group.group_id,
        coordinator: group.coordinator,
        state: group.state,
        protocol_type: "streams".to_owned(),
        assignor: group.assignor.unwrap_or_default(),
        ..GroupDescription::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{StreamsSubtopology, StreamsTasks};

    #[test]
    fn a_group_of_connect_workers_is_not_shown_as_consumers() {
        for (protocol_type, expected) in [("connect", "connect"), ("consumer", "consumer"), ("", "consumer")] {
            let described = GroupDescription {
                group_id: "g".to_owned(),
                coordinator: 1,
                state: "Empty".to_owned(),
                protocol_type: protocol_type.to_owned(),
                ..GroupDescription::default()
            };
            let group = Group {
                kind: Kind::Consumer,
                described,
                committed: BTreeMap::new(),
                unfinished: BTreeMap::new(),
                waiting: BTreeMap::new(),
                jobs: BTreeMap::new(),
                coverage: Coverage::default(),
            };
            assert_eq!(group.type_name(), expected);
        }
    }

    #[test]
    fn a_streams_member_reads_the_topics_of_its_active_tasks() {
        let part = StreamsSubtopology {
            id: "0".to_owned(),
            source_topics: vec!["words".to_owned()],
            repartition_topics: vec!["by-key".to_owned()],
            changelog_topics: vec!["counts".to_owned()],
        };
        let tasks = StreamsTasks {
            active: vec![("0".to_owned(), vec![1]), ("gone".to_owned(), vec![2])],
            standby: vec![("0".to_owned(), vec![0])],
            warmup: Vec::new(),
        };
        let member = StreamsMember {
            member_id: "m".to_owned(),
            epoch: 1,
            client_id: "c".to_owned(),
            process_id: "p".to_owned(),
            is_classic: false,
            target: tasks.clone(),
            tasks,
        };
        let group = StreamsGroupDescription {
            group_id: "g".to_owned(),
            coordinator: 1,
            state: "Stable".to_owned(),
            epoch: 1,
            assignment_epoch: 1,
            assignor: None,
            topology_epoch: 0,
            subtopologies: vec![part],
            members: vec![member],
        };
        let read: Vec<String> = of_streams(group).members[0].assignment.iter().map(ToString::to_string).collect();
        assert_eq!(read, ["words-1", "by-key-1"]);
    }
}
