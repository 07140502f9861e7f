//! Transcript commands for streams groups. `thread g member=a reads=in` joins group `g`,
//! `thread g member=a epoch=2 owns=0_0` sends a heartbeat, and `thread g member=a epoch=-1` leaves. `counts=in` selects
//! a stateful topology: subtopology 0 repartitions topic `in` into `r`, and subtopology 1 reads `r` and has the
//! changelog `l`. For task `1_0`, `states=1_0:7` reports state up to offset 7, `ends=1_0:9` reports the changelog end
//! offset, and `warms=1_0` reports the task as a warm-up task.

use std::collections::BTreeMap;

use raftsman_coordinator::groups::{Reply, Request, Role, StreamsChange, Subscriber, Task, TopicsToCreate};
use raftsman_metadata::Authorizer;
use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_describe::{Assignment, DescribedGroup};
use raftsman_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};
use raftsman_types::{Caller, ErrorCode, Principal};

use super::script::Line;

pub fn request(line: &Line) -> Option<Request> {
    match line.verb.as_str() {
        "thread" => {
            let creator = Subscriber { caller: Caller::of(Principal::User("me".into())), authorizer: Authorizer::NONE };
            Some(Request::StreamsGroupHeartbeat(heartbeat(line), creator))
        }
        "describe-streams" => Some(Request::DescribeStreamsGroup(line.subject.clone())),
        _ => None,
    }
}

/// Parses a `thread` line as a StreamsGroupHeartbeat. A join (epoch 0) gets defaults for all required fields. Other
/// heartbeats have only the fields that the line sets.
fn heartbeat(line: &Line) -> StreamsGroupHeartbeatRequest {
    let epoch = line.number("epoch", 0);
    let joins = epoch == 0;
    let owned = line.text("owns").map(|tasks| tasks.split(',').filter_map(task).collect::<Vec<TaskIds>>());
    let none = || owned.is_some().then(Vec::new).or(joins.then(Vec::new));
    StreamsGroupHeartbeatRequest {
        group_id: line.subject.clone(),
        member_id: line.text("member").unwrap_or_default(),
        member_epoch: epoch,
        instance_id: line.text("instance"),
        rebalance_timeout_ms: if joins { 60_000 } else { -1 },
        topology: joins.then(|| topology(line)),
        standby_tasks: none(),
        warmup_tasks: line.text("warms").map(|tasks| tasks.split(',').filter_map(task).collect()).or(none()),
        active_tasks: owned.clone().or(joins.then(Vec::new)),
        process_id: joins.then(|| line.text("process").or(line.text("member")).unwrap_or_default()),
        shutdown_application: line.text("shutdown").is_some(),
        task_offsets: line.text("states").map(|_| line.pairs("states").iter().filter_map(state).collect()),
        task_end_offsets: line.text("ends").map(|_| line.pairs("ends").iter().filter_map(state).collect()),
        ..StreamsGroupHeartbeatRequest::default()
    }
}

/// Parses a Kafka Streams task id: `1_0` is partition 0 of subtopology 1.
fn task(name: &str) -> Option<TaskIds> {
    let (subtopology, partition) = name.split_once('_')?;
    Some(TaskIds {
        subtopology_id: Str::copy_from(subtopology),
        partitions: vec![partition.parse().expect("a partition")],
    })
}

fn state((name, offset): &(Str, Str)) -> Option<TaskOffset> {
    let TaskIds { subtopology_id, partitions } = task(name)?;
    Some(TaskOffset { subtopology_id, partition: partitions[0], offset: offset.parse().expect("an offset") })
}

fn topology(line: &Line) -> Topology {
    let topic = |name: &'static str| TopicInfo { name: name.into(), ..TopicInfo::default() };
    let of = |id: &'static str| Subtopology { subtopology_id: id.into(), ..Subtopology::default() };
    let subtopologies = match line.text("counts") {
        Some(input) => vec![
            Subtopology { source_topics: vec![input], repartition_sink_topics: vec!["r".into()], ..of("0") },
            Subtopology {
                repartition_source_topics: vec![topic("r")],
                state_changelog_topics: vec![topic("l")],
                ..of("1")
            },
        ],
        None => {
            let source_topics =
                line.text("reads").iter().flat_map(|names| names.split(',')).map(Str::copy_from).collect();
            vec![Subtopology { source_topics, ..of("0") }]
        }
    };
    Topology { epoch: line.number("topology", 0), subtopologies }
}

pub fn show_call(asked: &TopicsToCreate) -> String {
    let topics = asked.topics.iter().map(|topic| format!(" {}={}", topic.name, topic.num_partitions));
    format!("create for {}{}", asked.group_id, topics.collect::<String>())
}

