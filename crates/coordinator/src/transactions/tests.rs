//! Table tests for the outcome of each transaction request in each transaction state, with Kafka's error codes.

use std::collections::BTreeSet;

use raftsman_protocol::messages::end_txn::EndTxnRequest;
use raftsman_protocol::messages::init_producer_id::InitProducerIdRequest;
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId, WallTime};

use super::add_partitions::decide_add_partitions;
use super::decision::{Decided, Decision, UnusedIds};
use super::end_transaction::decide_end_transaction;
use super::init_producer_id::decide_init_producer_id;
use super::{AddPartitions, Reply, Status, Transaction, TransactionCoordinatorConfig};
use crate::runtime::TransactionEnd::{Aborted, Committed};
use crate::runtime::TransactionalProducer;

const NOW: WallTime = WallTime(1_000);
const STATES: [Status; 6] = [
    Status::Empty,
    Status::Ongoing,
    Status::Ending(Committed),
    Status::Ending(Aborted),
    Status::Ended(Committed),
    Status::Ended(Aborted),
];

type Ask = fn(&Transaction, TransactionalProducer) -> Decided;

const REQUESTS: [(&str, Ask); 8] = [
    ("init", |stored, sender| init(stored, sender)),
    ("add", |stored, sender| add(stored, sender, "a", false)),
    ("verify", |stored, sender| add(stored, sender, "a", true)),
    ("verify other", |stored, sender| add(stored, sender, "b", true)),
    ("commit v4", |stored, sender| end(stored, sender, true, 4)),
    ("abort v4", |stored, sender| end(stored, sender, false, 4)),
    ("commit v5", |stored, sender| end(stored, sender, true, 5)),
    ("abort v5", |stored, sender| end(stored, sender, false, 5)),
];

fn producer(id: i64, epoch: i16) -> TransactionalProducer {
    TransactionalProducer { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
}

/// A transaction with producer id 7 and epoch 3. Epoch 2 is stored as the previous epoch, except in `Empty` and
/// `Ongoing`, where the client is assumed to have used epoch 3 already.
fn stored(status: Status) -> Transaction {
    let is_used = matches!(status, Status::Empty | Status::Ongoing);
    let has_partitions = matches!(status, Status::Ongoing | Status::Ending(_));
    Transaction {
        status,
        previous: (!is_used).then_some(producer(7, 2)),
        partitions: has_partitions.then_some(("a".into(), 0)).into_iter().collect(),
        bumps_epoch: true,
        ..Transaction::new(producer(7, 3), None, 60_000, NOW)
    }
}

fn init(stored: &Transaction, sender: TransactionalProducer) -> Decided {
    let request = InitProducerIdRequest {
        transactional_id: Some("t".into()),
        transaction_timeout_ms: 60_000,
        producer_id: sender.id.0,
        producer_epoch: sender.epoch.0,
        ..InitProducerIdRequest::default()
    };
    decide_init_producer_id(
        &TransactionCoordinatorConfig::default(),
        Some(stored),
        &request,
        &mut UnusedIds::default(),
        NOW,
    )
}

fn add(stored: &Transaction, sender: TransactionalProducer, topic: &'static str, verify_only: bool) -> Decided {
    let request = AddPartitions {
        transactional_id: "t".into(),
        producer: sender,
        partitions: BTreeSet::from([(topic.into(), 0)]),
        topic_ids: Default::default(),
        verify_only,
        bumps_epoch: true,
    };
    decide_add_partitions(Some(stored), &request, &Default::default(), NOW)
}

fn end(stored: &Transaction, sender: TransactionalProducer, committed: bool, version: i16) -> Decided {
    let request = EndTxnRequest {
        transactional_id: "t".into(),
        producer_id: sender.id.0,
        producer_epoch: sender.epoch.0,
        committed,
    };
    decide_end_transaction(Some(stored), &request, version, &mut UnusedIds::default(), NOW)
}

fn show(decided: Decided) -> &'static str {
    match decided {
        Err(error) => error.name(),
        Ok(Decision::AwaitEnd) => "waits",
        Ok(Decision::IsEarly(_)) => "is early",
        Ok(Decision::EndFirst(_)) => "aborts first",
        Ok(Decision::AwaitProducerId) => "needs an id",
        Ok(Decision::Write(..)) => "written",
        Ok(Decision::Reply(Reply::AddPartitions(outcomes))) if outcomes[0].1 != ErrorCode::None => outcomes[0].1.name(),
        Ok(Decision::Reply(_)) => "same again",
    }
}

