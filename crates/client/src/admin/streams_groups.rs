//! Streams groups (KIP-1071): their topology, members and tasks.

use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_describe::{
    Assignment, DescribedGroup, StreamsGroupDescribeRequest, Subtopology, TaskIds, TopicInfo,
};

use super::CoordinatorKey;
use crate::connection::check;
use crate::{Client, ClientError};

const DESCRIBE_VERSION: i16 = 1;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsGroupDescription {
    /// Equals the application ID.
    pub group_id: String,
    /// The coordinator's node ID.
    pub coordinator: i32,
    /// Kafka's name for the group state.
    pub state: String,
    /// Increases with each change of the group.
    pub epoch: i32,
    /// The group epoch for which the assignment was computed.
    pub assignment_epoch: i32,
    /// The name of the task assignor. `None` if the broker does not report it.
    pub assignor: Option<String>,
    pub topology_epoch: i32,
    pub subtopologies: Vec<StreamsSubtopology>,
    pub members: Vec<StreamsMember>,
}

/// A part of a topology that exchanges data with other parts only through topics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsSubtopology {
    pub id: String,
    /// The topics that the application reads.
    pub source_topics: Vec<String>,
    /// Topics that the application writes and then reads again.
    pub repartition_topics: Vec<String>,
    /// Topics that back the state stores.
    pub changelog_topics: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsMember {
    pub member_id: String,
    /// The member epoch.
    pub epoch: i32,
    pub client_id: String,
    /// Identifies the process that the member runs in.
    pub process_id: String,
    /// Whether the member uses the classic protocol.
    pub is_classic: bool,
    /// The member's current tasks.
    pub tasks: StreamsTasks,
    /// The member's part of the target assignment.
    pub target: StreamsTasks,
}

/// Tasks, as subtopology IDs with their partitions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StreamsTasks {
    /// Tasks that process records.
    pub active: Vec<(String, Vec<i32>)>,
    /// Tasks that keep replicas of state stores.
    pub standby: Vec<(String, Vec<i32>)>,
    /// Tasks that restore state stores before they become active.
    pub warmup: Vec<(String, Vec<i32>)>,
}

impl Client {
    /// A streams group with its members.
    ///
    /// # Errors
    /// `GROUP_ID_NOT_FOUND`, another error, or no server responded.
    pub async fn describe_streams_group(&self, group_id: &str) -> Result<StreamsGroupDescription, ClientError> {
        let group_ids = vec![Str::copy_from(group_id)];
        let request = StreamsGroupDescribeRequest { group_ids, ..Default::default() };
        let ask = async || {
            let (coordinator, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, DESCRIBE_VERSION).await?;
            let group = response.groups.first().ok_or_else(|| self.empty_response("StreamsGroupDescribe"))?;
            check(group.error_code, group.error_message.as_deref(), || format!("describing group {group_id}"))?;
            Ok(description(coordinator, group))
        };
        self.retried("describing a group", ask).await
    }
}

fn description(coordinator: i32, group: &DescribedGroup) -> StreamsGroupDescription {
    let texts = |texts: &[Str]| texts.iter().map(ToString::to_string).collect();
    let names = |topics: &[TopicInfo]| topics.iter().map(|topic| topic.name.to_string()).collect();
    let subtopology = |part: &Subtopology| StreamsSubtopology {
        id: part.subtopology_id.to_string(),
        source_topics: texts(&part.source_topics),
        repartition_topics: names(&part.repartition_source_topics),
        changelog_topics: names(&part.state_changelog_topics),
    };
    let members = group.members.iter().map(|member| StreamsMember {
        member_id: member.member_id.to_string(),
        epoch: member.member_epoch,
        client_id: member.client_id.to_string(),
        process_id: member.process_id.to_string(),
        is_classic: member.is_classic,
        tasks: tasks(&member.assignment),
        target: tasks(&member.target_assignment),
    });
    StreamsGroupDescription {
        group_id: group.group_id.to_string(),
        coordinator,
        state: group.group_state.to_string(),
        epoch: group.group_epoch,
        assignment_epoch: group.assignment_epoch,
        assignor: group.assignor_name.as_ref().map(ToString::to_string),
        topology_epoch: group.topology.as_ref().map_or(0, |topology| topology.epoch),
        subtopologies: group
            .topology
            .iter()
            .flat_map(|topology| topology.subtopologies.iter().flatten())
            .map(subtopology)
            .collect(),
        members: members.collect(),
    }
}

fn tasks(assignment: &Assignment) -> StreamsTasks {
    let list = |tasks: &[TaskIds]| {
        tasks.iter().map(|task| (task.subtopology_id.to_string(), task.partitions.clone())).collect()
    };
    StreamsTasks {
        active: list(&assignment.active_tasks),
        standby: list(&assignment.standby_tasks),
        warmup: list(&assignment.warmup_tasks),
    }
}
