use std::collections::HashSet;
use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_types::{BudgetCharge, ErrorCode, MonotonicTime, ProducerId, WallTime};
use rand::Rng;

use super::deferred_responses::{DeferredResponses, Outgoing};
use super::{
    Budget, Budgets, Deadlines, DeletedTopic, Demand, EventContext, Input, Machine, Origin, Record, RequestId, Stored,
    TransactionEnd, TransactionalProducer,
};
use crate::Incident;

/// The sequence number of a shard's write, starting at 1. The value 0 stands for the records read during loading.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// The current time on both clocks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Now {
    /// The monotonic time, used for sessions and timeouts.
    pub monotonic: MonotonicTime,
    /// The wall-clock time, used for timestamps in records.
    pub wall: WallTime,
    /// Whether the expiry of offsets and transactional ids is suspended, for example because the wall clock is not
    /// trusted.
    pub is_expiry_suspended: bool,
}

/// An input of a shard.
#[derive(Debug)]
pub enum Event<'a, M: Machine> {
    /// A client's request, which results in exactly one [`Effect::Reply`] or [`Effect::Reject`], now or later.
    Request(&'a Origin, &'a M::Request),
    /// [`Shard::next_deadline`] has passed. Each tick fires only one timer, so that a rejected write affects only one
    /// group or transactional id.
    Tick,
    /// These topics were deleted.
    TopicsDeleted(&'a [DeletedTopic]),
    /// Topics were created, deleted or given more partitions, or group or broker configs have changed.
    TopicsChanged(&'a Arc<MetadataImage>),
    /// The response to an [`Effect::Call`] of this shard.
    CallResult(M::CallResult),
    /// A producer's transaction marker was appended to the log, after all earlier records. The marker counts as a
    /// write, whose id [`Shard::last_write`] returns.
    TransactionEnded(ProducerId, TransactionEnd),
    /// The records of the last [`Effect::Append`] were appended to the log, in order and after all earlier records.
    /// They may not be committed yet.
    Appended,
    /// The log rejected the last [`Effect::Append`] with this error, and none of its records were written.
    NotAppended(ErrorCode),
    /// All records up to this write are committed.
    Committed(WriteId),
    /// The shard is being dropped. All waiting requests are rejected with this error.
    Abandoned(ErrorCode),
}

/// An action that the shard's driver has to perform. Effects must be performed in the order in which they are emitted.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "effects are performed at once, and never stored")]
pub enum Effect<M: Machine> {
    /// Append these records together. The next event must be [`Event::Appended`] or
    /// [`Event::NotAppended`], or [`Event::Abandoned`] if the result is unknown.
    Append {
        /// The id that [`Event::Committed`] later reports for this write.
        write: WriteId,
        /// The producer whose transaction the records belong to, if any.
        transaction: Option<TransactionalProducer>,
        records: Arc<[M::Record]>,
    },
    /// Send a request to another broker.
    Call(M::Call),
    /// Respond to a request.
    Reply { request: RequestId, reply: M::Reply },
    /// Fail a request with a coordinator-level error, for example because the log rejected the request's records.
    Reject { request: RequestId, error: ErrorCode },
    /// Log an incident.
    Report(Incident),
}

/// One partition of a coordinator's topic, with all groups or transactional ids that belong to it.
#[derive(Debug)]
pub struct Shard<M: Machine> {
    config: Arc<M::Config>,
    stored: Stored<M>,
    machine: M,
    deadlines: Deadlines<M::Timer>,
    deferred: DeferredResponses<M>,
    in_flight: Option<InFlight<M>>,
    max_record_bytes: usize,
    budgets: Arc<Budgets>,
    charges: [BudgetCharge; Budget::ALL.len()],
}

/// The output of one state machine step, held until the driver reports whether the step's records were appended.
#[derive(Debug)]
struct InFlight<M: Machine> {
    transaction: Option<TransactionalProducer>,
    records: Arc<[M::Record]>,
    outgoing: Vec<(Outgoing<M>, WriteId)>,
    incidents: Vec<Incident>,
    /// Whether the state machine has already changed its in-memory state as if the records were written and the calls
    /// sent. If the log rejects the records, the machine must then be told, so that it can undo those changes.
    is_ahead: bool,
}

impl<M: Machine> Shard<M> {
    /// Creates a shard from the replayed log. All records in `stored` must be committed.
    pub fn load(config: Arc<M::Config>, budgets: Arc<Budgets>, stored: Stored<M>, now: Now) -> Shard<M> {
        let deferred = DeferredResponses::default();
        let mut deadlines = Deadlines::default();
        let mut ctx = EventContext::new(now, &*config, &stored, &deferred, &mut deadlines, usize::MAX, &budgets);
        let machine = M::load(&mut ctx);
        debug_assert!(ctx.records.is_empty() && ctx.outgoing.is_empty(), "loading only sets timers");
        let charges = Budget::ALL.map(|budget| budgets.charge(budget));
        let max_record_bytes = usize::MAX;
        let mut shard =
            Shard { config, stored, machine, deadlines, deferred, in_flight: None, max_record_bytes, budgets, charges };
        shard.update_charges();
        let loaded = Budget::ALL.into_iter().filter(|budget| shard.stored.bytes(*budget) > 0);
        loaded.for_each(|budget| shard.budgets.inherit(budget));
        shard
    }

    /// Returns the memory that a request would add, if any. The driver rejects the request unless [`Budgets::admits`]
    /// accepts this demand. If the [expected demand](Machine::expected_demand) does not fit, the expected demand is
    /// returned instead.
    pub fn demand(&self, origin: &Origin, request: &M::Request) -> Option<Demand> {
        let state = self.stored.state();
        let demand = self.machine.demand(state, origin, request).filter(|demand| demand.bytes > 0)?;
        let unmet = self.machine.expected_demand(state, request).filter(|expected| !self.budgets.admits(expected));
        Some(unmet.unwrap_or(demand))
    }

    fn update_charges(&mut self) {
        for (budget, charge) in Budget::ALL.into_iter().zip(&mut self.charges) {
            charge.set(self.stored.bytes(budget));
        }
    }

    /// Sets the size of the largest record that the topic accepts.
    pub fn limit_records(&mut self, bytes: usize) {
        self.max_record_bytes = bytes;
    }

    /// Returns the stored state, including records that are appended but not yet replicated.
    pub fn state(&self) -> &M::State {
        self.stored.state()
    }

    /// The estimated memory of the stored state, which the partition's next leader would load.
    pub fn bytes(&self, budget: Budget) -> usize {
        self.stored.bytes(budget)
    }

    /// The newest write that is in the log.
    pub fn last_write(&self) -> WriteId {
        self.deferred.last_write()
    }

    /// The time of the next [`Event::Tick`].
    pub fn next_deadline(&self) -> Option<MonotonicTime> {
        self.deadlines.next()
    }

    /// Handles one event. `rng` is used to generate ids.
    ///
    /// # Panics
    /// Panics if the event after an [`Effect::Append`] does not report the result of that append. Continuing would give
    /// all later records wrong log positions.
    pub fn step(&mut self, now: Now, event: Event<'_, M>, rng: &mut dyn Rng, effects: &mut Vec<Effect<M>>) {
        let input = match event {
            Event::Request(origin, request) => Input::Request(origin, request),
            Event::TopicsDeleted(topics) => Input::TopicsDeleted(topics),
            Event::TopicsChanged(image) => Input::TopicsChanged(image),
            Event::CallResult(response) => Input::CallResult(response),
            Event::Tick => return self.tick(now, rng, effects),
            Event::TransactionEnded(producer, end) => return self.end_transaction(producer, end),
            Event::Appended => return self.on_appended(effects),
            Event::NotAppended(error) => return self.on_not_appended(now, error, effects),
            Event::Committed(write) => return self.deferred.on_committed(write, effects),
            Event::Abandoned(error) => return self.on_abandoned(error, effects),
        };
        self.run(now, effects, |machine, ctx| machine.step(ctx, input, rng));
    }

    fn tick(&mut self, now: Now, rng: &mut dyn Rng, effects: &mut Vec<Effect<M>>) {
        self.run(now, effects, |machine, ctx| {
            if let Some((name, timer)) = ctx.deadlines.pop_due(now.monotonic) {
                machine.step(ctx, Input::Timer(name, timer), rng);
            }
        });
    }

    /// Runs one step of the machine and appends its records. Responses and calls wait until the records are committed.
    fn run(&mut self, now: Now, effects: &mut Vec<Effect<M>>, decide: impl FnOnce(&mut M, &mut EventContext<'_, M>)) {
        assert!(self.in_flight.is_none(), "the outcome of the last append has to be the next event");
        let mut ctx = EventContext::new(
            now,
            &*self.config,
            &self.stored,
            &self.deferred,
            &mut self.deadlines,
            self.max_record_bytes,
            &self.budgets,
        );
        decide(&mut self.machine, &mut ctx);
        let EventContext { transaction, records, outgoing, incidents, is_ahead, .. } = ctx;
        if records.is_empty() {
            effects.extend(incidents.into_iter().map(Effect::Report));
            self.deferred.park(outgoing, effects);
            return;
        }
        let records: Arc<[M::Record]> = records.into();
        effects.push(Effect::Append { write: self.deferred.next_write(), transaction, records: Arc::clone(&records) });
        self.in_flight = Some(InFlight { transaction, records, outgoing, incidents, is_ahead });
    }

    fn on_appended(&mut self, effects: &mut Vec<Effect<M>>) {
        let Some(InFlight { transaction, records, mut outgoing, incidents, .. }) = self.in_flight.take() else {
            return;
        };
        effects.extend(incidents.into_iter().map(Effect::Report));
        let write = self.deferred.start_write();
        for record in records.iter() {
            if self.stored.replay(record, transaction.map(|producer| producer.id)) {
                self.follow(record, write);
            }
        }
        self.update_charges();
        for (_, after) in &mut outgoing {
            *after = write;
        }
        self.deferred.park(outgoing, effects);
    }

    fn end_transaction(&mut self, producer: ProducerId, end: TransactionEnd) {
        assert!(self.in_flight.is_none(), "the outcome of the last append has to be the next event");
        let write = self.deferred.start_write();
        for record in self.stored.end_transaction(producer, end) {
            self.follow(&record, write);
        }
        self.update_charges();
    }

    /// Tells [`DeferredResponses`] and the state machine that a record was applied to the stored state.
    fn follow(&mut self, record: &M::Record, write: WriteId) {
        self.deferred.touch(record, write);
        self.machine.replayed(record, &mut self.deadlines);
    }

    fn on_not_appended(&mut self, now: Now, error: ErrorCode, effects: &mut Vec<Effect<M>>) {
        let Some(InFlight { records, outgoing, is_ahead, .. }) = self.in_flight.take() else { return };
        let mut requests: Vec<RequestId> = outgoing.iter().filter_map(|(message, _)| message.request()).collect();
        if is_ahead {
            let mut ctx = EventContext::new(
                now,
                &*self.config,
                &self.stored,
                &self.deferred,
                &mut self.deadlines,
                self.max_record_bytes,
                &self.budgets,
            );
            let mut seen = HashSet::new();
            for record in records.iter().filter(|record| seen.insert(record.subject())) {
                requests.extend(self.machine.rejected(&mut ctx, &record.subject()));
            }
            debug_assert!(ctx.records.is_empty() && ctx.outgoing.is_empty(), "a refusal only sets timers");
        }
        effects.extend(requests.into_iter().map(|request| Effect::Reject { request, error }));
    }

    fn on_abandoned(&mut self, error: ErrorCode, effects: &mut Vec<Effect<M>>) {
        let in_flight = self.in_flight.take().into_iter().flat_map(|ctx| ctx.outgoing);
        let in_flight = in_flight.filter_map(|(message, _)| message.request());
        let waiting = in_flight.chain(self.deferred.drain()).chain(self.machine.abandon());
        effects.extend(waiting.map(|request| Effect::Reject { request, error }));
        self.deadlines = Deadlines::default();
    }
}
