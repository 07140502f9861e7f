//! Transcript commands for share groups. `share-beat g member=a topics=t` joins group `g`. With a positive `epoch=` the
//! line sends a heartbeat, and with `epoch=-1` it leaves.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_coordinator::groups::{NewSharePartitions, Reply, Request, ShareChange, ShareTopicsChange};
use raftsman_protocol::Str;
use raftsman_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use raftsman_types::{ErrorCode, Uuid};

use super::consumer::id_of;
use super::script::Line;

pub fn request(line: &Line) -> Option<Request> {
    let group_id = line.subject.clone();
    Some(match line.verb.as_str() {
        "share-beat" => {
            let names = |names: Str| names.split(',').filter(|name| !name.is_empty()).map(Str::copy_from).collect();
            Request::ShareGroupHeartbeat(ShareGroupHeartbeatRequest {
                group_id,
                member_id: line.text("member").unwrap_or_default(),
                member_epoch: line.number("epoch", 0),
                rack_id: line.text("rack"),
                subscribed_topic_names: line.text("topics").map(names),
            })
        }
        "describe-sharers" => Request::DescribeShareGroup(group_id),
        "share-topics" => {
            let added = line.text("add").iter().map(|topic| id_of(topic)).collect();
            Request::ShareGroupTopics(group_id, ShareTopicsChange { added, removed: Vec::new() })
        }
        _ => return None,
    })
}

fn partitions(partitions: &BTreeMap<Uuid, BTreeSet<i32>>) -> String {
    let topic = |(topic, partitions): (&Uuid, &BTreeSet<i32>)| {
        let each: Vec<String> = partitions.iter().map(ToString::to_string).collect();
        format!("{}:{}", char::from(topic.0[0]), each.join("/"))
    };
    partitions.iter().map(topic).collect::<Vec<_>>().join(",")
}

pub fn show_call(asked: &NewSharePartitions) -> String {
    let each = asked.partitions.iter().map(|(topic, partition)| format!(" {}:{partition}", char::from(topic.0[0])));
    format!("initialize for {}{}", asked.group_id, each.collect::<String>())
}

pub fn show_change(group: &str, change: &ShareChange) -> String {
    let text = match change {
        ShareChange::Epoch(Some(value)) => format!("epoch {}", value.epoch),
        ShareChange::Epoch(None) => "epoch tombstone".to_owned(),
        ShareChange::AssignmentEpoch(Some(value)) => format!("assignment epoch {}", value.assignment_epoch),
        ShareChange::AssignmentEpoch(None) => "assignment epoch tombstone".to_owned(),
        ShareChange::Subscription(member, Some(value)) => {
            let names: Vec<&str> = value.subscribed_topic_names.iter().map(Str::as_str).collect();
            format!("member {member} topics={}", names.join(","))
        }
        ShareChange::Subscription(member, None) => format!("member {member} tombstone"),
        ShareChange::Target(member, Some(target)) => format!("target {member} [{}]", partitions(target)),
        ShareChange::Target(member, None) => format!("target {member} tombstone"),
        ShareChange::Current(member, Some(current)) => {
            format!("current {member} epoch={} [{}]", current.epoch, partitions(&current.partitions))
        }
        ShareChange::Current(member, None) => format!("current {member} tombstone"),
        ShareChange::Topics(Some(value)) => {
            let names: Vec<&str> = value.initialized_topics.iter().map(|topic| topic.topic_name.as_str()).collect();
            let new = value.initializing_topics.iter();
            let new = new.map(|topic| format!(" initializing {}:{:?}", topic.topic_name, topic.partitions));
            format!("topics {}{}", names.join(","), new.collect::<String>())
        }
        ShareChange::Topics(None) => "topics tombstone".to_owned(),
    };
    format!("share {group} {text}")
}

pub fn show_reply(reply: &Reply) -> Option<String> {
    Some(match reply {
        Reply::ShareGroupHeartbeat(beat) if beat.error_code != 0 => {
            format!("share-beat {}", ErrorCode::from_code(beat.error_code).name())
        }
        Reply::ShareGroupHeartbeat(beat) => {
            let given = beat.assignment.as_ref().map(|assignment| {
                let topics = assignment.topic_partitions.iter();
                let topics = topics.map(|topic| (topic.topic_id, topic.partitions.iter().copied().collect()));
                format!(" [{}]", partitions(&topics.collect()))
            });
            let member = beat.member_id.as_ref().map_or("-", Str::as_str);
            let is_short = beat.heartbeat_interval_ms > 0 && beat.heartbeat_interval_ms < 5_000;
            let interval = if is_short { format!(" interval={}", beat.heartbeat_interval_ms) } else { String::new() };
            format!("share-beat {member} epoch={}{interval}{}", beat.member_epoch, given.unwrap_or_default())
        }
        Reply::DescribeShareGroup(group) if group.error_code != 0 => {
            format!("describe {}", ErrorCode::from_code(group.error_code).name())
        }
        Reply::DescribeShareGroup(group) => {
            let members = group.members.iter().map(|member| format!(" {}@{}", member.member_id, member.member_epoch));
            let (state, epoch) = (&group.group_state, group.group_epoch);
            format!("describe {state} epoch={epoch} {}{}", group.assignor_name, members.collect::<String>())
        }
        Reply::ShareGroupTopics(Ok((is_empty, epoch, topics))) => {
            let topics = topics.iter().map(|(_, name, partitions)| format!(" {name}:{}", partitions.len()));
            format!("topics empty={is_empty} epoch={epoch}{}", topics.collect::<String>())
        }
        Reply::ShareGroupTopics(Err(error)) => format!("topics {error}"),
        _ => return None,
    })
}
