//! Detects late requests: requests that a client has abandoned, and that the network delivers after the client's later
//! requests (KAFKA-17754).
//!
//! Without KIP-890, all transactions of a producer share an epoch, so a late EndTxn looks like the end of the next
//! transaction. The connection tells them apart: a client abandons the connection together with the request, and
//! continues on a newer connection.

use std::collections::HashMap;

use raftsman_protocol::Str;
use raftsman_types::{MonotonicTime, ProducerEpoch, ProducerId};

use super::end_transaction::EPOCH_BUMPING_VERSION;
use super::{Request, State, Status, Transaction};
use crate::runtime::{Origin, Suspicion};

/// For each transactional id, the time at which its newest connection was opened.
#[derive(Debug, Default)]
pub(super) struct NewestConnections(HashMap<Str, MonotonicTime>);

impl NewestConnections {
    /// Whether the request may be older than one that the producer has sent on a newer connection, and would then harm
    /// the producer's later work.
    pub fn suspect(
        &self,
        id: &Str,
        stored: Option<&Transaction>,
        origin: &Origin,
        request: &Request,
    ) -> Option<Suspicion> {
        let (stored, connection) = (stored?, origin.connection?);
        let is_ongoing = stored.status == Status::Ongoing;
        // The request of a fenced producer is rejected anyway.
        let is_current = |producer_id, epoch| (stored.producer.id, stored.producer.epoch) == (producer_id, epoch);
        let (overtaken, suspects_after_load) = match request {
            // A late EndTxn would end the producer's next transaction.
            Request::EndTransaction(end)
                if is_ongoing
                    && origin.version < EPOCH_BUMPING_VERSION
                    && is_current(ProducerId(end.producer_id), ProducerEpoch(end.producer_epoch)) =>
            {
                (Suspicion::OvertakenBySameClient, true)
            }
            // A late InitProducerId would fence the producer. A request with a producer id is harmless, because it is
            // recognized as a retry.
            Request::InitProducerId(request) if ProducerId(request.producer_id) == ProducerId::NONE => {
                (Suspicion::OvertakenByAnyClient, true)
            }
            // A late AddPartitionsToTxn would open an empty transaction, whose timeout fences the producer. That loses
            // no data, and so does not justify disconnecting every producer after a failover.
            Request::AddPartitions(added)
                if !is_ongoing && is_from_producer(request) && is_current(added.producer.id, added.producer.epoch) =>
            {
                (Suspicion::OvertakenBySameClient, false)
            }
            _ => return None,
        };
        match self.0.get(id) {
            Some(newest) => (connection.opened_at < *newest).then_some(overtaken),
            None => (suspects_after_load && connection.predates_load).then_some(Suspicion::PredatesLoad),
        }
    }

    /// Notes the connection of a request that has succeeded. `stored` is the transaction before the request.
    pub fn note(&mut self, id: &Str, stored: Option<&Transaction>, origin: &Origin, request: &Request) {
        let Some(connection) = origin.connection.filter(|_| is_from_producer(request)) else { return };
        // If the transaction was open before the load, any connection that predates the load may have opened it. This
        // connection is then not known to be the newest.
        let is_inherited = connection.predates_load && stored.is_some_and(|stored| stored.status == Status::Ongoing);
        match self.0.get_mut(id) {
            Some(newest) => *newest = connection.opened_at.max(*newest),
            None if is_inherited => {}
            None => drop(self.0.insert(id.clone(), connection.opened_at)),
        }
    }

    /// Forgets the ids that have expired or were never stored, in amortized constant time.
    pub fn prune(&mut self, state: &State) {
        if self.0.len() > 2 * state.len() {
            self.0.retain(|id, _| state.contains_key(id));
            self.0.shrink_to_fit();
        }
    }
}

/// Whether the request comes from the producer itself. Partition leaders and group coordinators also send
/// AddPartitionsToTxn, but they do so over long-lived connections of their own.
pub(super) fn is_from_producer(request: &Request) -> bool {
    !matches!(request, Request::AddPartitions(added) if added.verify_only || added.bumps_epoch)
}
