//! A share group with order by key and a retry backoff, whose jobs may be scheduled for later.
//!
//! A deposed leader may still deliver a job that is finished, and so may a delayed response. Such a delivery is *stale*,
//! and its acknowledgement must be rejected.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use raftsman_client::{
    Acknowledgement, Client, ConfigChange, ConfigResource, OffsetAt, Producer, ProducerOptions, ProducerRecord,
    ResourceKind, ShareConsumer, ShareOptions, ShareRecord,
};
use raftsman_env::random::random_range;
use raftsman_env::time::{sleep, system_time};
use raftsman_sim_env::{millis, one_in, uptime};
use raftsman_types::WallTime;

use super::{Progress, Topic, client};
use crate::cluster::{Cluster, RECOVERY_LIMIT};

const GROUP: &str = "workers";
const WORKERS: usize = 3;
/// Job `n` has the key `n % KEYS`.
const KEYS: usize = 12;
/// How far a broker's clock may be ahead, without `Fault::ClockJump`.
const MAX_CLOCK_ERROR_MS: i64 = 300;

pub struct Queue {
    has_delay: bool,
    progress: Progress,
    is_stopping: Cell<bool>,
    jobs: RefCell<Vec<Stage>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Submitted,
    Delivered,
    /// A worker has accepted the job, but has no confirmation.
    Accepted,
    Confirmed,
}

/// A worker's acknowledgements of one job that have no outcome yet.
struct Pending {
    job: usize,
    count: usize,
    are_all_stale: bool,
}

impl Queue {
    pub const TOPIC: Topic = Topic { name: "jobs", partitions: 3 };

    /// Creates the queue, and starts the clients. With `has_delay`, no broker's clock may jump.
    pub async fn start(
        cluster: &mut Cluster,
        progress: &Progress,
        has_delay: bool,
        request_timeout: Duration,
    ) -> Rc<Queue> {
        let delay = ("delivery.delay.ms", if has_delay { "0" } else { "-1" });
        cluster.create_topic(Queue::TOPIC.name, Queue::TOPIC.partitions, &[delay]).await;
        let settings = [
            ("share.auto.offset.reset", "earliest"),
            ("share.delivery.order", "key"),
            ("share.delivery.count.limit", "10"),
            ("share.record.lock.duration.ms", "15000"),
            ("share.retry.backoff.ms", "100"),
            ("share.partition.max.waiting.records", "12"),
        ];
        let changes = settings.map(|(key, value)| ConfigChange::Set(key.to_owned(), value.to_owned()));
        let group = ConfigResource { kind: ResourceKind::Group, name: GROUP.to_owned() };
        cluster.admin().alter_configs(&group, &changes).await.unwrap();
        let (is_stopping, jobs) = Default::default();
        let queue = Rc::new(Queue { has_delay, progress: progress.clone(), is_stopping, jobs });
        (0..Queue::TOPIC.partitions).for_each(|partition| queue.record_progress(partition));
        cluster.client_process().spawn(queue.clone().submit(client(cluster, "producer", request_timeout)));
        for _ in 0..WORKERS {
            cluster.client_process().spawn(queue.clone().work(client(cluster, "worker", request_timeout)));
        }
        queue
    }

    /// Stops submitting, and checks that the group finishes all jobs, each of which a worker has accepted.
    pub async fn finish(&self, cluster: &Cluster) {
        self.is_stopping.set(true);
        let (admin, count, started) = (cluster.admin(), self.jobs.borrow().len() as i64, uptime());
        loop {
            let offsets = admin.share_offsets(GROUP).await.unwrap();
            if offsets.values().filter_map(|offset| offset.start).sum::<i64>() == count {
                break;
            }
            assert!(uptime() - started < RECOVERY_LIMIT, "{count} jobs were not finished: {offsets:?}");
            sleep(Duration::from_millis(250)).await;
        }
        assert_eq!(self.jobs.borrow().iter().position(|stage| *stage < Stage::Accepted), None, "a job was skipped");
        tracing::info!("{count} jobs were done");
    }

    /// Waits until retention has removed all jobs. Call it after [`Queue::finish`].
    pub async fn expect_expiry(&self, cluster: &Cluster) {
        let (admin, count, started) = (cluster.admin(), self.jobs.borrow().len() as i64, uptime());
        let partitions = Vec::from_iter((0..Queue::TOPIC.partitions).map(|index| Queue::TOPIC.partition(index)));
        loop {
            let starts = admin.list_offsets(partitions.clone(), OffsetAt::Earliest).await.into_values();
            if starts.map(|start| start.unwrap().unwrap().offset).sum::<i64>() == count {
                return;
            }
            assert!(uptime() - started < RECOVERY_LIMIT, "finished jobs do not expire");
            sleep(Duration::from_millis(250)).await;
        }
    }

