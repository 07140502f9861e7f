//! Measures how long a large consumer group takes to finish rebalancing, in simulated time. Like Kafka's consumers, the
//! members send heartbeats at the interval that the coordinator sets, and immediately after their assignment changes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use crate::harness::script::Line;
use crate::harness::{Bench, consumer};
use raftsman_coordinator::groups::{CoordinatorConfig, Reply, Request, Subscriber};
use raftsman_metadata::Authorizer;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, TopicPartitions};
use raftsman_types::{Caller, Principal, Uuid};

const MEMBERS: usize = 100;
const PARTITIONS: i32 = 200;
/// The time that a consumer needs to commit its offsets and to tell its application that partitions
/// are revoked.
const GIVES_UP_MS: u64 = 20;
/// The time that a consumer needs to fetch its offsets and start reading.
const STARTS_MS: u64 = 20;
/// A rebalance counts as finished after this long without a new assignment. No step of a rebalance takes this long.
const QUIET_MS: u64 = 60_000;

#[derive(Debug, Default)]
struct Consumer {
    epoch: i32,
    owned: BTreeSet<i32>,
    has_news: bool,
    is_gone: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Action {
    Beat,
    Leave,
    Die,
}

/// The cost of the rebalance that follows a membership change.
#[derive(Debug, Default)]
struct Cost {
    /// The time from the last membership change until the last reassigned partition is read by its new owner.
    settled_ms: u64,
    /// The longest time that a partition had no reader. Partitions of crashed members are not counted.
    pause_ms: u64,
    /// The number of partitions that were revoked from a member.
    moved: usize,
}

struct Group {
    bench: Bench,
    topic: Uuid,
    consumers: Vec<Consumer>,
    actions: BinaryHeap<Reverse<(u64, usize, Action)>>,
    /// For each partition without a reader, the time since which it has had none.
    idle_since: BTreeMap<i32, u64>,
    last_start: u64,
    cost: Cost,
}

impl Group {
    fn new() -> Group {
        let line = Line::parse(&format!("topic t partitions={PARTITIONS}"));
        let image = consumer::change(&MetadataImage::default(), &line).expect("a topic");
        let topic = image.topic_by_name("t").expect("the topic").id.0;
        let mut bench = Bench::new(CoordinatorConfig::default());
        bench.change_topics(image);
        Group {
            bench,
            topic,
            consumers: Vec::new(),
            actions: BinaryHeap::new(),
            idle_since: BTreeMap::new(),
            last_start: 0,
            cost: Cost::default(),
        }
    }

    fn join(&mut self, at: u64) {
        self.plan(at, self.consumers.len(), Action::Beat);
        self.consumers.push(Consumer::default());
    }

    fn plan(&mut self, at: u64, index: usize, action: Action) {
        self.actions.push(Reverse((at, index, action)));
    }

    /// Runs the simulation until no partition has changed owner for `QUIET_MS`. `changed` is the time of the last
    /// membership change.
    fn settle(&mut self, changed: u64) -> Cost {
        self.cost = Cost::default();
        self.last_start = changed;
        while let Some(Reverse((at, index, action))) = self.actions.pop() {
            self.bench.pass_to(at);
            match action {
                _ if self.consumers[index].is_gone => {}
                Action::Beat => self.beat(at, index),
                Action::Leave | Action::Die => self.end(at, index, action),
            }
            if at > self.last_start + QUIET_MS {
                break;
            }
        }
        self.check();
        Cost { settled_ms: self.last_start - changed, ..std::mem::take(&mut self.cost) }
    }

    /// Checks that every partition has one owner, and that the members' partition counts differ by at most one.
    fn check(&self) {
        let alive: Vec<&Consumer> = self.consumers.iter().filter(|consumer| !consumer.is_gone).collect();
        let owned: BTreeSet<i32> = alive.iter().flat_map(|consumer| &consumer.owned).copied().collect();
        let shares = alive.iter().map(|consumer| consumer.owned.len());
        assert_eq!((owned.len(), shares.clone().sum()), (PARTITIONS as usize, PARTITIONS as usize));
        assert!(shares.clone().max() <= shares.min().map(|least| least + 1), "unequal shares");
    }

    fn end(&mut self, at: u64, index: usize, action: Action) {
        self.consumers[index].is_gone = true;
        if action == Action::Leave {
            self.ask(index, -1, false);
            let owned = std::mem::take(&mut self.consumers[index].owned);
            self.idle_since.extend(owned.into_iter().map(|partition| (partition, at)));
        }
    }

