use std::collections::HashMap;
use std::sync::Arc;

use proptest::prelude::*;
use raftsman_coordinator::runtime::{RequestId, TransactionEnd, TransactionalProducer};
use raftsman_coordinator::transactions::{
    Call, CallResult, Record, Reply, Request, Status, Transaction, TransactionCoordinatorConfig, Transactions,
};
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, ProducerId};

use super::{TestedMachine, Witness};
use crate::harness::script::Line;
use crate::harness::transactions::{marked, producer, request};
use crate::harness::{BenchOf, RequestOutcomeOf, SeenOf};

impl TestedMachine for Transactions {
    type Witness = Rules;

    fn config() -> TransactionCoordinatorConfig {
        TransactionCoordinatorConfig::default()
    }

    fn requests() -> BoxedStrategy<(i16, Request)> {
        let request = (3..6_i16, line()).prop_map(|(version, line)| {
            let line = format!("{line} v={version}");
            (version, request(&Line::parse(&line)).expect("every line is a request"))
        });
        request.boxed()
    }

    fn respond(call: Call, fails: bool) -> CallResult {
        match call {
            Call::ProducerId(id) if fails => CallResult::ProducerId(id, Err(ErrorCode::CoordinatorNotAvailable)),
            // Each transactional id always gets the same producer id, even after the transactional id has expired.
            Call::ProducerId(id) => {
                let number = i64::from(id.as_bytes()[0] - b's');
                CallResult::ProducerId(id, Ok(ProducerId(number)))
            }
            Call::Markers(markers) => {
                let failed = markers.partitions.first().cloned().filter(|_| fails);
                marked(
                    markers,
                    &failed.map(|failed| (failed, ErrorCode::NetworkException)).into_iter().collect::<Vec<_>>(),
                )
            }
        }
    }

    fn settle(bench: &mut BenchOf<Transactions>) -> Vec<SeenOf<Transactions>> {
        let mut seen = Vec::new();
        // Advance the clock past the longest transaction timeout, so that open transactions are aborted. The two short
        // steps let the coordinator retry its calls.
        for ms in [60_000, 2_000, 2_000] {
            while let Some(call) = bench.calls.pop() {
                seen.extend(bench.respond_to_call(Transactions::respond(call, false)));
            }
            seen.extend(bench.pass_to(bench.now_ms() + ms).into_iter().flat_map(|(_, seen)| seen));
        }
        let open = bench.shard.state().iter().find(|(_, stored)| stored.status.is_open());
        assert!(open.is_none(), "never ends: {open:?}");
        seen
    }
}

fn line() -> impl Strategy<Value = String> {
    let id = prop_oneof![3 => Just(("t", 1)), 1 => Just(("u", 2))];
    let verb = prop_oneof![
        3 => Just("init"),
        2 => Just("init producer="),
        6 => prop_oneof![Just("add partitions=a-0 producer="), Just("add partitions=a-0,b-0 producer=")],
        1 => Just("verify partitions=a-0,b-0 producer="),
        5 => prop_oneof![Just("commit producer="), Just("abort producer=")],
        1 => prop_oneof![Just("describe"), Just("list")],
    ];
    (id, verb, 0..6_i16).prop_map(|((id, number), verb, epoch)| {
        let producer = if verb.ends_with('=') { format!("{number}.{epoch}") } else { String::new() };
        format!("{verb}{producer} {id}")
    })
}

/// Observes the transaction coordinator's requests, responses and records during a test, and checks their invariants.
#[derive(Default)]
pub struct Rules {
    stored: HashMap<Str, Arc<Transaction>>,
    /// Records who received each producer id and epoch. The receiver is identified by the producer id and epoch in its
    /// request, or `None` if it had none.
    given: HashMap<(Life, ProducerId, i16), Option<TransactionalProducer>>,
    asked: HashMap<RequestId, (Life, Option<TransactionalProducer>)>,
    deaths: HashMap<Str, usize>,
}

/// One lifetime of a transactional id: the id, and how often it has expired before. An expired id may start over with
/// the same producer id and epoch, so lifetimes are checked separately.
type Life = (Str, usize);

impl Witness<Transactions> for Rules {
    fn asked(&mut self, id: RequestId, request: &Request) {
        let sender = match request {
            Request::InitProducerId(request) if request.producer_id < 0 => None,
            Request::InitProducerId(request) => Some(producer(request.producer_id, request.producer_epoch)),
            Request::EndTransaction(request) => Some(producer(request.producer_id, request.producer_epoch)),
            _ => return,
        };
        let name = request.transactional_id().expect("it has one").clone();
        let deaths = self.deaths.get(&name).copied().unwrap_or_default();
        self.asked.insert(id, ((name, deaths), sender));
    }

