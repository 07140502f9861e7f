//! A steady producer with `acks=all`, in turns on a tiered topic and on one that is not. Both roll
//! and delete their segments alike, so they differ only in the copying.

use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{NewTopic, OffsetAt, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::ProcessCluster;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::{MIN_SEGMENT_BYTES, Options, PARTITIONS, client, offsets, topic, wait_until_tiered};
use crate::connection::block_on;
use crate::report::{Result, figure, spread};

const TOPICS: [&str; 2] = ["local", "copied"];
const RECORD_BYTES: u64 = 10_000;
const ROUNDS: usize = 5;

pub fn run(cluster: &ProcessCluster, options: &Options) -> Result {
    // Each partition rolls twice in a turn, and some more.
    let segment_bytes = (options.rate * options.seconds * 400_000 / PARTITIONS as u64).max(MIN_SEGMENT_BYTES);
    for name in TOPICS {
        let topic = topic(name, segment_bytes, name == TOPICS[1]);
        cluster.tools().create(&NewTopic { partitions: Some(PARTITIONS), ..topic });
        cluster.tools().wait_until_in_sync(name, 3);
    }
    let mut rounds = [[0.0; 2]; ROUNDS + 1];
    for (number, round) in rounds.iter_mut().enumerate() {
        for turn in [number % 2, 1 - number % 2] {
            round[turn] = block_on(p99_ms(cluster, TOPICS[turn], options))?;
            wait_until_tiered(cluster, TOPICS[turn])?;
        }
    }
    let copied: i64 = offsets(cluster, TOPICS[1], OffsetAt::EarliestPendingUpload)?.iter().sum();
    // The first round creates the files.
    let of = |value: fn(&[f64; 2]) -> f64, unit| spread(rounds[1..].iter().map(value).collect(), unit);
    figure(&format!("p99 of a producer at {} MB/s, without copying", options.rate), of(|round| round[0], "ms"), "");
    let what = format!("  while copying ({} MB in all)", copied as u64 * RECORD_BYTES / 1_000_000);
    figure(&what, of(|round| round[1], "ms"), "");
    figure("  one to the other", of(|round| round[1] / round[0] * 100.0, "%"), "150 %");
    Ok(())
}

/// Counts from when a record was due, so that a producer that is held up hides nothing.
async fn p99_ms(cluster: &ProcessCluster, topic: &str, options: &Options) -> Result<f64> {
    let client = client(cluster, topic).await?;
    let producer = Producer::new(client, ProducerOptions { batch_bytes: 256 << 10, ..ProducerOptions::default() });
    let value = Some(Bytes::from(vec![b'x'; RECORD_BYTES as usize]));
    let record = |number: u64| {
        let partition = Some((number % PARTITIONS as u64) as i32);
        ProducerRecord { topic: topic.into(), partition, value: value.clone(), ..ProducerRecord::default() }
    };
    for number in 0..PARTITIONS as u64 {
        producer.send(record(number)).await?.await?;
    }
    let (rate, began, mut waits) = (options.rate * 1_000_000 / RECORD_BYTES, Instant::now(), JoinSet::new());
    for number in 0..rate * options.seconds {
        let due = began + Duration::from_secs_f64(number as f64 / rate as f64);
        sleep_until(due).await;
        let delivery = producer.send(record(number)).await?;
        waits.spawn(async move { delivery.await.map(|_| due.elapsed()) });
    }
    let mut waits = waits.join_all().await.into_iter().collect::<Result<Vec<Duration>, _>>()?;
    waits.sort();
    Ok(waits[waits.len() * 99 / 100].as_secs_f64() * 1e3)
}
