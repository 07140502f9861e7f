//! Several clients create, write, read and delete topics again and again, each under its own name.
//! A created topic must have a new id and no records of its predecessor, a deleted topic must not
//! exist, and in the end all nodes must agree.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use raftsman_client::{
    Acked, Client, ClientError, History, NewTopic, Outcome, Producer, ProducerOptions, ProducerRecord,
};
use raftsman_testkit::{Access, read_log, try_wait_until_some};
use raftsman_types::{ErrorCode, TopicId};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::{Waits, Workload, WorkloadResult, is_worth_a_try, short_timeout};

const CLIENTS: usize = 3;
const RECORDS: usize = 5;
/// The pause between two attempts of a call, and between two topics of a client.
const PAUSE: Duration = Duration::from_millis(20);
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
const STALE_READS: Duration = Duration::from_secs(10);

/// The topic that a client has not deleted at the end, if any.
type LastTopic = Option<(String, TopicId)>;

pub struct TopicsWorkload {
    access: Access,
    runtime: Handle,
    clients: Vec<JoinHandle<Result<LastTopic, String>>>,
    stop: Arc<AtomicBool>,
    changes: Arc<AtomicUsize>,
    waits: Waits,
}

impl TopicsWorkload {
    pub fn start(access: &Access, runtime: &Handle) -> TopicsWorkload {
        let waits = Waits::of(CLIENTS);
        let (stop, changes) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
        let client = |lane| {
            let churn = Churn {
                lane,
                name: format!("churned-{lane}"),
                access: access.clone(),
                stop: Arc::clone(&stop),
                changes: Arc::clone(&changes),
                waits: waits.clone(),
            };
            let handle = runtime.clone();
            // The compiler cannot prove that administrative calls may change threads.
            runtime.spawn_blocking(move || handle.block_on(churn.run()))
        };
        let clients = (0..CLIENTS).map(client).collect();
        TopicsWorkload { access: access.clone(), runtime: runtime.clone(), clients, stop, changes, waits }
    }

    /// Waits until every node knows exactly these topics of this workload.
    fn wait_for_agreement(&self, expected: &BTreeMap<String, TopicId>) -> Result<(), String> {
        for server in self.access.servers.split(',') {
            let mut last = String::new();
            let agrees = try_wait_until_some(&format!("{server} to know what the others know"), WAIT_TIMEOUT, || {
                let known = self.runtime.block_on(topics_at(&self.access.at(server)));
                last = format!("{known:?}");
                (known.ok()? == *expected).then_some(())
            });
            agrees.map_err(|error| format!("{error}: topics lost [expected {expected:?}, last {last}]"))?;
        }
        Ok(())
    }
}

impl Workload for TopicsWorkload {
    fn waits(&self) -> &Waits {
        &self.waits
    }

    fn finish(mut self: Box<Self>) -> Result<WorkloadResult, String> {
        self.stop.store(true, Ordering::Relaxed);
        let (mut left, mut faults) = (BTreeMap::new(), Vec::new());
        for client in std::mem::take(&mut self.clients) {
            let ended = self.runtime.block_on(async { tokio::time::timeout(3 * WAIT_TIMEOUT, client).await });
            match ended.map_err(|_| "a client does not stop")?.map_err(|error| error.to_string())? {
                Ok(topic) => left.extend(topic),
                Err(fault) => faults.push(fault),
            }
        }
        // After a client has failed, the expected topics are not known.
        if faults.is_empty() {
            faults.extend(self.wait_for_agreement(&left).err());
        }
        let acked = self.changes.load(Ordering::Relaxed);
        Ok(WorkloadResult { acked, faults, ..WorkloadResult::default() })
    }
}

async fn topics_at(server: &Access) -> Result<BTreeMap<String, TopicId>, ClientError> {
    // A new client knows only this server. Otherwise `describe_topics` could ask another broker.
    let client = server.client(short_timeout())?;
    let topics = client.describe_topics(None).await?.topics;
    let own = topics.into_iter().filter(|(name, _)| name.starts_with("churned-"));
    Ok(own.map(|(name, topic)| (name.to_string(), topic.id)).collect())
}

struct Churn {
    lane: usize,
    name: String,
    access: Access,
    stop: Arc<AtomicBool>,
    changes: Arc<AtomicUsize>,
    waits: Waits,
}

