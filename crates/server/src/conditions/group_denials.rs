//! A group's DENY that a user can escape with a token that lacks the groups claim.

use std::sync::Arc;

use raftsman_broker::cluster::MetadataCache;
use raftsman_conditions::table::GROUPS_OPTIONAL;
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_http::GroupDenials;
use raftsman_metadata::features::impersonates_unknown_groups;

use crate::node_security::NodeSecurity;

const MESSAGE: &str = "an ACL denies access to a group, but not to a member whose token lacks the groups claim";

/// The condition is reported while the returned value exists.
pub(crate) fn watch(
    conditions: &NodeConditions,
    security: &NodeSecurity,
    metadata: MetadataCache,
) -> Arc<GroupDenials> {
    let denials = Arc::new(GroupDenials::default());
    let of_console = security.single_sign_on.as_ref().and_then(|it| it.rules.groups_claim.as_ref());
    let mut servers = security.listeners.values().filter_map(|listener| listener.sasl.as_ref());
    let has_claim = of_console.is_some() || servers.clone().any(|it| it.has_groups_claim());
    let trusts_missing =
        of_console.is_some_and(|it| !it.is_unknown_if_missing) || servers.any(|it| it.trusts_missing_groups());
    if has_claim {
        conditions.watch(&denials, move |denials| {
            let image = metadata.load();
            let condition = match trusts_missing {
                true => Some(Condition::new(&GROUPS_OPTIONAL, MESSAGE)),
                false => image.brokers.values().any(|broker| !impersonates_unknown_groups(broker)).then(|| {
                    Condition::new(&GROUPS_OPTIONAL, MESSAGE)
                        .with_remedy("Upgrade all brokers to 0.6.0 or later".to_owned())
                }),
            };
            Vec::from_iter(condition.filter(|_| denials.exist_in(&image)))
        });
    }
    denials
}
