//! Tests of calls to other brokers and of transactional writes, for cases that the property tests do not cover.

use raftsman_coordinator::runtime::{TransactionEnd, TransactionalProducer};
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId};

use super::errands::{Errands, Progress, Request};
use crate::harness::{BenchOf, RequestOutcomeOf, SeenOf};

const FIRST: TransactionalProducer = TransactionalProducer { id: ProducerId(1), epoch: ProducerEpoch(0) };
const SECOND: TransactionalProducer = TransactionalProducer { id: ProducerId(2), epoch: ProducerEpoch(0) };

fn bench() -> BenchOf<Errands> {
    BenchOf::new(())
}

fn set(bench: &mut BenchOf<Errands>, result: i32, producer: TransactionalProducer) {
    assert_eq!(bench.respond(0, "c", &Request::Set("a".into(), result, producer)), Some(result));
}

fn result(bench: &BenchOf<Errands>) -> Option<Progress> {
    bench.shard.state().get("a").copied()
}

#[test]
fn a_call_is_sent_after_its_records_are_committed() {
    let mut bench = bench();
    bench.commits = false;
    let (id, _) = bench.ask(0, "c", &Request::Run("a".into()));
    assert!(bench.calls.is_empty(), "the next leader might not know why");
    bench.commit();
    assert_eq!(bench.calls.pop().as_deref(), Some("a"));
    bench.commits = true;
    let seen = bench.respond_to_call(("a".into(), 7));
    let is_response = |seen: &SeenOf<Errands>| matches!(seen, SeenOf::Responded(to, RequestOutcomeOf::Reply(reply)) if *to == id && **reply == Some(7));
    assert!(seen.iter().any(is_response), "{seen:?}");
}

#[test]
fn a_call_that_a_failover_lost_is_made_again() {
    let mut bench = bench();
    bench.ask(0, "c", &Request::Run("a".into()));
    bench.abandon(ErrorCode::NotCoordinator);
    bench.reload();
    assert!(bench.calls.is_empty());
    bench.pass_to(bench.now_ms());
    assert_eq!(bench.calls.len(), 1);
}

#[test]
fn records_of_a_transaction_count_from_its_commit_on() {
    for (end, expected) in [(TransactionEnd::Committed, Some(Progress::Done(1))), (TransactionEnd::Aborted, None)] {
        let mut bench = bench();
        set(&mut bench, 1, FIRST);
        assert_eq!(result(&bench), None);
        // After a reload, as on a new leader, the open transaction's records must still have no effect.
        bench.reload();
        assert_eq!(result(&bench), None);
        bench.end_transaction(FIRST.id, end);
        assert_eq!(result(&bench), expected);
    }
}

#[test]
fn a_transaction_does_not_overwrite_what_was_written_after_its_records() {
    let mut bench = bench();
    set(&mut bench, 1, FIRST);
    set(&mut bench, 2, SECOND);
    bench.end_transaction(SECOND.id, TransactionEnd::Committed);
    bench.end_transaction(FIRST.id, TransactionEnd::Committed);
    assert_eq!(result(&bench), Some(Progress::Done(2)));
    set(&mut bench, 3, FIRST);
    bench.respond(0, "c", &Request::Forget("a".into()));
    bench.end_transaction(FIRST.id, TransactionEnd::Committed);
    assert_eq!(result(&bench), None);
}