impl Churn {
    /// Creates and deletes topics until it is stopped. Returns the last topic, which it does not
    /// delete.
    async fn run(self) -> Result<LastTopic, String> {
        let mut known: HashSet<TopicId> = HashSet::new();
        let mut round = 0;
        loop {
            let partitions = 1 + round % 3;
            self.create(partitions).await.map_err(|error| self.tell("creating", &error))?;
            let created = self.wait_for_fresh_id(&known).await?;
            known.insert(created);
            self.write_and_read(partitions, round).await?;
            if self.stop.load(Ordering::Relaxed) {
                return Ok(Some((self.name, created)));
            }
            self.delete().await.map_err(|error| self.tell("deleting", &error))?;
            round += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn tell(&self, what: &str, error: &ClientError) -> String {
        format!("{what} topic {}: {error}", self.name)
    }

    async fn create(&self, partitions: i32) -> Result<(), ClientError> {
        let begun = Instant::now();
        let client = self.access.client(short_timeout())?;
        let topic = NewTopic {
            name: self.name.clone(),
            partitions: Some(partitions),
            replication_factor: Some(3),
            ..NewTopic::default()
        };
        let deadline = begun + WAIT_TIMEOUT;
        loop {
            match client.create_topic(&topic, false).await {
                Ok(()) => break,
                // An earlier attempt succeeded, but its response was lost. No other client uses the
                // name.
                Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => break,
                Err(error) if is_worth_a_try(&error) && Instant::now() < deadline => tokio::time::sleep(PAUSE).await,
                Err(error) => return Err(error),
            }
        }
        self.changes.fetch_add(1, Ordering::Relaxed);
        self.waits.done(self.lane, begun);
        Ok(())
    }

    /// Waits for the id of the new topic. Until a broker has the latest metadata, it may not know
    /// the topic, or still return its predecessor.
    async fn wait_for_fresh_id(&self, known: &HashSet<TopicId>) -> Result<TopicId, String> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            let client = self.access.client(short_timeout()).map_err(|e| self.tell("describing", &e))?;
            let seen = client.topic(&self.name).await;
            let id = seen.as_ref().ok().and_then(|metadata| Some(metadata.topics.get(self.name.as_str())?.id));
            match id.filter(|id| !known.contains(id)) {
                Some(id) => return Ok(id),
                None if Instant::now() < deadline => tokio::time::sleep(PAUSE).await,
                None => return Err(format!("topic {} was created, but brokers show {id:?}: {seen:?}", self.name)),
            }
        }
    }

    async fn delete(&self) -> Result<(), ClientError> {
        let begun = Instant::now();
        let deadline = begun + WAIT_TIMEOUT;
        let client = self.access.client(short_timeout())?;
        let mut tries = 0;
        loop {
            tries += 1;
            match client.delete_topic(&self.name).await {
                Ok(()) => break,
                Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) && tries > 1 => break,
                Err(error) if is_worth_a_try(&error) && Instant::now() < deadline => tokio::time::sleep(PAUSE).await,
                Err(error) => return Err(error),
            }
        }
        self.changes.fetch_add(1, Ordering::Relaxed);
        self.waits.done(self.lane, begun);
        Ok(())
    }

    /// Writes a few records to each partition, and checks that the topic has these and no others.
    async fn write_and_read(&self, partitions: i32, round: i32) -> Result<(), String> {
        let client = self.access.client(short_timeout()).map_err(|e| self.tell("writing", &e))?;
        let options = ProducerOptions { request_timeout: Duration::from_secs(1), ..ProducerOptions::default() };
        let producer = Producer::new(client.clone(), options);
        let mut history = History::default();
        for number in 0..RECORDS {
            for partition in 0..partitions {
                let name = format!("{round}-{partition}-{number}");
                let record = ProducerRecord {
                    topic: self.name.as_str().into(),
                    partition: Some(partition),
                    value: Some(name.clone().into()),
                    ..ProducerRecord::default()
                };
                history.send(partition, name.clone());
                let acked =
                    self.send(&client, &producer, record).await.map_err(|error| self.tell("writing", &error))?;
                history.settle(&name, Outcome::Acked(acked.offset));
            }
        }
        producer.close().await;
        let started = Instant::now();
        loop {
            let verdict = match read_log(&self.access, &self.name, partitions, WAIT_TIMEOUT).await {
                Err(error) if is_worth_a_try(&error) && started.elapsed() < WAIT_TIMEOUT => {
                    tokio::time::sleep(PAUSE).await;
                    continue;
                }
                read => history.judge(&read.map_err(|error| self.tell("reading", &error))?),
            };
            if verdict.is_clean() {
                return Ok(());
            }
            // A leader that was cut off may still serve the topic's predecessor until it learns of
            // the new leader.
            if started.elapsed() > STALE_READS {
                return Err(format!("topic {} of {history:?}: {verdict}", self.name));
            }
        }
    }

    /// Sends a record. Retries, because the broker that is asked for metadata may not know the
    /// topic yet.
    async fn send(&self, client: &Client, producer: &Producer, record: ProducerRecord) -> Result<Acked, ClientError> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            match producer.send(record.clone()).await {
                Ok(delivery) => return delivery.await,
                Err(error) if is_worth_a_try(&error) && Instant::now() < deadline => {
                    tokio::time::sleep(PAUSE).await;
                    // The client may have the metadata of the predecessor, with fewer partitions.
                    // If the refresh fails, the next attempt repeats it.
                    let _ = client.refresh(client.metadata().version, &[&self.name]).await;
                }
                Err(error) => return Err(error),
            }
        }
    }
}
