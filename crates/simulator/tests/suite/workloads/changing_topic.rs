//! A topic that is expanded, recreated and undeleted, with groups that start at the log end if they have no offset.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{
    Assignor, Client, ClientError, GroupOptions, GroupProtocol, Membership, NewTopic, OffsetAt, Producer,
    ProducerOptions, ReadRequest,
};
use raftsman_env::random::random_range;
use raftsman_env::time::{sleep, timeout};
use raftsman_metadata::TopicSource;
use raftsman_sim_env::{choose, millis, uptime};
use raftsman_types::{ErrorCode, TopicId, TopicPartition};

use super::{Topic, client};
use crate::cluster::{Cluster, RECOVERY_LIMIT};

const NAME: &str = "changing";
const MEMBERS: usize = 2;
const CLASSIC: GroupProtocol = GroupProtocol::Classic(Assignor::Range);
/// The last group has no members until the end.
const GROUPS: [(&str, GroupProtocol); 3] =
    [("changing-classic", CLASSIC), ("changing-kip-848", GroupProtocol::Consumer(None)), ("changing-stopped", CLASSIC)];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicChange {
    AddPartition,
    Recreate,
    Undelete,
    /// An empty topic takes the name, and is deleted again before the undelete.
    UndeleteOverAnother,
}

impl TopicChange {
    pub const ALL: [TopicChange; 4] =
        [TopicChange::AddPartition, TopicChange::Recreate, TopicChange::Undelete, TopicChange::UndeleteOverAnother];
}

#[derive(Default)]
pub struct ChangingTopic {
    partitions: Cell<i32>,
    /// The number of records that were sent. Each record's key is its number.
    sent: Cell<usize>,
    /// The number of the first record since the topic was last recreated.
    first: Cell<usize>,
    /// Groups and record numbers.
    processed: RefCell<BTreeSet<(&'static str, usize)>>,
}

impl ChangingTopic {
    /// Creates the topic, gives each group an offset, and starts the members.
    pub async fn start(cluster: &mut Cluster, request_timeout: Duration) -> Rc<ChangingTopic> {
        let this = Rc::new(ChangingTopic { partitions: Cell::new(1), ..ChangingTopic::default() });
        this.create(cluster).await;
        for (id, _) in GROUPS {
            let offsets = BTreeMap::from([(this.topic().partition(0), 0)]);
            cluster.admin().alter_offsets(id, &offsets).await.unwrap();
        }
        for group in GROUPS[..2].iter().flat_map(|group| [group; MEMBERS]) {
            let client = client(cluster, "member", request_timeout);
            cluster.client_process().spawn(this.clone().run_member(client, group.clone()));
        }
        this.write(cluster).await;
        this
    }

    pub fn any_group() -> &'static str {
        choose(&GROUPS).0
    }

    fn topic(&self) -> Topic {
        Topic { name: NAME, partitions: self.partitions.get() }
    }

    /// Changes the topic, and writes to it before and afterwards. Most nodes must be running, and no request may be
    /// delayed for long, because a late deletion would hit the next topic.
    pub async fn change(&self, cluster: &Cluster, change: TopicChange) {
        tracing::info!("{change:?}");
        self.write(cluster).await;
        let pause = async || sleep(millis(0..choose(&[10, 500, 3000]))).await;
        pause().await;
        if change == TopicChange::AddPartition {
            self.partitions.update(|count| count + 1);
            let admin = cluster.admin();
            until_done(ErrorCode::InvalidPartitions, async || {
                admin.create_partitions(NAME, self.partitions.get()).await
            })
            .await;
            return self.write(cluster).await;
        }
        let id = self.delete(cluster).await;
        pause().await;
        if change == TopicChange::UndeleteOverAnother {
            self.create(cluster).await;
            pause().await;
            self.delete(cluster).await;
        }
        if change == TopicChange::Recreate {
            let old_records = self.sent.get() - self.first.replace(self.sent.get());
            self.create(cluster).await;
            // A stale position can skip records only once the new log has reached it.
            while self.sent.get() - self.first.get() < old_records {
                self.write(cluster).await;
            }
        } else {
            let configs = TopicSource::Deleted(id).to_entries().into_iter().collect();
            create(cluster, &NewTopic { name: NAME.to_owned(), configs, ..NewTopic::default() }).await;
        }
        self.write(cluster).await;
    }

    async fn create(&self, cluster: &Cluster) {
        create(cluster, &cluster.new_topic(NAME, self.partitions.get(), &[])).await;
    }

    async fn delete(&self, cluster: &Cluster) -> TopicId {
        let (id, admin) = (cluster.image().topic_ids[NAME], cluster.admin());
        until_done(ErrorCode::UnknownTopicOrPartition, async || admin.delete_topic(NAME).await).await;
        cluster.await_metadata(|image| image.topic(id).is_none()).await;
        id
    }

