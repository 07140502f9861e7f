//! The invariants ("laws") that every state machine must keep, for any sequence of requests and log failures:
//!
//! 1. Replaying the log, compacted or not, gives the shard's state.
//! 2. Every request gets exactly one response.
//! 3. Nothing leaves a shard before the write that it depends on is committed.
//! 4. Once failures stop, all work in progress completes.
//!
//! To test a new state machine against these invariants, implement [`TestedMachine`] for it.

mod errands;
mod groups;
mod kafkas_responses;
mod transaction_state;
mod transactions;

use std::collections::BTreeSet;

use crate::harness::{BenchOf, SeenOf};
use errands::{Errands, Request};
use proptest::prelude::*;
use raftsman_coordinator::groups::Groups;
use raftsman_coordinator::runtime::{DeletedTopic, Machine, RequestId, Stored, TransactionEnd, TransactionalProducer};
use raftsman_coordinator::transactions::Transactions;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId, Uuid};

/// A coordinator state machine, with the inputs and checks that the property test needs to run it.
trait TestedMachine: Machine {
    /// Observes a test run, and checks the invariants that are specific to this state machine.
    type Witness: Witness<Self>;

    fn config() -> Self::Config;
    /// Generates requests with their API versions. Names are drawn from a small set, so that requests affect each
    /// other.
    fn requests() -> BoxedStrategy<(i16, Self::Request)>;
    /// Simulates the response to a call that the state machine sends to another broker. If `fails` is true, the
    /// response reports that all or part of the call failed.
    fn respond(call: Self::Call, fails: bool) -> Self::CallResult;
    /// The metadata image that the machine receives before the first step.
    fn image() -> MetadataImage {
        MetadataImage::default()
    }
    /// Runs until no work is in progress, letting all calls succeed.
    fn settle(_bench: &mut BenchOf<Self>) -> Vec<SeenOf<Self>> {
        Vec::new()
    }
}

trait Witness<M: Machine>: Default {
    fn asked(&mut self, _id: RequestId, _request: &M::Request) {}
    fn saw(&mut self, _seen: &SeenOf<M>) {}
    fn check(&self, _state: &M::State) {}
}

impl<M: Machine> Witness<M> for () {}

#[derive(Debug, Clone)]
enum Step<R> {
    Ask(i16, R),
    Pass { ms: u64 },
    HoldCommits(bool),
    RejectNext(ErrorCode),
    TopicDeleted(&'static str),
    EndTransaction(ProducerId, TransactionEnd),
    RespondToCall { fails: bool },
    Reload,
}

fn step<M: TestedMachine>() -> impl Strategy<Value = Step<M::Request>>
where
    M::Request: Clone + 'static,
{
    let error = prop_oneof![Just(ErrorCode::NotCoordinator), Just(ErrorCode::CoordinatorNotAvailable)];
    let end = prop_oneof![Just(TransactionEnd::Committed), Just(TransactionEnd::Aborted)];
    prop_oneof![
        30 => M::requests().prop_map(|(version, request)| Step::Ask(version, request)),
        4 => prop_oneof![Just(10), Just(3_000), Just(11_000), Just(700_000_000)].prop_map(|ms| Step::Pass { ms }),
        6 => prop::bool::weighted(0.2).prop_map(|fails| Step::RespondToCall { fails }),
        2 => (producer(), end).prop_map(|(producer, end)| Step::EndTransaction(producer.id, end)),
        2 => any::<bool>().prop_map(Step::HoldCommits),
        1 => error.prop_map(Step::RejectNext),
        1 => prop_oneof![Just("t"), Just("u")].prop_map(Step::TopicDeleted),
        1 => Just(Step::Reload),
    ]
}

fn producer() -> impl Strategy<Value = TransactionalProducer> {
    (1..4_i64).prop_map(|id| TransactionalProducer { id: ProducerId(id), epoch: ProducerEpoch(0) })
}

/// One run of the property test: a coordinator state machine and its pending requests.
struct Trial<M: TestedMachine> {
    bench: BenchOf<M>,
    open: BTreeSet<RequestId>,
    witness: M::Witness,
    /// The state that a new leader would rebuild by replaying the log, and the number of log entries replayed so far.
    replayed: (Stored<M>, usize),
}

impl<M: TestedMachine> Trial<M> {
    fn run(&mut self, step: &Step<M::Request>) {
        let bench = &mut self.bench;
        let seen = match step {
            Step::Ask(version, request) => {
                self.open.insert(bench.next_request());
                self.witness.asked(bench.next_request(), request);
                bench.ask(*version, "c", request).1
            }
            Step::Pass { ms } => bench.pass_to(bench.now_ms() + ms).into_iter().flat_map(|(_, seen)| seen).collect(),
            Step::HoldCommits(hold) => {
                bench.commits = !hold;
                if *hold { Vec::new() } else { bench.commit() }
            }
            Step::RejectNext(error) => {
                bench.reject_next = Some(*error);
                Vec::new()
            }
            Step::TopicDeleted(name) => bench.delete_topics(&[DeletedTopic { name: (*name).into(), id: Uuid::ZERO }]),
            Step::EndTransaction(producer, end) => bench.end_transaction(*producer, *end),
            Step::RespondToCall { fails } => match bench.calls.pop() {
                Some(call) => bench.respond_to_call(M::respond(call, *fails)),
                None => Vec::new(),
            },
            Step::Reload => {
                let mut seen = bench.abandon(ErrorCode::NotCoordinator);
                assert!(bench.reload().is_empty(), "nothing happens before a request or a timer");
                seen.push(SeenOf::Reloaded);
                seen
            }
        };
        self.take(&seen);
        let (stored, read) = &mut self.replayed;
        self.bench.replay_from(std::mem::replace(read, self.bench.log.len()), stored);
        assert_eq!(stored.state(), self.bench.shard.state(), "after {step:?}");
        self.witness.check(self.bench.shard.state());
    }

