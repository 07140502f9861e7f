use super::ReplicaState;
use crate::requests::unavailable::ReplicaUnavailable;

/// Whether a replica can be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Availability {
    Online,
    Offline,
    /// The replica was moved to other brokers or the broker is stopping: its log is closed.
    Closed,
    /// The topic was deleted: the log is closed.
    Deleted,
}

impl ReplicaState {
    /// Why this replica, which does not lead, cannot serve clients.
    pub(super) fn unavailable(&self) -> ReplicaUnavailable {
        match self.availability {
            Availability::Online | Availability::Closed => ReplicaUnavailable::NotHere,
            Availability::Offline => ReplicaUnavailable::Offline,
            Availability::Deleted => ReplicaUnavailable::Deleted,
        }
    }
}
