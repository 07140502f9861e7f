use std::collections::HashMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::list_groups::ListedGroup;
use raftsman_protocol::messages::streams_group_describe as described;
use raftsman_protocol::messages::streams_group_describe::{Assignment, DescribedGroup, TaskIds};
use raftsman_protocol::messages::streams_group_heartbeat as heartbeat;
use raftsman_protocol::messages::streams_group_records::{
    CopartitionGroup, StreamsGroupTopologyValue, Subtopology, TopicConfig, TopicInfo,
};
use raftsman_types::ErrorCode;

use super::progress::Progress;
use crate::groups::state::streams::{Member, Role, StreamsGroup, Task, of_role};

/// Kafka's name for an assignor that moves as few tasks as possible.
const ASSIGNOR: &str = "sticky";
/// The name that is reported as both the group type and the protocol type.
const STREAMS: &str = "streams";

impl StreamsGroup {
    pub(super) fn describe(&self, group_id: &Str, offsets: &HashMap<Str, Progress>) -> DescribedGroup {
        let members = self.members().map(|(id, member)| describe_member(id, member, offsets.get(id)));
        DescribedGroup {
            group_id: group_id.clone(),
            group_state: self.state_name().into(),
            group_epoch: self.epoch(),
            assignment_epoch: self.assignment_epoch(),
            topology: self.topology.as_deref().map(describe_topology),
            members: members.collect(),
            assignor_name: Some(ASSIGNOR.into()),
            ..DescribedGroup::default()
        }
    }

    pub(in crate::groups) fn list(&self, group_id: &Str) -> ListedGroup {
        ListedGroup {
            group_id: group_id.clone(),
            protocol_type: STREAMS.into(),
            group_state: self.state_name().into(),
            group_type: STREAMS.into(),
        }
    }
}

fn describe_topology(topology: &StreamsGroupTopologyValue) -> described::Topology {
    let topics = |topics: &[TopicInfo]| {
        let topic = |topic: &TopicInfo| described::TopicInfo {
            name: topic.name.clone(),
            partitions: topic.partitions,
            replication_factor: topic.replication_factor,
            topic_configs: topic.topic_configs.iter().map(config).collect(),
        };
        topics.iter().map(topic).collect()
    };
    let subtopologies = topology.subtopologies.iter().map(|subtopology| described::Subtopology {
        subtopology_id: subtopology.subtopology_id.clone(),
        source_topics: subtopology.source_topics.clone(),
        repartition_sink_topics: subtopology.repartition_sink_topics.clone(),
        state_changelog_topics: topics(&subtopology.state_changelog_topics),
        repartition_source_topics: topics(&subtopology.repartition_source_topics),
    });
    described::Topology { epoch: topology.epoch, subtopologies: Some(subtopologies.collect()) }
}

fn config(config: &TopicConfig) -> described::KeyValue {
    described::KeyValue { key: config.key.clone(), value: config.value.clone() }
}

fn describe_member(id: &Str, member: &Member, offsets: Option<&Progress>) -> described::Member {
    let metadata = member.metadata.as_deref().cloned().unwrap_or_default();
    let offsets = offsets.cloned().unwrap_or_default();
    let offset = |offset: heartbeat::TaskOffset| described::TaskOffset {
        subtopology_id: offset.subtopology_id,
        partition: offset.partition,
        offset: offset.offset,
    };
    let tag = |tag: &raftsman_protocol::messages::streams_group_records::KeyValue| described::KeyValue {
        key: tag.key.clone(),
        value: tag.value.clone(),
    };
    described::Member {
        member_id: id.clone(),
        member_epoch: member.epoch(),
        instance_id: metadata.instance_id,
        rack_id: metadata.rack_id,
        client_id: metadata.client_id,
        client_host: metadata.client_host,
        topology_epoch: metadata.topology_epoch,
        process_id: metadata.process_id,
        user_endpoint: metadata.user_endpoint.map(|at| described::Endpoint { host: at.host, port: at.port }),
        client_tags: metadata.client_tags.iter().map(tag).collect(),
        task_offsets: offsets.reached.into_iter().map(offset).collect(),
        task_end_offsets: offsets.ends.into_iter().flatten().map(offset).collect(),
        assignment: assignment(member.current.iter().flat_map(|current| current.assigned.keys())),
        target_assignment: assignment(member.target.iter().flat_map(|target| target.iter())),
        is_classic: false,
    }
}

