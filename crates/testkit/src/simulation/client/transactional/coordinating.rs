use std::collections::BTreeSet;

use raftsman_coordinator::runtime::TransactionalProducer;
use raftsman_coordinator::transactions::{AddPartitions, Partition, Reply, Request};
use raftsman_protocol::messages::end_txn::{EndTxnRequest, EndTxnResponse};
use raftsman_protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId};

use super::{TransactionStage, Transactional, TransactionalRequest};
use crate::simulation::client::ClientContext;
use crate::simulation::environment::event::ClientRequest;
use crate::simulation::history::transactions::TransactionOutcome;
use crate::simulation::invariants::{Checked, Violation};

/// Versions of EndTxn: the first that gives a new epoch, and the one before.
const END_WITH_EPOCH: i16 = 5;
const END: i16 = 4;
/// The version of the other requests.
const VERSION: i16 = 3;

impl Transactional {
    fn ask_coordinator(
        &mut self,
        version: i16,
        request: Request,
        asked: TransactionalRequest,
        context: &mut ClientContext<'_>,
    ) {
        if let Some(coordinator) = self.coordinator {
            self.ask(coordinator, ClientRequest::Transaction(version, Box::new(request)), asked, context);
        }
    }

    pub(super) fn ask_for_epoch(&mut self, context: &mut ClientContext<'_>) {
        if self.waits_for(|asked| matches!(asked, TransactionalRequest::Epoch)) {
            return;
        }
        let request = InitProducerIdRequest {
            transactional_id: Some(self.setup.transactional_id.clone()),
            transaction_timeout_ms: self.setup.transaction_timeout.as_millis() as i32,
            producer_id: self.producer.map_or(-1, |producer| producer.id.0),
            producer_epoch: self.producer.map_or(-1, |producer| producer.epoch.0),
            ..InitProducerIdRequest::default()
        };
        self.ask_coordinator(VERSION, Request::InitProducerId(request), TransactionalRequest::Epoch, context);
    }

    /// Adds the transaction's partitions, as clients of the older protocol do. Returns whether all
    /// have been added.
    pub(super) fn add_partitions(&mut self, keeps_waiting: bool, context: &mut ClientContext<'_>) -> bool {
        let missing: BTreeSet<Partition> = self.partitions().difference(&self.added).cloned().collect();
        if missing.is_empty() {
            return true;
        }
        if let Some(producer) = self.producer.filter(|_| !keeps_waiting)
            && !self.waits_for(|asked| matches!(asked, TransactionalRequest::AddPartitions(_)))
        {
            let request = Request::AddPartitions(AddPartitions {
                transactional_id: self.setup.transactional_id.clone(),
                producer,
                partitions: missing.clone(),
                topic_ids: Default::default(),
                verify_only: false,
                bumps_epoch: false,
            });
            self.ask_coordinator(VERSION, request, TransactionalRequest::AddPartitions(missing), context);
        }
        false
    }

    pub(super) fn end(&mut self, commits: bool, context: &mut ClientContext<'_>) {
        if self.waits_for(|asked| matches!(asked, TransactionalRequest::End { .. })) {
            return;
        }
        let Some(producer) = self.producer else { return };
        if !self.setup.bumps_epoch && self.added.is_empty() {
            // The coordinator knows of no transaction, unless a request is still on its way.
            return self.transaction_ended(false, None, context);
        }
        let request = EndTxnRequest {
            transactional_id: self.setup.transactional_id.clone(),
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            committed: commits,
        };
        let version = if self.setup.bumps_epoch { END_WITH_EPOCH } else { END };
        self.ask_coordinator(version, Request::EndTransaction(request), TransactionalRequest::End { commits }, context);
    }

    pub(super) fn coordinator_says(
        &mut self,
        asked: &TransactionalRequest,
        reply: Reply,
        context: &mut ClientContext<'_>,
    ) -> Checked {
        match (asked, reply) {
            (TransactionalRequest::Epoch, Reply::InitProducerId(response)) => self.given_epoch(&response, context),
            (TransactionalRequest::AddPartitions(partitions), Reply::AddPartitions(outcomes)) => {
                let rejected = outcomes.iter().map(|(_, error)| *error).find(|error| *error != ErrorCode::None);
                match rejected {
                    None => self.added.extend(partitions.iter().cloned()),
                    Some(error) => self.rejected(error, context)?,
                }
                Ok(())
            }
            (TransactionalRequest::End { commits }, Reply::EndTransaction(response)) => {
                self.told_end(*commits, &response, context)
            }
            _ => Ok(()),
        }
    }

    fn given_epoch(&mut self, response: &InitProducerIdResponse, context: &mut ClientContext<'_>) -> Checked {
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {
                self.producer = Some(TransactionalProducer {
                    id: ProducerId(response.producer_id),
                    epoch: ProducerEpoch(response.producer_epoch),
                });
                self.sequences.clear();
                self.stage = TransactionStage::Idle;
                if let Some(source) = &mut self.source {
                    source.forget_positions();
                }
                Ok(())
            }
            error => self.rejected(error, context),
        }
    }

    fn told_end(&mut self, commits: bool, response: &EndTxnResponse, context: &mut ClientContext<'_>) -> Checked {
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {
                let next = TransactionalProducer {
                    id: ProducerId(response.producer_id),
                    epoch: ProducerEpoch(response.producer_epoch),
                };
                self.transaction_ended(commits, self.setup.bumps_epoch.then_some(next), context);
                Ok(())
            }
            error => self.rejected(error, context),
        }
    }

    /// Prepares the next transaction. It gets a new epoch always with the newer protocol, and with
    /// the older one after a failure.
    fn transaction_ended(
        &mut self,
        committed: bool,
        next: Option<TransactionalProducer>,
        context: &mut ClientContext<'_>,
    ) {
        let outcome = if committed { TransactionOutcome::Committed } else { TransactionOutcome::Aborted };
        self.transaction_over(outcome, context);
        if let Some(source) = &mut self.source {
            source.transaction_ended(committed);
        }
        if next.is_some() {
            self.producer = next;
            self.sequences.clear();
        }
        self.stage =
            if next.is_none() && self.needs_epoch { TransactionStage::Starting } else { TransactionStage::Idle };
    }

    /// Handles an error from the coordinator.
    fn rejected(&mut self, error: ErrorCode, context: &mut ClientContext<'_>) -> Checked {
        self.back_off(context);
        match error {
            ErrorCode::ConcurrentTransactions | ErrorCode::CoordinatorLoadInProgress => {}
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => self.coordinator = None,
            // The broker's metadata may be older than the client's.
            ErrorCode::UnknownTopicOrPartition => {}
            ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch => self.die(context),
            other => {
                let what = format!("client {}: {other} for {:?} {:?}", self.setup.id, self.stage, self.producer);
                return Err(Violation::new("a client can use its transactional id", what));
            }
        }
        Ok(())
    }
}
