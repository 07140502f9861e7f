//! What happens to the members of a group, for the application log and the group's history.

use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, MonotonicTime};

/// The maximum length of a member's reason. Kafka's clients truncate the reason to the same length.
pub(crate) const MAX_REASON_CHARS: usize = 255;

/// A member of a group, and its client.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Client {
    /// The member id. Empty for a new member that has no id yet.
    pub member: Str,
    pub client_id: Str,
    pub host: Str,
    pub instance_id: Option<Str>,
    /// When the connection was opened, if the event is a request of this client.
    pub connected_at: Option<MonotonicTime>,
}

/// An event in a group's history. Only classic members can give a reason for joining or leaving (KIP-800).
#[derive(Debug, Clone, PartialEq)]
pub enum GroupEvent {
    Joined {
        client: Client,
        reason: Option<Str>,
    },
    /// A static member has taken the place of one with the same `group.instance.id`.
    Replaced {
        client: Client,
        old: Client,
    },
    /// A member has changed its subscription, or asks for a rebalance.
    Rejoined {
        client: Client,
        reason: Option<Str>,
    },
    Left {
        client: Client,
        reason: Option<Str>,
        rebalance_timeout: Option<Duration>,
    },
    /// An administrator has removed a member.
    Removed {
        client: Client,
        by: Client,
        reason: Option<Str>,
    },
    /// A member was removed because it missed a deadline.
    Expelled {
        client: Client,
        missed: Missed,
        timeout: Duration,
    },
    /// A commit was rejected because the client has lost its partitions, so their records are processed again.
    CommitRejected {
        client: Client,
        error: ErrorCode,
    },
    JoinRejected {
        client: Client,
        error: ErrorCode,
    },
    /// A request was rejected because another member holds the client's `group.instance.id`.
    InstanceConflict {
        client: Client,
        holder: Client,
        error: ErrorCode,
    },
    TopicsChanged,
    /// The topics or settings of a streams group have changed, or a warm-up task has caught up.
    TasksChanged,
    /// All members have their assignments. `ago` is the time between the end of the rebalance and its detection.
    Rebalanced {
        took: Duration,
        ago: Duration,
        waited_for: Option<Client>,
    },
    Deleted,
}

/// The deadline that a member has missed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Missed {
    Heartbeat,
    Revocation,
    Join,
    Sync,
}

impl Client {
    pub(crate) fn new(member: &Str, client_id: &Str, host: &Str, instance_id: Option<&Str>) -> Client {
        let (member, client_id, host) = (member.clone(), client_id.clone(), host.clone());
        Client { member, client_id, host, instance_id: instance_id.cloned(), connected_at: None }
    }
}

impl Display for Client {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.member.as_str() {
            "" => write!(f, "a member")?,
            member => write!(f, "member {member:?}")?,
        }
        write!(f, " (client {:?} at {})", self.client_id.as_str(), self.host)
    }
}

impl Display for GroupEvent {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let because = |reason: &Option<Str>| match reason {
            Some(text) => format!(" with the reason {:?}", String::from_iter(text.chars().take(MAX_REASON_CHARS))),
            None => String::new(),
        };
        match self {
            GroupEvent::Joined { client, reason } => write!(f, "{client} has joined{}", because(reason)),
            GroupEvent::Replaced { client, old } => write!(f, "{client} has replaced {old}"),
            GroupEvent::Rejoined { client, reason: None } => {
                write!(f, "{client} has rejoined or changed its subscription")
            }
            GroupEvent::Rejoined { client, reason } => write!(f, "{client} has rejoined{}", because(reason)),
            GroupEvent::Left { client, reason, .. } => write!(f, "{client} has left{}", because(reason)),
            GroupEvent::Removed { client, by, reason } => {
                write!(f, "client {:?} at {} has removed {client}{}", by.client_id.as_str(), by.host, because(reason))
            }
            GroupEvent::Expelled { client, missed, timeout } => {
                let (what, limit) = match missed {
                    Missed::Heartbeat => ("sent no heartbeat", "session"),
                    Missed::Revocation => ("did not revoke partitions", "rebalance"),
                    Missed::Join => ("did not rejoin", "rebalance"),
                    Missed::Sync => ("did not fetch its assignment", "rebalance"),
                };
                write!(f, "{client}: it {what} within the {limit} timeout of {} ms", timeout.as_millis())
            }
            GroupEvent::CommitRejected { client, error } => write!(f, "a commit of {client} is rejected with {error}"),
            GroupEvent::JoinRejected { client, error } => write!(f, "the join of {client} is rejected with {error}"),
            GroupEvent::InstanceConflict { client, holder, error } => {
                let instance = client.instance_id.as_deref().unwrap_or_default();
                write!(f, "{client} is rejected with {error}, because {holder} has its group.instance.id {instance:?}")
            }
            GroupEvent::TopicsChanged => write!(f, "its topics have changed"),
            GroupEvent::TasksChanged => write!(f, "its topics or settings have changed, or a task is warmed up"),
            GroupEvent::Rebalanced { took, waited_for, .. } => {
                write!(f, "the rebalance took {} ms", took.as_millis())?;
                waited_for.iter().try_for_each(|client| write!(f, ", and waited for {client}"))
            }
            GroupEvent::Deleted => write!(f, "it is deleted"),
        }
    }
}
