use super::deferred_responses::{DeferredResponses, Outgoing};
use super::{Budgets, Deadlines, Machine, Now, Record, RequestId, Stored, TransactionalProducer, WriteId};
use crate::Incident;

/// The context of one step, in which a state machine handles one event. It holds the step's inputs, and collects the
/// records, responses and requests to other brokers (calls) that the step produces.
#[derive(Debug)]
pub struct EventContext<'a, M: Machine> {
    /// The time of the event.
    pub now: Now,
    /// The coordinator's configuration.
    pub config: &'a M::Config,
    /// The state that results from the records in the log.
    pub state: &'a M::State,
    /// The stored state as in `state`, together with the records of transactions that are still open.
    pub stored: &'a Stored<M>,
    /// The machine's timers.
    pub deadlines: &'a mut Deadlines<M::Timer>,
    /// The largest record that the topic accepts, in bytes.
    pub max_record_bytes: usize,
    /// The broker's memory budgets. The state machine uses them for state that exists only in memory.
    pub budgets: &'a Budgets,
    deferred: &'a DeferredResponses<M>,
    /// The latest write from earlier steps that must be committed before this step's responses and calls are sent.
    depends_on: WriteId,
    pub(super) transaction: Option<TransactionalProducer>,
    pub(super) records: Vec<M::Record>,
    pub(super) outgoing: Vec<(Outgoing<M>, WriteId)>,
    pub(super) incidents: Vec<Incident>,
    pub(super) is_ahead: bool,
}

impl<'a, M: Machine> EventContext<'a, M> {
    pub(super) fn new(
        now: Now,
        config: &'a M::Config,
        stored: &'a Stored<M>,
        deferred: &'a DeferredResponses<M>,
        deadlines: &'a mut Deadlines<M::Timer>,
        max_record_bytes: usize,
        budgets: &'a Budgets,
    ) -> EventContext<'a, M> {
        EventContext {
            now,
            config,
            state: stored.state(),
            stored,
            deadlines,
            max_record_bytes,
            budgets,
            deferred,
            depends_on: WriteId::default(),
            transaction: None,
            records: Vec::new(),
            outgoing: Vec::new(),
            incidents: Vec::new(),
            is_ahead: false,
        }
    }

    /// Makes the responses and calls that this step queues from now on wait until all earlier writes to `subjects` are
    /// committed. Replaces any dependency that was set before.
    pub fn depend_on<const N: usize>(&mut self, subjects: [<M::Record as Record>::Subject; N]) {
        self.depends_on = subjects.iter().map(|subject| self.deferred.last_write_to(subject)).max().unwrap_or_default();
    }

    /// Makes the responses and calls that this step queues from now on wait until all earlier writes to the partition
    /// are committed.
    pub fn depend_on_all(&mut self) {
        self.depends_on = self.deferred.last_write();
    }

    /// Queues a response. It is sent once this step's records and the earlier writes that it depends on are committed.
    pub fn reply(&mut self, request: RequestId, reply: M::Reply) {
        self.outgoing.push((Outgoing::Reply(request, reply), self.depends_on));
    }

    /// Queues a request to another broker. It is sent once the records that it depends on are committed. If the log
    /// rejects this step's records, the request is dropped and [`Machine::rejected`] is called, so that the machine
    /// stops waiting for a result.
    pub fn call(&mut self, call: M::Call) {
        self.call_if_written(call);
        self.is_ahead = true;
    }

    /// Like [`call`](Self::call), but if the log rejects this step's records, the request is dropped without notifying
    /// the state machine. The caller must set a timer to detect that case.
    pub fn call_if_written(&mut self, call: M::Call) {
        self.outgoing.push((Outgoing::Call(call), self.depends_on));
    }

    /// Queues an incident for the application log or a group's history. The incident is dropped if this step's records
    /// cannot be appended.
    pub fn report(&mut self, incident: Incident) {
        self.incidents.push(incident);
    }

    pub fn reported(&self) -> &[Incident] {
        &self.incidents
    }

    /// Returns the response to a request, if this step has queued it.
    pub fn reply_to(&self, request: RequestId) -> Option<&M::Reply> {
        self.outgoing.iter().find_map(|(outgoing, _)| match outgoing {
            Outgoing::Reply(to, reply) if *to == request => Some(reply),
            _ => None,
        })
    }

    /// Returns the records that this step has written so far. They have not been applied to `state` yet.
    pub fn written(&self) -> &[M::Record] {
        &self.records
    }

    /// Writes records. The state changes only after they are appended to the log.
    pub fn write(&mut self, records: Vec<M::Record>) {
        self.records.extend(records);
    }

    /// Writes a record for a change that the state machine has already made in memory. If the log rejects the record,
    /// [`Machine::rejected`] is called.
    pub fn write_remembered(&mut self, record: M::Record) {
        self.records.push(record);
        self.is_ahead = true;
    }

    /// Writes records that take effect when the producer's transaction commits. A step must not mix these with
    /// non-transactional records, or with records of another producer.
    pub fn write_in_transaction(&mut self, producer: TransactionalProducer, records: Vec<M::Record>) {
        self.transaction = Some(producer);
        self.records.extend(records);
    }
}
