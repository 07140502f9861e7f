//! The conditions of operations that keep failing, and of recent events.

use std::time::Duration;

use raftsman_conditions::table::{
    BACKUP_FAILING, ISR_UNCONFIRMED, LOG_FILES_EXHAUSTED, MOVE_FAILED, RECORDS_LOST, REMOTE_READS_FAILING,
    REPLICAS_LOST, RETENTION_FAILING, TIERING_FAILING,
};
use raftsman_conditions::{Condition, Kind};
use raftsman_metadata::{MetadataImage, RemoteLogUse};
use raftsman_settings::topic::REMOTE_STORAGE_ENABLE;
use raftsman_types::{MonotonicTime, TopicIdPartition};

use super::{name_of, of_partitions, span, throttles};
use crate::partition::core::Core;
use crate::troubles::{Streak, Streaks, Trouble, Troubles};

/// How long an operation that is retried quickly has to fail before it is reported.
const MIN_FAILING_TIME: Duration = Duration::from_secs(5);
/// Like `MIN_FAILING_TIME`, for ISR changes. The limit is higher because they fail during each controller election.
const MIN_ISR_FAILING_TIME: Duration = Duration::from_secs(15);
/// A partition's backup is late if its upload takes twice `backup.interval.ms` plus this grace period.
const BACKUP_GRACE: Duration = Duration::from_secs(30);
/// The uploads of a tiered partition are late if they have not caught up for this long.
const MAX_TIERING_TIME: Duration = Duration::from_secs(900);
const AFTER_UNCLEAN_ELECTION: &str =
    "Tell the topic's owners. A stopped broker may have the records: copy its replica before you start it";

pub(crate) fn describe(core: &Core, image: &MetadataImage, now: MonotonicTime, troubles: &Troubles) -> Vec<Condition> {
    let current = troubles.current(now);
    let checked = current.into_iter().map(|(trouble, streaks)| Report { core, image, now, streaks }.check(trouble));
    checked.flatten().collect()
}

/// The streaks of one trouble.
#[derive(Clone)]
struct Report<'a> {
    core: &'a Core,
    image: &'a MetadataImage,
    now: MonotonicTime,
    streaks: Streaks,
}

