//! A consumer group that changes: all members join, one dies, then each is replaced by a new one.
//! The members only send heartbeats, and give up partitions as soon as they are told to.
//!
//! Prints `STABLE_MS PAUSE_MS MOVED` for each change: the time until the last partition got an
//! owner, the longest time that a partition had none (those of a dead member do not count), and how
//! many partitions were taken from a member that was still there.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftsman_client::{BrokerAddress, Client, ClientError, ClientOptions};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::{Member, find_coordinator, spawn};
use crate::report::Result;

pub const NAME: &str = "group-members";
const GROUP: &str = "members";
const LEAVE_EPOCH: i32 = -1;
const BETWEEN_RESTARTS: Duration = Duration::from_millis(100);
/// Longer than the longest heartbeat interval, after which a member may still learn that it has to
/// give up partitions.
const QUIET: Duration = Duration::from_secs(6);
const STABLE_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MemberStatus {
    Stays,
    Leaves,
    Dies,
}

#[derive(Debug, Clone, Copy)]
struct Partition {
    owner: Option<usize>,
    free_since: Option<Instant>,
}

/// The owner of each partition, and the figures of the current change.
#[derive(Debug)]
struct Ownership {
    partitions: Vec<Partition>,
    changed: Instant,
    pause: Duration,
    moved: usize,
}

#[derive(Clone)]
struct Group {
    coordinator: BrokerAddress,
    topic: String,
    ownership: Arc<Mutex<Ownership>>,
}

#[tokio::main]
pub async fn run(bootstrap: String, topic: String, partitions: usize, count: usize) -> Result {
    let group = Group::find(&bootstrap, &topic, partitions).await?;
    let began = group.start_measuring();
    let mut members: Vec<watch::Sender<MemberStatus>> = (0..count).map(|id| group.join(id)).collect();
    group.print_cost(began).await;

    group.start_measuring();
    end(&members.remove(0), MemberStatus::Dies).await;
    group.print_cost(Instant::now()).await;

    group.start_measuring();
    for (index, member) in members.iter_mut().enumerate() {
        end(member, MemberStatus::Leaves).await;
        *member = group.join(count + index);
        sleep(BETWEEN_RESTARTS).await;
    }
    group.print_cost(Instant::now()).await;
    Ok(())
}

/// Tells a member to leave or die, and waits until its task has ended.
async fn end(member: &watch::Sender<MemberStatus>, stage: MemberStatus) {
    member.send_replace(stage);
    member.closed().await;
}

impl Group {
    async fn find(bootstrap: &str, topic: &str, partitions: usize) -> Result<Group, ClientError> {
        let client = Client::connect(bootstrap, ClientOptions::default()).await?;
        let coordinator = find_coordinator(&client, GROUP).await?;
        let free = Partition { owner: None, free_since: None };
        let ownership =
            Ownership { partitions: vec![free; partitions], changed: Instant::now(), pause: Duration::ZERO, moved: 0 };
        Ok(Group { coordinator, topic: topic.to_owned(), ownership: Arc::new(Mutex::new(ownership)) })
    }

    fn ownership(&self) -> MutexGuard<'_, Ownership> {
        self.ownership.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn start_measuring(&self) -> Instant {
        let mut ownership = self.ownership();
        (ownership.pause, ownership.moved, ownership.changed) = (Duration::ZERO, 0, Instant::now());
        ownership.changed
    }

    /// Waits until every partition has an owner and nothing changes any more.
    async fn print_cost(&self, since: Instant) {
        let is_stable = || {
            let ownership = self.ownership();
            ownership.partitions.iter().all(|partition| partition.owner.is_some())
                && ownership.changed.max(since).elapsed() > QUIET
        };
        while !is_stable() {
            assert!(since.elapsed() < STABLE_WITHIN, "the group is not stable after {STABLE_WITHIN:?}");
            sleep(Duration::from_millis(50)).await;
        }
        let ownership = self.ownership();
        let stable = ownership.changed.saturating_duration_since(since);
        println!("{} {} {}", stable.as_millis(), ownership.pause.as_millis(), ownership.moved);
    }

    /// Starts a member. The sender tells it to end, and is closed once it has.
    fn join(&self, id: usize) -> watch::Sender<MemberStatus> {
        let (sender, stage) = watch::channel(MemberStatus::Stays);
        let group = self.clone();
        spawn(async move { group.take_part(id, stage).await });
        sender
    }

    async fn take_part(&self, id: usize, mut stage: watch::Receiver<MemberStatus>) -> Result<(), ClientError> {
        let mut member = Member::connect(&self.coordinator, GROUP, &self.topic).await?;
        while *stage.borrow() == MemberStatus::Stays {
            let before = member.owned.clone();
            let interval = member.beat().await?;
            self.ownership().moved += before.difference(&member.owned).count();
            self.ownership().hand_over(id, &before, &member.owned);
            // Woken by a new stage, or after the interval.
            let _ = timeout(interval, stage.changed()).await;
        }
        if *stage.borrow() == MemberStatus::Leaves {
            self.ownership().hand_over(id, &member.owned, &BTreeSet::new());
            member.next.member_epoch = LEAVE_EPOCH;
            member.beat().await?;
        } else {
            self.ownership().abandon(id);
        }
        Ok(())
    }
}

impl Ownership {
    /// Records a change of a member's partitions.
    fn hand_over(&mut self, member: usize, before: &BTreeSet<i32>, after: &BTreeSet<i32>) {
        let now = Instant::now();
        for index in before.difference(after) {
            self.partitions[*index as usize] = Partition { owner: None, free_since: Some(now) };
        }
        for index in after.difference(before) {
            let partition = &mut self.partitions[*index as usize];
            assert!(partition.owner.is_none(), "partition {index} has two owners");
            self.pause = self.pause.max(partition.free_since.map_or(Duration::ZERO, |since| now - since));
            *partition = Partition { owner: Some(member), free_since: None };
        }
        if before != after {
            self.changed = now;
        }
    }

    fn abandon(&mut self, member: usize) {
        for partition in self.partitions.iter_mut().filter(|partition| partition.owner == Some(member)) {
            *partition = Partition { owner: None, free_since: None };
        }
    }
}