    fn beat(&mut self, at: u64, index: usize) {
        let (epoch, has_news) = (self.consumers[index].epoch, self.consumers[index].has_news);
        let reply = self.ask(index, epoch, epoch == 0 || has_news);
        let consumer = &mut self.consumers[index];
        consumer.epoch = reply.member_epoch;
        consumer.has_news = false;
        let given = reply.assignment.map(|assignment| {
            let partitions = assignment.topic_partitions.into_iter().flat_map(|topic| topic.partitions);
            partitions.collect::<BTreeSet<i32>>()
        });
        let Some(given) = given.filter(|given| *given != consumer.owned) else {
            let interval = u64::try_from(reply.heartbeat_interval_ms).expect("an interval");
            return self.plan(at + interval, index, Action::Beat);
        };
        consumer.has_news = true;
        let lost: Vec<i32> = consumer.owned.difference(&given).copied().collect();
        let won: Vec<i32> = given.difference(&consumer.owned).copied().collect();
        consumer.owned = given;
        let ready = if lost.is_empty() { at } else { at + GIVES_UP_MS };
        self.cost.moved += lost.len();
        self.idle_since.extend(lost.into_iter().map(|partition| (partition, at)));
        for partition in won {
            let others = self.consumers.iter().enumerate().filter(|(other, one)| *other != index && !one.is_gone);
            assert!(
                others.into_iter().all(|(_, other)| !other.owned.contains(&partition)),
                "{partition} has two owners"
            );
            self.last_start = self.last_start.max(ready + STARTS_MS);
            if let Some(since) = self.idle_since.remove(&partition) {
                self.cost.pause_ms = self.cost.pause_ms.max(ready + STARTS_MS - since);
            }
        }
        self.plan(ready, index, Action::Beat);
    }

    fn ask(
        &mut self,
        index: usize,
        member_epoch: i32,
        tells: bool,
    ) -> raftsman_protocol::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatResponse {
        let partitions = self.consumers[index].owned.iter().copied().collect();
        let mut owned = vec![TopicPartitions { topic_id: self.topic, partitions }];
        owned.retain(|topic| !topic.partitions.is_empty());
        let joins = member_epoch == 0;
        let request = ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: Str::from(format!("m{index}")),
            member_epoch,
            rebalance_timeout_ms: if joins { 300_000 } else { -1 },
            subscribed_topic_names: joins.then(|| vec!["t".into()]),
            topic_partitions: tells.then_some(owned),
            ..ConsumerGroupHeartbeatRequest::default()
        };
        let request = Request::ConsumerGroupHeartbeat(
            request,
            Subscriber { caller: Caller::of(Principal::anonymous()), authorizer: Authorizer::NONE },
        );
        let Reply::ConsumerGroupHeartbeat(reply) = self.bench.respond(1, "c", &request) else {
            panic!("another reply")
        };
        assert_eq!(reply.error_code, 0, "{:?}", reply.error_message);
        *reply
    }
}

/// Members join at about the same time, one crashes, one leaves, two more join, and then some do a rolling restart.
#[test]
#[ignore = "slow"]
fn a_large_group_settles_soon_and_hardly_pauses() {
    let mut group = Group::new();
    (0..MEMBERS as u64).for_each(|index| group.join(3 * index));
    let joined = group.settle(3 * MEMBERS as u64);
    assert!(joined.settled_ms <= 1_000 && joined.pause_ms <= 200 && joined.moved < PARTITIONS as usize, "{joined:?}");

    let now = group.bench.now_ms();
    group.plan(now, 50, Action::Die);
    let died = group.settle(now + 45_000);
    assert!(died.settled_ms <= 200 && died.moved == 0, "{died:?}");

    let now = group.bench.now_ms();
    group.plan(now, 51, Action::Leave);
    let left = group.settle(now);
    assert!(left.pause_ms <= 200 && left.moved == 0, "{left:?}");

    let now = group.bench.now_ms();
    (0..2).for_each(|_| group.join(now));
    let grown = group.settle(now);
    assert!(grown.pause_ms <= 200 && grown.moved <= 4, "{grown:?}");

    for (first, between) in [(0, 211), (20, 3_011)] {
        let mut at = group.bench.now_ms();
        for index in first..first + 20 {
            group.plan(at, index, Action::Leave);
            group.join(at + between / 2);
            at += between;
        }
        let restarted = group.settle(at);
        assert!(restarted.pause_ms <= 200 && restarted.moved <= 40, "{restarted:?}");
    }
}
