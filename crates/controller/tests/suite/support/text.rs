//! Formats metadata records and replies as short lines of text, for transcripts and assertions.

use std::fmt::Write;

use raftsman_controller::decide::{KafkaResponse, Reply};
use raftsman_metadata::{MetadataImage, MetadataRecord, PartitionChange, PartitionImage};
use raftsman_protocol::messages::alter_partition_reassignments::ReassignablePartitionResponse;
use raftsman_types::{BrokerId, ErrorCode, TopicId};

fn topic_name(image: &MetadataImage, topic_id: TopicId) -> String {
    image.topic(topic_id).map_or_else(|| "?".to_owned(), |topic| topic.name.to_string())
}

fn broker(id: Option<BrokerId>) -> String {
    id.map_or_else(|| "nobody".to_owned(), |id| id.to_string())
}

pub fn state(partition: &PartitionImage) -> String {
    let PartitionImage { replicas, isr, elr, leader, leader_epoch, partition_epoch, .. } = partition;
    let mut line = format!(
        "replicas {replicas:?} isr {isr:?} elr {elr:?} leader {} epoch {leader_epoch} partition-epoch {partition_epoch} {:?} {:?}",
        broker(*leader),
        partition.durability,
        partition.recovery_state,
    );
    if let Some(last) = partition.last_known_leader {
        let _ = write!(line, " last-known {last}");
    }
    line
}

fn change(change: &PartitionChange) -> String {
    let mut line = String::new();
    if let Some(leader) = &change.leader {
        let _ = write!(line, " leader={}", broker(*leader));
    }
    if change.bump_leader_epoch {
        line.push_str(" epoch+1");
    }
    if let Some(isr) = &change.isr {
        let _ = write!(line, " isr={isr:?}");
    }
    if let Some(elr) = &change.elr {
        let _ = write!(line, " elr={elr:?}");
    }
    if let Some(last) = &change.last_known_leader {
        let _ = write!(line, " last-known={}", broker(*last));
    }
    if let Some(replicas) = &change.replicas {
        let _ = write!(line, " replicas={replicas:?}");
    }
    if let Some(adding) = &change.adding_replicas {
        let _ = write!(line, " adding={adding:?}");
    }
    if let Some(removing) = &change.removing_replicas {
        let _ = write!(line, " removing={removing:?}");
    }
    if change.directories.is_some() {
        line.push_str(" directories");
    }
    if let Some(recovery) = &change.recovery_state {
        let _ = write!(line, " {recovery:?}");
    }
    if let Some(durability) = &change.durability {
        let _ = write!(line, " {durability:?}");
    }
    line
}

/// Formats a record as one line. `image` is the metadata after the record was applied.
pub fn record(image: &MetadataImage, record: &MetadataRecord) -> String {
    match record {
        MetadataRecord::RegisterBroker(b) if !b.offline_directories.is_empty() => {
            let failed = b.offline_directories.len();
            format!("RegisterBroker {} epoch {} {:?} failed={failed}", b.id, b.broker_epoch, b.state)
        }
        MetadataRecord::RegisterBroker(b) => format!("RegisterBroker {} epoch {} {:?}", b.id, b.broker_epoch, b.state),
        MetadataRecord::SetGenerations { broker, generations } => {
            format!("SetGenerations {broker} {:?}", Vec::from_iter(generations.values()))
        }
        MetadataRecord::SetDemotion { broker, demotion } => format!("SetDemotion {broker} {demotion:?}"),
        MetadataRecord::SetNodeLimits { node, limits } => format!("SetNodeLimits {node} {limits:?}"),
        MetadataRecord::SetMaintenance { node, is_on } => format!("SetMaintenance {node} {is_on}"),
        MetadataRecord::SetBrokenLinks(links) => format!("SetBrokenLinks {links:?}"),
        MetadataRecord::UnregisterBroker { broker, .. } => format!("UnregisterBroker {broker}"),
        MetadataRecord::FenceBroker { broker, .. } => format!("FenceBroker {broker}"),
        MetadataRecord::UnfenceBroker { broker, .. } => format!("UnfenceBroker {broker}"),
        MetadataRecord::StartControlledShutdown { broker, .. } => format!("StartControlledShutdown {broker}"),
        MetadataRecord::CreateTopic { name, .. } => format!("CreateTopic {name}"),
        MetadataRecord::DeleteTopic { .. } => "DeleteTopic".to_owned(),
        MetadataRecord::KeepTopic { deleted_at, expires_at, .. } => {
            format!("KeepTopic for {} ms", expires_at.0 - deleted_at.0)
        }
        MetadataRecord::DropHolder { at, broker } => format!("DropHolder {broker} of partition {}", at.partition),
        MetadataRecord::ForgetTopic { .. } => "ForgetTopic".to_owned(),
        MetadataRecord::MarkUndeleted { partitions, .. } => format!("MarkUndeleted {partitions} partitions"),
        MetadataRecord::SetAbandonedFolder { deleted_at, .. } => format!("SetAbandonedFolder {deleted_at:?}"),
        MetadataRecord::SetRemoteLog { at, log } => {
            let log =
                log.as_ref().map(|log| format!("version {} {:?} {}..{}", log.version, log.usage, log.start, log.end));
            format!(
                "SetRemoteLog {}-{} {}",
                topic_name(image, at.topic_id),
                at.partition,
                log.as_deref().unwrap_or("none")
            )
        }
        MetadataRecord::CreatePartition { topic_id, partition, state: image_state } => {
            format!("CreatePartition {}-{partition} {}", topic_name(image, *topic_id), state(image_state))
        }
        MetadataRecord::ChangePartition(c) => {
            format!("ChangePartition {}-{}{}", topic_name(image, c.topic_id), c.partition, change(c))
        }
        MetadataRecord::SetConfig { resource, key, value } => {
            let value = value.as_deref().unwrap_or("(default)");
            format!("SetConfig {:?} {:?} {key}={value}", resource.resource_type, resource.name)
        }
        MetadataRecord::AllocateProducerIds { broker, next_producer_id, .. } => {
            format!("AllocateProducerIds {broker} next {next_producer_id}")
        }
        other => format!("{other:?}"),
    }
}