    fn take(&mut self, seen: &[SeenOf<M>]) {
        for seen in seen {
            if let SeenOf::Responded(id, _) = seen {
                assert!(self.open.remove(id), "{id:?} was answered twice, or never asked");
            }
            self.witness.saw(seen);
        }
    }

    fn finish(mut self) {
        for producer in 1..4 {
            self.run(&Step::EndTransaction(ProducerId(producer), TransactionEnd::Committed));
        }
        self.run(&Step::HoldCommits(false));
        let seen = M::settle(&mut self.bench);
        self.take(&seen);
        assert_eq!(&self.bench.compacted(), self.bench.shard.state(), "compaction changes what the log says");
        let seen = self.bench.abandon(ErrorCode::NotCoordinator);
        self.take(&seen);
        assert!(self.open.is_empty(), "never answered: {:?}", self.open);
    }
}

fn check<M: TestedMachine>(steps: &[Step<M::Request>]) {
    let mut trial = Trial::<M> {
        bench: BenchOf::new(M::config()),
        open: BTreeSet::new(),
        witness: M::Witness::default(),
        replayed: (Stored::default(), 0),
    };
    assert!(trial.bench.change_topics(M::image()).is_empty(), "nothing happens before a request or a timer");
    steps.iter().for_each(|step| trial.run(step));
    trial.finish();
}

impl TestedMachine for Errands {
    type Witness = ();

    fn config() {}

    fn requests() -> BoxedStrategy<(i16, Request)> {
        let name = || prop_oneof![Just(Str::from("a")), Just(Str::from("b"))];
        let request = prop_oneof![
            4 => name().prop_map(Request::Run),
            3 => (name(), 0..9, producer()).prop_map(|(name, result, by)| Request::Set(name, result, by)),
            2 => name().prop_map(Request::Forget),
        ];
        request.prop_map(|request| (0, request)).boxed()
    }

    fn respond(name: Str, _fails: bool) -> (Str, i32) {
        (name, 100)
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, max_shrink_iters: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "slow"]
    fn groups_keep_the_laws(steps in prop::collection::vec(step::<Groups>(), 1..120)) {
        check::<Groups>(&steps);
    }

    #[test]
    #[ignore = "slow"]
    fn transactions_keep_the_laws(steps in prop::collection::vec(step::<Transactions>(), 1..120)) {
        check::<Transactions>(&steps);
    }

    #[test]
    #[ignore = "slow"]
    fn errands_keep_the_laws(steps in prop::collection::vec(step::<Errands>(), 1..120)) {
        check::<Errands>(&steps);
    }
}
