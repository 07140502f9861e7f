//! Gives consumers without fetch sessions, such as librdkafka, most of a session's benefit.
//!
//! Such a consumer lists the same partitions in every request. Its connection therefore keeps them, with their watches
//! and the offsets that were last sent. A partition that has not changed is then included in the response without a read.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use raftsman_protocol::messages::fetch::{FetchRequest, FetchTopic};
use raftsman_types::{BudgetCharge, Principal, StateBudget};

use super::{Partitions, Session};
use crate::api::Context;

/// All partitions are read again after this time, which limits the effect of a missing wakeup. In unit tests, it must
/// not hide one.
const MAX_AGE: Duration = if cfg!(test) { Duration::from_hours(1) } else { Duration::from_secs(5) };

/// The memory for one kept partition, including its watch.
const PARTITION_BYTES: usize = 384;

/// What a connection keeps of its last fetch without a session.
#[derive(Default)]
pub struct LastFetch(Mutex<Option<KeptFetch>>);

struct KeptFetch {
    session: Session,
    validity: Validity,
    _memory: BudgetCharge,
}

/// The conditions under which the sent offsets of unchanged partitions can be sent again.
pub(super) struct Validity {
    scope: Scope,
    until: Instant,
}

/// What the result for a partition depends on, apart from the replica and the partition's entry in the request.
#[derive(PartialEq)]
struct Scope {
    principal: Principal,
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

impl LastFetch {
    /// Returns the state for a fetch of `topics`. It is that of the last fetch if that had the same partitions.
    #[inline]
    pub(super) fn resume(
        ctx: &Context,
        request: &FetchRequest,
        topics: Vec<FetchTopic>,
        version: i16,
    ) -> (Session, Validity) {
        let scope = Scope {
            principal: ctx.caller.principal.clone(),
            metadata_version: ctx.state.metadata.load().version,
            version,
            isolation_level: request.isolation_level,
        };
        let now = Instant::now();
        let mut validity = Validity { scope, until: now + MAX_AGE };
        let kept = ctx.last_fetch.0.lock().take();
        if let Some(KeptFetch { mut session, validity: before, .. }) = kept {
            session.make_changed_due();
            if before.covers(&validity.scope, now) && ctx.state.replicas.wakes_readers_of_all_changes() {
                validity.until = before.until;
            } else {
                session.partitions.make_all_due();
            }
            if session.partitions.repeat(&topics, version) {
                session.watches = true;
                return (session, validity);
            }
        }
        (Session { partitions: Partitions::new(topics, version), ..Session::default() }, validity)
    }

    /// Keeps the state of a completed fetch, if it fits into `budget`.
    #[inline]
    pub(super) fn keep(&self, session: Session, validity: Validity, budget: &Arc<StateBudget>) {
        let mut memory = BudgetCharge::new(Arc::clone(budget));
        memory.set(session.partitions.len() * PARTITION_BYTES);
        if budget.used() <= budget.limit() {
            *self.0.lock() = Some(KeptFetch { session, validity, _memory: memory });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sent_offsets_expire_and_are_not_for_another_principal() {
        let scope = |principal| Scope { principal, metadata_version: 1, version: 16, isolation_level: 0 };
        let now = Instant::now();
        let validity = Validity { scope: scope(Principal::Node), until: now + MAX_AGE };
        assert!(validity.covers(&scope(Principal::Node), now));
        assert!(!validity.covers(&scope(Principal::Node), now + MAX_AGE));
        assert!(!validity.covers(&scope(Principal::anonymous()), now));
    }
}
