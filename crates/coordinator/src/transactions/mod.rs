//! The transaction coordinator: the state machine behind `__transaction_state`.
//!
//! One [`Transaction`] is stored for each transactional id: its producer and the status of its last transaction.
//! Functions named `decide_…` return the next `Transaction` and never modify the stored one. Waiting requests and the
//! progress of markers are only in memory (`activity`); after a failover or a rejected write, timers resume the
//! unfinished work.
//!
//! Reading order: [`Request`], [`Call`], [`Transaction`], `serve`, the `decide_…` functions, `markers`, `timers`,
//! `deferred`, `connections`.

mod activity;
mod add_partitions;
mod config;
mod connections;
mod decision;
mod deferred;
mod end_transaction;
mod footprint;
mod init_producer_id;
mod list;
mod markers;
mod producer_clients;
mod record;
mod rejection;
mod request;
mod serve;
#[cfg(test)]
mod tests;
mod timers;
mod transaction;

use std::collections::HashMap;
use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_metadata::features::TRANSACTION_VERSION;
use raftsman_protocol::Str;
use raftsman_settings::node::TRANSACTIONAL_ID_EXPIRATION_MS;
use rand::Rng;

use crate::runtime::{
    self, Budget, Deadlines, Demand, ExpirySchedule, Input, Machine, Origin, RequestId, may_write_tags,
};
use activity::Activity;
pub use config::TransactionCoordinatorConfig;
use connections::NewestConnections;
use decision::UnusedIds;
use producer_clients::ProducerClients;
pub use record::Record;
pub use request::{
    AddPartitions, Call, CallResult, Filter, ListedTransaction, Markers, Partition, Reply, Request, TopicIds,
};
pub use transaction::{DeferredMarkers, State, Status, Transaction};

/// The in-memory state of one partition's transactions.
#[derive(Debug, Default)]
pub struct Transactions {
    activities: HashMap<Str, Activity>,
    connections: NewestConnections,
    clients: ProducerClients,
    unused_ids: UnusedIds,
    expiry: ExpirySchedule,
    /// The number of in-flight calls for deferred markers, by transactional id.
    deferred_calls: HashMap<Str, usize>,
    image: Arc<MetadataImage>,
    /// See [`Record::omits_tags`].
    omits_tags: bool,
}

type EventContext<'a> = runtime::EventContext<'a, Transactions>;

/// The timers of the transaction coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A timeout or retry of a transactional id is due.
    Wake,
    /// Starts a scan for expired transactional ids. The timer's key is the first id to scan.
    Expiry,
    /// Sends a transactional id's markers that were deferred because their topic was deleted (see `deferred`).
    DeferredMarkers,
}

impl Machine for Transactions {
    const TOPIC: &'static str = "__transaction_state";

    type Config = TransactionCoordinatorConfig;
    type Record = Record;
    type State = State;
    type Request = Request;
    type Reply = Reply;
    type Call = Call;
    type CallResult = CallResult;
    type Timer = Timer;

    fn replay(state: &mut State, record: &Record) {
        match &record.value {
            Some(transaction) => drop(state.insert(record.id.clone(), transaction.clone())),
            None => drop(state.remove(&record.id)),
        }
    }

    fn footprint(state: &State, record: &Record) -> Option<(Budget, usize)> {
        Some((Budget::TransactionalIds, footprint::transaction_bytes(&record.id, state.get(&record.id)?)))
    }

    fn demand(&self, state: &State, _origin: &Origin, request: &Request) -> Option<Demand> {
        footprint::demand(state, request)
    }

    fn load(ctx: &mut EventContext<'_>) -> Transactions {
        Transactions::load(ctx)
    }

    fn step(&mut self, ctx: &mut EventContext<'_>, input: Input<'_, Transactions>, _rng: &mut dyn Rng) {
        self.connections.prune(ctx.state);
        self.clients.prune(ctx.state);
        match input {
            Input::Request(origin, request) => self.serve(ctx, origin, request),
            Input::Timer(id, Timer::Wake) => self.wake(ctx, &id),
            Input::Timer(first, Timer::Expiry) => self.expire(ctx, &first),
            Input::Timer(id, Timer::DeferredMarkers) => self.send_deferred(ctx, &id),
            Input::CallResult(CallResult::ProducerId(id, outcome)) => self.on_producer_id_response(ctx, &id, outcome),
            Input::CallResult(CallResult::Markers(asked, outcomes)) if asked.is_deferred => {
                self.on_deferred_markers_response(ctx, &asked, &outcomes);
            }
            Input::CallResult(CallResult::Markers(asked, outcomes)) => self.on_markers_response(ctx, asked, &outcomes),
            Input::TopicsChanged(image) => {
                self.omits_tags = !may_write_tags(image) && !image.features.contains_key(TRANSACTION_VERSION);
                self.set_image(ctx, image);
                let retention_ms = image.cluster_setting(TRANSACTIONAL_ID_EXPIRATION_MS).map(i64::from);
                self.expiry.set_dynamic_retention(ctx.deadlines, Timer::Expiry, ctx.now.monotonic, retention_ms);
            }
            Input::TopicsDeleted(_) => {}
        }
    }

    fn only_reads(request: &Request) -> bool {
        matches!(request, Request::Describe(_) | Request::List(_))
    }

    fn replayed(&mut self, record: &Record, deadlines: &mut Deadlines<Timer>) {
        self.on_record_written(record, deadlines);
    }

    fn rejected(&mut self, ctx: &mut EventContext<'_>, id: &Str) -> Vec<RequestId> {
        self.forget_calls(ctx, id)
    }

    fn abandon(&mut self) -> Vec<RequestId> {
        self.forget_all()
    }
}
