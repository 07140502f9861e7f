//! Scenarios in which groups, their members or their partitions grow.

use std::sync::Arc;

use bytes::Bytes;
use raftsman_client::Connection;
use raftsman_protocol::Str;
use raftsman_protocol::messages::delete_groups::DeleteGroupsRequest;
use raftsman_protocol::messages::describe_groups::DescribeGroupsRequest;
use raftsman_protocol::messages::heartbeat::HeartbeatRequest;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use raftsman_protocol::messages::leave_group::LeaveGroupRequest;
use raftsman_protocol::messages::list_groups::ListGroupsRequest;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};
use raftsman_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment};

use super::member::{Kind, Member};
use super::requests::{TIMEOUT_MS, new_topic};
use super::share::{self, ShareSession};
use super::trial::Needs::{Same, Tenfold};
use super::trial::{Needs, Trial};
use crate::report::Result;

const TOPIC: &str = "events";
const GROUP: &str = "large";
const KINDS: [Kind; 3] = [Kind::Consumer, Kind::Streams, Kind::Share];
/// The longest time between two assignments that a group may choose.
const RARELY_MS: u32 = 15_000;
const JOIN_GROUP: i16 = 5;
const OFFSET_COMMIT: i16 = 9;

/// A quarter of the groups is of each kind. Each has one member, and has stored its progress.
pub fn groups(size: usize) -> Result<Trial> {
    let trial = Trial::on_one_node()?;
    let topic_id = trial.create(new_topic(TOPIC, 1))?;
    trial.find_coordinators()?;
    let connection = trial.connect()?;
    let start = |kind: Kind, name: String| -> Result<Member> {
        let mut member = Member::new(kind, name, 0, TOPIC);
        member.settle(&trial)?;
        match kind {
            Kind::Share => ShareSession::new(member.group.clone(), 0, topic_id).open(&trial, 1)?.close(&trial)?,
            _ => drop(trial.ask(&commit(&member.group, &member.id, member.epoch, 1, 0), OFFSET_COMMIT)?),
        }
        Ok(member)
    };
    for number in 0..size.div_ceil(4) {
        KINDS.into_iter().try_for_each(|kind| start(kind, format!("{}-{number}", kind.name())).map(drop))?;
        let group = ClassicGroup::start(&trial, format!("classic-{number}"), vec![Arc::clone(&connection)])?;
        trial.ask(&commit(&group.id, &group.members[0], group.generation, 1, 0), OFFSET_COMMIT)?;
    }
    let delete = |group: Str| trial.ask(&DeleteGroupsRequest { groups_names: vec![group] }, 2);
    for kind in KINDS {
        let (name, mut member) = (kind.name(), start(kind, kind.name().to_owned())?);
        trial.repeat(&format!("a {name} group: heartbeat"), Same, |_| member.beat(&trial))?;
        trial.repeat(&format!("a {name} group: describe"), Same, |_| kind.describe(&trial, &member.group))?;
        trial.repeat(&format!("a {name} group: start, store progress, leave, delete"), Same, |run| {
            let mut member = start(kind, format!("new-{name}-{run}"))?;
            member.leave(&trial)?;
            delete(member.group)
        })?;
    }
    let group = ClassicGroup::start(&trial, "classic".to_owned(), vec![Arc::clone(&connection)])?;
    group.measure(&trial, "a classic group: ", Same)?;
    trial.repeat("a classic group: start, leave, delete", Same, |run| {
        let group = ClassicGroup::start(&trial, format!("new-classic-{run}"), vec![Arc::clone(&connection)])?;
        let (group_id, member_id) = (group.id.clone(), group.members[0].clone());
        trial.ask(&LeaveGroupRequest { group_id, member_id, ..Default::default() }, 2)?;
        delete(group.id)
    })?;
    trial.request("ListGroups", Tenfold, &ListGroupsRequest::default(), 4)?;
    trial.times(20, "create and delete a topic that no group reads", Same, |_| {
        trial.create(new_topic("other", 1))?;
        trial.delete("other")
    })?;
    trial.idle()?;
    Ok(trial)
}

