//! Restarts three nodes one after the other while every partition is written to, and measures how
//! long a record has to wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use raftsman_client::{Client, ClientOptions, History, Outcome, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{ClusterOptions, Tools, read_log};
use tokio::task::JoinSet;

use crate::processes::start_cluster;
use crate::report::{Result, figure};

const TOPIC: &str = "rolling";
const TICK: Duration = Duration::from_millis(20);
const WAIT_TIMEOUT: Duration = Duration::from_secs(300);

/// An acknowledged record.
struct Ack {
    partition: i32,
    name: String,
    offset: Option<i64>,
    sent: Instant,
    wait: Duration,
}

pub fn run(partitions: i32, rate: u32) -> Result {
    let mut cluster = start_cluster(ClusterOptions::new(3, &[]));
    let (tools, bootstrap) = (cluster.tools(), cluster.bootstrap_servers());
    tools.create_topic(TOPIC, partitions as usize, 3);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let stop = Arc::new(AtomicBool::new(false));
    let writing = runtime.spawn(write(bootstrap.clone(), partitions, rate, stop.clone()));
    // The first record of a partition creates its files.
    std::thread::sleep(Duration::from_secs(10) + Duration::from_secs(partitions as u64) / rate);
    let mut phases = vec![("before the restarts".to_owned(), Instant::now())];
    std::thread::sleep(Duration::from_secs(10));
    for id in 1..=3 {
        let began = Instant::now();
        phases.push((format!("restart of node {id}"), began));
        cluster.node(id).stop(WAIT_TIMEOUT);
        let leaderless = tools.describe(TOPIC)?.iter().filter(|p| p.leader.is_none_or(|leader| leader == id)).count();
        let stopped = format!("{:.1} s, {leaderless}", began.elapsed().as_secs_f64());
        figure(&format!("node {id}: time to stop, partitions left without a leader"), stopped, "none left");
        if leaderless > 0 {
            return Err(format!("node {id} ended before the others had taken over").into());
        }
        cluster.node(id).start();
        wait_for(&tools, |isr, _| isr == 3)?;
    }
    phases.push(("return of the leaderships".to_owned(), Instant::now()));
    wait_for(&tools, |_, is_preferred| is_preferred)?;
    std::thread::sleep(Duration::from_secs(2));
    stop.store(true, Ordering::Relaxed);
    let acks = runtime.block_on(writing)??;
    for (at, (phase, began)) in phases.iter().enumerate() {
        let is_in_it = |ack: &&Ack| ack.sent >= *began && phases.get(at + 1).is_none_or(|(_, next)| ack.sent < *next);
        let longest = acks.iter().filter(is_in_it).map(|ack| ack.wait).max().unwrap_or_default();
        figure(&format!("{phase}: longest wait of a record"), format!("{} ms", longest.as_millis()), "1000 ms");
    }
    let mut history = History::default();
    for ack in &acks {
        history.send(ack.partition, &*ack.name);
        history.settle(&ack.name, Outcome::Acked(ack.offset));
    }
    let verdict = history.judge(&runtime.block_on(read_log(&bootstrap, TOPIC, partitions, WAIT_TIMEOUT))?);
    figure("acknowledged records, lost ones", format!("{}, {}", acks.len(), verdict.lost.len()), "none lost");
    if verdict.is_clean() { Ok(()) } else { Err(verdict.to_string().into()) }
}

/// Waits for a condition on each partition's number of in-sync replicas, and on whether its
/// preferred replica leads.
fn wait_for(tools: &Tools, condition: impl Fn(usize, bool) -> bool) -> Result {
    let began = Instant::now();
    while began.elapsed() < WAIT_TIMEOUT {
        // Describing so many partitions more often would be a load of its own.
        std::thread::sleep(Duration::from_secs(1));
        let Ok(partitions) = tools.describe(TOPIC) else { continue };
        if partitions.iter().all(|p| condition(p.isr.len(), p.leader == p.replicas.first().copied())) {
            return Ok(());
        }
    }
    Err("the partitions did not recover".into())
}

/// Writes to the partitions in turn. Returns the acknowledgements in the order of sending.
async fn write(bootstrap: String, partitions: i32, rate: u32, stop: Arc<AtomicBool>) -> Result<Vec<Ack>, String> {
    let client = Client::unconnected(&bootstrap, ClientOptions::default()).map_err(|error| error.to_string())?;
    let producer = Producer::new(client, ProducerOptions::default());
    let (began, mut deliveries, mut count) = (Instant::now(), JoinSet::new(), 0);
    while !stop.load(Ordering::Relaxed) {
        tokio::time::sleep(TICK).await;
        while f64::from(count) < began.elapsed().as_secs_f64() * f64::from(rate) {
            let (partition, name) = (count % partitions, count.to_string());
            count += 1;
            let value = Some(name.clone().into());
            let record =
                ProducerRecord { topic: TOPIC.into(), partition: Some(partition), value, ..Default::default() };
            let sent = Instant::now();
            let delivery = producer.send(record).await.map_err(|error| error.to_string())?;
            deliveries.spawn(async move {
                let offset = delivery.await.map_err(|error| format!("record {name}: {error}"))?.offset;
                Ok::<Ack, String>(Ack { partition, name, offset, sent, wait: sent.elapsed() })
            });
        }
    }
    let mut acks = deliveries.join_all().await.into_iter().collect::<Result<Vec<Ack>, String>>()?;
    acks.sort_by_key(|ack| ack.sent);
    Ok(acks)
}
