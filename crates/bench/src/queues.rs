//! Share groups as job queues: the broker's CPU time with the default settings, and the rate of many workers that keep
//! each key in order.

use std::cell::Cell;
use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use raftsman_client::{
    Acknowledgement, Client, ClientError, ClientOptions, Consumer, ConsumerOptions, Producer, ProducerOptions,
    ProducerRecord, ShareConsumer, ShareOptions, StartAt,
};
use raftsman_testkit::{ClusterOptions, ProcessCluster, raftsman_binary};
use raftsman_types::TopicPartition;
use tokio::runtime::{Builder, Runtime};

use crate::meter::ThreadTimes;
use crate::processes::start_cluster;
use crate::report::{Result, figure, spread};
use crate::setup::create_small_topic;

const TOPIC: &str = "jobs";
const KEYS: usize = 1000;
const RECORDS: usize = 200_000;
const CPU_ROUNDS: usize = 15;
const JOB: Duration = Duration::from_millis(20);
const POLL: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(120);

/// The members of a share group, and how many records they process together.
struct Workload {
    workers: usize,
    max_records: i32,
    job: Option<Duration>,
    records: usize,
}

/// One node with a backlog of jobs.
pub struct Queue {
    cluster: ProcessCluster,
    runtime: Runtime,
    client: Client,
}

impl Queue {
    pub fn start(program: &Path) -> Result<Queue> {
        let cluster = start_cluster(ClusterOptions { program: Some(program.into()), ..ClusterOptions::new(1, &[]) });
        create_small_topic(&cluster, TOPIC, &[]);
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let client = runtime.block_on(cluster.access().connect(ClientOptions::default()))?;
        runtime.block_on(fill(client.clone()))?;
        let queue = Queue { cluster, runtime, client };
        // The first group creates the coordinators' topics.
        queue.drain("warm-up")?;
        Ok(queue)
    }

    /// Reads the backlog with a new share group that has the default settings. Returns the node's CPU time for a
    /// million records.
    pub fn drain(&self, group: &str) -> Result<Duration> {
        self.configure(group, "")?;
        let before = ThreadTimes::of_nodes(&self.cluster)?;
        let workload = Workload { workers: 4, max_records: 100, job: None, records: RECORDS };
        self.runtime.block_on(share(&self.cluster, group, &workload))?;
        Ok(ThreadTimes::of_nodes(&self.cluster)?.since(&before).mul_f64(1e6 / RECORDS as f64))
    }

    fn configure(&self, group: &str, more_settings: &str) -> Result {
        let settings = format!("share.auto.offset.reset=earliest{more_settings}");
        self.cluster.tools().run("kafka-configs", &["--alter", "--group", group, "--add-config", &settings])?;
        Ok(())
    }
}

pub fn run() -> Result {
    let queue = Queue::start(&raftsman_binary())?;
    let mut cpu_ms = Vec::new();
    for round in 0..CPU_ROUNDS {
        cpu_ms.push(queue.drain(&format!("default-{round}"))?.as_secs_f64() * 1e3);
    }
    figure("broker CPU for a million records, default share group", spread(cpu_ms, "ms"), "");

    let alone = queue.runtime.block_on(consume_alone(queue.client.clone()))?;
    figure("one ordinary consumer, jobs of 20 ms", format!("{alone:.1} /s"), "");
    queue.configure("ordered", ",share.delivery.order=key")?;
    let workload = Workload { workers: 50, max_records: 5, job: Some(JOB), records: 20_000 };
    let rate = queue.runtime.block_on(share(&queue.cluster, "ordered", &workload))?;
    figure("50 workers, 1,000 keys in order", format!("{rate:.0} /s, {:.1} times", rate / alone), "30 times");
    Ok(())
}

async fn fill(client: Client) -> Result<(), ClientError> {
    let producer = Producer::new(client, ProducerOptions::default());
    let job = ProducerRecord { topic: TOPIC.into(), value: Some(vec![b'x'; 100].into()), ..Default::default() };
    for _ in 0..RECORDS / KEYS {
        let mut deliveries = Vec::new();
        for key in 0..KEYS {
            deliveries.push(producer.send(ProducerRecord { key: Some(key.to_string().into()), ..job.clone() }).await?);
        }
        try_join_all(deliveries).await?;
    }
    Ok(())
}

/// Returns the jobs per second.
async fn consume_alone(client: Client) -> Result<f64> {
    let mut consumer = Consumer::new(client, ConsumerOptions::default());
    consumer.assign(vec![(TopicPartition { topic: TOPIC.into(), partition: 0 }, StartAt::Offset(0))]).await?;
    let jobs = consumer.poll(TIMEOUT).await?.len().min(100);
    if jobs == 0 {
        return Err("the consumer received no records".into());
    }
    let began = Instant::now();
    for _ in 0..jobs {
        tokio::time::sleep(JOB).await;
    }
    Ok(jobs as f64 / began.elapsed().as_secs_f64())
}

/// Returns the jobs per second from the time when the last worker received its first record.
async fn share(cluster: &ProcessCluster, group: &str, workload: &Workload) -> Result<f64> {
    let done = Cell::new(0);
    let last_joined = Cell::new((Instant::now(), 0));
    let last_done = Cell::new(Instant::now());
    let options = ShareOptions {
        group_id: group.to_owned(),
        max_records: workload.max_records,
        is_strict: workload.job.is_some(),
        ..ShareOptions::default()
    };
    let work = async |_| {
        let client = cluster.access().connect(ClientOptions::default()).await?;
        let mut consumer = ShareConsumer::new(client, vec![TOPIC.into()], options.clone());
        let mut has_joined = false;
        while done.get() < workload.records {
            for record in consumer.poll(POLL).await? {
                if !std::mem::replace(&mut has_joined, true) {
                    last_joined.set((Instant::now(), done.get()));
                }
                if let Some(job) = workload.job {
                    tokio::time::sleep(job).await;
                }
                consumer.acknowledge(&record, Acknowledgement::Accept);
                done.set(done.get() + 1);
                last_done.set(Instant::now());
            }
        }
        consumer.close().await.into_iter().find_map(|settled| settled.error).map_or(Ok(()), Err)
    };
    tokio::time::timeout(TIMEOUT, try_join_all((0..workload.workers).map(work))).await??;
    let (began, done_before) = last_joined.get();
    Ok((done.get() - done_before) as f64 / (last_done.get() - began).as_secs_f64())
}
