//! Remembers which client uses each transactional id, so that an open transaction can be traced to its host.

use std::collections::HashMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_transactions::TransactionState;

use super::State;
use crate::history::{shortened, without_slash};
use crate::runtime::Origin;

/// The approximate number of transactional ids without an open transaction for which a shard remembers the client. The
/// limit is needed because no budget covers this memory.
const MAX_IDLE_IDS: usize = 500;

/// The client ID and the host of each transactional id. A new coordinator learns them from the producer's next request.
#[derive(Debug, Default)]
pub(super) struct ProducerClients {
    by_id: HashMap<Str, (Str, Str)>,
    open_at_last_pruning: usize,
}

impl ProducerClients {
    pub fn note(&mut self, id: &Str, origin: &Origin) {
        let is_known = |(client_id, host): &(Str, Str)| {
            *client_id == origin.client_id && origin.client_host.strip_prefix('/') == Some(host)
        };
        if !self.by_id.get(id).is_some_and(is_known) {
            self.by_id.insert(id.clone(), (shortened(&origin.client_id), without_slash(&origin.client_host)));
        }
    }

    pub fn add_to(&self, described: TransactionState) -> TransactionState {
        let (client_id, client_host) = self.by_id.get(&described.transactional_id).cloned().unwrap_or_default();
        TransactionState { client_id, client_host, ..described }
    }

    /// Forgets the clients of ids without an open transaction if there are too many. Takes amortized constant time.
    pub fn prune(&mut self, state: &State) {
        if self.by_id.len() > MAX_IDLE_IDS + 2 * self.open_at_last_pruning {
            self.by_id.retain(|id, _| state.get(id).is_some_and(|transaction| transaction.status.is_open()));
            self.open_at_last_pruning = self.by_id.len();
            self.by_id.shrink_to_fit();
        }
    }
}
