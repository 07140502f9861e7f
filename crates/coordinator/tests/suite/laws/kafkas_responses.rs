//! Compares the responses to transaction requests with Apache Kafka's, as recorded by `tests/kafka/Answers.java`.

use raftsman_coordinator::runtime::{RequestId, TransactionalProducer};
use raftsman_coordinator::transactions::{Reply, Request, Transactions};
use raftsman_types::ErrorCode;

use super::TestedMachine;
use crate::harness::script::Line;
use crate::harness::transactions::{producer, request};
use crate::harness::{BenchOf, RequestOutcomeOf, SeenOf};

/// The cases in which our response deliberately differs from Kafka's, as (case, request, our response).
const DIFFERENCES: [(&str, &str, &str); 5] = [
    // InitProducerId arrives with a producer epoch that is one above the stored epoch, so no client was ever given it.
    // Kafka aborts the open transaction anyway.
    ("old Ongoing next", "init", "PRODUCER_FENCED"),
    ("new Ongoing next", "init", "PRODUCER_FENCED"),
    // The client commits a transaction that was aborted, possibly by a timeout. Clients can recover from
    // PRODUCER_FENCED, but not from INVALID_TXN_STATE.
    ("old TimedOut client", "commit-v5", "PRODUCER_FENCED"),
    ("new TimedOut client", "commit-v5", "PRODUCER_FENCED"),
    ("new CompleteAbort client", "commit-v5", "PRODUCER_FENCED"),
];

#[test]
fn the_responses_are_those_of_kafka() {
    let responses = include_str!("../../kafka/answers.txt");
    assert_eq!(responses.lines().count(), 48);
    for line in responses.lines() {
        let words: Vec<&str> = line.split(' ').collect();
        let (case, [protocol, state, sender]) = (words[..3].join(" "), [words[0], words[1], words[2]]);
        for response in &words[3..] {
            let (asked, kafkas) = response.split_once('=').expect("request=answer");
            let different = DIFFERENCES.iter().find(|(other, request, _)| *other == case && *request == asked);
            let expected = different.map_or(kafkas, |(_, _, ours)| ours);
            let mut coordinator = Coordinator(BenchOf::new(Transactions::config()));
            assert_eq!(coordinator.respond(protocol == "new", state, sender, asked), expected, "{case} {asked}");
        }
    }
}

/// A transaction coordinator whose transaction markers are written immediately.
struct Coordinator(BenchOf<Transactions>);

impl Coordinator {
    fn respond(&mut self, bumps: bool, state: &str, sender: &str, asked: &str) -> String {
        let client = self.prepare(bumps, state);
        let stored = self.0.shard.state()["t"].producer;
        let from = match sender {
            "client" => client,
            "current" => stored,
            "next" => producer(stored.id.0, stored.epoch.0 + 1),
            _ => producer(stored.id.0 + 100_000, stored.epoch.0),
        };
        let (verb, version) = match asked {
            "init" => ("init t".to_owned(), 5),
            "verify" => ("verify t partitions=a-0".to_owned(), 5),
            "verify-other" => ("verify t partitions=b-0".to_owned(), 5),
            _ => {
                let (verb, version) = asked.split_once("-v").expect("a version");
                (format!("{verb} t partitions=b-0"), version.parse().expect("a version"))
            }
        };
        let (error, given) = self.ask(&verb, Some(from), version);
        match given.filter(|_| verb == "init t" || version >= 5) {
            Some(given) if given.id == from.id => format!("{error}+{}", given.epoch.0 - from.epoch.0),
            Some(_) => format!("{error}+new"),
            None => error.to_owned(),
        }
    }

    /// Brings the transactional id `t` into `state`. Returns the producer id and epoch that its first client received.
    fn prepare(&mut self, bumps: bool, state: &str) -> TransactionalProducer {
        let timeout = if state == "TimedOut" { 300 } else { 60_000 };
        let client = self.ask(&format!("init t timeout={timeout}"), None, 5).1.expect("a producer");
        if state != "Empty" {
            self.ask("add t partitions=a-0", Some(client), if bumps { 5 } else { 3 });
        }
        let version = if bumps { 5 } else { 4 };
        match state {
            "CompleteCommit" => drop(self.ask("commit t", Some(client), version)),
            "CompleteAbort" => drop(self.ask("abort t", Some(client), version)),
            "TimedOut" => drop(self.pass(300)),
            "Fenced" => drop(self.ask("init t", None, 5)),
            _ => {}
        }
        self.pass(50);
        client
    }

    /// Sends a request and retries after retriable errors, as clients do.
    fn ask(
        &mut self,
        verb: &str,
        from: Option<TransactionalProducer>,
        version: i16,
    ) -> (&'static str, Option<TransactionalProducer>) {
        let from = from.map(|from| format!(" producer={}.{}", from.id, from.epoch)).unwrap_or_default();
        let request: Request = request(&Line::parse(&format!("{verb}{from} v={version}"))).expect("a request");
        loop {
            let (id, mut seen) = self.0.ask(version, "c", &request);
            while !seen.iter().any(|seen| is_response(seen, id)) {
                seen.extend(self.pass(50));
            }
            let reply = seen.into_iter().find(|seen| is_response(seen, id));
            let Some(SeenOf::Responded(_, RequestOutcomeOf::Reply(reply))) = reply else { panic!("{reply:?}") };
            let (error, given) = outcome(&reply);
            if error != ErrorCode::ConcurrentTransactions {
                return (error.name(), given);
            }
            self.pass(50);
        }
    }

    /// Advances time, and completes the calls to other brokers.
    fn pass(&mut self, ms: u64) -> Vec<SeenOf<Transactions>> {
        let mut seen: Vec<_> = self.0.pass_to(self.0.now_ms() + ms).into_iter().flat_map(|(_, seen)| seen).collect();
        while let Some(call) = self.0.calls.pop() {
            seen.extend(self.0.respond_to_call(Transactions::respond(call, false)));
        }
        seen
    }
}

fn is_response(seen: &SeenOf<Transactions>, to: RequestId) -> bool {
    matches!(seen, SeenOf::Responded(id, _) if *id == to)
}

fn outcome(reply: &Reply) -> (ErrorCode, Option<TransactionalProducer>) {
    let (code, id, epoch) = match reply {
        Reply::InitProducerId(init) => (init.error_code, init.producer_id, init.producer_epoch),
        Reply::EndTransaction(end) => (end.error_code, end.producer_id, end.producer_epoch),
        Reply::AddPartitions(outcomes) => return (outcomes[0].1, None),
        other => panic!("{other:?}"),
    };
    (ErrorCode::from_code(code), (id >= 0).then(|| producer(id, epoch)))
}
