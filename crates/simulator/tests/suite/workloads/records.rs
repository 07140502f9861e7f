//! An idempotent producer with `acks=all`, and a consumer of all partitions.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use raftsman_client::{
    Client, Consumer, ConsumerOptions, ConsumerRecord, Found, History, OffsetReset, Outcome, Producer, ProducerOptions,
    ProducerRecord, StartAt,
};
use raftsman_env::random::random_range;
use raftsman_env::task::spawn_local;
use raftsman_env::time::sleep;
use raftsman_sim_env::{choose, millis, uptime};
use raftsman_types::TopicPartition;
use tokio::sync::oneshot;

use super::{Progress, client};
use crate::cluster::{Cluster, RECOVERY_LIMIT};

pub struct Records {
    shared: Rc<Shared>,
    producer: oneshot::Receiver<()>,
}

struct Shared {
    topic: String,
    partitions: i32,
    progress: Progress,
    is_stopping: Cell<bool>,
    history: RefCell<History>,
    consumed: RefCell<Vec<Found>>,
}

impl Records {
    /// Creates the topic, and starts the clients.
    pub async fn start(
        cluster: &mut Cluster,
        progress: &Progress,
        topic: &str,
        settings: &[(&str, &str)],
        request_timeout: Duration,
    ) -> Records {
        let partitions = cluster.brokers().len() as i32;
        cluster.create_topic(topic, partitions, settings).await;
        let shared = Rc::new(Shared {
            topic: topic.to_owned(),
            partitions,
            progress: progress.clone(),
            is_stopping: Cell::new(false),
            history: RefCell::default(),
            consumed: RefCell::default(),
        });
        for partition in 0..partitions {
            shared.record("writing", partition);
            shared.record("reading", partition);
        }
        let [writer, reader] = ["producer", "consumer"].map(|id| client(cluster, id, request_timeout));
        cluster.client_process().spawn(shared.clone().consume(reader));
        Records { producer: cluster.client_process().spawn(shared.clone().produce(writer)), shared }
    }

    /// Stops writing, and checks that no record was lost, duplicated or reordered, and that the consumer has read the same.
    pub async fn finish(self, cluster: &Cluster) {
        let Records { shared, producer } = self;
        shared.is_stopping.set(true);
        producer.await.unwrap();
        let mut reader = shared.consumer(cluster.admin()).await;
        let (mut log, started) = (Vec::new(), uptime());
        loop {
            assert!(uptime() - started < RECOVERY_LIMIT, "{} was not read to its end", shared.topic);
            let is_fetched = reader.is_at_end().await.unwrap();
            let records = reader.poll(Duration::from_millis(200)).await.unwrap();
            if is_fetched && records.is_empty() && shared.consumed.borrow().len() >= log.len() {
                break;
            }
            log.extend(records.iter().map(found));
        }
        log.sort();
        let history = shared.history.borrow();
        let verdict = history.judge(&log);
        assert!(verdict.is_clean() && !history.is_empty(), "{}: {verdict:?}", shared.topic);
        let mut consumed = shared.consumed.take();
        consumed.sort_by_key(|record| record.partition);
        assert_eq!(consumed.iter().zip(&log).find(|(early, late)| early != late), None, "the log has changed");
        tracing::info!("{}: {} of {} records were acknowledged", shared.topic, history.len(), history.sent());
    }
}

impl Shared {
    fn record(&self, activity: &str, partition: i32) {
        self.progress.record(&format!("{activity} {}-{partition}", self.topic));
    }

    async fn produce(self: Rc<Self>, client: Client) {
        let request_timeout = client.options().request_timeout;
        // Small batches fill up, so that several of a partition are in flight.
        let batch_bytes = choose(&[16_384, 500]);
        let producer =
            Producer::new(client, ProducerOptions { request_timeout, batch_bytes, ..ProducerOptions::default() });
        let mut deliveries = Vec::new();
        while !self.is_stopping.get() {
            let (partition, name) = (deliveries.len() as i32 % self.partitions, deliveries.len().to_string());
            self.history.borrow_mut().send(partition, &name);
            let record = ProducerRecord {
                topic: self.topic.as_str().into(),
                partition: Some(partition),
                timestamp_ms: None,
                key: Some(name.clone().into()),
                value: Some(vec![b'x'; random_range(..choose(&[10, 100, 2000]))].into()),
                headers: Vec::new(),
            };
            let (delivery, shared) = (producer.send(record).await, self.clone());
            deliveries.push(spawn_local(async move {
                // After an error the outcome stays unknown.
                if let Ok(acked) = async { delivery?.await }.await {
                    shared.history.borrow_mut().settle(&name, Outcome::Acked(acked.offset));
                    shared.record("writing", partition);
                }
            }));
            sleep(millis(0..choose(&[2, 100]))).await;
        }
        futures::future::try_join_all(deliveries).await.unwrap();
    }

    async fn consumer(&self, client: Client) -> Consumer {
        let max_wait = ConsumerOptions::default().max_wait.min(client.options().request_timeout / 2);
        let options = ConsumerOptions { offset_reset: OffsetReset::Fail, max_wait, ..ConsumerOptions::default() };
        let consumer = Consumer::new(client, options);
        let start = |partition| (TopicPartition { topic: self.topic.as_str().into(), partition }, StartAt::Offset(0));
        consumer.assign((0..self.partitions).map(start).collect()).await.unwrap();
        consumer
    }

    async fn consume(self: Rc<Self>, client: Client) {
        let mut consumer = self.consumer(client).await;
        loop {
            for record in consumer.poll(Duration::from_secs(1)).await.unwrap() {
                self.record("reading", record.partition);
                self.consumed.borrow_mut().push(found(&record));
            }
        }
    }
}

fn found(record: &ConsumerRecord) -> Found {
    let name = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default()).into_owned();
    Found { partition: record.partition, offset: record.offset, name }
}