/// One group with as many partitions as members.
pub fn members(kind: Kind, size: usize) -> Result<Trial> {
    let trial = Trial::on_one_node()?;
    trial.create(new_topic(TOPIC, size))?;
    trial.find_coordinators()?;
    let mut members: Vec<Member> = (0..size).map(|number| Member::new(kind, GROUP, number, TOPIC)).collect();
    trial.times(1, "all join, and the group settles", Tenfold, |_| start(&trial, kind, &mut members))?;
    trial.repeat("heartbeat", Same, |run| members[run % size].beat(&trial))?;
    trial.repeat("describe the group", Tenfold, |_| kind.describe(&trial, &GROUP.into()))?;
    let member = &mut members[size - 1];
    if kind != Kind::Share {
        offsets(&trial, "", &member.group, &member.id, member.epoch)?;
    }
    let mut leave_and_join = |_| {
        member.leave(&trial)?;
        member.beat(&trial)
    };
    trial.repeat("a member leaves and joins, each with an assignment", Tenfold, &mut leave_and_join)?;
    kind.assign_every(&trial, GROUP, RARELY_MS)?;
    trial.repeat("a member leaves and joins between two assignments", Same, &mut leave_and_join)?;
    Ok(trial)
}

/// One group of two members. A streams group has a task for each partition.
pub fn partitions(kind: Kind, size: usize) -> Result<Trial> {
    let trial = Trial::on_one_node()?;
    let topic_id = trial.create(new_topic(TOPIC, size))?;
    trial.find_coordinators()?;
    let mut members = [0, 1].map(|number| Member::new(kind, GROUP, number, TOPIC));
    start(&trial, kind, &mut members)?;
    trial.repeat("heartbeat", Same, |run| members[run % 2].beat(&trial))?;
    trial.repeat("describe the group", Tenfold, |_| kind.describe(&trial, &GROUP.into()))?;
    if kind == Kind::Share {
        share::partitions(&trial, GROUP, (TOPIC, topic_id), size)?;
    } else {
        let Member { group, id, epoch, .. } = &members[0];
        let all = |run| trial.ask(&commit(group, id, *epoch, size, run), OFFSET_COMMIT);
        trial.repeat("OffsetCommit, all partitions", Tenfold, all)?;
        offsets(&trial, "", group, id, *epoch)?;
    }
    trial.repeat("a member leaves and joins, and the group settles", Tenfold, |_| {
        members[1].leave(&trial)?;
        settle(&trial, &mut members)
    })?;
    Ok(trial)
}

pub fn classic_members(size: usize) -> Result<Trial> {
    let trial = Trial::on_one_node()?;
    trial.create(new_topic(TOPIC, 1))?;
    trial.find_coordinators()?;
    let connections = (0..size).map(|_| trial.connect()).collect::<Result<_>>()?;
    let mut group = ClassicGroup::start(&trial, GROUP.to_owned(), connections)?;
    group.measure(&trial, "", Tenfold)?;
    trial.repeat("a rebalance: all join and sync", Tenfold, |_| group.rebalance(&trial))?;
    Ok(trial)
}

/// All members join and share one assignment. Afterwards each change has its own.
fn start(trial: &Trial, kind: Kind, members: &mut [Member]) -> Result {
    kind.assign_every(trial, GROUP, RARELY_MS)?;
    members.iter_mut().try_for_each(|member| member.beat(trial).map(drop))?;
    kind.assign_every(trial, GROUP, 0)?;
    settle(trial, members)
}

fn settle(trial: &Trial, members: &mut [Member]) -> Result {
    while members.iter_mut().try_fold(false, |had_news, member| member.settle(trial).map(|news| news || had_news))? {}
    Ok(())
}

