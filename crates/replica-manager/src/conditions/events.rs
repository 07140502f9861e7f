//! Recent events that leave no trace in a replica's state, and their conditions.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_conditions::table::{BACKUP_FAILING, MOVE_FAILED, RECORDS_LOST, REPLICAS_LOST, TIERING_FAILING};
use raftsman_conditions::{Condition, Kind, of_partitions};
use raftsman_env::sync::Mutex;
use raftsman_metadata::{MetadataImage, RemoteLogUse};
use raftsman_types::{BrokerId, MonotonicTime, Recurrence, Streak, Streaks, TopicIdPartition, TopicPartition};

use super::{name_of, span, throttles};
use crate::partition::core::Core;

/// A partition's backup is late if its upload takes twice `backup.interval.ms` plus this grace period.
const BACKUP_GRACE: Duration = Duration::from_secs(30);
/// The uploads of a tiered partition are late if they have not caught up for this long.
const MAX_TIERING_TIME: Duration = Duration::from_secs(900);
/// Ten minutes.
const WARNING: Recurrence = Recurrence::of_seconds(600, 0);
/// An hour, so that an hourly check sees the loss.
const LOSS: Recurrence = Recurrence::of_seconds(3600, 0);
const AFTER_UNCLEAN_ELECTION: &str =
    "Tell the topic's owners. A stopped broker may have the records: copy its replica before you start it";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Event {
    /// The leader is throttling replication to this follower.
    Throttled(BrokerId),
    /// The copier has started, which is a problem only if it takes long.
    Copying,
    MoveFailed,
    /// This broker has won an unclean election.
    ElectedUncleanly,
    RecordsDropped,
    RemoteGap,
    ReplicaLost,
}

impl Event {
    fn recurrence(self) -> Recurrence {
        match self {
            Event::Throttled(_) => Recurrence::of_seconds(10, 5),
            Event::Copying => Recurrence { max_gap: Duration::MAX, min_length: Duration::ZERO },
            Event::ElectedUncleanly | Event::RecordsDropped | Event::RemoteGap => LOSS,
            Event::MoveFailed | Event::ReplicaLost => WARNING,
        }
    }
}

pub(crate) struct Events {
    /// With the details of each.
    pub(crate) of_partitions: Mutex<Streaks<(Event, TopicIdPartition), String>>,
    /// By reason and name, because the metadata may not have these replicas.
    set_aside: Mutex<Streaks<(&'static str, Option<TopicPartition>)>>,
}

impl Default for Events {
    fn default() -> Events {
        Events { of_partitions: Mutex::new(Streaks::new(usize::MAX)), set_aside: Mutex::new(Streaks::new(usize::MAX)) }
    }
}

impl Events {
    pub fn record(&self, now: MonotonicTime, event: Event, at: TopicIdPartition, detail: String) {
        self.of_partitions.lock().record(now, event.recurrence(), (event, at), detail);
    }

    pub fn record_set_aside(&self, now: MonotonicTime, reason: &'static str, name: Option<TopicPartition>) {
        self.set_aside.lock().record(now, WARNING, (reason, name), ());
    }

    pub fn clear(&self, event: Event, at: TopicIdPartition) {
        self.of_partitions.lock().end(&(event, at));
    }

    pub fn conditions(&self, core: &Core, image: &MetadataImage, now: MonotonicTime) -> Vec<Condition> {
        let mut by_event = BTreeMap::<_, Vec<_>>::new();
        for ((event, at), streak) in self.of_partitions.lock().lasting(now) {
            by_event.entry(*event).or_default().push((*at, streak.clone()));
        }
        let described =
            by_event.into_iter().flat_map(|(event, streaks)| Report { core, image, now, streaks }.of(event));
        described.chain(self.of_set_aside(core.me(), now)).collect()
    }

