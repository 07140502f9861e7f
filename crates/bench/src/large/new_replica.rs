//! The rate at which a new replica is copied, alone and beside a light producer, and that producer's latency.

use std::time::{Duration, Instant};

use raftsman_testkit::{Identity, ProcessCluster};
use raftsman_types::TopicPartition;

use super::{Start, create, fill, time_steps};
use crate::connection::{connect, write};
use crate::growth::requests::{batch, produce};
use crate::report::{Result, figure, spread};

const BULK: &str = "bulk";
const ORDERS: &str = "orders";
const PARTITIONS: usize = 12;
const MEGABYTES: usize = 1_200;
const ROUNDS: usize = 3;

pub fn run(start: Start<'_>) -> Result {
    let cluster = start(2, &[("log.segment.delete.delay.ms", "0"), ("broker.demotion.enable", "false")]);
    create(&cluster, BULK, PARTITIONS, &[1], &[])?;
    create(&cluster, ORDERS, 1, &[1, 2], &[])?;
    fill(&cluster, BULK, PARTITIONS, (MEGABYTES * 10 / PARTITIONS) as u64, 100)?;
    let (mut alone, mut beside, mut calm, mut busy) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        alone.push(copy(&cluster)?);
        remove_copy(&cluster)?;
        let began = Instant::now();
        calm.extend(produce_lightly(&cluster, || began.elapsed() > Duration::from_secs(2))?);
        std::thread::scope(|scope| -> Result {
            let copying = scope.spawn(|| copy(&cluster).map_err(|error| error.to_string()));
            busy.extend(produce_lightly(&cluster, || copying.is_finished())?);
            beside.push(copying.join().map_err(|_| "the copy has panicked")??);
            Ok(())
        })?;
        remove_copy(&cluster)?;
    }
    figure("a new replica alone", spread(alone, "MB/s"), "");
    figure("beside 50 records a second", spread(beside, "MB/s"), "70 % of that");
    for (what, mut times) in [("without a copy", calm), ("during the copy", busy)] {
        times.sort_by(f64::total_cmp);
        let measured = format!("{:.1} ms, {:.1} ms", times[times.len() / 2], times[times.len() * 99 / 100]);
        figure(&format!("the producer's median and p99 {what}"), measured, "");
    }
    Ok(())
}

fn produce_lightly(cluster: &ProcessCluster, is_done: impl Fn() -> bool) -> Result<Vec<f64>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let connection = runtime.block_on(connect(cluster.nodes[0].client_address, &Identity::default()))?;
    let request = produce(ORDERS, 1, batch(1));
    time_steps(Duration::from_millis(20), is_done, || runtime.block_on(write(&connection, &request)))
}

/// Returns the rate in MB/s.
fn copy(cluster: &ProcessCluster) -> Result<f64> {
    let began = Instant::now();
    reassign(cluster, &[1, 2])?;
    Ok(MEGABYTES as f64 / began.elapsed().as_secs_f64())
}

fn remove_copy(cluster: &ProcessCluster) -> Result {
    reassign(cluster, &[1])?;
    // The removal of the files would compete for the disk.
    std::thread::sleep(Duration::from_secs(3));
    Ok(())
}

fn reassign(cluster: &ProcessCluster, replicas: &[i32]) -> Result {
    let at = |partition| TopicPartition { topic: BULK.into(), partition };
    let wanted = Vec::from_iter((0..PARTITIONS as i32).map(|partition| (at(partition), Some(replicas.to_vec()))));
    let tools = cluster.tools();
    tools.ask(async |client| client.alter_reassignments(&wanted).await?.into_values().collect::<Result<(), _>>())?;
    while !tools.describe(BULK)?.iter().all(|it| it.replicas == replicas && it.isr.len() == replicas.len()) {
        std::thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}