fn assignment<'a>(tasks: impl Iterator<Item = &'a Task> + Clone) -> Assignment {
    let list = |role| {
        let ids = of_role(tasks.clone(), role).into_iter();
        ids.map(|(subtopology_id, partitions)| TaskIds { subtopology_id, partitions }).collect()
    };
    Assignment {
        active_tasks: list(Role::Active),
        standby_tasks: list(Role::Standby),
        warmup_tasks: list(Role::Warmup),
    }
}

pub(in crate::groups) fn rejected_description(
    group_id: &Str,
    error: ErrorCode,
    message: Option<Str>,
) -> DescribedGroup {
    DescribedGroup {
        error_code: error.code(),
        error_message: message,
        group_id: group_id.clone(),
        ..DescribedGroup::default()
    }
}

/// Converts a request's topology to the stored form, sorted so that the topologies of different members compare equal.
pub(super) fn stored_topology(topology: &heartbeat::Topology) -> StreamsGroupTopologyValue {
    let texts = |texts: &[Str]| texts.iter().map(Str::detached).collect::<Vec<_>>();
    let topics = |topics: &[heartbeat::TopicInfo]| {
        let topic = |topic: &heartbeat::TopicInfo| {
            let config = |config: &heartbeat::KeyValue| TopicConfig {
                key: config.key.detached(),
                value: config.value.detached(),
            };
            let mut topic_configs: Vec<TopicConfig> = topic.topic_configs.iter().map(config).collect();
            topic_configs.sort_by(|a, b| a.key.cmp(&b.key));
            TopicInfo {
                name: topic.name.detached(),
                partitions: topic.partitions,
                replication_factor: topic.replication_factor,
                topic_configs,
            }
        };
        topics.iter().map(topic).collect()
    };
    let sorted = |indexes: &[i16]| {
        let mut indexes = indexes.to_vec();
        indexes.sort_unstable();
        indexes
    };
    let groups = |groups: &[heartbeat::CopartitionGroup]| {
        let group = |group: &heartbeat::CopartitionGroup| CopartitionGroup {
            source_topics: sorted(&group.source_topics),
            source_topic_regex: sorted(&group.source_topic_regex),
            repartition_source_topics: sorted(&group.repartition_source_topics),
        };
        let mut groups: Vec<CopartitionGroup> = groups.iter().map(group).collect();
        groups.sort_by(|a, b| {
            let order = (&a.source_topics, &a.repartition_source_topics);
            order.cmp(&(&b.source_topics, &b.repartition_source_topics))
        });
        groups
    };
    let subtopology = |subtopology: &heartbeat::Subtopology| Subtopology {
        subtopology_id: subtopology.subtopology_id.detached(),
        source_topics: texts(&subtopology.source_topics),
        source_topic_regex: texts(&subtopology.source_topic_regex),
        state_changelog_topics: topics(&subtopology.state_changelog_topics),
        repartition_sink_topics: texts(&subtopology.repartition_sink_topics),
        repartition_source_topics: topics(&subtopology.repartition_source_topics),
        copartition_groups: groups(&subtopology.copartition_groups),
    };
    let mut subtopologies: Vec<Subtopology> = topology.subtopologies.iter().map(subtopology).collect();
    subtopologies.sort_by(|a, b| a.subtopology_id.cmp(&b.subtopology_id));
    StreamsGroupTopologyValue { epoch: topology.epoch, subtopologies }
}