    fn record_progress(&self, partition: i32) {
        self.progress.record(&format!("finishing jobs of {}", Queue::TOPIC.partition(partition)));
    }

    async fn submit(self: Rc<Self>, client: Client) {
        let request_timeout = client.options().request_timeout;
        let producer = Producer::new(client, ProducerOptions { request_timeout, ..ProducerOptions::default() });
        while !self.is_stopping.get() {
            // Bursts make jobs wait behind their keys, and exceed the limit on waiting records.
            for _ in 0..if one_in(8) { 6 * KEYS } else { random_range(1..KEYS) } {
                let job = self.jobs.borrow().len();
                self.jobs.borrow_mut().push(Stage::Submitted);
                let key = job % KEYS;
                let delay_ms = if self.has_delay && one_in(3) { random_range(0..2500) } else { 0 };
                let record = ProducerRecord {
                    timestamp_ms: Some(now_ms() + delay_ms),
                    value: Some(job.to_string().into()),
                    ..Queue::TOPIC.record(key as i32 % Queue::TOPIC.partitions, &key.to_string())
                };
                producer.send(record).await.unwrap();
            }
            sleep(millis(0..1000)).await;
        }
        // Dropping the producer would abandon the jobs that it still retries.
        std::future::pending().await
    }

    async fn work(self: Rc<Self>, client: Client) {
        let options = ShareOptions { group_id: GROUP.to_owned(), max_records: 3, ..ShareOptions::default() };
        let mut worker = ShareConsumer::new(client, vec![Queue::TOPIC.name.into()], options);
        let mut pending = BTreeMap::<(i32, i64), Pending>::new();
        loop {
            let records = worker.poll(Duration::from_millis(100)).await.unwrap();
            for settled in worker.settled() {
                let partition = settled.partition.partition;
                let sent = pending.get_mut(&(partition, settled.offset)).unwrap();
                sent.count -= 1;
                if settled.error.is_some() {
                    continue;
                }
                assert!(!sent.are_all_stale, "job {} was delivered again after it was finished", sent.job);
                if settled.acknowledgement == Acknowledgement::Accept {
                    let before = std::mem::replace(&mut self.jobs.borrow_mut()[sent.job], Stage::Confirmed);
                    assert_ne!(before, Stage::Confirmed, "job {} was confirmed twice", sent.job);
                    self.record_progress(partition);
                }
            }
            pending.retain(|_, sent| sent.count > 0);
            for delivery in &records {
                let (job, is_stale) = self.receive(delivery);
                let first = Pending { job, count: 0, are_all_stale: true };
                let sent = pending.entry((delivery.record.partition, delivery.record.offset)).or_insert(first);
                sent.count += 1;
                sent.are_all_stale &= is_stale;
                sleep(millis(0..10)).await;
                if delivery.deliveries == 1 && one_in(10) {
                    worker.acknowledge(delivery, Acknowledgement::Release);
                } else {
                    self.advance(job, Stage::Accepted);
                    worker.acknowledge(delivery, Acknowledgement::Accept);
                }
            }
        }
    }

    /// Checks that the job is due and next in its key. Returns its number, and whether the delivery is stale.
    fn receive(&self, ShareRecord { record, deliveries, .. }: &ShareRecord) -> (usize, bool) {
        let job: usize = String::from_utf8_lossy(record.value.as_ref().unwrap()).parse().unwrap();
        tracing::debug!("delivery {deliveries} of job {job} at {}-{}", record.partition, record.offset);
        let early_ms = record.timestamp_ms - now_ms();
        assert!(early_ms <= MAX_CLOCK_ERROR_MS, "job {job} was delivered {early_ms} ms early");
        self.advance(job, Stage::Delivered);
        let jobs = self.jobs.borrow();
        if let Some(previous) = job.checked_sub(KEYS) {
            let stage = jobs[previous];
            assert!(stage >= Stage::Accepted, "job {job} has overtaken job {previous} of its key, which is {stage:?}");
        }
        (job, jobs[job] == Stage::Confirmed || jobs.get(job + KEYS) >= Some(&Stage::Delivered))
    }

    fn advance(&self, job: usize, to: Stage) {
        let stage = &mut self.jobs.borrow_mut()[job];
        *stage = to.max(*stage);
    }
}

fn now_ms() -> i64 {
    WallTime::from(system_time()).0
}
