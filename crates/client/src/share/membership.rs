use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::random::random;
use raftsman_env::time::Instant;
use raftsman_protocol::Str;
pub(super) use raftsman_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatRequest as Heartbeat;
use raftsman_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatResponse;
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, Uuid};

use crate::ClientError;
use crate::connection::check;

pub(super) const VERSION: i16 = 1;
/// The epoch with which a member joins.
const JOINING: i32 = 0;
/// The epoch with which a member leaves.
const LEAVING: i32 = -1;

/// The client-side state of a share group membership.
#[derive(Debug)]
pub(super) struct Membership {
    id: String,
    epoch: i32,
    assignment: BTreeSet<TopicIdPartition>,
    /// Whether the coordinator may know this member.
    may_be_known: bool,
    /// When the next heartbeat is sent.
    pub due: Instant,
    /// Whether a heartbeat is in flight.
    pub is_in_flight: bool,
}

impl Membership {
    pub fn new(now: Instant) -> Membership {
        let id = Uuid::from_random(random()).to_string();
        Membership {
            id,
            epoch: JOINING,
            assignment: BTreeSet::new(),
            may_be_known: false,
            due: now,
            is_in_flight: false,
        }
    }

    pub fn id(&self) -> Str {
        Str::copy_from(&self.id)
    }

    pub fn assignment(&self) -> &BTreeSet<TopicIdPartition> {
        &self.assignment
    }

    /// The next heartbeat. The first one joins.
    pub fn heartbeat(&mut self, group: &str, topics: &[Arc<str>]) -> Heartbeat {
        (self.is_in_flight, self.may_be_known) = (true, true);
        Heartbeat {
            group_id: Str::copy_from(group),
            member_id: self.id(),
            member_epoch: self.epoch,
            rack_id: None,
            subscribed_topic_names: (self.epoch == JOINING)
                .then(|| topics.iter().map(|topic| Str::from(topic.clone())).collect()),
        }
    }

    /// Returns the leave heartbeat, unless the coordinator cannot know the member. Without that heartbeat, the
    /// member would keep its partitions until its session expires.
    pub fn leave(&mut self, group: &str) -> Option<Heartbeat> {
        self.epoch = LEAVING;
        self.may_be_known.then(|| self.heartbeat(group, &[]))
    }

    /// Handles the response to a heartbeat.
    ///
    /// # Errors
    /// The coordinator rejected the member with a non-retriable error.
    pub fn on_response(
        &mut self,
        now: Instant,
        response: Result<ShareGroupHeartbeatResponse, ClientError>,
        pause: Duration,
    ) -> Result<(), ClientError> {
        self.is_in_flight = false;
        self.due = now + pause;
        let response = response.and_then(|response| {
            check(response.error_code, response.error_message.as_deref(), || "joining the share group".to_owned())?;
            Ok(response)
        });
        if self.epoch == LEAVING {
            self.may_be_known = response.is_err_and(|error| error.is_retriable());
            return Ok(());
        }
        match response {
            Ok(response) => {
                self.epoch = response.member_epoch;
                self.due = now + Duration::from_millis(response.heartbeat_interval_ms.max(1).unsigned_abs().into());
                if let Some(assignment) = response.assignment {
                    let topics = assignment.topic_partitions.into_iter();
                    let partitions = topics.flat_map(|topic| {
                        let topic_id = TopicId(topic.topic_id);
                        topic.partitions.into_iter().map(move |partition| TopicIdPartition { topic_id, partition })
                    });
                    self.assignment = partitions.collect();
                }
                Ok(())
            }
            Err(error) => match error.code() {
                // The group has removed the member. It joins again.
                Some(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch) => {
                    (self.epoch, self.may_be_known) = (JOINING, false);
                    self.assignment.clear();
                    Ok(())
                }
                _ if error.is_retriable() => Ok(()),
                _ => Err(error),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::messages::share_group_heartbeat::{Assignment, TopicPartitions};

    use super::*;

    #[test]
    fn a_member_joins_again_when_it_was_removed() {
        let (now, pause) = (Instant::now(), Duration::from_millis(20));
        let mut member = Membership::new(now);
        assert!(member.heartbeat("g", &["t".into()]).subscribed_topic_names.is_some());
        let topic_partitions = vec![TopicPartitions { topic_id: Uuid([1; 16]), partitions: vec![0, 3] }];
        let joined = ShareGroupHeartbeatResponse {
            member_epoch: 4,
            heartbeat_interval_ms: 5_000,
            assignment: Some(Assignment { topic_partitions }),
            ..Default::default()
        };
        member.on_response(now, Ok(joined), pause).unwrap();
        assert_eq!((member.assignment().len(), member.due), (2, now + Duration::from_secs(5)));
        let next = member.heartbeat("g", &["t".into()]);
        assert_eq!((next.member_epoch, next.subscribed_topic_names), (4, None));
        let rejection = |code: ErrorCode| ShareGroupHeartbeatResponse { error_code: code.code(), ..Default::default() };
        member.on_response(now, Ok(rejection(ErrorCode::NotCoordinator)), pause).unwrap();
        assert_eq!((member.assignment().len(), member.due), (2, now + pause));
        member.on_response(now, Ok(rejection(ErrorCode::UnknownMemberId)), pause).unwrap();
        assert_eq!((member.assignment().len(), member.epoch, member.may_be_known), (0, JOINING, false));
        assert!(member.on_response(now, Ok(rejection(ErrorCode::GroupAuthorizationFailed)), pause).is_err());
        member.heartbeat("g", &[]);
        assert!(member.leave("g").is_some(), "the answer may have been lost");
        member.on_response(now, Ok(rejection(ErrorCode::NotCoordinator)), pause).unwrap();
        assert_eq!(member.leave("g").unwrap().member_epoch, LEAVING);
        member.on_response(now, Ok(ShareGroupHeartbeatResponse::default()), pause).unwrap();
        assert!(member.leave("g").is_none());
    }
}
