//! Audit log entries for the changes that a client's request makes. They are derived from the
//! records, so they state what was done, not what was requested.

use std::collections::BTreeMap;

use raftsman_metadata::{ConfigResourceType, MetadataImage, MetadataRecord};
use raftsman_settings::ConfigKey;
use raftsman_types::{Caller, TopicId};

use crate::decide::{Outcome, Request};

/// The changes that one request made, described without secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Audit {
    pub caller: Caller,
    pub changes: Vec<String>,
    /// Whether the changes are known to be committed. This is false if the controller lost its leadership before it
    /// learned the outcome.
    pub is_certain: bool,
}

impl Audit {
    /// Builds the audit entry for an outcome that was decided on `image`. `None` if there is nothing to log.
    pub(super) fn of(request: &Request, image: &MetadataImage, outcome: &Outcome) -> Option<Audit> {
        let Request::Forwarded(forwarded) = request else { return None };
        (!outcome.entries.is_empty() && forwarded.caller.is_audited()).then(|| Audit {
            caller: forwarded.caller.clone(),
            changes: changes(image, outcome.records()),
            is_certain: true,
        })
    }
}

/// Describes the records for the audit log. Partition changes are summarized as counts per topic.
fn changes<'a>(image: &'a MetadataImage, records: impl Iterator<Item = &'a MetadataRecord>) -> Vec<String> {
    let mut new_topics = BTreeMap::<TopicId, &str>::new();
    let mut partitions = BTreeMap::<(TopicId, &str), usize>::new();
    let mut changes = Vec::new();
    for record in records {
        match record {
            MetadataRecord::CreatePartition { topic_id, .. } => {
                *partitions.entry((*topic_id, "added")).or_default() += 1
            }
            MetadataRecord::ChangePartition(change) => {
                let what = if change.replicas.is_some() { "reassigned" } else { "changed the leader or state of" };
                *partitions.entry((change.topic_id, what)).or_default() += 1;
            }
            MetadataRecord::CreateTopic { name, topic_id } => {
                new_topics.insert(*topic_id, name);
                changes.push(match image.deleted_topics.get(topic_id) {
                    Some(deleted) => format!("brought deleted topic {} back as {name}", deleted.topic.name),
                    None => format!("created topic {name}"),
                });
            }
            MetadataRecord::SetRemoteLog { at, .. } => {
                *partitions.entry((at.topic_id, "restored the bucket's records of")).or_default() += 1;
            }
            _ => changes.extend(describe(image, record)),
        }
    }
    changes.extend(partitions.into_iter().map(|((id, what), count)| {
        let topic = new_topics.get(&id).copied().or(image.topic(id).map(|topic| &*topic.name)).unwrap_or_default();
        format!("{what} {count} partitions of topic {topic}")
    }));
    changes
}

