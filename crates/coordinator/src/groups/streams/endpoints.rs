//! Builds the endpoint information for interactive queries, from which Kafka Streams learns which application instance
//! hosts which partitions.

use std::collections::{BTreeMap, HashMap};

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_heartbeat::{Endpoint, EndpointToPartitions, TopicPartition};
use raftsman_protocol::messages::streams_group_records::Subtopology;

use crate::groups::state::streams::{Member, Role, StreamsGroup, inputs, of_role};

/// Returns the endpoint (`application.server`) and the partitions of each member that has an endpoint.
pub(super) fn find(group: &StreamsGroup, image: &MetadataImage) -> Vec<EndpointToPartitions> {
    if group.totals().endpoints == 0 {
        return Vec::new();
    }
    let subtopologies = group.subtopologies().iter().map(|of| (&of.subtopology_id, of)).collect();
    group.members().filter_map(|(_, member)| of_member(&subtopologies, member, image)).collect()
}

type Subtopologies<'a> = HashMap<&'a Str, &'a Subtopology>;

fn of_member(
    subtopologies: &Subtopologies<'_>,
    member: &Member,
    image: &MetadataImage,
) -> Option<EndpointToPartitions> {
    let endpoint = member.metadata.as_ref()?.user_endpoint.as_ref()?;
    let partitions = |role| {
        let assigned = member.current.iter().flat_map(|current| current.assigned.keys());
        topics(subtopologies, &of_role(assigned, role), image)
    };
    Some(EndpointToPartitions {
        user_endpoint: Endpoint { host: endpoint.host.clone(), port: endpoint.port },
        active_partitions: partitions(Role::Active),
        standby_partitions: partitions(Role::Standby),
    })
}

/// Returns the input partitions of `tasks`. Skips partitions that do not exist, because an input topic can have fewer
/// partitions than its subtopology has tasks.
fn topics(
    subtopologies: &Subtopologies<'_>,
    tasks: &BTreeMap<Str, Vec<i32>>,
    image: &MetadataImage,
) -> Vec<TopicPartition> {
    let mut topics = Vec::new();
    for (id, tasks) in tasks {
        let Some(subtopology) = subtopologies.get(id) else { continue };
        for name in inputs(subtopology) {
            let exists = |index: &i32| image.topic_by_name(name).is_some_and(|topic| topic.partition(*index).is_some());
            let partitions: Vec<i32> = tasks.iter().copied().filter(exists).collect();
            if !partitions.is_empty() {
                topics.push(TopicPartition { topic: name.clone(), partitions });
            }
        }
    }
    topics
}

/// Returns the endpoint information epoch, or 0 if no member has an endpoint. If a member's heartbeat has a different
/// epoch, the response includes the current endpoints (see [`find`]). The epoch is a hash of the endpoints, tasks and
/// topics rather than a counter, so that a new coordinator computes the same value.
pub(super) fn number(group: &StreamsGroup) -> i32 {
    if group.totals().endpoints == 0 {
        return 0;
    }
    let of_topics = group.metadata_hash();
    ((group.totals().endpoint_digests as u32 ^ of_topics as u32) >> 1).cast_signed()
}
