//! Transcript commands for consumer groups (KIP-848). `beat g member=a topics=t` joins group `g`,
//! `beat g member=a epoch=1 owned=t:0` sends a heartbeat, and `beat g member=a epoch=-1` leaves. `topic t partitions=3`
//! creates a topic or adds partitions, and its option `on=1,2,1` names the broker of each partition.

use std::sync::Arc;

use raftsman_coordinator::groups::{Change, Request, Subscriber};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_metadata::{
    Authorizer, BrokerRegistration, BrokerState, ConfigResource, MetadataImage, MetadataRecord, PartitionImage,
    TopicImage,
};
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_describe::{Assignment, DescribedGroup};
use raftsman_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use raftsman_types::{BrokerEpoch, BrokerId, Caller, ErrorCode, IncarnationId, Principal, TopicId, Uuid, WallTime};

use super::script::Line;

/// Returns the test id of a topic: the first byte of its name, repeated.
pub fn id_of(topic: &str) -> Uuid {
    Uuid([topic.as_bytes()[0]; 16])
}

/// The inverse of [`id_of`]: returns the first character of the topic's name.
fn name_of(id: &Uuid) -> char {
    char::from(id.0[0])
}

/// Applies a line that changes the metadata to a copy of `image`. Returns `None` for any other line.
pub fn change(image: &MetadataImage, line: &Line) -> Option<MetadataImage> {
    let mut image = image.clone();
    let name: Arc<str> = line.subject.as_str().into();
    match line.verb.as_str() {
        "topic" => {
            let brokers = line.text("on").unwrap_or_default();
            let mut brokers = brokers.split(',').filter_map(|id| id.parse().ok()).map(BrokerId);
            let mut partition =
                || PartitionImage { replicas: Vec::from_iter(brokers.next()), ..PartitionImage::default() };
            let partitions = (0..line.number("partitions", 1)).map(|index| (index, Arc::new(partition())));
            // The option `id=` gives a recreated topic a different topic id.
            let id = TopicId(id_of(line.text("id").as_deref().unwrap_or(&name)));
            let topic = TopicImage { id, name: Arc::clone(&name), partitions: partitions.collect() };
            image.topics.insert(id, Arc::new(topic));
            image.topic_ids.insert(name, id);
        }
        "broker" => {
            let broker = broker(BrokerId(name.parse().ok()?), &line.text("rack")?);
            image.brokers.insert(broker.id, Arc::new(broker));
        }
        "no-topic" => {
            image.topics.remove(&TopicId(id_of(&name)));
            image.topic_ids.remove(&name);
        }
        // Deletes a topic so that it can be undeleted.
        "delete-topic" => {
            let topic_id = *image.topic_ids.get(&name)?;
            let deleted_at = WallTime(image.deleted_topics.len() as i64);
            image.replay_record(&MetadataRecord::KeepTopic { topic_id, deleted_at, expires_at: deleted_at });
            image.topics.remove(&topic_id);
            image.topic_ids.remove(&name);
        }
        "undelete-topic" => {
            let id = TopicId(id_of(&line.text("id")?));
            let partitions = image.deleted_topics.remove(&id)?.topic.partitions.clone();
            image.undeleted.insert(id, partitions.len() as i32);
            image.topics.insert(id, Arc::new(TopicImage { id, name: Arc::clone(&name), partitions }));
            image.topic_ids.insert(name, id);
        }
        "expire-topic" => drop(image.deleted_topics.remove(&TopicId(id_of(&name)))),
        "level" => drop(image.features.insert(RAFTSMAN_METADATA_VERSION.into(), name.parse().ok()?)),
        "group-config" => {
            let (key, value) = (line.text("key")?.as_str().into(), line.text("value")?.as_str().into());
            let resource = ConfigResource::group(name);
            image.replay_record(&MetadataRecord::SetConfig { resource, key, value: Some(value) });
        }
        "brokers-config" => {
            let (key, value) = (line.text("key")?.as_str().into(), line.text("value")?.as_str().into());
            image.replay_record(&MetadataRecord::SetConfig {
                resource: ConfigResource::cluster(),
                key,
                value: Some(value),
            });
        }
        _ => return None,
    }
    Some(image)
}

fn broker(id: BrokerId, rack: &str) -> BrokerRegistration {
    BrokerRegistration {
        id,
        rack: Some(rack.into()),
        broker_epoch: BrokerEpoch::NONE,
        incarnation: IncarnationId::ZERO,
        listeners: Vec::new(),
        inter_broker_listener: "".into(),
        directories: Vec::new(),
        offline_directories: Vec::new(),
        state: BrokerState::Fenced,
        features: Vec::new(),
        boot_id: "".into(),
        log_durability: Default::default(),
        is_cordoned: false,
    }
}