    /// Writes some records to each partition. The producer writes by name, so all brokers must know the current topic.
    async fn write(&self, cluster: &Cluster) {
        let topic = self.topic();
        let is_complete = |partitions: usize| partitions == topic.partitions as usize;
        cluster
            .await_metadata(|image| image.topic_by_name(NAME).is_some_and(|it| is_complete(it.partitions.len())))
            .await;
        let producer = Producer::new(cluster.admin(), ProducerOptions::default());
        let mut deliveries = Vec::new();
        for partition in 0..topic.partitions {
            for _ in 0..random_range(1..choose(&[3, 30])) {
                let number = self.sent.replace(self.sent.get() + 1);
                deliveries.push(producer.send(topic.record(partition, &number.to_string())).await.unwrap());
            }
        }
        for delivery in deliveries {
            delivery.await.unwrap();
        }
    }

    /// Starts the stopped group, and checks that every group processes every record of the current topic.
    pub async fn finish(self: &Rc<Self>, cluster: &Cluster) {
        let stopped = self.clone().run_member(cluster.admin(), GROUPS[2].clone());
        let started = uptime();
        let check = async {
            for (id, _) in GROUPS {
                for number in self.first.get()..self.sent.get() {
                    while !self.processed.borrow().contains(&(id, number)) {
                        assert!(uptime() - started < RECOVERY_LIMIT, "{id} skipped record {number}");
                        sleep(Duration::from_millis(100)).await;
                    }
                }
            }
        };
        tokio::select! {
            biased;
            () = check => {}
            () = stopped => unreachable!(),
        }
    }

    async fn run_member(self: Rc<Self>, client: Client, (id, protocol): (&'static str, GroupProtocol)) {
        let options = GroupOptions {
            group_id: id.to_owned(),
            protocol,
            session_timeout: Duration::from_secs(6),
            heartbeat_interval: Duration::from_secs(1),
            rebalance_timeout: Duration::from_secs(10),
            ..GroupOptions::default()
        };
        loop {
            let mut membership = Membership::new(client.clone(), options.clone());
            let leave_at = uptime() + millis(3000..20_000);
            while uptime() < leave_at {
                if let Err(error) = self.consume(&client, &mut membership, id, leave_at).await {
                    tracing::info!(%error, "a member of {id} starts again");
                    break;
                }
            }
            membership.leave().await;
        }
    }

    /// Joins, and processes the assigned partitions until the next rebalance.
    async fn consume(
        &self,
        client: &Client,
        membership: &mut Membership,
        id: &'static str,
        until: Duration,
    ) -> Result<(), ClientError> {
        let topics = [NAME.into()];
        let partitions = membership.join(&topics).await?;
        let first = self.first.get();
        let mut positions = membership.fetch_offsets(&partitions).await?;
        while uptime() < until && membership.heartbeat(&topics).await? {
            let mut advanced = BTreeMap::new();
            for at in &partitions {
                // Reads of a deleted topic are retried for long, and would delay the heartbeats.
                let read = timeout(Duration::from_millis(500), read(client, at, positions.get(at).copied())).await;
                let Ok(Some((numbers, next))) = read else { continue };
                // A broker with old metadata may still serve the deleted topic, which only the topic ID would reveal.
                if numbers.iter().all(|number| *number >= first) && positions.insert(at.clone(), next) != Some(next) {
                    self.processed.borrow_mut().extend(numbers.into_iter().map(|number| (id, number)));
                    advanced.insert(at.clone(), next);
                }
            }
            sleep(millis(50..choose(&[200, 1500]))).await;
            if !advanced.is_empty() {
                membership.commit_offsets(&advanced).await?;
            }
        }
        Ok(())
    }
}

/// Returns the numbers of the records from `position` on, and the next position. Without a position, skips to the end.
async fn read(client: &Client, at: &TopicPartition, position: Option<i64>) -> Option<(Vec<usize>, i64)> {
    let Some(from) = position else {
        let end = client.list_offsets([at.clone()], OffsetAt::Latest).await.remove(at)?.ok()??;
        return Some((Vec::new(), end.offset));
    };
    let request = ReadRequest { from, max_bytes: 1 << 20, max_wait: Duration::ZERO, read_committed: false };
    let read = client.read_records(at, request).await.ok()?;
    let number = |key: Option<Bytes>| String::from_utf8_lossy(&key.unwrap()).parse().unwrap();
    Some((read.records.into_iter().map(|record| number(record.key)).collect(), read.next))
}

async fn create(cluster: &Cluster, topic: &NewTopic) {
    let admin = cluster.admin();
    until_done(ErrorCode::TopicAlreadyExists, async || admin.create_topic(topic, false).await).await;
    cluster.await_metadata(|image| image.topic_by_name(NAME).is_some()).await;
}

/// Repeats a request until it succeeds, or fails with `repeated` because an earlier attempt has succeeded.
async fn until_done(repeated: ErrorCode, request: impl AsyncFn() -> Result<(), ClientError>) {
    let started = uptime();
    while let Some(error) = request().await.err().filter(|error| error.code() != Some(repeated)) {
        assert!(uptime() - started < RECOVERY_LIMIT, "the topic cannot be changed: {error}");
        sleep(millis(100..300)).await;
    }
}
