use bytes::Bytes;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_groups::{DescribedGroup, DescribedGroupMember};
use raftsman_protocol::messages::list_groups::ListedGroup;
use raftsman_types::ErrorCode;

use super::{Group, GroupState, Member};

/// The first version of DescribeGroups that returns GROUP_ID_NOT_FOUND for an unknown group (KIP-1043).
const NOT_FOUND_FROM: i16 = 6;
/// The group type that ListGroups reports for classic groups.
const GROUP_TYPE: &str = "classic";

impl Group {
    /// Describes the group and its members. The protocol and the subscriptions are included only if the group is
    /// stable. Assignments are always included.
    pub(crate) fn describe(&self) -> DescribedGroup {
        let is_stable = self.state == GroupState::Stable;
        DescribedGroup {
            group_id: self.id.clone(),
            group_state: self.state.name().into(),
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            protocol_data: self.protocol.clone().filter(|_| is_stable).unwrap_or_default(),
            members: self.members.values().map(|member| self.describe_member(member, is_stable)).collect(),
            ..DescribedGroup::default()
        }
    }

    fn describe_member(&self, member: &Member, is_stable: bool) -> DescribedGroupMember {
        DescribedGroupMember {
            member_id: member.id.clone(),
            group_instance_id: member.instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            member_metadata: if is_stable { member.subscription(self.protocol.as_ref()) } else { Bytes::new() },
            member_assignment: member.assignment.clone(),
        }
    }

    pub(crate) fn list(&self) -> ListedGroup {
        listed(self.id.clone(), self.protocol_type.clone().unwrap_or_default(), self.state)
    }
}

/// Builds the DescribeGroups entry for a group that has committed offsets but no group metadata.
pub(crate) fn describe_stored(group_id: &Str) -> DescribedGroup {
    DescribedGroup {
        group_id: group_id.clone(),
        group_state: GroupState::Empty.name().into(),
        ..DescribedGroup::default()
    }
}

/// Describes a group as `Dead` because it does not exist or is not a classic group. `what` completes the error message,
/// which starts with the group id.
pub(crate) fn describe_absent(group_id: &Str, version: i16, what: &str) -> DescribedGroup {
    let mut described =
        DescribedGroup { group_id: group_id.clone(), group_state: "Dead".into(), ..DescribedGroup::default() };
    if version >= NOT_FOUND_FROM {
        described.error_code = ErrorCode::GroupIdNotFound.code();
        described.error_message = Some(Str::from(format!("Group {group_id} {what}.")));
    }
    described
}

/// Builds the ListGroups entry for a group that has committed offsets but no group metadata.
pub(crate) fn list_stored(group_id: &Str) -> ListedGroup {
    listed(group_id.clone(), Str::default(), GroupState::Empty)
}

fn listed(group_id: Str, protocol_type: Str, state: GroupState) -> ListedGroup {
    ListedGroup { group_id, protocol_type, group_state: state.name().into(), group_type: GROUP_TYPE.into() }
}
