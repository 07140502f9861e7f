use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, TopicPartitions};
use raftsman_types::{ErrorCode, Uuid};

use super::Rejection;
use super::reconcile::owns_only;
use crate::ClientPattern;
use crate::groups::CoordinatorConfig;
use crate::groups::state::consumer::{ConsumerGroup, JOIN_GROUP_MEMBER_EPOCH, LEAVE_GROUP_STATIC_MEMBER_EPOCH, Member};

/// The first version of ConsumerGroupHeartbeat in which members generate their own ids.
const MEMBER_IDS_FROM: i16 = 1;
/// The first version of OffsetCommit that supports member epochs.
const COMMITS_EPOCHS_FROM: i16 = 9;

/// Validates the fields of a ConsumerGroupHeartbeat request. The subscribed regular expression is validated only if the
/// group does not know it yet, which avoids compiling it repeatedly.
pub(in crate::groups) fn check_heartbeat(
    config: &CoordinatorConfig,
    version: i16,
    request: &ConsumerGroupHeartbeatRequest,
    group: Option<&ConsumerGroup>,
) -> Result<(), Rejection> {
    let invalid = |message: &str| Err(Rejection::new(ErrorCode::InvalidRequest, message));
    let is_blank = |text: &str| text.trim().is_empty();
    let is_blank_if_set = |text: &Option<Str>| text.as_ref().is_some_and(|text| is_blank(text));
    let epoch = request.member_epoch;
    if (version >= MEMBER_IDS_FROM || epoch != JOIN_GROUP_MEMBER_EPOCH) && is_blank(&request.member_id) {
        return invalid("MemberId can't be empty.");
    }
    if is_blank(&request.group_id) {
        return invalid("GroupId can't be empty.");
    }
    if is_blank_if_set(&request.instance_id) {
        return invalid("InstanceId can't be empty.");
    }
    if is_blank_if_set(&request.rack_id) {
        return invalid("RackId can't be empty.");
    }
    match epoch {
        JOIN_GROUP_MEMBER_EPOCH if request.rebalance_timeout_ms == -1 => {
            return invalid("RebalanceTimeoutMs must be provided in first request.");
        }
        JOIN_GROUP_MEMBER_EPOCH if request.topic_partitions.as_ref().is_none_or(|owned| !owned.is_empty()) => {
            return invalid("TopicPartitions must be empty when (re-)joining.");
        }
        JOIN_GROUP_MEMBER_EPOCH
            if request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none() =>
        {
            return invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.");
        }
        LEAVE_GROUP_STATIC_MEMBER_EPOCH if request.instance_id.is_none() => {
            return invalid("InstanceId can't be null.");
        }
        _ if epoch < LEAVE_GROUP_STATIC_MEMBER_EPOCH => return invalid("MemberEpoch is invalid."),
        _ => {}
    }
    let supported: Vec<&str> = config.consumer.assignors.iter().map(|assignor| assignor.name()).collect();
    if let Some(name) = request.server_assignor.as_ref().filter(|name| !supported.contains(&name.as_str())) {
        let message = format!("ServerAssignor {name} is not supported. Supported assignors: {}.", supported.join(", "));
        return Err(Rejection::new(ErrorCode::UnsupportedAssignor, message));
    }
    let is_new =
        |pattern: &&Str| !pattern.is_empty() && group.is_none_or(|group| !group.patterns.contains_key(*pattern));
    if let Some(pattern) = request.subscribed_topic_regex.as_ref().filter(is_new) {
        ClientPattern::of_topics(pattern).map_err(|reason| {
            let message = format!("SubscribedTopicRegex `{pattern}` is not a valid regular expression: {reason}.");
            Rejection::new(ErrorCode::InvalidRegularExpression, message)
        })?;
    }
    Ok(())
}

