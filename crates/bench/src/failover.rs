//! Kills leaders under load, and measures how long it takes until each partition that they led has
//! a new ack.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raftsman_testkit::{ClusterOptions, Tools, WAIT_TIMEOUT, apache_kafka, wait_until};

use crate::meter::monotonic_ms;
use crate::processes::start_cluster;
use crate::report::{Result, figure, spread};
use crate::steady::{SteadyProducer, TOPIC};

const PARTITIONS: i32 = 6;
const KILLS: usize = 5;
const KAFKA_KILLS: usize = 3;
/// The time between two kills. It is longer than librdkafka's `reconnect.backoff.max.ms` (10 s).
/// With a shorter one, the client's own backoff would delay its connections to restarted nodes,
/// whatever the cluster does.
const SPACING: Duration = Duration::from_secs(12);
const AIM: &str = "p50 250, max 1000 ms";

pub fn run() -> Result {
    let raftsman = |of_controllers| kills(ClusterOptions::new(3, &[]), KILLS, of_controllers);
    figure("killed leader: kill to first new ack of its partitions", spread(raftsman(false)?, "ms"), AIM);
    figure("the same when it is the active controller too", spread(raftsman(true)?, "ms"), AIM);
    // By default, a restarted Kafka broker leads again only after five minutes.
    let mut kafka = ClusterOptions::new(3, &[("leader.imbalance.check.interval.seconds", "2")]);
    kafka.program = Some(apache_kafka()?);
    figure("killed leader in Apache Kafka", spread(kills(kafka, KAFKA_KILLS, false)?, "ms"), "");
    Ok(())
}

fn kills(options: ClusterOptions, count: usize, of_controllers: bool) -> Result<Vec<f64>> {
    let mut cluster = start_cluster(options);
    let tools = cluster.tools();
    tools.create_topic(TOPIC, PARTITIONS as usize, 3);
    let producer = SteadyProducer::start(&cluster, PARTITIONS)?;
    let mut times = Vec::new();
    for _ in 0..count {
        let mut led = partitions_by_leader(&tools)?;
        let victim = match of_controllers {
            true => tools.active_controller()?,
            false => *led.iter().max_by_key(|(_, partitions)| partitions.len()).ok_or("there is no leader")?.0,
        };
        let killed_at = monotonic_ms();
        let next_kill = Instant::now() + SPACING;
        cluster.node(victim).kill();
        times.extend(producer.first_acks_after(killed_at, led.remove(&victim).unwrap_or_default())?);
        cluster.node(victim).start();
        tools.wait_until_in_sync(TOPIC, 3);
        if !of_controllers {
            wait_until("every node to lead", WAIT_TIMEOUT, || {
                partitions_by_leader(&tools).is_ok_and(|led| led.len() == 3)
            });
        }
        std::thread::sleep(next_kill.saturating_duration_since(Instant::now()));
        // Before the next kill, the client must have found the leaders that have just moved back.
        producer.wait_for_every_partition()?;
    }
    producer.stop()?;
    Ok(times)
}

fn partitions_by_leader(tools: &Tools) -> Result<BTreeMap<i32, Vec<i32>>> {
    let mut led: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for partition in tools.describe(TOPIC)? {
        if let Some(leader) = partition.leader {
            led.entry(leader).or_default().push(partition.index);
        }
    }
    Ok(led)
}