    fn of_set_aside(&self, me: BrokerId, now: MonotonicTime) -> Vec<Condition> {
        let all = self.set_aside.lock();
        let all = Vec::from_iter(all.current(now).map(|((why, name), streak)| (*why, name, now.since(streak.since))));
        let describe = |same: &[(&str, &Option<TopicPartition>, Duration)]| {
            let message = |replicas: &str| format!("node {me} has renamed {replicas} to *-stray: {}", same[0].0);
            let names = Vec::from_iter(same.iter().filter_map(|(_, name, _)| (*name).clone()));
            let named = of_partitions(&REPLICAS_LOST, &names, |names| message(&format!("its replicas of {names}")));
            let condition = named.unwrap_or_else(|| Condition::new(&REPLICAS_LOST, message("replicas")));
            Condition { age: same.iter().map(|(.., age)| *age).max(), ..condition }
        };
        all.chunk_by(|a, b| a.0 == b.0).map(describe).collect()
    }
}

/// The partitions of one event.
struct Report<'a> {
    core: &'a Core,
    image: &'a MetadataImage,
    now: MonotonicTime,
    streaks: Vec<(TopicIdPartition, Streak<String>)>,
}

impl Report<'_> {
    fn of(self, event: Event) -> Vec<Condition> {
        let me = self.core.me();
        let condition = match event {
            Event::Throttled(follower) => {
                let partitions = Vec::from_iter(self.streaks.iter().map(|(at, _)| *at));
                return throttles::holding_back(self.image, me, follower, &partitions);
            }
            Event::Copying => self.late_uploads(),
            Event::MoveFailed => {
                self.condition(&MOVE_FAILED, |names, why| format!("node {me} could not move {names} {why}"))
            }
            Event::ElectedUncleanly => self
                .condition(&RECORDS_LOST, |names, _| {
                    format!("node {me} won an unclean election of {names}, so committed records may be lost")
                })
                .map(|it| it.with_remedy(AFTER_UNCLEAN_ELECTION)),
            Event::RecordsDropped => self.condition(&RECORDS_LOST, |names, _| {
                format!("node {me} dropped committed records of {names}, because the leader lacks them")
            }),
            Event::RemoteGap => self.condition(&RECORDS_LOST, |names, _| {
                format!("neither object storage nor node {me} has some records of {names}, so consumers skip them")
            }),
            Event::ReplicaLost => {
                self.condition(&REPLICAS_LOST, |names, _| format!("node {me} has lost its replicas of {names}"))
            }
        };
        Vec::from_iter(condition)
    }

    fn late_uploads(mut self) -> Option<Condition> {
        let (me, image, now) = (self.core.me(), self.image, self.now);
        let (kind, limit) = match self.core.remote.as_ref()?.config.backup_interval {
            Some(interval) => (&BACKUP_FAILING, 2 * interval + BACKUP_GRACE),
            None => (&TIERING_FAILING, MAX_TIERING_TIME),
        };
        self.streaks.retain(|(at, streak)| {
            let is_restoring = image.remote_logs.get(at).is_some_and(|log| log.usage == RemoteLogUse::Restoring);
            let is_led = image.partition(*at).is_some_and(|state| state.leader == Some(me));
            now.since(streak.since) >= limit && is_led && !is_restoring
        });
        let message = |names: &str, _: &str| format!("node {me} has been uploading {names} for over {}", span(limit));
        let remedy = "Check the object storage, its bandwidth and `remote.log.manager.copy.max.bytes.per.second`";
        self.condition(kind, message).map(|condition| condition.with_remedy(remedy))
    }

    /// Returns one condition for all partitions. `message` is called with a text that lists the partitions, and with
    /// the details of the first.
    fn condition(&self, kind: &'static Kind, message: impl FnOnce(&str, &str) -> String) -> Option<Condition> {
        let existing = self.streaks.iter().filter_map(|(at, streak)| Some((name_of(self.image, *at)?, streak)));
        let (names, streaks): (Vec<_>, Vec<_>) = existing.unzip();
        let since = streaks.iter().map(|streak| streak.since).min()?;
        Some(of_partitions(kind, &names, |names| message(names, &streaks[0].latest))?.aged(self.now.since(since)))
    }
}
