//! Decides when a consumer's unchanged partitions must be read again, although none of them has woken its readers.

use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_protocol::messages::fetch::FetchRequest;
use raftsman_types::{Principal, UserGroups};

use super::Session;
use crate::api::Context;

/// All partitions are read again after this time, which limits the effect of a missing wakeup. Unit tests use a long
/// time, so that the repeated read cannot hide a missing wakeup.
const MAX_AGE: Duration = if cfg!(test) { Duration::from_hours(1) } else { Duration::from_secs(5) };

/// The conditions under which the last results of unchanged partitions still apply.
pub(super) struct Validity {
    scope: Scope,
    until: Instant,
}

/// What the result for a partition depends on, apart from the replica and the partition's entry in the request.
#[derive(PartialEq)]
struct Scope {
    principal: Principal,
    groups: UserGroups,
    /// Covers ACLs, topic settings and the ISR.
    metadata_version: u64,
    version: i16,
    isolation_level: i8,
}

impl Validity {
    fn covers(&self, scope: &Scope, now: Instant) -> bool {
        self.scope == *scope && now < self.until
    }
}

impl Session {
    /// Marks all partitions to be read again unless their last results still apply. Only a read notices that a permission
    /// was revoked, or that the replica no longer serves consumers.
    pub(super) fn revalidate(&mut self, ctx: &Context, request: &FetchRequest, version: i16) {
        let scope = Scope {
            principal: ctx.caller.principal.clone(),
            groups: ctx.caller.groups.clone(),
            metadata_version: ctx.state.metadata.load().version,
            version,
            isolation_level: request.isolation_level,
        };
        let now = Instant::now();
        match &self.validity {
            Some(last) if last.covers(&scope, now) && ctx.state.replicas.wakes_readers_of_all_changes() => return,
            Some(_) => self.partitions.make_all_due(),
            None => {}
        }
        self.validity = Some(Validity { scope, until: now + MAX_AGE });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sent_offsets_expire_and_are_not_for_another_principal() {
        let scope = |principal| Scope {
            principal,
            groups: UserGroups::NONE,
            metadata_version: 1,
            version: 16,
            isolation_level: 0,
        };
        let now = Instant::now();
        let validity = Validity { scope: scope(Principal::Node), until: now + MAX_AGE };
        assert!(validity.covers(&scope(Principal::Node), now));
        assert!(!validity.covers(&scope(Principal::Node), now + MAX_AGE));
        assert!(!validity.covers(&scope(Principal::anonymous()), now));
    }
}
