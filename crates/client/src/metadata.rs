use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_protocol::messages::metadata::{MetadataResponse, MetadataResponsePartition, MetadataResponseTopic};
use raftsman_types::{ErrorCode, TopicId};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerAddress {
    pub node_id: i32,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    pub rack: Option<String>,
}

/// One partition as a broker described it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionMetadata {
    pub index: i32,
    /// `ErrorCode::None`, or an error such as `LEADER_NOT_AVAILABLE`.
    pub error: ErrorCode,
    pub leader: Option<i32>,
    /// -1 if the server does not report it.
    pub leader_epoch: i32,
    /// All replicas, with the preferred leader first.
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    /// The offline replicas.
    pub offline: Vec<i32>,
}

/// One topic as a broker described it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicMetadata {
    /// `ErrorCode::None`, or why the topic is not described.
    pub error: ErrorCode,
    /// Zero if the server does not report it.
    pub id: TopicId,
    /// Whether this is an internal topic, in which brokers store their own state.
    pub is_internal: bool,
    /// Sorted by partition index.
    pub partitions: Vec<PartitionMetadata>,
}

impl TopicMetadata {
    fn partition(&self, index: i32) -> Option<&PartitionMetadata> {
        self.partitions.binary_search_by_key(&index, |p| p.index).ok().map(|at| &self.partitions[at])
    }
}

/// The client's cached view of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Metadata {
    /// Increases with each merged response.
    pub version: u64,
    pub cluster_id: Option<String>,
    /// The node to which clients send metadata changes.
    pub controller_id: Option<i32>,
    /// The live brokers.
    pub brokers: BTreeMap<i32, BrokerAddress>,
    /// The topics requested so far.
    pub topics: BTreeMap<Arc<str>, TopicMetadata>,
}

impl Metadata {
    /// A partition of a topic, if known.
    pub fn partition(&self, topic: &str, partition: i32) -> Option<&PartitionMetadata> {
        self.topics.get(topic)?.partition(partition)
    }

    /// The number of a topic's partitions; 0 if the topic is unknown.
    pub fn partition_count(&self, topic: &str) -> i32 {
        self.topics.get(topic).map_or(0, |topic| topic.partitions.len() as i32)
    }

    /// The leader of a partition, if known.
    pub fn leader(&self, topic: &str, partition: i32) -> Option<i32> {
        self.partition(topic, partition)?.leader
    }

    /// Merges a response. A lagging broker may name an outdated leader, so the higher leader epoch takes precedence.
    pub(crate) fn merge(&self, response: &MetadataResponse) -> Metadata {
        let brokers: BTreeMap<i32, BrokerAddress> = response
            .brokers
            .iter()
            .filter_map(|b| {
                let (host, rack) = (b.host.to_string(), b.rack.as_ref().map(ToString::to_string));
                let port = u16::try_from(b.port).ok()?;
                Some((b.node_id, BrokerAddress { node_id: b.node_id, host, port, rack }))
            })
            .collect();
        let mut topics = self.topics.clone();
        for topic in &response.topics {
            let Some(name) = topic.name.as_ref() else { continue };
            let name: Arc<str> = Arc::from(name.as_str());
            let merged = merge_topic(topics.get(&name), topic);
            topics.insert(name, merged);
        }
        Metadata {
            version: self.version + 1,
            cluster_id: response.cluster_id.as_ref().map(ToString::to_string).or_else(|| self.cluster_id.clone()),
            controller_id: (response.controller_id >= 0).then_some(response.controller_id),
            // A broker that has just started may know no brokers yet; the old addresses are kept
            // then.
            brokers: if brokers.is_empty() { self.brokers.clone() } else { brokers },
            topics,
        }
    }

    /// Applies a hint about a partition's new leader (KIP-951), and returns whether it was new.
    /// Copies the metadata only if it is shared, because thousands of leaders move at once.
    pub(crate) fn learn_leader(
        self: &mut Arc<Metadata>,
        topic: &str,
        partition: i32,
        (leader, epoch): (i32, i32),
        endpoint: Option<BrokerAddress>,
    ) -> bool {
        let is_reachable = endpoint.is_some() || self.brokers.contains_key(&leader);
        if leader < 0 || !is_reachable || self.partition(topic, partition).is_none_or(|p| epoch <= p.leader_epoch) {
            return false;
        }
        let next = Arc::make_mut(self);
        next.version += 1;
        next.brokers.extend(endpoint.map(|address| (leader, address)));
        if let Some(topic) = next.topics.get_mut(topic)
            && let Ok(at) = topic.partitions.binary_search_by_key(&partition, |p| p.index)
        {
            let found = &mut topic.partitions[at];
            (found.leader, found.leader_epoch, found.error) = (Some(leader), epoch, ErrorCode::None);
        }
        true
    }
}