    fn saw(&mut self, seen: &SeenOf<Transactions>) {
        match seen {
            SeenOf::Wrote(record) => self.check_change(record),
            SeenOf::Responded(id, RequestOutcomeOf::Reply(reply)) => match &**reply {
                Reply::InitProducerId(init) if init.error_code == 0 => {
                    self.check_owner(*id, producer(init.producer_id, init.producer_epoch));
                }
                Reply::EndTransaction(end) if end.error_code == 0 => {
                    self.check_owner(*id, producer(end.producer_id, end.producer_epoch));
                }
                _ => {}
            },
            _ => {}
        }
    }
}

impl Rules {
    /// Checks that no two clients get the same producer id and epoch.
    fn check_owner(&mut self, request: RequestId, given: TransactionalProducer) {
        let (life, sender) = self.asked[&request].clone();
        if sender == Some(given) {
            // The client got its own id and epoch back. Before KIP-890, ending a transaction does not bump the epoch.
            return;
        }
        let owner = self.given.entry((life.clone(), given.id, given.epoch.0)).or_insert(sender);
        assert!(*owner == sender, "{given:?} of {life:?} went to {owner:?} and to {sender:?}");
        if sender.is_none() {
            // The client had no producer id, so it cannot be told apart from other new clients. Store a placeholder
            // that matches no sender, so that the check fails if this id and epoch are handed out again.
            *owner = Some(producer(-1, -1));
        }
    }

    /// Checks that a record makes a legal change of the transaction's status, and that a producer id's epoch never
    /// decreases. A tombstone must not delete an open transaction.
    fn check_change(&mut self, record: &Record) {
        let Some(next) = &record.value else {
            *self.deaths.entry(record.id.clone()).or_default() += 1;
            let last = self.stored.remove(&record.id);
            assert!(last.is_some_and(|last| !last.status.is_open()), "{record:?} is deleted while it is open");
            return;
        };
        if let Some(last) = self.stored.insert(record.id.clone(), Arc::clone(next)) {
            let is_allowed = match (last.status, next.status) {
                (Status::Ongoing, Status::Ongoing) => last.partitions.is_subset(&next.partitions),
                (Status::Ongoing, Status::Ending(_)) => last.partitions == next.partitions,
                (Status::Ending(end), Status::Ended(ended)) => end == ended,
                (Status::Empty | Status::Ended(_), Status::Empty | Status::Ongoing) => true,
                // A transaction without records can be aborted without ever being `Ongoing`.
                (Status::Empty | Status::Ended(_), Status::Ended(TransactionEnd::Aborted)) => true,
                _ => false,
            };
            assert!(is_allowed, "{last:?} became {next:?}");
            assert!(last.producer.id != next.producer.id || last.producer.epoch <= next.producer.epoch);
        }
    }
}

/// Parses `line` in the transcript syntax and sends the resulting request.
fn ask(bench: &mut BenchOf<Transactions>, line: &str) {
    bench.ask(5, "c", &request(&Line::parse(line)).expect("a request"));
}

fn status(bench: &BenchOf<Transactions>) -> Status {
    bench.shard.state()["t"].status
}

#[test]
fn markers_of_the_last_transaction_do_not_end_the_next_one() {
    let mut bench = BenchOf::<Transactions>::new(Transactions::config());
    ask(&mut bench, "init t");
    let id = bench.calls.pop().expect("a call for an id");
    bench.respond_to_call(Transactions::respond(id, false));
    let mut late = None;
    for epoch in 0..2 {
        ask(&mut bench, &format!("add t producer=1.{epoch} partitions=a-0"));
        ask(&mut bench, &format!("commit t producer=1.{epoch}"));
        assert_eq!(status(&bench), Status::Ending(TransactionEnd::Committed));
        if let Some(late) = late.take() {
            bench.respond_to_call(late);
            assert_eq!(status(&bench), Status::Ending(TransactionEnd::Committed));
        }
        let Some(Call::Markers(markers)) = bench.calls.pop() else { panic!("a call for markers") };
        late = Some(marked(markers.clone(), &[]));
        bench.respond_to_call(marked(markers, &[]));
        assert_eq!(status(&bench), Status::Ended(TransactionEnd::Committed));
    }
}