/// Parses a `beat` line as a ConsumerGroupHeartbeat. A join (epoch 0) gets defaults for the rebalance timeout and the
/// owned partitions. Other heartbeats have only the fields that the line sets.
pub fn heartbeat(line: &Line) -> Request {
    let epoch = line.number("epoch", 0);
    let list = |key: &str| {
        line.text(key).map(|names| names.split(',').filter(|n| !n.is_empty()).map(Str::copy_from).collect())
    };
    let owned = line.text("owned").map(|_| {
        let topics = line.pairs("owned").into_iter().filter(|(topic, _)| topic != "-");
        let topic = |(topic, indexes): (Str, Str)| TopicPartitions {
            topic_id: id_of(&topic),
            partitions: indexes.split('/').map(|index| index.parse().expect("a partition")).collect(),
        };
        topics.map(topic).collect()
    });
    let request = ConsumerGroupHeartbeatRequest {
        group_id: line.subject.clone(),
        member_id: line.text("member").unwrap_or_default(),
        member_epoch: epoch,
        instance_id: line.text("instance"),
        rack_id: line.text("rack"),
        rebalance_timeout_ms: line.number("rebalance", if epoch == 0 { 60_000 } else { -1 }),
        subscribed_topic_names: list("topics"),
        subscribed_topic_regex: line.text("regex"),
        server_assignor: line.text("assignor"),
        topic_partitions: owned.or((epoch == 0).then(Vec::new)),
    };
    Request::ConsumerGroupHeartbeat(
        request,
        Subscriber { caller: Caller::of(Principal::anonymous()), authorizer: Authorizer::NONE },
    )
}

pub fn show_change(group: &str, change: &Change) -> String {
    let held = |held: &std::collections::BTreeMap<Uuid, std::collections::BTreeMap<i32, i32>>| {
        let topic = |(topic, partitions): (&Uuid, &std::collections::BTreeMap<i32, i32>)| {
            let each: Vec<String> = partitions.iter().map(|(index, since)| format!("{index}@{since}")).collect();
            format!("{}:{}", name_of(topic), each.join("/"))
        };
        held.iter().map(topic).collect::<Vec<_>>().join(",")
    };
    let text = match change {
        Change::Epoch(Some(value)) => format!("epoch {}", value.epoch),
        Change::Epoch(None) => "epoch tombstone".to_owned(),
        Change::PartitionMetadata { is_there } => format!("partition metadata {is_there}"),
        Change::AssignmentEpoch(Some(value)) => format!("assignment epoch {}", value.assignment_epoch),
        Change::AssignmentEpoch(None) => "assignment epoch tombstone".to_owned(),
        Change::Subscription(member, Some(value)) => {
            let protocol = if value.classic_member_metadata.is_some() { " classic" } else { "" };
            let names: Vec<&str> = value.subscribed_topic_names.iter().map(Str::as_str).collect();
            let pattern = value.subscribed_topic_regex.as_ref().map(|regex| format!(" regex={regex}"));
            format!("member {member}{protocol} topics={}{}", names.join(","), pattern.unwrap_or_default())
        }
        Change::Subscription(member, None) => format!("member {member} tombstone"),
        Change::Target(member, Some(target)) => {
            let topic = |(topic, partitions): (&Uuid, &std::collections::BTreeSet<i32>)| {
                let each: Vec<String> = partitions.iter().map(ToString::to_string).collect();
                format!("{}:{}", name_of(topic), each.join("/"))
            };
            format!("target {member} [{}]", target.iter().map(topic).collect::<Vec<_>>().join(","))
        }
        Change::Target(member, None) => format!("target {member} tombstone"),
        Change::Current(member, Some(current)) => {
            let revoking = if current.revoking.is_empty() {
                String::new()
            } else {
                format!(" gives up {}", held(&current.revoking))
            };
            let state = format!("{:?}", current.state);
            format!("current {member} epoch={} {state} [{}]{revoking}", current.epoch, held(&current.assigned))
        }
        Change::Current(member, None) => format!("current {member} tombstone"),
        Change::Pattern(pattern, Some(value)) => {
            let names: Vec<&str> = value.topics.iter().map(Str::as_str).collect();
            format!("pattern {pattern} matches {}", names.join(","))
        }
        Change::Pattern(pattern, None) => format!("pattern {pattern} tombstone"),
    };
    format!("consumer {group} {text}")
}

pub fn show_beat(reply: &ConsumerGroupHeartbeatResponse) -> String {
    if reply.error_code != 0 {
        return format!("beat {}", ErrorCode::from_code(reply.error_code).name());
    }
    let topic = |topic: &TopicPartitions| {
        let each: Vec<String> = topic.partitions.iter().map(ToString::to_string).collect();
        format!("{}:{}", name_of(&topic.topic_id), each.join("/"))
    };
    let given = reply.assignment.as_ref().map(|assignment| {
        format!(" [{}]", assignment.topic_partitions.iter().map(topic).collect::<Vec<_>>().join(","))
    });
    let member = reply.member_id.as_ref().map_or("-", Str::as_str);
    let (epoch, interval) = (reply.member_epoch, reply.heartbeat_interval_ms);
    format!("beat {member} epoch={epoch} interval={interval}{}", given.unwrap_or_default())
}

pub fn show_description(group: &DescribedGroup) -> String {
    if group.error_code != 0 {
        return format!("describe {}", ErrorCode::from_code(group.error_code).name());
    }
    let shown = |assignment: &Assignment| {
        let topics = assignment.topic_partitions.iter().map(|topic| {
            let each: Vec<String> = topic.partitions.iter().map(ToString::to_string).collect();
            format!("{}:{}", topic.topic_name, each.join("/"))
        });
        topics.collect::<Vec<_>>().join(",")
    };
    let members = group.members.iter().map(|member| {
        let protocol = if member.member_type == 0 { " classic" } else { "" };
        let (has, target) = (shown(&member.assignment), shown(&member.target_assignment));
        format!(" {}{protocol}@{}[{has}]->[{target}]", member.member_id, member.member_epoch)
    });
    format!(
        "describe {} epoch={}/{} {}{}",
        group.group_state,
        group.assignment_epoch,
        group.group_epoch,
        group.assignor_name,
        members.collect::<String>()
    )
}
