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

use self::copying::Source;
use self::writing::Batch;
use super::ClientContext;
use super::connections::{Heard, Links};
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
    /// Whether it gets a new epoch for each transaction (`transaction.version` 2, KIP-890).
    pub bumps_epoch: bool,
    pub transaction_timeout: Duration,
    /// The longest pause between two steps, in milliseconds.
    pub pause_ms_max: u64,
    /// The topic that it copies, and the group that stores its offsets.
    pub source: Option<(Arc<str>, Str)>,
}

/// A client with a transactional id.
#[derive(Debug)]
pub(crate) struct Transactional {
    setup: TransactionalSetup,
    links: Links,
    coordinator: Option<i32>,
    producer: Option<TransactionalProducer>,
    /// The next sequence number of each partition.
    sequences: BTreeMap<i32, i32>,
    stage: Stage,
    /// The transaction's serial number in this client.
    number: u64,
    plan: Plan,
    batches: Vec<Batch>,
    source: Option<Source>,
    /// Partitions that belong to the transaction, for a client that has to add them.
    added: BTreeSet<Partition>,
    /// Whether a request of this transaction may still arrive. In the older protocol a broker would
    /// take it for one of the next transaction.
    is_unsure: bool,
    next_value: u64,
    asked: BTreeMap<u64, Asked>,
    /// After a failure, it sends the coordinator nothing until this time.
    patient_until: SimTime,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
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
enum Plan {
    Commit,
    Abort,
    /// It aborts while batches are in flight.
    AbortEarly,
    /// The process dies after it has sent something.
    Crash,
}

/// A request that has not been answered yet.
#[derive(Debug, Clone)]
enum Asked {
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
            links: Links::new(setup.id, setup.brokers),
            source: setup.source.clone().map(|(topic, group)| Source::new(topic, group)),
            setup,
            coordinator: None,
            producer: None,
            sequences: BTreeMap::new(),
            stage: Stage::Starting,
            number: 0,
            plan: Plan::Commit,
            batches: Vec::new(),
            added: BTreeSet::new(),
            is_unsure: false,
            next_value: 0,
            asked: BTreeMap::new(),
            patient_until: SimTime::default(),
        }
    }

    /// Whether no transaction of this client is under way, as far as it knows.
    pub fn is_done(&self, observer: &Observer) -> bool {
        match self.stage {
            Stage::Gone => true,
            Stage::Idle => self.source.as_ref().is_none_or(|source| source.is_done(observer)),
            _ => false,
        }
    }

    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match timer {
            ClientTimer::Work => {
                let pause = context.fabric.millis(2, self.setup.pause_ms_max);
                context.fabric.after(pause, Event::Client { client: self.setup.id, what: ClientTimer::Work });
                let unknown = !self.links.topics().any(|(name, _, _)| *name == self.setup.topic);
                if unknown || context.fabric.one_in(20) {
                    self.links.refresh(context.fabric);
                }
                match self.stage {
                    Stage::Idle if self.source.is_some() => self.read_source(context),
                    Stage::Idle if !context.calm => self.begin(Vec::new(), context),
                    _ => {}
                }
            }
            ClientTimer::GivenUp(connection, correlation) => {
                let lost = self.links.given_up(connection, correlation, context.fabric);
                self.lost(&lost);
            }
        }
        self.work(context);
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) -> Checked {
        let checked = match self.links.end_event(connection, what) {
            Heard::Nothing | Heard::GoOn => Ok(()),
            Heard::Lost(lost) => {
                self.lost(&lost);
                Ok(())
            }
            Heard::Answer { correlation, response } => match self.asked.remove(&correlation) {
                Some(asked) => self.answered(correlation, asked, response, context),
                None => Ok(()),
            },
        };
        self.work(context);
        checked
    }

    fn work(&mut self, context: &mut ClientContext<'_>) {
        match self.stage {
            Stage::Gone | Stage::Idle => return,
            Stage::Away(until) if context.fabric.now() < until => return,
            Stage::Away(_) => self.stage = Stage::Starting,
            Stage::Starting | Stage::Writing | Stage::Ending { .. } => {}
        }
        let is_patient = context.fabric.now() < self.patient_until;
        if self.coordinator.is_none() && !is_patient && !self.waits_for(|asked| matches!(asked, Asked::Coordinator)) {
            let broker = context.fabric.between(1, self.setup.brokers as u64 + 1) as i32;
            let request = ClientRequest::FindTransactionCoordinator(self.setup.transactional_id.clone());
            self.ask(broker, request, Asked::Coordinator, context);
        }
        match self.stage {
            Stage::Starting if !is_patient => self.ask_for_epoch(context),
            Stage::Writing => self.write(is_patient, context),
            Stage::Ending { commits } if !is_patient => self.end(commits, context),
            _ => {}
        }
    }

    fn waits_for(&self, is_it: impl Fn(&Asked) -> bool) -> bool {
        self.asked.values().any(is_it)
    }

    fn ask(
        &mut self,
        broker: i32,
        request: ClientRequest,
        asked: Asked,
        context: &mut ClientContext<'_>,
    ) -> Option<u64> {
        let correlation = self.links.ask(broker, request, TIMEOUT, context.fabric)?;
        self.asked.insert(correlation, asked);
        Some(correlation)
    }

    fn lost(&mut self, correlations: &[u64]) {
        for correlation in correlations {
            match self.asked.remove(correlation) {
                None | Some(Asked::Coordinator | Asked::GroupCoordinator | Asked::Source { .. }) => {}
                Some(Asked::Produce) => self.batch_lost(*correlation),
                Some(Asked::Epoch) => self.coordinator = None,
                Some(Asked::Offsets) => self.forget_group_coordinator(),
                Some(Asked::StoreOffsets) => {
                    self.forget_group_coordinator();
                    self.is_unsure = true;
                }
                Some(Asked::AddPartitions(_) | Asked::End { .. }) => {
                    self.coordinator = None;
                    self.is_unsure = true;
                }
            }
        }
    }

    fn back_off(&mut self, context: &mut ClientContext<'_>) {
        self.patient_until = context.fabric.now() + context.fabric.millis(10, 100);
    }

    fn answered(
        &mut self,
        correlation: u64,
        asked: Asked,
        response: ClientResponse,
        context: &mut ClientContext<'_>,
    ) -> Checked {
        let id = self.setup.id;
        context.fabric.trace.say(context.fabric.now(), || format!("transactional {id}: {asked:?} got {response:?}"));
        match response {
            ClientResponse::Coordinator(coordinator) if matches!(asked, Asked::GroupCoordinator) => {
                self.told_group_coordinator(coordinator, context);
                Ok(())
            }
            ClientResponse::Fetched(result) => {
                if let Asked::Source { partition, offset } = asked {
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
        self.is_unsure |= self.waits_for(|asked| !matches!(asked, Asked::Coordinator));
        self.asked.retain(|_, asked| matches!(asked, Asked::Coordinator));
        self.batches.clear();
        self.added.clear();
    }

    /// Aborts after an error. The coordinator's answer tells whether this client may go on.
    fn abort(&mut self) {
        self.is_unsure = true;
        if self.stage == Stage::Writing {
            self.stage = Stage::Ending { commits: false };
        }
    }

    /// Ends the process, because it crashes in a transaction or was fenced. It restarts without its
    /// state, or never; then its transaction times out.
    fn die(&mut self, context: &mut ClientContext<'_>) {
        let asked_to_commit = matches!(self.stage, Stage::Ending { commits: true });
        let outcome = if asked_to_commit { TransactionOutcome::Unknown } else { TransactionOutcome::Aborted };
        self.transaction_over(outcome, context);
        (self.producer, self.coordinator) = (None, None);
        if let Some(source) = &mut self.source {
            source.forget_positions();
        }
        let is_gone = context.calm || context.fabric.one_in(12);
        let until = context.fabric.now() + context.fabric.millis(50, 3000);
        self.stage = if is_gone { Stage::Gone } else { Stage::Away(until) };
    }
}