fn merge_topic(known: Option<&TopicMetadata>, response: &MetadataResponseTopic) -> TopicMetadata {
    let error = ErrorCode::from_code(response.error_code);
    // A broker without metadata returns this error for every topic, so the known partitions are
    // kept.
    if let Some(known) = known
        && error == ErrorCode::LeaderNotAvailable
        && response.partitions.is_empty()
    {
        return TopicMetadata { error, ..known.clone() };
    }
    let id = TopicId(response.topic_id);
    let same = known.filter(|topic| topic.id == id);
    let mut partitions: Vec<PartitionMetadata> = response
        .partitions
        .iter()
        .map(|p| {
            let before = same.and_then(|topic| topic.partition(p.partition_index));
            match before {
                Some(before) if before.leader_epoch > p.leader_epoch => before.clone(),
                _ => partition_of(p),
            }
        })
        .collect();
    partitions.sort_by_key(|p| p.index);
    TopicMetadata { error, id, is_internal: response.is_internal, partitions }
}

fn partition_of(response: &MetadataResponsePartition) -> PartitionMetadata {
    PartitionMetadata {
        index: response.partition_index,
        error: ErrorCode::from_code(response.error_code),
        leader: (response.leader_id >= 0).then_some(response.leader_id),
        leader_epoch: response.leader_epoch,
        replicas: response.replica_nodes.clone(),
        isr: response.isr_nodes.clone(),
        offline: response.offline_replicas.clone(),
    }
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::Str;
    use raftsman_protocol::messages::metadata::MetadataResponseBroker;

    use super::*;

    fn respond(leader: i32, epoch: i32) -> MetadataResponse {
        MetadataResponse {
            brokers: (1..=2)
                .map(|id| MetadataResponseBroker { node_id: id, host: Str::from("h"), port: 9092, rack: None })
                .collect(),
            topics: vec![MetadataResponseTopic {
                name: Some(Str::from("t")),
                partitions: vec![MetadataResponsePartition {
                    leader_id: leader,
                    leader_epoch: epoch,
                    ..MetadataResponsePartition::default()
                }],
                ..MetadataResponseTopic::default()
            }],
            ..MetadataResponse::default()
        }
    }

    #[test]
    fn an_older_leader_epoch_is_not_believed() {
        let metadata = Metadata::default().merge(&respond(2, 5));
        assert_eq!(metadata.merge(&respond(1, 4)).leader("t", 0), Some(2));
        assert_eq!(metadata.merge(&respond(1, 6)).leader("t", 0), Some(1));
        assert_eq!(metadata.merge(&respond(-1, 6)).leader("t", 0), None);
    }

    #[test]
    fn a_broker_that_knows_nothing_yet_makes_nobody_forget_partitions() {
        let metadata = Metadata::default().merge(&respond(2, 5));
        let mut waiting = respond(2, 5);
        waiting.topics[0].partitions.clear();
        waiting.topics[0].error_code = ErrorCode::LeaderNotAvailable.code();
        assert_eq!(metadata.merge(&waiting).leader("t", 0), Some(2));
        waiting.topics[0].error_code = ErrorCode::UnknownTopicOrPartition.code();
        assert_eq!(metadata.merge(&waiting).leader("t", 0), None, "a topic that is gone is gone");
    }

    #[test]
    fn hints_name_newer_leaders_only() {
        let mut metadata = Arc::new(Metadata::default().merge(&respond(2, 5)));
        let (version, place) = (metadata.version, Arc::as_ptr(&metadata));
        assert!(!metadata.learn_leader("t", 0, (1, 5), None));
        assert!(!metadata.learn_leader("t", 0, (9, 6), None), "nobody knows where broker 9 is");
        assert!(metadata.learn_leader("t", 0, (1, 6), None));
        assert_eq!((metadata.leader("t", 0), metadata.version), (Some(1), version + 1));
        assert_eq!(Arc::as_ptr(&metadata), place, "it was copied");
    }

    #[test]
    fn an_empty_list_of_brokers_does_not_forget_the_known_ones() {
        let metadata = Metadata::default().merge(&respond(2, 5));
        assert_eq!(metadata.merge(&MetadataResponse::default()).brokers.len(), 2);
    }
}
