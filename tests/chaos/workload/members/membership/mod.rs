//! How members of each kind of group get partitions. These are the requests that Kafka's own
//! clients send, without the clients, so that a member can stop, hang and go on at any point.

mod classic;
mod consumer;
mod streams;

use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_client::{ClientError, Connection};
use raftsman_protocol::Request;
use raftsman_types::{ErrorCode, Uuid};

use crate::chaos::workload::hazards::SESSION;

/// More than there are members, so that some members have two.
pub const PARTITIONS: i32 = 24;
/// How long a member waits for a response.
const WAIT_TIMEOUT: Duration = Duration::from_secs(3);

/// The kinds of members that own partitions. The first two can be in one group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberKind {
    /// The members' leader assigns all partitions in each generation.
    Classic,
    /// KIP-848: the coordinator moves partitions from member to member.
    Consumer,
    /// KIP-1071: the same with tasks. Here each reads one partition.
    Streams,
}

/// A member's id, epoch and partitions.
#[derive(Debug, Clone, Default)]
pub struct Membership {
    pub member_id: String,
    /// The group's generation or the member's epoch.
    pub epoch: i32,
    pub partitions: BTreeSet<i32>,
    /// The topic's id, if it came with the partitions.
    pub topic_id: Uuid,
}

impl Membership {
    /// The state of a member that has not joined yet.
    pub fn outside(kind: MemberKind) -> Membership {
        let member_id = match kind {
            MemberKind::Classic => String::new(),
            MemberKind::Consumer | MemberKind::Streams => Uuid::from_random(rand::random()).to_string(),
        };
        Membership { member_id, ..Membership::default() }
    }

    /// Joins the group, or sends a heartbeat. Returns the new membership.
    ///
    /// # Errors
    /// [`is_lost`] tells whether the member has to join again.
    pub async fn renew(&self, kind: MemberKind, coordinator: &Connection) -> Result<Membership, ClientError> {
        match kind {
            MemberKind::Classic => classic::renew(self, coordinator).await,
            MemberKind::Consumer => consumer::renew(self, coordinator).await,
            MemberKind::Streams => streams::renew(self, coordinator).await,
        }
    }

    /// Resets the membership after an error that [`is_lost`]. The member keeps its id if the group
    /// still knows it.
    pub fn lose(&mut self, kind: MemberKind, error: &ClientError) {
        let outside = Membership::outside(kind);
        let is_known = error.code() != Some(ErrorCode::UnknownMemberId);
        let member_id = if is_known { std::mem::take(&mut self.member_id) } else { outside.member_id };
        *self = Membership { member_id, ..Membership::default() };
    }
}

/// Whether the member has to join again.
pub fn is_lost(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::UnknownMemberId
                | ErrorCode::FencedMemberEpoch
                | ErrorCode::IllegalGeneration
                | ErrorCode::RebalanceInProgress
        )
    )
}

/// Sends a request and waits a few seconds for its response.
///
/// # Errors
/// [`ClientError::TimedOut`] if there is none. The request may still be carried out, even after
/// later ones on another connection. The sender must then give up its membership, or a late commit
/// could move the group's offsets back.
pub async fn exchange<R: Request>(
    coordinator: &Connection,
    request: &R,
    version: i16,
) -> Result<R::Response, ClientError> {
    exchange_within(coordinator, request, version, WAIT_TIMEOUT).await
}

async fn exchange_within<R: Request>(
    coordinator: &Connection,
    request: &R,
    version: i16,
    max_wait: Duration,
) -> Result<R::Response, ClientError> {
    let response = coordinator.request_slow(request, version, max_wait * 2);
    let timed_out = || ClientError::TimedOut { ms: max_wait.as_millis(), what: R::KEY.name().to_owned() };
    tokio::time::timeout(max_wait, response).await.unwrap_or_else(|_| Err(timed_out()))
}

/// Turns an error code into a `Result`.
pub fn check(code: i16) -> Result<(), ClientError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::Server { code, message: format!("the group's coordinator answers {code}") }),
    }
}

/// The session timeout, and how long the group waits for members that have to give up partitions.
fn session_ms() -> i32 {
    SESSION.as_millis() as i32
}