/// Checks a heartbeat's `epoch` against the member epoch that the coordinator has (`known`). An older epoch is accepted
/// if `lost_response` is set, which means that the member seems to have missed the response with its new epoch. `kind`
/// is the group type for the error message.
pub fn check_known_epoch(kind: &str, epoch: i32, known: i32, lost_response: bool) -> Result<(), Rejection> {
    if epoch == JOIN_GROUP_MEMBER_EPOCH || epoch == known || epoch < known && lost_response {
        return Ok(());
    }
    let relation = if epoch > known { "greater" } else { "smaller" };
    let message = format!(
        "The {kind} group member has a {relation} member epoch ({epoch}) than the one known by the group coordinator \
         ({known}). The member must abandon all its partitions and rejoin."
    );
    Err(Rejection::new(ErrorCode::FencedMemberEpoch, message))
}

impl Member {
    /// Checks the member epoch in a heartbeat. The previous epoch is accepted too, because the member may have missed
    /// the response with the new epoch. In that case, `owned` must contain only partitions assigned to the member.
    /// `owned` may also be absent, because librdkafka omits it after a missed response.
    pub(super) fn check_epoch(&self, epoch: i32, owned: Option<&[TopicPartitions]>) -> Result<(), Rejection> {
        let known = self.epoch();
        let lost_response = self.current.as_ref().is_some_and(|current| {
            epoch == current.previous_epoch && (owned.is_none() || owns_only(owned, &current.assigned))
        });
        check_known_epoch("consumer", epoch, known, lost_response)
    }

    /// Returns the error for a request with the wrong member epoch. Classic members see the epoch as their generation.
    pub(in crate::groups) fn wrong_epoch(&self) -> ErrorCode {
        if self.is_classic() { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch }
    }
}

/// The sender of a commit to a consumer group.
#[derive(Debug, Clone, Copy)]
pub(in crate::groups) struct Committer<'a> {
    pub member_id: &'a str,
    pub epoch: i32,
    pub instance_id: Option<&'a Str>,
    pub is_transactional: bool,
    /// The API version of the commit request.
    pub version: i16,
}

impl ConsumerGroup {
    /// Checks that the sender may commit offsets. Returns the member only if the commit has an earlier member epoch.
    /// The caller must then check each partition with `check_commit_of`.
    pub(in crate::groups) fn check_commit(&self, committer: Committer<'_>) -> Result<Option<&Member>, ErrorCode> {
        let Committer { member_id, epoch, instance_id, is_transactional, version } = committer;
        let is_no_member = epoch == -1 && member_id.is_empty() && instance_id.is_none();
        if epoch < 0 && self.is_empty() || is_transactional && is_no_member {
            return Ok(None);
        }
        let member = self.member(member_id).ok_or(ErrorCode::UnknownMemberId)?;
        if !is_transactional && !member.is_classic() && version < COMMITS_EPOCHS_FROM {
            return Err(ErrorCode::UnsupportedVersion);
        }
        match epoch.saturating_sub(member.epoch()) {
            0 => Ok(None),
            ..0 => Ok(Some(member)),
            _ => Err(member.wrong_epoch()),
        }
    }

    /// Checks the member id and epoch of an OffsetFetch, if the request has them.
    pub(in crate::groups) fn check_fetch(&self, member_id: Option<&Str>, epoch: i32) -> Result<(), ErrorCode> {
        let Some(member_id) = member_id.filter(|id| !id.is_empty() || epoch >= 0) else { return Ok(()) };
        let member = self.member(member_id).ok_or(ErrorCode::UnknownMemberId)?;
        if member.epoch() == epoch { Ok(()) } else { Err(member.wrong_epoch()) }
    }
}

impl Member {
    /// Checks an offset commit whose `epoch` is older than the member's current epoch. The commit is accepted if the
    /// member has owned the partition ever since `epoch`, because no other member can then have committed an offset for
    /// it in between.
    pub(in crate::groups) fn check_commit_of(&self, epoch: i32, topic: &Uuid, partition: i32) -> Result<(), ErrorCode> {
        let since = self.current.as_ref().and_then(|current| current.held_since(topic, partition));
        if since.is_some_and(|since| epoch >= since) { Ok(()) } else { Err(self.wrong_epoch()) }
    }
}