fn named<'a>(tasks: impl Iterator<Item = &'a Task>) -> String {
    let name = |task: &Task| {
        let role = match task.role {
            Role::Active => "",
            Role::Standby => "s",
            Role::Warmup => "w",
        };
        format!("{}_{}{role}", task.subtopology, task.partition)
    };
    tasks.map(name).collect::<Vec<_>>().join(",")
}

pub fn show_change(group: &str, change: &StreamsChange) -> String {
    let held = |held: &BTreeMap<Task, i32>| named(held.keys());
    let text = match change {
        StreamsChange::Epoch(Some(value)) if value.validated_topology_epoch < 0 => {
            format!("epoch {} not ready", value.epoch)
        }
        StreamsChange::Epoch(Some(value)) => format!("epoch {}", value.epoch),
        StreamsChange::Epoch(None) => "epoch tombstone".to_owned(),
        StreamsChange::Topology(Some(value)) => format!("topology {}", value.epoch),
        StreamsChange::Topology(None) => "topology tombstone".to_owned(),
        StreamsChange::AssignmentEpoch(Some(value)) => format!("assignment epoch {}", value.assignment_epoch),
        StreamsChange::AssignmentEpoch(None) => "assignment epoch tombstone".to_owned(),
        StreamsChange::Member(member, Some(value)) => format!("member {member} of {}", value.process_id),
        StreamsChange::Member(member, None) => format!("member {member} tombstone"),
        StreamsChange::Target(member, Some(target)) => format!("target {member} [{}]", named(target.iter())),
        StreamsChange::Target(member, None) => format!("target {member} tombstone"),
        StreamsChange::Current(member, Some(current)) => {
            let revoking = held(&current.revoking);
            let revoking = if revoking.is_empty() { revoking } else { format!(" gives up {revoking}") };
            format!(
                "current {member} epoch={} {:?} [{}]{revoking}",
                current.epoch,
                current.state,
                held(&current.assigned)
            )
        }
        StreamsChange::Current(member, None) => format!("current {member} tombstone"),
    };
    format!("streams {group} {text}")
}

pub fn show_reply(reply: &Reply) -> Option<String> {
    match reply {
        Reply::StreamsGroupHeartbeat(beat) => Some(show_beat(beat)),
        Reply::DescribeStreamsGroup(group) => Some(show_description(group)),
        _ => None,
    }
}

fn ids(lists: [&[TaskIds]; 3]) -> String {
    let task = |(list, role): (&[TaskIds], &str)| {
        let each = |ids: &TaskIds| {
            let each = ids.partitions.iter().map(|partition| format!("{}_{partition}{role}", ids.subtopology_id));
            each.collect::<Vec<_>>()
        };
        list.iter().flat_map(each).collect::<Vec<_>>()
    };
    lists.into_iter().zip(["", "s", "w"]).flat_map(task).collect::<Vec<_>>().join(",")
}

fn show_beat(beat: &StreamsGroupHeartbeatResponse) -> String {
    if beat.error_code != 0 {
        return format!("thread {}", ErrorCode::from_code(beat.error_code).name());
    }
    let given = beat.active_tasks.as_ref().zip(beat.standby_tasks.as_ref());
    let warmup = beat.warmup_tasks.as_deref().unwrap_or_default();
    let given = given.map(|(active, standby)| format!(" [{}]", ids([active, standby, warmup]))).unwrap_or_default();
    let status =
        beat.status.iter().flatten().map(|status| format!(" ({} {})", status.status_code, status.status_detail));
    let (member, epoch, interval) = (&beat.member_id, beat.member_epoch, beat.heartbeat_interval_ms);
    format!("thread {member} epoch={epoch} interval={interval}{given}{}", status.collect::<String>())
}

fn show_description(group: &DescribedGroup) -> String {
    if group.error_code != 0 {
        return format!("describe {}", ErrorCode::from_code(group.error_code).name());
    }
    assert_eq!(group.assignor_name.as_deref(), Some("sticky"));
    let count = |assignment: &Assignment| assignment.active_tasks.iter().map(|ids| ids.partitions.len()).sum::<usize>();
    let members = group.members.iter().map(|member| {
        let (has, gets) = (count(&member.assignment), count(&member.target_assignment));
        format!(" {}@{} has {has} of {gets}", member.member_id, member.member_epoch)
    });
    let epochs = format!("{}/{}", group.assignment_epoch, group.group_epoch);
    format!("describe {} epoch={epochs}{}", group.group_state, members.collect::<String>())
}