pub fn reply(reply: &Reply) -> Vec<String> {
    let error = |error: &raftsman_controller::decide::RequestError| format!("{}: {}", error.code, error.message);
    match reply {
        Reply::RegisterBroker(Ok(registered)) => vec![format!("registered epoch {}", registered.broker_epoch)],
        Reply::AllocateProducerIds(Ok(block)) => {
            vec![format!("ids {} and {} more", block.first_producer_id, block.count - 1)]
        }
        Reply::Done(Ok(())) => vec!["done".to_owned()],
        Reply::RegisterBroker(Err(e)) | Reply::AllocateProducerIds(Err(e)) | Reply::Done(Err(e)) => vec![error(e)],
        Reply::AlterPartition(Err(e)) | Reply::AlterRemoteLogs(Err(e)) | Reply::Forwarded(Err(e)) => vec![error(e)],
        Reply::AlterRemoteLogs(Ok(results)) => results.iter().map(ToString::to_string).collect(),
        Reply::AlterPartition(Ok(results)) => results
            .iter()
            .map(|r| format!("{} now {}", r.error, r.state.as_deref().map_or("-".to_owned(), state)))
            .collect(),
        Reply::Forwarded(Ok(response)) => kafka_response(response),
    }
}

fn line(name: &str, code: i16, message: Option<&str>) -> String {
    match (message, ErrorCode::from_code(code)) {
        (None, ErrorCode::None) => format!("{name}: ok"),
        (message, code) => format!("{name}: {code} {}", message.unwrap_or("")),
    }
}

fn kafka_response(response: &KafkaResponse) -> Vec<String> {
    match response {
        KafkaResponse::CreateTopics(r) => r
            .topics
            .iter()
            .map(|t| {
                let line = line(&t.name, t.error_code, t.error_message.as_deref());
                let size = format!(", {} partitions of {} replicas", t.num_partitions, t.replication_factor);
                if line.ends_with(": ok") { line + &size } else { line }
            })
            .collect(),
        KafkaResponse::DeleteTopics(r) => {
            let name = |name: &Option<_>| name.as_ref().map_or("(by id)".to_owned(), ToString::to_string);
            r.responses.iter().map(|t| line(&name(&t.name), t.error_code, t.error_message.as_deref())).collect()
        }
        KafkaResponse::CreatePartitions(r) => {
            r.results.iter().map(|t| line(&t.name, t.error_code, t.error_message.as_deref())).collect()
        }
        KafkaResponse::AlterConfigs(r) => {
            r.responses.iter().map(|c| line(&c.resource_name, c.error_code, c.error_message.as_deref())).collect()
        }
        KafkaResponse::IncrementalAlterConfigs(r) => {
            r.responses.iter().map(|c| line(&c.resource_name, c.error_code, c.error_message.as_deref())).collect()
        }
        KafkaResponse::AlterClientQuotas(r) => {
            r.entries.iter().map(|entry| line("quotas", entry.error_code, entry.error_message.as_deref())).collect()
        }
        KafkaResponse::ElectLeaders(r) => {
            let topics = r.replica_election_results.iter();
            let partitions = topics.flat_map(|t| t.partition_result.iter().map(|p| (&t.topic, p)));
            let result = |(topic, p): (&_, &raftsman_protocol::messages::elect_leaders::PartitionResult)| {
                line(&format!("{topic}-{}", p.partition_id), p.error_code, p.error_message.as_deref())
            };
            partitions.map(result).collect()
        }
        KafkaResponse::AlterPartitionReassignments(r) => {
            let partitions = r.responses.iter().flat_map(|t| t.partitions.iter().map(|p| (&t.name, p)));
            let result = |(topic, p): (&_, &ReassignablePartitionResponse)| {
                line(&format!("{topic}-{}", p.partition_index), p.error_code, p.error_message.as_deref())
            };
            partitions.map(result).collect()
        }
        KafkaResponse::CreateAcls(r) => {
            r.results.iter().map(|it| line("acl", it.error_code, it.error_message.as_deref())).collect()
        }
        KafkaResponse::DeleteAcls(r) => {
            r.filter_results.iter().map(|it| line("filter", it.error_code, it.error_message.as_deref())).collect()
        }
        KafkaResponse::AlterLink(r) => vec![line("link", r.error_code, r.error_message.as_deref())],
        KafkaResponse::AlterMaintenance(r) => vec![line("maintenance", r.error_code, r.error_message.as_deref())],
        KafkaResponse::UnregisterController(r) => vec![line("controller", r.error_code, r.error_message.as_deref())],
        KafkaResponse::AlterUserScramCredentials(r) => {
            r.results.iter().map(|u| line(&u.user, u.error_code, u.error_message.as_deref())).collect()
        }
        KafkaResponse::CreateDelegationToken(r) => vec![line("token", r.error_code, None)],
        KafkaResponse::RenewDelegationToken(r) => vec![line("token", r.error_code, None)],
        KafkaResponse::ExpireDelegationToken(r) => vec![line("token", r.error_code, None)],
        KafkaResponse::UpdateFeatures(r) => vec![line("features", r.error_code, r.error_message.as_deref())],
        KafkaResponse::UnregisterBroker(r) => vec![line("broker", r.error_code, r.error_message.as_deref())],
    }
}
