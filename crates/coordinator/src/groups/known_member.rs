//! The facts about a member that group events report, in one form for all types of groups.

use std::time::Duration;

use crate::Client;

#[derive(Debug)]
pub(super) struct KnownMember {
    pub client: Client,
    pub rebalance_timeout: Option<Duration>,
    /// Whether this is a static member that has left, and whose partitions wait for its return.
    pub is_away: bool,
    /// Whether the current rebalance cannot end without this member's next step.
    pub is_awaited: bool,
}
