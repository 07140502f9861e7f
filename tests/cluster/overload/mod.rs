//! No client can end a node in a small container, or disturb an established application.

mod application;
mod floods;
mod unread;

use std::time::{Duration, Instant};

use raftsman_testkit::{WAIT_TIMEOUT, skip, wait_until};

use self::application::Application;
use super::slow_clients::{Broker, Consumer, MIB, USED};

const LIMIT: usize = 256 * MIB;
const CONSUMERS: usize = 200;
const BATCHES: usize = 2;
const TICK: Duration = Duration::from_millis(100);

#[test]
#[ignore = "long: fills five budgets ten times over, and needs the right to create a cgroup"]
fn a_node_in_256_mib_survives_ten_times_each_budget_and_200_slow_consumers() {
    let mut broker = Broker::start_with(CONSUMERS, &[("group.initial.rebalance.delay.ms", "0")], |node| {
        node.limit_memory(LIMIT);
        if !node.has_cgroup() {
            skip("this user cannot create a memory cgroup");
        }
    });
    assert_eq!(broker.metric("raftsman_memory_limit_bytes "), LIMIT);
    let tools = broker.cluster.tools();
    tools.create_topic(floods::TOPIC, floods::PARTITIONS as usize, 1);
    tools.create_topic(application::INPUT, 1, 1);
    tools.create_topic(application::OUTPUT, 1, 1);
    floods::producers_that_fit(&broker);
    broker.cluster.node(1).kill();
    broker.cluster.start_nodes();
    assert_eq!(floods::evicted_producers(&broker), 0, "a restart keeps the producers");
    let application = Application::start(broker.cluster.access(), 0);
    let began = Instant::now();
    let report = |step: &str, broker: &Broker, copied: usize| {
        let heap = heap_bytes(broker);
        println!("{:.0?}, after {step}: {} MiB of heap, {copied} transactions", began.elapsed(), heap / MIB);
        // Freed memory is returned in the background.
        wait_until("a heap that leaves space for code, inodes and the page cache", WAIT_TIMEOUT, || {
            heap_bytes(broker) <= LIMIT / 5 * 4
        });
    };
    // The budgets share their memory, so each flood fills what deleted topics have left. Offsets come before groups,
    // because their commits create groups too.
    for (step, deleted, overload) in [
        ("producer IDs", 0..0, floods::producer_ids as fn(&Broker)),
        ("partitions", 0..0, floods::partitions),
        ("records", 0..0, floods::records),
        ("transactional IDs", 0..40, floods::transactional_ids),
        ("offsets", 40..65, floods::offsets),
        ("groups", 65..90, floods::groups),
        ("slow consumers", 0..0, slow_consumers),
    ] {
        deleted.for_each(|number| floods::delete_topic(&broker, number));
        overload(&broker);
        report(step, &broker, application.wait_for_progress());
    }
    let mut copied = application.finish();
    for is_graceful in [false, true] {
        let node = broker.cluster.node(1);
        assert!(node.is_running());
        match is_graceful {
            true => assert!(node.stop(WAIT_TIMEOUT).is_some_and(|status| status.success())),
            false => node.kill(),
        }
        broker.cluster.start_nodes();
        copied = Application::start(broker.cluster.access(), copied).finish();
        report("a restart", &broker, copied);
    }
}

/// Each consumer reads its own partition at 500 kB/s. Together, the partitions exceed the node's memory.
fn slow_consumers(broker: &Broker) {
    (0..BATCHES * CONSUMERS).for_each(|batch| broker.produce(batch / BATCHES, 950_000));
    let mut consumers = Vec::from_iter((0..CONSUMERS).rev().map(|own| Consumer::of(broker, own..own + 1)));
    let began = Instant::now();
    for tick in 1_u32.. {
        consumers.iter_mut().for_each(|consumer| consumer.read_or_reconnect(broker, 50_000));
        if consumers.iter().all(|consumer| consumer.records() == BATCHES) {
            break;
        }
        assert!(tick != 20 || broker.metric(USED) <= LIMIT / 6, "responses exceed their budget");
        assert!(tick < 6_000, "a consumer does not advance");
        std::thread::sleep((began + tick * TICK).saturating_duration_since(Instant::now()));
    }
}

fn heap_bytes(broker: &Broker) -> usize {
    let id = broker.cluster.nodes[0].process_id().expect("the node runs");
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).expect("the node has a status");
    let kib = status.lines().find_map(|line| line.strip_prefix("RssAnon:")?.split_whitespace().next()?.parse().ok());
    kib.map(|kib: usize| kib << 10).expect("the status has the size")
}