fn describe(image: &MetadataImage, record: &MetadataRecord) -> Option<String> {
    Some(match record {
        MetadataRecord::DeleteTopic { topic_id } => format!("deleted topic {}", image.topic(*topic_id)?.name),
        MetadataRecord::SetConfig { resource, key, value } => {
            let of = match (resource.resource_type, &*resource.name) {
                (ConfigResourceType::Broker, "") => "all brokers".to_owned(),
                (kind, name) => format!("{kind:?} {name}"),
            };
            // Treat unknown broker settings as secrets, because one may be a plugin's password.
            let is_secret = resource.resource_type == ConfigResourceType::Broker
                && ConfigKey::of_node_or_listener(key).is_none_or(ConfigKey::is_sensitive);
            match value {
                Some(_) if is_secret => format!("set {key}=[hidden] for {of}"),
                Some(value) => format!("set {key}={value} for {of}"),
                None => format!("removed {key} for {of}"),
            }
        }
        MetadataRecord::CreateAcl { acl, .. } => format!("created ACL {acl}"),
        MetadataRecord::DeleteAcl { id } => format!("deleted ACL {}", image.acls.get(*id)?),
        MetadataRecord::SetQuota { entity, kind, value: Some(value) } => format!("set {}={value} for {entity}", kind.key()),
        MetadataRecord::SetQuota { entity, kind, value: None } => format!("removed {} for {entity}", kind.key()),
        MetadataRecord::SetScramCredential { user, mechanism, credential } => {
            let verb = if credential.is_some() { "set" } else { "removed" };
            format!("{verb} the {} password of User:{user}", mechanism.name())
        }
        MetadataRecord::SetDelegationToken(token) => {
            let verb = if image.tokens.get(&token.digest).is_some() { "changed the expiry of" } else { "created" };
            format!("{verb} delegation token {} of User:{}", token.id, token.owner)
        }
        MetadataRecord::RemoveDelegationToken { digest } => format!("removed delegation token {}", image.tokens.get(digest)?.id),
        MetadataRecord::SetLink { name, link: None } => format!("deleted cluster link {name}"),
        MetadataRecord::SetLink { name, link: Some(link) } => {
            format!("set cluster link {name} from {} to {}", link.settings.bootstrap_servers, link.state.name())
        }
        MetadataRecord::SetMirror { topic_id, mirror } => {
            format!("set mirror topic {} to {}", image.topic(*topic_id)?.name, mirror.state.name())
        }
        MetadataRecord::SetDeletedMirror { topic, mirror: None, .. } => format!("let deleted topic {topic} be mirrored again"),
        MetadataRecord::SetFeatureLevel { name, level } => format!("finalized feature {name}={level}"),
        MetadataRecord::SetMaintenance { node, is_on: true } => format!("started maintenance of node {node}"),
        MetadataRecord::SetMaintenance { node, is_on: false } => format!("ended maintenance of node {node}"),
        MetadataRecord::UnregisterBroker { broker, .. } => format!("unregistered broker {broker}"),
        MetadataRecord::UnregisterController { controller } => format!("unregistered controller {controller}"),
        MetadataRecord::AllocateProducerIds { next_producer_id, .. } => format!("raised the next producer id to {next_producer_id}"),
        // `changes`, the caller of this function, describes these records itself.
        MetadataRecord::CreateTopic { .. }
        | MetadataRecord::SetRemoteLog { .. }
        | MetadataRecord::CreatePartition { .. }
        | MetadataRecord::ChangePartition(_)
        // Clients do not request these records directly.
        | MetadataRecord::Activate { .. }
        | MetadataRecord::FormCluster { .. }
        | MetadataRecord::TakeOver(_)
        | MetadataRecord::RegisterController { .. }
        | MetadataRecord::RegisterBroker(_)
        | MetadataRecord::SetGenerations { .. }
        | MetadataRecord::SetDemotion { .. }
        | MetadataRecord::SetNodeLimits { .. }
        | MetadataRecord::SetBrokenLinks(_)
        | MetadataRecord::FenceBroker { .. }
        | MetadataRecord::UnfenceBroker { .. }
        | MetadataRecord::StartControlledShutdown { .. }
        | MetadataRecord::KeepTopic { .. }
        | MetadataRecord::SetDeletedMirror { .. }
        | MetadataRecord::DropHolder { .. }
        | MetadataRecord::ForgetTopic { .. }
        | MetadataRecord::MarkUndeleted { .. }
        | MetadataRecord::SetAbandonedFolder { .. } => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use raftsman_metadata::ConfigResource;
    use raftsman_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
    use raftsman_types::{Principal, Uuid};

    use super::*;
    use crate::actor::Effect;
    use crate::actor::tests::Bench;
    use crate::decide::{Forwarded, KafkaRequest};

    #[test]
    fn a_change_is_logged_once_it_is_committed() {
        let mut bench = Bench::with_broker();
        let topic = CreatableTopic { name: "t".into(), num_partitions: 2, replication_factor: 1, ..Default::default() };
        let request = KafkaRequest::CreateTopics(CreateTopicsRequest { topics: vec![topic], ..Default::default() });
        let (sender, caller) = (bench.reference(1), Caller::of(Principal::anonymous()));
        let changes = vec!["created topic t".to_owned(), "added 2 partitions of topic t".to_owned()];
        let expected = Effect::Audit(Audit { caller: caller.clone(), changes, is_certain: true });
        bench.ask(Request::Forwarded(Box::new(Forwarded { sender, caller, version: 7, request, survey: None })));
        assert!(!bench.other.contains(&expected));
        bench.commit_all();
        assert!(bench.other.contains(&expected), "{:?}", bench.other);
    }

    #[test]
    fn changes_are_named_without_secrets() {
        let topic_id = TopicId(Uuid([1; 16]));
        let partition = |partition| MetadataRecord::CreatePartition { topic_id, partition, state: Arc::default() };
        let set =
            |resource, key: &str| MetadataRecord::SetConfig { resource, key: key.into(), value: Some("7".into()) };
        let records = [
            MetadataRecord::CreateTopic { name: "t".into(), topic_id },
            partition(0),
            partition(1),
            set(ConfigResource::topic("t"), "retention.ms"),
            set(ConfigResource::cluster(), "listener.name.out.ssl.key.password"),
            set(ConfigResource::cluster(), "plugin.token"),
        ];
        let expected = [
            "created topic t",
            "set retention.ms=7 for Topic t",
            "set listener.name.out.ssl.key.password=[hidden] for all brokers",
            "set plugin.token=[hidden] for all brokers",
            "added 2 partitions of topic t",
        ];
        assert_eq!(changes(&MetadataImage::default(), records.iter()), expected);
    }
}