impl Report<'_> {
    fn check(self, trouble: Trouble) -> Vec<Condition> {
        let me = self.core.me();
        let condition = match trouble {
            Trouble::OutOfFiles => self.lasting(MIN_FAILING_TIME).of_broker(&LOG_FILES_EXHAUSTED, |_| {
                format!("node {me} has too many open files, and rejects reads and writes that need another one")
            }),
            Trouble::IsrChangeFailed => self.lasting(MIN_ISR_FAILING_TIME).of_broker(&ISR_UNCONFIRMED, |why| {
                format!("node {me} cannot change the ISRs of its partitions: {why}")
            }),
            Trouble::Throttled(follower) => {
                let held = self.lasting(MIN_FAILING_TIME);
                let partitions = Vec::from_iter(held.streaks.iter().filter_map(|(at, _)| *at));
                return throttles::holding_back(held.image, me, follower, &partitions);
            }
            Trouble::RemoteReadFailed => {
                self.lasting(MIN_FAILING_TIME).led().of_partitions(&REMOTE_READS_FAILING, |names, why| {
                    format!("consumers wait, because node {me} cannot read {names} from object storage: {why}")
                })
            }
            Trouble::CopyFailed => return self.led().failed_uploads(),
            Trouble::Copying => self.led().late_uploads(),
            Trouble::PurgeFailed => self
                .of_broker(&TIERING_FAILING, |why| {
                    format!("node {me} cannot remove deleted topics from object storage: {why}")
                })
                .map(|it| it.with_remedy("Check the object storage, and that its credentials allow deletions")),
            Trouble::RemovalFailed => self
                .of_partitions(&RETENTION_FAILING, |names, why| {
                    format!("node {me} could not remove deleted segments of {names}: {why}")
                })
                .map(|it| it.with_remedy("Check the disk, and the permissions of the partition's directory")),
            Trouble::MoveFailed => {
                self.of_partitions(&MOVE_FAILED, |names, why| format!("node {me} could not move {names} {why}"))
            }
            Trouble::ElectedUncleanly => self
                .of_partitions(&RECORDS_LOST, |names, _| {
                    format!("node {me} won an unclean election of {names}, so committed records may be lost")
                })
                .map(|it| it.with_remedy(AFTER_UNCLEAN_ELECTION)),
            Trouble::RecordsDropped => self.of_partitions(&RECORDS_LOST, |names, _| {
                format!("node {me} dropped committed records of {names}, because the leader lacks them")
            }),
            Trouble::RemoteGap => self.of_partitions(&RECORDS_LOST, |names, _| {
                format!("neither object storage nor node {me} has some records of {names}, so consumers skip them")
            }),
            Trouble::ReplicaLost => {
                self.of_partitions(&REPLICAS_LOST, |names, _| format!("node {me} has lost its replicas of {names}"))
            }
            Trouble::SetAside(why) => self.set_aside(why),
        };
        Vec::from_iter(condition)
    }

    fn set_aside(&self, why: &str) -> Option<Condition> {
        let (_, streak) = self.streaks.first()?;
        let message = |replicas: &str| format!("node {} has renamed {replicas} to *-stray: {why}", self.core.me());
        let names = Vec::from_iter(streak.names.iter().cloned());
        let named = of_partitions(&REPLICAS_LOST, &names, |names| message(&format!("its replicas of {names}")));
        let condition = named.unwrap_or_else(|| Condition::new(&REPLICAS_LOST, message("replicas")));
        Some(condition.aged(self.now.since(streak.since)))
    }

    fn failed_uploads(self) -> Vec<Condition> {
        let (me, image) = (self.core.me(), self.image);
        let kind_of = |at: TopicIdPartition| {
            let is_tiered = |name: &str| image.topic_setting(name, REMOTE_STORAGE_ENABLE) == Some(true);
            match image.remote_logs.get(&at).map(|log| log.usage) {
                Some(RemoteLogUse::Restoring) => &REMOTE_READS_FAILING,
                Some(RemoteLogUse::Tiered) => &TIERING_FAILING,
                _ if image.topic(at.topic_id).is_some_and(|topic| is_tiered(&topic.name)) => &TIERING_FAILING,
                _ => &BACKUP_FAILING,
            }
        };
        let actions = [
            (&REMOTE_READS_FAILING, "restore"),
            (&TIERING_FAILING, "update the tiered logs of"),
            (&BACKUP_FAILING, "update the backups of"),
        ];
        let describe = |(kind, action): (&'static Kind, &str)| {
            let failed = self.clone().filter(|at, _| at.is_some_and(|at| kind_of(at) == kind));
            failed.of_partitions(kind, |names, why| format!("node {me} cannot {action} {names}: {why}"))
        };
        actions.into_iter().filter_map(describe).collect()
    }

    fn late_uploads(self) -> Option<Condition> {
        let (me, image, now) = (self.core.me(), self.image, self.now);
        let (kind, limit) = match self.core.remote.as_ref()?.config.backup_interval {
            Some(interval) => (&BACKUP_FAILING, 2 * interval + BACKUP_GRACE),
            None => (&TIERING_FAILING, MAX_TIERING_TIME),
        };
        let is_restoring = |at| image.remote_logs.get(&at).is_some_and(|log| log.usage == RemoteLogUse::Restoring);
        let late = self.filter(|at, streak| now.since(streak.since) >= limit && !at.is_some_and(is_restoring));
        let message = |names: &str, _: &str| format!("node {me} has been uploading {names} for over {}", span(limit));
        let remedy = "Check the object storage, its bandwidth and `remote.log.manager.copy.max.bytes.per.second`";
        late.of_partitions(kind, message).map(|condition| condition.with_remedy(remedy))
    }

    fn filter(mut self, keeps: impl Fn(Option<TopicIdPartition>, &Streak) -> bool) -> Self {
        self.streaks.retain(|(at, streak)| keeps(*at, streak));
        self
    }

    fn lasting(self, duration: Duration) -> Self {
        self.filter(|_, streak| streak.last.since(streak.since) >= duration)
    }

    /// Keeps the partitions that this broker still leads.
    fn led(self) -> Self {
        let (me, image) = (self.core.me(), self.image);
        self.filter(|at, _| at.and_then(|at| image.partition(at)).is_some_and(|state| state.leader == Some(me)))
    }

    fn of_broker(&self, kind: &'static Kind, message: impl FnOnce(&str) -> String) -> Option<Condition> {
        let (_, streak) = self.streaks.first()?;
        Some(Condition::new(kind, message(&streak.detail)).aged(self.now.since(streak.since)))
    }

    /// Returns one condition for the partitions of all streaks. `message` is called with a text that lists the
    /// partitions, and with the cause of the first partition's trouble.
    fn of_partitions(&self, kind: &'static Kind, message: impl FnOnce(&str, &str) -> String) -> Option<Condition> {
        let existing = self.streaks.iter().filter_map(|(at, streak)| Some((name_of(self.image, (*at)?)?, streak)));
        let (names, streaks): (Vec<_>, Vec<_>) = existing.unzip();
        let since = streaks.iter().map(|streak| streak.since).min()?;
        Some(of_partitions(kind, &names, |names| message(names, &streaks[0].detail))?.aged(self.now.since(since)))
    }
}
