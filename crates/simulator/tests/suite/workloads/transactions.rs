//! Transactional producers that commit and abort, and a `read_committed` consumer.
//!
//! Each transaction also commits its number as an offset. That offset reveals the outcome after an error, and the
//! records must then agree with it.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use raftsman_client::{
    Client, ClientError, FeatureUpdate, FeatureUpgrade, GroupMetadata, GroupOptions, Membership, ProducerOptions,
    TransactionHistory, TransactionNumber, TransactionOptions, TransactionOutcome, TransactionalProducer,
};
use raftsman_env::random::random_range;
use raftsman_env::time::sleep;
use raftsman_sim_env::{choose, millis, one_in};
use tokio::sync::{Notify, oneshot};

use super::{Progress, Topic, client};
use crate::cluster::Cluster;

const TOPIC: Topic = Topic { name: "payments", partitions: 6 };
const PRODUCERS: usize = 2;

pub struct Transactions {
    shared: Rc<Shared>,
    producers: Vec<oneshot::Receiver<()>>,
}

struct Shared {
    progress: Progress,
    is_stopping: Cell<bool>,
    history: RefCell<TransactionHistory>,
    commits: Notify,
}

impl Transactions {
    /// Creates the topic, and starts the clients.
    pub async fn start(cluster: &mut Cluster, progress: &Progress, request_timeout: Duration) -> Transactions {
        cluster.create_topic(TOPIC.name, TOPIC.partitions, &[]).await;
        let shared = Rc::new(Shared {
            progress: progress.clone(),
            is_stopping: Cell::new(false),
            history: RefCell::default(),
            commits: Notify::new(),
        });
        (0..TOPIC.partitions).for_each(|partition| shared.record_reading(partition));
        cluster.client_process().spawn(shared.clone().consume(client(cluster, "consumer", request_timeout)));
        let start = |index| {
            let client = client(cluster, "producer", request_timeout);
            let writer = Writer { shared: shared.clone(), client, index, id: format!("writer-{index}") };
            cluster.client_process().spawn(writer.run())
        };
        Transactions { producers: (0..PRODUCERS).map(start).collect(), shared }
    }

    /// Returns as soon as a producer learns of its next commit, whose markers are then hardly written.
    pub async fn next_commit(&self) {
        self.shared.commits.notified().await;
    }

    /// Stops writing, and checks that exactly the committed transactions are visible, and that no other one ever was.
    pub async fn finish(self, cluster: &Cluster) {
        self.shared.is_stopping.set(true);
        futures::future::try_join_all(self.producers).await.unwrap();
        let log = TOPIC.read(cluster).await;
        let history = self.shared.history.borrow();
        let verdict = history.judge(&log);
        assert!(verdict.is_clean(), "transactions are not atomic: {verdict:?}");
        tracing::info!("{} transactions were committed", history.committed());
    }

    /// Turns KIP-890 off, so that all transactions of a producer share an epoch, as with older clients.
    pub async fn use_version_1(cluster: &Cluster) {
        let name = "transaction.version".to_owned();
        let update = FeatureUpdate { name, level: 1, upgrade: FeatureUpgrade::SafeDowngrade };
        cluster.admin().update_features(&[update], false).await.unwrap();
    }

    /// Takes over a transactional ID, once its last transaction has ended in all partitions.
    pub async fn producer(client: &Client, id: &str) -> TransactionalProducer {
        let producer = ProducerOptions { request_timeout: client.options().request_timeout, ..Default::default() };
        let options = TransactionOptions { transactional_id: id.to_owned(), producer, ..Default::default() };
        loop {
            match TransactionalProducer::start(client.clone(), options.clone()).await {
                Err(ClientError::TimedOut { .. }) => {}
                result => return result.unwrap(),
            }
        }
    }

    /// The identity of a consumer that assigns its own partitions.
    pub fn outside_of(group: &str) -> GroupMetadata {
        GroupMetadata { group_id: group.to_owned(), generation_id: -1, member_id: String::new(), instance_id: None }
    }
}

impl Shared {
    fn record_reading(&self, partition: i32) {
        self.progress.record(&format!("reading {}", TOPIC.partition(partition)));
    }

    async fn consume(self: Rc<Self>, client: Client) {
        let mut consumer = TOPIC.consumer(client).await;
        loop {
            for record in consumer.poll(Duration::from_secs(1)).await.unwrap() {
                self.record_reading(record.partition);
                self.history.borrow_mut().give(Topic::found(&record));
            }
        }
    }
}

struct Writer {
    shared: Rc<Shared>,
    client: Client,
    index: usize,
    /// The transactional ID, and the group of the offsets.
    id: String,
}

impl Writer {
    async fn run(self) {
        let (id, activity) = (&self.id, format!("committing as {}", self.id));
        self.shared.progress.record(&activity);
        let mut producer = Transactions::producer(&self.client, id).await;
        let mut last_committed = None;
        for number in (0..).take_while(|_| !self.shared.is_stopping.get()) {
            let (entry, wants_commit) = (self.shared.history.borrow_mut().begin(self.index), !one_in(3));
            let mut is_committed = wants_commit;
            if let Err(error) = self.transact(&mut producer, entry, number, wants_commit).await {
                tracing::info!(%error, "transaction {number} of {id} has failed");
                producer = Transactions::producer(&self.client, id).await;
                is_committed &= self.stable_offset().await == Some(number);
            }
            let outcome = if is_committed { TransactionOutcome::Committed } else { TransactionOutcome::Aborted };
            self.shared.history.borrow_mut().end(entry, outcome);
            if is_committed {
                last_committed = Some(number);
                self.shared.commits.notify_waiters();
                self.shared.progress.record(&activity);
            }
            if one_in(4) {
                assert_eq!(self.stable_offset().await, last_committed, "the offset of {id} after {number}");
            }
            sleep(millis(0..choose(&[2, 400]))).await;
        }
        Transactions::producer(&self.client, id).await;
        assert_eq!(self.stable_offset().await, last_committed, "the last offset of {id}");
    }

    async fn transact(
        &self,
        producer: &mut TransactionalProducer,
        entry: TransactionNumber,
        number: i64,
        wants_commit: bool,
    ) -> Result<(), ClientError> {
        let mut transaction = producer.begin().await?;
        for index in 0..random_range(1..5) {
            let (partition, name) = (random_range(0..TOPIC.partitions), format!("{}/{number}/{index}", self.id));
            self.shared.history.borrow_mut().send(entry, partition, &name);
            transaction.send(TOPIC.record(partition, &name)).await?;
            sleep(millis(0..choose(&[1, 50]))).await;
        }
        let offsets = BTreeMap::from([(TOPIC.partition(0), number)]);
        transaction.send_offsets(&Transactions::outside_of(&self.id), &offsets).await?;
        if wants_commit { transaction.commit().await } else { transaction.abort().await }
    }

    /// Names the partition, because a request for all offsets omits one whose first commit is pending.
    async fn stable_offset(&self) -> Option<i64> {
        let options = GroupOptions { group_id: self.id.clone(), ..GroupOptions::default() };
        let offsets = Membership::new(self.client.clone(), options).fetch_offsets(&[TOPIC.partition(0)]).await;
        offsets.unwrap().into_values().next()
    }
}
