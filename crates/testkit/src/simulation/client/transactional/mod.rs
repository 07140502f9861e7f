//! A producer with a transactional id, modelled on the Java client: it asks its coordinator
//! (`coordinating`), writes to several partitions (`writing`), and commits or aborts. Some copy
//! another topic (`copying`).

mod coordinating;
mod copying;
mod writing;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::runtime::TransactionalProducer;
use raftsman_coordinator::transactions::Partition;
use raftsman_protocol::Str;
use raftsman_types::Offset;

use self::copying::CopySource;
use self::writing::TransactionBatch;
use super::connections::{ClientConnections, ConnectionOutcome};
use super::{ClientContext, Keys};
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClientTimer, ConnectionId, EndEvent, Event,
};
use crate::simulation::environment::time::SimTime;
use crate::simulation::history::transactions::TransactionOutcome;
use crate::simulation::invariants::{Checked, Observer};

const TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Debug, Clone)]
pub(crate) struct TransactionalSetup {
    pub id: i32,
    pub brokers: i32,
    /// Another client may have the same one.
    pub transactional_id: Str,
    pub topic: Arc<str>,
    pub keys: Keys,
    /// Whether it gets a new epoch for each transaction (`transaction.version` 2, KIP-890).
    pub bumps_epoch: bool,
    pub transaction_timeout: Duration,
    /// The longest pause between two steps, in milliseconds.
    pub max_pause_ms: u64,
    /// The topic that it copies, and the group that stores its offsets.
    pub source: Option<(Arc<str>, Str)>,
}

/// A client with a transactional id.
#[derive(Debug)]
pub(crate) struct Transactional {
    setup: TransactionalSetup,
    connections: ClientConnections,
    coordinator: Option<i32>,
    producer: Option<TransactionalProducer>,
    /// The next sequence number of each partition.
    sequences: BTreeMap<i32, i32>,
    stage: TransactionStage,
    /// The transaction's serial number in this client.
    number: u64,
    plan: PlannedEnd,
    batches: Vec<TransactionBatch>,
    source: Option<CopySource>,
    /// Partitions that belong to the transaction, for a client that has to add them.
    added: BTreeSet<Partition>,
    /// Whether the transaction has failed, or has ended with unacknowledged batches. A client of the older protocol then
    /// asks for a new epoch (KIP-360). It does not do so merely because it has repeated a request.
    needs_epoch: bool,
    next_value: u64,
    asked: BTreeMap<u64, TransactionalRequest>,
    /// After a failure, it sends the coordinator nothing until this time.
    waits_until: SimTime,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TransactionStage {
    /// Its process is down until this time.
    Away(SimTime),
    /// Its process is down for good.
    Gone,
    /// It needs an epoch. If it has a producer id, it asks for that id's next epoch.
    Starting,
    /// Between two transactions.
    Idle,
    Writing,
    Ending {
        commits: bool,
    },
}

/// How a transaction is meant to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PlannedEnd {
    Commit,
    Abort,
    /// It aborts while batches are in flight.
    AbortEarly,
    /// The process dies after it has sent something.
    Crash,
}

/// A request that has not received a response yet.
#[derive(Debug, Clone)]
enum TransactionalRequest {
    Coordinator,
    Epoch,
    AddPartitions(BTreeSet<Partition>),
    Produce,
    GroupCoordinator,
    /// The group's committed offsets.
    Offsets,
    Source {
        partition: i32,
        offset: Offset,
    },
    StoreOffsets,
    End {
        commits: bool,
    },
}

impl Transactional {
    pub fn new(setup: TransactionalSetup) -> Transactional {
        Transactional {
            connections: ClientConnections::new(setup.id, setup.brokers),
            source: setup.source.clone().map(|(topic, group)| CopySource::new(topic, group)),
            setup,
            coordinator: None,
            producer: None,
            sequences: BTreeMap::new(),
            stage: TransactionStage::Starting,
            number: 0,
            plan: PlannedEnd::Commit,
            batches: Vec::new(),
            added: BTreeSet::new(),
            needs_epoch: false,
            next_value: 0,
            asked: BTreeMap::new(),
            waits_until: SimTime::default(),
        }
    }

