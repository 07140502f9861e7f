//! A group's DENY that a user can escape with a token that lacks the groups claim.

use std::sync::Arc;

use raftsman_broker::cluster::MetadataCache;
use raftsman_conditions::table::GROUPS_OPTIONAL;
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_http::GroupDenials;

use crate::node_security::NodeSecurity;

/// The condition is reported while the returned value exists.
pub(crate) fn watch(
    conditions: &NodeConditions,
    security: &NodeSecurity,
    metadata: MetadataCache,
) -> Arc<GroupDenials> {
    let denials = Arc::new(GroupDenials::default());
    let of_console = security.single_sign_on.as_ref().and_then(|it| it.rules.groups_claim.as_ref());
    let mut servers = security.listeners.values().filter_map(|listener| listener.sasl.as_ref());
    if of_console.is_some_and(|claim| !claim.is_unknown_if_missing) || servers.any(|it| it.trusts_missing_groups()) {
        conditions.watch(&denials, move |denials| {
            let message = "an ACL denies access to a group, but not to a member whose token lacks the groups claim";
            Vec::from_iter(denials.exist_in(&metadata.load()).then(|| Condition::new(&GROUPS_OPTIONAL, message)))
        });
    }
    denials
}