/// Commits an offset for each of the topic's first partitions.
fn commit(group: &Str, member: &Str, epoch: i32, partitions: usize, offset: usize) -> OffsetCommitRequest {
    let committed_offset = offset as i64;
    let one =
        |partition_index| OffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() };
    let partitions = (0..partitions as i32).map(one).collect();
    OffsetCommitRequest {
        group_id: group.clone(),
        member_id: member.clone(),
        generation_id_or_member_epoch: epoch,
        topics: vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }],
        ..Default::default()
    }
}

fn offsets(trial: &Trial, prefix: &str, group: &Str, member: &Str, epoch: i32) -> Result {
    let commit_one = |run| trial.ask(&commit(group, member, epoch, 1, run), OFFSET_COMMIT);
    trial.repeat(&format!("{prefix}OffsetCommit, one partition"), Same, commit_one)?;
    let topics = Some(vec![OffsetFetchRequestTopic { name: TOPIC.into(), partition_indexes: vec![0] }]);
    let request = OffsetFetchRequest { group_id: group.clone(), topics, require_stable: true, ..Default::default() };
    trial.request(&format!("{prefix}OffsetFetch, one partition"), Same, &request, 7)
}

/// A group with a member on each connection.
struct ClassicGroup {
    id: Str,
    connections: Vec<Arc<Connection>>,
    members: Vec<Str>,
    generation: i32,
}

impl ClassicGroup {
    fn start(trial: &Trial, id: String, connections: Vec<Arc<Connection>>) -> Result<ClassicGroup> {
        let mut group = ClassicGroup { id: id.into(), connections, members: Vec::new(), generation: 0 };
        // The first rebalance waits for all members that were given an id.
        let ids = trial.ask_all(group.connections.iter().map(|_| group.join(Str::default())), JOIN_GROUP)?;
        group.members = ids.into_iter().map(|response| response.member_id).collect();
        group.rebalance(trial)?;
        Ok(group)
    }

    /// Its metadata is new in each generation, so the join starts a rebalance.
    fn join(&self, member_id: Str) -> JoinGroupRequest {
        let metadata = Bytes::from(self.generation.to_string());
        JoinGroupRequest {
            group_id: self.id.clone(),
            member_id,
            session_timeout_ms: 900_000,
            rebalance_timeout_ms: TIMEOUT_MS,
            protocol_type: "bench".into(),
            protocols: vec![JoinGroupRequestProtocol { name: "any".into(), metadata }],
            ..Default::default()
        }
    }

    fn rebalance(&mut self, trial: &Trial) -> Result {
        let each = self.connections.iter().zip(&self.members);
        let joins: Vec<_> =
            each.map(|(connection, id)| trial.send(connection, self.join(id.clone()), JOIN_GROUP)).collect();
        let mut syncs = Vec::new();
        for (connection, join) in self.connections.iter().zip(joins) {
            let joined = trial.receive(join)?;
            self.generation = joined.generation_id;
            let share = |member_id| SyncGroupRequestAssignment { member_id, assignment: Bytes::from_static(b"all") };
            let sync = SyncGroupRequest {
                group_id: self.id.clone(),
                generation_id: joined.generation_id,
                member_id: joined.member_id,
                assignments: joined.members.into_iter().map(|member| share(member.member_id)).collect(),
                ..Default::default()
            };
            syncs.push(trial.send(connection, sync, 3));
        }
        syncs.into_iter().try_for_each(|sync| trial.receive(sync).map(drop))
    }

    fn measure(&self, trial: &Trial, prefix: &str, describing: Needs) -> Result {
        let (group_id, member_id) = (self.id.clone(), self.members[self.members.len() - 1].clone());
        let heartbeat =
            HeartbeatRequest { group_id, member_id, generation_id: self.generation, group_instance_id: None };
        trial.request(&format!("{prefix}heartbeat"), Same, &heartbeat, 4)?;
        let describe = DescribeGroupsRequest { groups: vec![self.id.clone()], ..Default::default() };
        trial.request(&format!("{prefix}describe"), describing, &describe, 5)?;
        offsets(trial, prefix, &self.id, &heartbeat.member_id, self.generation)
    }
}
