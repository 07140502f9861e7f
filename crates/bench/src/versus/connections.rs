//! The cost of the same records a second over more and more connections. The client is our own,
//! because one machine cannot hold 10,000 of Java's producers. Each request has one record for a
//! partition with one replica, so that replication hides nothing.

use std::time::Duration;

use futures::future::try_join_all;
use raftsman_client::Connection;
use raftsman_protocol::messages::produce::ProduceRequest;
use raftsman_testkit::Identity;
use tokio::time::{Instant, sleep_until};

use super::figures::{CPU_PER_MILLION, MEMORY, RATE};
use super::turn::Turn;
use super::{counted, given_or};
use crate::connection::{block_on, connect, write};
use crate::growth::requests::{batch, produce};
use crate::meter::{Meter, memory_mib};
use crate::report::{Result, median};
use crate::setup::create_topic;

const TOPIC: &str = "connections";
/// A node takes fewer than 10,000 connections if it may open 20,000 files. Each leads a partition.
const NODES: usize = 3;

pub fn run(turn: &mut Turn) -> Result {
    let counts = given_or(&turn.options.connections, &[1, 10, 100, 1_000, 10_000]);
    let rate = given_or(&turn.options.rates, &[1_000])[0];
    let cluster = turn.start(NODES);
    create_topic(&cluster, TOPIC, NODES, 1)?;
    let mut targets = Vec::new();
    for partition in 0..NODES as i32 {
        let mut request = ProduceRequest { acks: 1, ..produce(TOPIC, 1, batch(1)) };
        request.topic_data[0].partition_data[0].index = partition;
        let leader = cluster.tools().leader(TOPIC, partition);
        targets.push((cluster.nodes[leader as usize - 1].client_address, request));
    }
    block_on(async {
        let mut connections = Vec::new();
        for (index, count) in counts.into_iter().enumerate() {
            for (address, request) in targets.iter().cycle().take(count).skip(connections.len()) {
                connections.push((connect(*address, &Identity::default()).await?, request));
            }
            write_in_turn(&connections, rate, turn.warm_up(index == 0)).await?;
            let meter = Meter::of_nodes(&cluster);
            let records = write_in_turn(&connections, rate, turn.window()).await? as f64;
            let cost = meter.read();
            let values = [
                (CPU_PER_MILLION, cost.cpu_seconds * 1e6 / records),
                (MEMORY, median(memory_mib(&cluster))),
                (RATE, records / cost.seconds),
            ];
            turn.record(&counted(count, "connection"), &values);
        }
        Ok(())
    })
}

/// Returns the number of records. A connection has one request in flight, so a few slow ones write
/// less than `rate` a second.
async fn write_in_turn(connections: &[(Connection, &ProduceRequest)], rate: usize, time: Duration) -> Result<usize> {
    let began = Instant::now();
    let each = connections.iter().enumerate().map(|(first, (connection, request))| async move {
        let mut written = 0;
        loop {
            let due = Duration::from_secs_f64((first + written * connections.len()) as f64 / rate as f64);
            if due.max(began.elapsed()) >= time {
                return Result::<usize>::Ok(written);
            }
            sleep_until(began + due).await;
            write(connection, request).await?;
            written += 1;
        }
    });
    Ok(try_join_all(each).await?.into_iter().sum())
}