fn check(sender: TransactionalProducer, expected: &[(&str, [&str; STATES.len()])]) {
    let found = REQUESTS.map(|(name, ask)| (name, STATES.map(|status| show(ask(&stored(status), sender)))));
    assert_eq!(found[..], *expected);
}

const WRITTEN: &str = "written";
const WAITS: &str = "waits";
const EARLY: &str = "is early";
const AGAIN: &str = "same again";
const FENCED: &str = "PRODUCER_FENCED";
const WRONG: &str = "INVALID_TXN_STATE";
const ABORT: &str = "TRANSACTION_ABORTABLE";
const MAPPING: &str = "INVALID_PRODUCER_ID_MAPPING";

#[test]
#[rustfmt::skip]
fn the_client_that_has_the_transactional_id() {
    check(producer(7, 3), &[
        // Each row is a request. Each column is the expected outcome in one transaction state: Empty, Ongoing,
        // PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort.
        ("init",         [WRITTEN, "aborts first", WAITS, WAITS, WRITTEN, WRITTEN]),
        ("add",          [WRITTEN, AGAIN,          WAITS, WAITS, WRITTEN, WRITTEN]),
        ("verify",       [ABORT,   AGAIN,          WAITS, WAITS, ABORT,   ABORT]),
        ("verify other", [ABORT,   ABORT,          WAITS, WAITS, ABORT,   ABORT]),
        ("commit v4",    [WRONG,   WRITTEN,        AGAIN, WRONG, AGAIN,   WRONG]),
        ("abort v4",     [WRONG,   WRITTEN,        WRONG, AGAIN, WRONG,   AGAIN]),
        ("commit v5",    [EARLY,   WRITTEN,        WAITS, WAITS, EARLY,   EARLY]),
        ("abort v5",     [WRITTEN, WRITTEN,        WAITS, WAITS, WRITTEN, WRITTEN]),
    ]);
}

/// A client sends the previous epoch if it missed its EndTxn response, if its transaction has timed out, or if the
/// request was delayed.
#[test]
#[rustfmt::skip]
fn a_client_with_the_epoch_before() {
    check(producer(7, 2), &[
        ("init",         [FENCED, FENCED, WAITS,  WAITS,  AGAIN,  AGAIN]),
        ("add",          [FENCED, FENCED, FENCED, FENCED, FENCED, FENCED]),
        ("verify",       [FENCED, FENCED, FENCED, FENCED, FENCED, FENCED]),
        ("verify other", [FENCED, FENCED, FENCED, FENCED, FENCED, FENCED]),
        ("commit v4",    [FENCED, FENCED, FENCED, FENCED, FENCED, FENCED]),
        ("abort v4",     [FENCED, FENCED, FENCED, FENCED, FENCED, FENCED]),
        ("commit v5",    [FENCED, FENCED, AGAIN,  FENCED, AGAIN,  FENCED]),
        ("abort v5",     [FENCED, FENCED, WRONG,  AGAIN,  WRONG,  AGAIN]),
    ]);
}

#[test]
fn a_client_that_was_fenced() {
    check(producer(7, 1), &REQUESTS.map(|(name, _)| (name, [FENCED; 6])));
}

#[test]
fn a_client_with_another_producer_id() {
    let mapped = |name| if name == "init" { FENCED } else { MAPPING };
    check(producer(6, 3), &REQUESTS.map(|(name, _)| (name, [mapped(name); 6])));
}
