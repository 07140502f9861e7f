//! A consumer group whose members come and go, and commit after each poll.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use raftsman_client::{Client, ClientError, GroupConsumer, GroupOptions, GroupProtocol};
use raftsman_env::time::sleep;
use raftsman_sim_env::{millis, uptime};

use super::{Progress, Topic, client};
use crate::cluster::{Cluster, RECOVERY_LIMIT};

const MEMBERS: usize = 2;

pub struct Group {
    options: GroupOptions,
    topic: Topic,
    progress: Progress,
    /// The member ID for each generation and partition.
    owners: RefCell<BTreeMap<(i32, i32), String>>,
    /// Partitions and offsets.
    processed: RefCell<BTreeSet<(i32, i64)>>,
    /// The highest offset of each partition whose commit was acknowledged.
    committed: RefCell<BTreeMap<i32, i64>>,
}

impl Group {
    /// Starts the members. Another workload has to write to the topic.
    pub fn start(
        cluster: &mut Cluster,
        progress: &Progress,
        id: &str,
        protocol: GroupProtocol,
        topic: Topic,
        request_timeout: Duration,
    ) -> Rc<Group> {
        let options = GroupOptions {
            group_id: id.to_owned(),
            protocol,
            session_timeout: Duration::from_secs(6),
            heartbeat_interval: Duration::from_secs(1),
            rebalance_timeout: Duration::from_secs(10),
            auto_commit: false,
            ..GroupOptions::default()
        };
        let group = Rc::new(Group {
            options,
            topic,
            progress: progress.clone(),
            owners: RefCell::default(),
            processed: RefCell::default(),
            committed: RefCell::default(),
        });
        (0..topic.partitions).for_each(|partition| group.record_progress(partition));
        for _ in 0..MEMBERS {
            cluster.client_process().spawn(group.clone().run_member(client(cluster, "member", request_timeout)));
        }
        cluster.client_process().spawn(group.clone().watch_offsets(client(cluster, "monitor", request_timeout)));
        group
    }

    /// Checks that every record gets processed and committed. Call it after the writes have stopped.
    pub async fn finish(&self, cluster: &Cluster) {
        let (id, log, started) = (&self.options.group_id, self.topic.read(cluster).await, uptime());
        for record in &log {
            while self.committed.borrow().get(&record.partition).is_none_or(|next| *next <= record.offset) {
                assert!(uptime() - started < RECOVERY_LIMIT, "{id} has not committed {record:?}");
                sleep(Duration::from_millis(100)).await;
            }
            assert!(self.processed.borrow().contains(&(record.partition, record.offset)), "{id} skipped {record:?}");
        }
        self.check_offsets(&cluster.admin()).await.unwrap();
        tracing::info!("{id}: {} records until generation {:?}", log.len(), self.owners.borrow().keys().last());
    }

    fn record_progress(&self, partition: i32) {
        self.progress.record(&format!("committing {} in {}", self.topic.partition(partition), self.options.group_id));
    }

    async fn run_member(self: Rc<Self>, client: Client) {
        loop {
            let (topics, fetching) = (vec![self.topic.name.into()], Topic::consumer_options(&client));
            let mut member = GroupConsumer::new(client.clone(), topics, self.options.clone(), fetching);
            let leave_at = uptime() + millis(3000..40_000);
            while uptime() < leave_at {
                match self.process(&mut member).await {
                    Err(ClientError::TimedOut { .. }) => break,
                    result => result.unwrap(),
                }
            }
            member.close().await.unwrap();
        }
    }

    async fn process(&self, member: &mut GroupConsumer) -> Result<(), ClientError> {
        let records = member.poll(Duration::from_millis(500)).await?;
        let (id, generation) = member.place();
        for at in member.partitions() {
            let owner = self.owners.borrow_mut().insert((generation, at.partition), id.to_owned());
            assert!(owner.is_none_or(|owner| owner == id), "two members own {at} in generation {generation}");
        }
        for record in &records {
            self.processed.borrow_mut().insert((record.partition, record.offset));
            member.processed(record);
        }
        member.commit().await?;
        for (at, offset) in member.committed() {
            if self.committed.borrow().get(&at.partition) < Some(offset) {
                self.committed.borrow_mut().insert(at.partition, *offset);
                self.record_progress(at.partition);
            }
        }
        Ok(())
    }

    async fn watch_offsets(self: Rc<Self>, client: Client) {
        loop {
            if let Err(error) = self.check_offsets(&client).await {
                tracing::info!(%error, "no offsets");
            }
            sleep(millis(0..200)).await;
        }
    }

    /// Checks that the coordinator returns the commits that were acknowledged before the request, or later ones.
    async fn check_offsets(&self, client: &Client) -> Result<(), ClientError> {
        let (id, acknowledged) = (&self.options.group_id, self.committed.borrow().clone());
        let stored = client.committed_offsets(id).await?;
        for (partition, offset) in acknowledged {
            let stored = stored.get(&self.topic.partition(partition)).map(|it| it.offset);
            assert!(stored >= Some(offset), "{id} committed {offset} in partition {partition}, but has {stored:?}");
        }
        Ok(())
    }
}
