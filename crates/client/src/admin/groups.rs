//! Lists, describes and deletes groups, and removes their members.

use raftsman_protocol::Str;
use raftsman_protocol::messages::delete_groups::DeleteGroupsRequest;
use raftsman_protocol::messages::describe_groups::{DescribeGroupsRequest, DescribedGroup};
use raftsman_protocol::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use raftsman_protocol::messages::list_groups::ListGroupsRequest;
use raftsman_types::{ErrorCode, TopicPartition};

use super::CoordinatorKey;
use crate::connection::check;
use crate::group::decode_assignment;
use crate::{Client, ClientError};

const LIST_GROUPS_VERSION: i16 = 5;
const DESCRIBE_GROUPS_VERSION: i16 = 6;
const DELETE_GROUPS_VERSION: i16 = 3;
const LEAVE_GROUP_VERSION: i16 = 5;

/// An entry of a ListGroups response.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupListing {
    pub group_id: String,
    /// `consumer`, `connect`, or empty if the group only stores offsets.
    pub protocol_type: String,
    /// Kafka's name for the group state. Empty if the server does not report it.
    pub state: String,
    /// Kafka's name for the group type. Empty if the server does not report it.
    pub group_type: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupDescription {
    pub group_id: String,
    /// The coordinator's node ID.
    pub coordinator: i32,
    /// Kafka's name for the group state. `Dead` if the group does not exist.
    pub state: String,
    /// For example `consumer`.
    pub protocol_type: String,
    /// The name of the partition assignor.
    pub assignor: String,
    pub members: Vec<GroupMember>,
    /// The topics that the members subscribe to, or last did. Only Raftsman reports them, for consumer groups.
    pub last_subscription: Vec<String>,
    /// Whether the group subscribes to, or has offsets in, topics that the user may not describe.
    pub has_hidden_topics: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMember {
    pub member_id: String,
    /// From `group.instance.id` (KIP-345).
    pub instance_id: Option<String>,
    pub client_id: String,
    /// The host that the member connects from.
    pub host: String,
    pub assignment: Vec<TopicPartition>,
}

async fn list_groups_at(
    connection: &crate::Connection,
    node_id: i32,
    request: &ListGroupsRequest,
) -> Result<Vec<GroupListing>, ClientError> {
    let response = connection.request(request, LIST_GROUPS_VERSION).await?;
    check(response.error_code, None, || format!("listing groups of broker {node_id}"))?;
    let listings = response.groups.iter().map(|group| GroupListing {
        group_id: group.group_id.to_string(),
        protocol_type: group.protocol_type.to_string(),
        state: group.group_state.to_string(),
        group_type: group.group_type.to_string(),
    });
    Ok(listings.collect())
}

impl Client {
    /// Lists the groups of all brokers that have one of these states and types. An empty filter matches all.
    ///
    /// # Errors
    /// A broker does not respond, or rejects the request.
    pub async fn list_groups(&self, states: &[String], types: &[String]) -> Result<Vec<GroupListing>, ClientError> {
        let strings = |texts: &[String]| texts.iter().map(|text| Str::copy_from(text)).collect();
        let request = ListGroupsRequest { states_filter: strings(states), types_filter: strings(types) };
        let mut groups = Vec::new();
        for node_id in self.describe_topics(Some(&[])).await?.brokers.into_keys() {
            let ask = async || list_groups_at(&*self.broker(node_id).await?, node_id, &request).await;
            groups.extend(self.retried("listing groups", ask).await?);
        }
        groups.sort_unstable();
        groups.dedup();
        Ok(groups)
    }

    /// Asks only the group's coordinator, so that no other broker has to respond.
    ///
    /// # Errors
    /// The coordinator does not respond, or rejects the request.
    pub async fn group_listing(&self, group_id: &str) -> Result<Option<GroupListing>, ClientError> {
        let ask = async || {
            let (node_id, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            list_groups_at(&connection, node_id, &ListGroupsRequest::default()).await
        };
        Ok(self.retried("looking up a group", ask).await?.into_iter().find(|group| group.group_id == group_id))
    }

    /// Describes a consumer group of either protocol, with its members.
    ///
    /// # Errors
    /// `GROUP_ID_NOT_FOUND` from servers that report it, another error, or no server responded.
    pub async fn describe_group(&self, group_id: &str) -> Result<GroupDescription, ClientError> {
        let groups = vec![Str::copy_from(group_id)];
        let request = DescribeGroupsRequest { groups, include_last_subscription: true, ..Default::default() };
        let ask = async || {
            let (coordinator, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, DESCRIBE_GROUPS_VERSION).await?;
            let group = response.groups.first().ok_or_else(|| self.empty_response("DescribeGroups"))?;
            check(group.error_code, group.error_message.as_deref(), || format!("describing group {group_id}"))?;
            description(coordinator, group)
        };
        let described = self.retried("describing a group", ask).await;
        // DescribeGroups only knows classic groups, and reports others as missing.
        let is_absent = match &described {
            Ok(group) => group.state == "Dead",
            Err(error) => error.code() == Some(ErrorCode::GroupIdNotFound),
        };
        if is_absent && let Some(found) = self.describe_consumer_group(group_id).await? {
            return Ok(found.group);
        }
        described
    }

    /// Deletes a group with its offsets.
    ///
    /// # Errors
    /// `NON_EMPTY_GROUP` while it has members, `GROUP_ID_NOT_FOUND`, another error, or no server
    /// responded.
    pub async fn delete_group(&self, group_id: &str) -> Result<(), ClientError> {
        let request = DeleteGroupsRequest { groups_names: vec![Str::copy_from(group_id)] };
        let ask = async || {
            let (_, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, DELETE_GROUPS_VERSION).await?;
            let result = response.results.first().ok_or_else(|| self.empty_response("DeleteGroups"))?;
            check(result.error_code, result.error_message.as_deref(), || format!("deleting group {group_id}"))
        };
        self.retried("deleting a group", ask).await
    }

    /// Removes members from a group, as if they had left.
    ///
    /// # Errors
    /// The broker rejected the request or at least one member, or no server responded.
    pub async fn remove_members(&self, group_id: &str, members: &[GroupMember]) -> Result<(), ClientError> {
        let identity = |member: &GroupMember| MemberIdentity {
            // A static member is removed by its instance id.
            member_id: if member.instance_id.is_some() { Str::default() } else { Str::copy_from(&member.member_id) },
            group_instance_id: member.instance_id.as_deref().map(Str::copy_from),
            reason: None,
        };
        let request = LeaveGroupRequest {
            group_id: Str::copy_from(group_id),
            members: members.iter().map(identity).collect(),
            member_id: Str::default(),
        };
        let ask = async || {
            let (_, connection) = self.coordinator(CoordinatorKey::Group(group_id)).await?;
            let response = connection.request(&request, LEAVE_GROUP_VERSION).await?;
            check(response.error_code, None, || format!("removing members of group {group_id}"))?;
            let mut members = response.members.iter();
            members.try_for_each(|member| {
                check(member.error_code, None, || format!("removing member {} of {group_id}", member.member_id))
            })
        };
        self.retried("removing members", ask).await
    }
}

fn description(coordinator: i32, group: &DescribedGroup) -> Result<GroupDescription, ClientError> {
    let members = group.members.iter().map(|member| {
        Ok(GroupMember {
            member_id: member.member_id.to_string(),
            instance_id: member.group_instance_id.as_ref().map(ToString::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            assignment: match group.protocol_type.as_str() {
                "consumer" => decode_assignment(member.member_assignment.clone())?,
                // Other protocols, such as Kafka Connect's, assign no partitions.
                _ => Vec::new(),
            },
        })
    });
    Ok(GroupDescription {
        group_id: group.group_id.to_string(),
        coordinator,
        state: group.group_state.to_string(),
        protocol_type: group.protocol_type.to_string(),
        assignor: group.protocol_data.to_string(),
        members: members.collect::<Result<_, ClientError>>()?,
        last_subscription: group.last_subscription.iter().map(ToString::to_string).collect(),
        has_hidden_topics: group.has_hidden_topics,
    })
}
