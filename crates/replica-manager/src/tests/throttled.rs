//! Throttled replication (KIP-73) over real streams.

use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_metadata::{ConfigResource, ThrottledSide};
use raftsman_types::BrokerId;

use super::cluster::{AT, Cluster, await_condition, batch};
use super::conditions::reported;
use crate::conditions::events::{Event, Events};
use crate::{Acks, AppendOrigin};

const SIDES: [ThrottledSide; 2] = [ThrottledSide::Leader, ThrottledSide::Follower];

fn list_key(side: ThrottledSide) -> &'static str {
    match side {
        ThrottledSide::Leader => "leader.replication.throttled.replicas",
        ThrottledSide::Follower => "follower.replication.throttled.replicas",
    }
}

fn set(cluster: &Cluster, resource: &ConfigResource, key: &str, value: &str) {
    cluster.controller.change(|image| {
        let mut settings = image.configs.get(resource).map(|settings| (**settings).clone()).unwrap_or_default();
        settings.insert(key.into(), value.into());
        image.configs.insert(resource.clone(), settings.into());
    });
}

fn throttle(cluster: &Cluster, side: ThrottledSide, replicas: &str, rate: i64) {
    set(cluster, &ConfigResource::cluster(), side.rate().name(), &rate.to_string());
    set(cluster, &ConfigResource::topic("orders"), list_key(side), replicas);
}

/// Returns the `partition:broker` entry for the throttled replicas setting of `side`. Broker 1 is the leader, and
/// broker 3 is the follower that catches up.
fn replica(side: ThrottledSide) -> &'static str {
    match side {
        ThrottledSide::Leader => "0:1",
        ThrottledSide::Follower => "0:3",
    }
}

fn is_in_sync(cluster: &Cluster) -> bool {
    cluster.controller.partition().isr.contains(&BrokerId(3))
}

/// Starts three brokers, stops the third, and commits another record without it.
fn without_the_third() -> Cluster {
    let mut cluster = Cluster::start(3, 2);
    cluster.produce(1, Acks::All, &["before"]).unwrap();
    cluster.kill(3);
    cluster.controller.fence(&[3]);
    cluster.produce(1, Acks::All, &["missed"]).unwrap();
    cluster
}

#[test]
fn in_sync_replicas_are_never_throttled() {
    let cluster = Cluster::start(3, 3);
    for side in SIDES {
        throttle(&cluster, side, "*", 0);
    }
    for _ in 0..20 {
        cluster.produce(1, Acks::All, &["a"]).unwrap();
    }
    assert_eq!(cluster.controller.partition().isr.len(), 3);
}

#[test]
fn a_replica_that_catches_up_waits_for_the_quota_and_others_do_not() {
    for side in SIDES {
        let mut cluster = without_the_third();
        throttle(&cluster, side, replica(side), 0);
        cluster.boot(3);
        for _ in 0..50 {
            cluster.produce(1, Acks::All, &["others go on"]).unwrap();
        }
        assert!(cluster.state(3).log_end_offset == 1 && !is_in_sync(&cluster), "{side:?}");

        set(&cluster, &ConfigResource::cluster(), side.rate().name(), "1000000");
        await_condition("broker 3 is in sync", || is_in_sync(&cluster));
        cluster.produce(1, Acks::All, &["all"]).unwrap();
        assert_eq!(cluster.state(3).flushed_offset, 53);
    }
}

#[test]
fn a_replica_removed_from_the_list_is_no_longer_throttled() {
    for side in SIDES {
        let mut cluster = without_the_third();
        throttle(&cluster, side, "*", 0);
        cluster.boot(3);
        cluster.produce(1, Acks::All, &["others go on"]).unwrap();
        set(&cluster, &ConfigResource::topic("orders"), list_key(side), "0:2,1:1,1:3");
        await_condition("broker 3 is in sync", || is_in_sync(&cluster));
    }
}

/// What the leader reports once it has held back records from broker 3 for a while.
fn held_back(cluster: &Cluster) -> String {
    let core = cluster.manager(1).core();
    let event = Event::Throttled(BrokerId(3));
    let is_held = || {
        let streaks = core.events.of_partitions.lock();
        streaks.get(core.now(), &(event, AT)).is_some_and(|it| it.last.since(it.since) > Duration::from_millis(250))
    };
    await_condition("the leader keeps holding back records", is_held);
    let later = core.now() + Duration::from_secs(6);
    let events = Events::default();
    [core.now(), later].into_iter().for_each(|now| events.record(now, event, AT, String::new()));
    let conditions = events.conditions(core, &cluster.controller.image(), later);
    Vec::from_iter(conditions.into_iter().map(|condition| condition.message)).concat()
}

#[test]
fn a_throttle_that_keeps_a_replica_out_is_named_but_not_removed_during_a_reassignment() {
    for side in SIDES {
        let mut cluster = without_the_third();
        throttle(&cluster, side, "*", 0);
        cluster.boot(3);
        let (rate, node) = (side.rate(), &replica(side)[2..]);
        let finding = format!("{rate}=0 on node {node} keeps node 3 out of the ISR of 1 partition (orders-0).");
        let command =
            format!("raftsman kafka-configs --alter --entity-type brokers --entity-default --delete-config {rate}");
        assert_eq!(held_back(&cluster), format!("{finding} To remove it: {command}"));
        cluster.controller.change_partition(|partition| partition.removing_replicas = vec![BrokerId(2)]);
        assert_eq!(held_back(&cluster), finding);
        cluster.controller.change_partition(|partition| partition.adding_replicas = vec![BrokerId(3)]);
        assert_eq!(held_back(&cluster), "");
    }
}

#[test]
fn only_a_throttle_for_single_brokers_or_replicas_is_forgotten() {
    let cluster = Cluster::start(2, 1);
    let is_reported = || reported(cluster.manager(1)).starts_with("throttle-forgotten: leader.replication");
    throttle(&cluster, ThrottledSide::Leader, "0:1", 1000);
    await_condition("the throttle is reported", is_reported);
    cluster.controller.change_partition(|partition| partition.removing_replicas = vec![BrokerId(2)]);
    await_condition("a reassignment needs it", || !is_reported());
    cluster.controller.change_partition(|partition| partition.removing_replicas.clear());
    await_condition("the reassignment has ended", is_reported);
    throttle(&cluster, ThrottledSide::Leader, "*", 1000);
    await_condition("the limit is deliberate", || !is_reported());
}

/// Asserts only a lower bound on the catch-up time, because an upper bound could fail on a slow machine.
#[test]
#[ignore = "slow"]
fn catching_up_is_no_faster_than_the_rate() {
    const RATE: usize = 1 << 20;
    let value = "x".repeat(RATE / 32);
    for side in SIDES {
        let mut cluster = without_the_third();
        // Write as much as the throttle allows in three seconds. The quota may allow one second's worth as an initial
        // burst.
        for _ in 0..96 {
            cluster.manager(1).append(AT, batch(&[&value]), Acks::Leader, AppendOrigin::Client).unwrap();
        }
        // Commit the records above with an acks=all write. Otherwise broker 3 could join the ISR without copying them,
        // because it needs only the committed records.
        cluster.produce(1, Acks::All, &["committed"]).unwrap();
        throttle(&cluster, side, replica(side), RATE as i64);
        let began = Instant::now();
        cluster.boot(3);
        await_condition("broker 3 is in sync", || is_in_sync(&cluster));
        let took = began.elapsed();
        assert!(took >= Duration::from_millis(1500), "{side:?}: {took:?}");
    }
}