    /// Whether no transaction of this client is under way, as far as it knows.
    pub fn is_done(&self, observer: &Observer) -> bool {
        match self.stage {
            TransactionStage::Gone => true,
            TransactionStage::Idle => self.source.as_ref().is_none_or(|source| source.is_done(observer)),
            _ => false,
        }
    }

    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match timer {
            ClientTimer::Work => {
                let pause = context.env.millis(2, self.setup.max_pause_ms);
                context.env.after(pause, Event::Client { client: self.setup.id, what: ClientTimer::Work });
                let unknown = !self.connections.topics().any(|(name, _, _)| *name == self.setup.topic);
                if unknown || context.env.one_in(20) {
                    self.connections.refresh(context.env);
                }
                match self.stage {
                    TransactionStage::Idle if self.source.is_some() => self.read_source(context),
                    TransactionStage::Idle if !context.faults_over => self.begin(Vec::new(), context),
                    _ => {}
                }
            }
            ClientTimer::GivenUp(connection, correlation) => {
                let lost = self.connections.given_up(connection, correlation, context.env);
                self.lost(&lost);
            }
        }
        self.work(context);
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) -> Checked {
        let checked = match self.connections.end_event(connection, what) {
            ConnectionOutcome::Nothing | ConnectionOutcome::GoOn => Ok(()),
            ConnectionOutcome::Lost(lost) => {
                self.lost(&lost);
                Ok(())
            }
            ConnectionOutcome::Reply { correlation, response } => match self.asked.remove(&correlation) {
                Some(asked) => self.on_response(correlation, asked, response, context),
                None => Ok(()),
            },
        };
        self.work(context);
        checked
    }

    fn work(&mut self, context: &mut ClientContext<'_>) {
        match self.stage {
            TransactionStage::Gone | TransactionStage::Idle => return,
            TransactionStage::Away(until) if context.env.now() < until => return,
            TransactionStage::Away(_) => self.stage = TransactionStage::Starting,
            TransactionStage::Starting | TransactionStage::Writing | TransactionStage::Ending { .. } => {}
        }
        let keeps_waiting = context.env.now() < self.waits_until;
        if self.coordinator.is_none()
            && !keeps_waiting
            && !self.waits_for(|asked| matches!(asked, TransactionalRequest::Coordinator))
        {
            let broker = context.env.between(1, self.setup.brokers as u64 + 1) as i32;
            let request = ClientRequest::FindTransactionCoordinator(self.setup.transactional_id.clone());
            self.ask(broker, request, TransactionalRequest::Coordinator, context);
        }
        match self.stage {
            TransactionStage::Starting if !keeps_waiting => self.ask_for_epoch(context),
            TransactionStage::Writing => self.write(keeps_waiting, context),
            TransactionStage::Ending { commits } if !keeps_waiting => self.end(commits, context),
            _ => {}
        }
    }

    fn waits_for(&self, is_it: impl Fn(&TransactionalRequest) -> bool) -> bool {
        self.asked.values().any(is_it)
    }

    fn ask(
        &mut self,
        broker: i32,
        request: ClientRequest,
        asked: TransactionalRequest,
        context: &mut ClientContext<'_>,
    ) -> Option<u64> {
        let correlation = self.connections.ask(broker, request, TIMEOUT, context.env)?;
        self.asked.insert(correlation, asked);
        Some(correlation)
    }

    fn lost(&mut self, correlations: &[u64]) {
        for correlation in correlations {
            match self.asked.remove(correlation) {
                None
                | Some(
                    TransactionalRequest::Coordinator
                    | TransactionalRequest::GroupCoordinator
                    | TransactionalRequest::Source { .. },
                ) => {}
                Some(TransactionalRequest::Produce) => self.batch_lost(*correlation),
                Some(TransactionalRequest::Offsets | TransactionalRequest::StoreOffsets) => {
                    self.forget_group_coordinator();
                }
                Some(
                    TransactionalRequest::Epoch
                    | TransactionalRequest::AddPartitions(_)
                    | TransactionalRequest::End { .. },
                ) => self.coordinator = None,
            }
        }
    }

    fn back_off(&mut self, context: &mut ClientContext<'_>) {
        self.waits_until = context.env.now() + context.env.millis(10, 100);
    }

    fn on_response(
        &mut self,
        correlation: u64,
        asked: TransactionalRequest,
        response: ClientResponse,
        context: &mut ClientContext<'_>,
    ) -> Checked {
        let id = self.setup.id;
        context.env.trace.say(context.env.now(), || format!("transactional {id}: {asked:?} got {response:?}"));
        match response {
            ClientResponse::Coordinator(coordinator) if matches!(asked, TransactionalRequest::GroupCoordinator) => {
                self.told_group_coordinator(coordinator, context);
                Ok(())
            }
            ClientResponse::Fetched(result) => {
                if let TransactionalRequest::Source { partition, offset } = asked {
                    self.source_read((partition, offset), result, context);
                }
                Ok(())
            }
            ClientResponse::Group(reply) => self.group_says(*reply, context),
            ClientResponse::Coordinator(coordinator) => {
                self.coordinator = coordinator;
                if coordinator.is_none() {
                    self.back_off(context);
                }
                Ok(())
            }
            ClientResponse::Produced(result) => self.produced(correlation, result.map(|_| ()), context),
            ClientResponse::Transaction(reply) => self.coordinator_says(&asked, *reply, context),
            _ => Ok(()),
        }
    }

    /// Records the transaction's outcome, and forgets its open requests.
    fn transaction_over(&mut self, outcome: TransactionOutcome, context: &mut ClientContext<'_>) {
        context.history.transactions.ended(self.setup.id, self.number, outcome);
        self.needs_epoch |= !self.batches.iter().all(|batch| batch.is_acked);
        self.asked.retain(|_, asked| matches!(asked, TransactionalRequest::Coordinator));
        self.batches.clear();
        self.added.clear();
    }

    /// Aborts after an error. The coordinator's response tells whether this client may go on.
    fn abort(&mut self) {
        self.needs_epoch = true;
        if self.stage == TransactionStage::Writing {
            self.stage = TransactionStage::Ending { commits: false };
        }
    }

    /// Ends the process, because it crashes in a transaction or was fenced. It restarts without its
    /// state, or never; then its transaction times out.
    fn die(&mut self, context: &mut ClientContext<'_>) {
        let asked_to_commit = matches!(self.stage, TransactionStage::Ending { commits: true });
        let outcome = if asked_to_commit { TransactionOutcome::Unknown } else { TransactionOutcome::Aborted };
        self.transaction_over(outcome, context);
        (self.producer, self.coordinator) = (None, None);
        if let Some(source) = &mut self.source {
            source.forget_positions();
        }
        let is_gone = context.faults_over || context.env.one_in(12);
        let until = context.env.now() + context.env.millis(50, 3000);
        self.stage = if is_gone { TransactionStage::Gone } else { TransactionStage::Away(until) };
    }
}
