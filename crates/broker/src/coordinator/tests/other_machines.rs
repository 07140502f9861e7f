//! Tests of the coordinator runtime with state machines other than groups, including one that calls other brokers.

use futures::FutureExt;
use raftsman_coordinator::runtime::{Deadlines, EventContext, Input, Machine, RequestId};
use raftsman_net::panics::containing;
use raftsman_protocol::Str;
use raftsman_replica_manager::SystemClock;

use super::errands::{Errands, Request};
use super::*;
use crate::coordinator::response::Response;
use crate::coordinator::runtime::Runtime;

/// Starts a runtime that leads the only partition of `M::TOPIC`. Every call to another broker returns 7.
fn lead<M: Machine<Config = (), Call = Str, CallResult = (Str, i32)>>(log: Arc<FakeLog>) -> Arc<Runtime<M>> {
    let dial = |_: LeaderEpoch, name: Str| async move { (name, 7) }.boxed();
    let config = RuntimeConfig {
        broker_id: ME,
        response_timeout: Duration::from_secs(5),
        message_max_bytes: 1_000,
        budgets: Arc::default(),
        conditions: Default::default(),
    };
    let runtime = Runtime::<M>::new(Handle::current(), Arc::new(dial), log, (), config, Arc::new(SystemClock::start()));
    raftsman_env::task::spawn(crate::coordinator::timer::run(Arc::downgrade(&runtime)));
    let mut image = MetadataImage::default();
    let topic = MetadataRecord::CreateTopic { name: M::TOPIC.into(), topic_id: OFFSETS };
    image.replay(&MetadataEntry { base_version: image.version, records: vec![topic, partition_of(OFFSETS)] });
    runtime.publish(&MetadataDelta::between(&MetadataImage::default(), &image), &Arc::new(image));
    runtime
}

async fn run(runtime: &Runtime<Errands>, name: &'static str) -> Option<i32> {
    ask(runtime, name, &Request::Run(name.into())).await
}

async fn ask(runtime: &Runtime<Errands>, name: &str, request: &Request) -> Option<i32> {
    let request_context = RequestContext { version: 0, client_id: "c".into(), ..RequestContext::this_broker() };
    loop {
        let asked = runtime.driver_of(name).unwrap().ask(&request_context, request);
        let response = runtime.await_response(None, asked).await;
        match response {
            Ok(result) => return result,
            Err(ErrorCode::CoordinatorLoadInProgress) => raftsman_env::task::yield_now().await,
            Err(error) => panic!("{error}"),
        }
    }
}

#[tokio::test]
async fn another_broker_responds_for_the_client() {
    let log = Arc::new(FakeLog::default());
    let runtime = lead::<Errands>(Arc::clone(&log));
    assert_eq!(run(&runtime, "a").await, Some(7));
    assert_eq!(log.batch_count(), 2, "what was asked and what came of it");
    runtime.shutdown();
}

#[tokio::test]
async fn a_new_leader_asks_again_for_what_its_predecessor_did_not_finish() {
    let log = Arc::new(FakeLog::default());
    let sent = errands::Errand { name: "a".into(), progress: Some(errands::Progress::Sent) };
    log.put(batches::encode(&[sent], None, WallTime(0), LIMITS).unwrap().remove(0));
    let runtime = lead::<Errands>(Arc::clone(&log));
    while log.batch_count() < 2 {
        raftsman_env::task::yield_now().await;
    }
    assert_eq!(run(&runtime, "a").await, Some(7));
    runtime.shutdown();
}

#[tokio::test]
async fn records_of_a_transaction_name_its_producer() {
    let log = Arc::new(FakeLog::default());
    let runtime = lead::<Errands>(Arc::clone(&log));
    let producer = TransactionalProducer { id: ProducerId(5), epoch: ProducerEpoch(2) };
    let at = TopicIdPartition { topic_id: OFFSETS, partition: 0 };
    for (result, committed, expected) in [(1, true, Some(1)), (2, false, Some(7))] {
        ask(&runtime, "a", &Request::Forget("a".into())).await;
        assert_eq!(ask(&runtime, "a", &Request::Set("a".into(), result, producer)).await, Some(result));
        let header = log.last_header();
        assert_eq!((header.producer_id, header.producer_epoch), (producer.id, producer.epoch));
        assert!(header.is_transactional());
        runtime.end_transaction(at, &marker(producer, committed)).await.unwrap();
        assert_eq!(run(&runtime, "a").await, expected);
    }
    runtime.shutdown();
}

/// A state machine whose reply says whether the request ran inside `contain`, which catches panics.
#[derive(Debug)]
struct Probe;

#[derive(Debug, PartialEq)]
enum Probing {
    Read,
    Write,
    PanicWhileReading,
}

impl Machine for Probe {
    const TOPIC: &'static str = "__probes";

    type Config = ();
    type Record = errands::Errand;
    type State = ();
    type Request = Probing;
    type Reply = bool;
    type Call = Str;
    type CallResult = (Str, i32);
    type Timer = ();

    fn replay(_state: &mut (), _record: &errands::Errand) {}

    fn load(_turn: &mut EventContext<'_, Probe>) -> Probe {
        Probe
    }

    fn step(&mut self, ctx: &mut EventContext<'_, Probe>, input: Input<'_, Probe>, _rng: &mut dyn rand::Rng) {
        match input {
            Input::Request(_, Probing::PanicWhileReading) => std::panic::resume_unwind(Box::new(())),
            Input::Request(caller, _) => ctx.reply(caller.request, containing().is_some()),
            _ => {}
        }
    }

    fn only_reads(request: &Probing) -> bool {
        *request != Probing::Write
    }

    fn replayed(&mut self, _record: &errands::Errand, _deadlines: &mut Deadlines<()>) {}

    fn abandon(&mut self) -> Vec<RequestId> {
        Vec::new()
    }
}

#[tokio::test]
async fn a_panic_is_survived_only_in_a_request_that_reads() {
    let runtime = lead::<Probe>(Arc::default());
    let driver = runtime.driver_of("a").unwrap();
    while driver.is_loading() {
        raftsman_env::task::yield_now().await;
    }
    let responses = [Probing::PanicWhileReading, Probing::Read, Probing::Write].map(|request| {
        match driver.ask(&RequestContext::this_broker(), &request) {
            Response::Ready(reply) => reply,
            Response::Deferred(_) => panic!("the response is deferred"),
        }
    });
    assert_eq!(responses, [Err(ErrorCode::UnknownServerError), Ok(true), Ok(false)]);
    runtime.shutdown();
}
