//! Gives consumers without fetch sessions, such as librdkafka, most of a session's benefit.
//!
//! Such a consumer lists the same partitions in every request. Its connection therefore keeps them, with their watches
//! and the offsets that were last sent. A partition that has not changed is then included in the response without a read.

use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_protocol::messages::fetch::{FetchRequest, FetchTopic};
use raftsman_types::{BudgetCharge, StateBudget};

use super::{Partitions, Session};
use crate::api::Context;

/// The memory for one kept partition, including its watch.
const PARTITION_BYTES: usize = 384;

/// What a connection keeps of its last fetch without a session.
#[derive(Default)]
pub struct LastFetch(Mutex<Option<KeptFetch>>);

struct KeptFetch {
    session: Session,
    _memory: BudgetCharge,
}

impl LastFetch {
    /// Returns the state for a fetch of `topics`. Reuses the state of the connection's last fetch if that fetch had the
    /// same partitions.
    pub(super) fn resume(ctx: &Context, request: &FetchRequest, topics: Vec<FetchTopic>, version: i16) -> Session {
        let kept = ctx.connection.last_fetch.0.lock().take();
        if let Some(KeptFetch { mut session, .. }) = kept {
            session.make_changed_due();
            session.revalidate(ctx, request, version);
            if session.partitions.repeat(&topics, version) {
                session.watches = true;
                return session;
            }
        }
        let mut session = Session { partitions: Partitions::new(topics, version), ..Session::default() };
        session.revalidate(ctx, request, version);
        session
    }

    /// Keeps the state of a completed fetch, if it fits into `budget`.
    pub(super) fn keep(&self, session: Session, budget: &Arc<StateBudget>) {
        let mut memory = BudgetCharge::new(Arc::clone(budget));
        memory.set(session.partitions.len() * PARTITION_BYTES);
        if budget.used() <= budget.limit() {
            *self.0.lock() = Some(KeptFetch { session, _memory: memory });
        }
    }
}
