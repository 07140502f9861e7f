//! Notices queues whose jobs fail. Their backlog stays empty, so nothing else shows it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use raftsman_conditions::Condition;
use raftsman_conditions::table::{JOBS_ABANDONED, JOBS_DIED, JOBS_FAILING};
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::{BrokerId, Counter, TopicId, span};

/// A queue is failing once this many jobs in a row have failed, over at least this time. Poison jobs among others, and
/// a single bad batch, are only a warning.
const MIN_STREAK: u64 = 10;
const MIN_STREAK_TIME: Duration = Duration::from_secs(20);
/// How long after its last failed job a queue is failing. The warning ends then too, if a job has succeeded since.
const RECENT: Duration = Duration::from_secs(60);
/// How long the warning lasts if no job succeeds.
const MAX_WARNING_TIME: Duration = Duration::from_secs(900);

/// The outcomes by group and topic. They outlive the drivers, which are reloaded whenever all workers have crashed.
#[derive(Default)]
pub(super) struct AllOutcomes(Mutex<HashMap<(Str, TopicId), Arc<Outcomes>>>);

/// How a group's jobs have ended in the partitions of one topic that this broker leads.
#[derive(Default)]
pub(super) struct Outcomes {
    succeeded: Counter,
    episode: Mutex<Option<Episode>>,
}

/// What became of a job that was rejected or ran out of attempts.
#[derive(Clone, Copy)]
pub(super) enum Failure {
    DeadLetter,
    Abandoned,
}

/// Failures that have followed each other before their warning ended.
#[derive(Clone, Copy)]
struct Episode {
    began: Instant,
    dead_letters: u64,
    abandoned: u64,
    last_failure: Instant,
    /// [`Outcomes::succeeded`] at the last failure.
    succeeded: u64,
    /// The failures without a success between them.
    streak: u64,
    streak_began: Instant,
}

impl Episode {
    fn has_ended(&self, succeeded: u64, now: Instant) -> bool {
        now.duration_since(self.last_failure) >= if succeeded == self.succeeded { MAX_WARNING_TIME } else { RECENT }
    }

    fn is_failing(&self, succeeded: u64, now: Instant) -> bool {
        succeeded == self.succeeded
            && self.streak >= MIN_STREAK
            && self.last_failure.duration_since(self.streak_began) >= MIN_STREAK_TIME
            && now.duration_since(self.last_failure) < RECENT
    }
}

impl Outcomes {
    pub fn add_succeeded(&self, jobs: u64) {
        self.succeeded.add(jobs);
    }

    pub fn add_failed(&self, failure: Failure, jobs: u64, now: Instant) {
        let succeeded = self.succeeded.get();
        let mut episode = self.episode.lock();
        episode.take_if(|episode| episode.has_ended(succeeded, now));
        let episode = episode.get_or_insert(Episode {
            began: now,
            dead_letters: 0,
            abandoned: 0,
            last_failure: now,
            succeeded,
            streak: 0,
            streak_began: now,
        });
        if std::mem::replace(&mut episode.succeeded, succeeded) != succeeded {
            episode.streak = 0;
            episode.streak_began = now;
        }
        episode.streak += jobs;
        episode.last_failure = now;
        match failure {
            Failure::DeadLetter => episode.dead_letters += jobs,
            Failure::Abandoned => episode.abandoned += jobs,
        }
    }

    fn current(&self, now: Instant) -> Option<Episode> {
        self.episode.lock().filter(|episode| !episode.has_ended(self.succeeded.get(), now))
    }

    /// Only a group that `has_jobs` can be failing, because others may reject records in order to skip them.
    fn conditions(&self, has_jobs: bool, node: BrokerId, now: Instant) -> Vec<Condition> {
        let Some(episode) = self.current(now) else { return Vec::new() };
        let since = |began: Instant| span(now.duration_since(began).as_millis().max(1_000) as i64);
        let within = format!("on node {node} within the last {}", since(episode.began));
        let mut all = Vec::new();
        if has_jobs && episode.is_failing(self.succeeded.get(), now) {
            let time = since(episode.streak_began);
            let message =
                format!("{} jobs have failed on node {node} within {time}, and none succeeded", episode.streak);
            all.push(Condition::new(&JOBS_FAILING, message).aged(now.duration_since(episode.streak_began)));
        } else if has_jobs && episode.dead_letters > 0 {
            let message = format!("{} jobs have become dead letters {within}", episode.dead_letters);
            all.push(Condition::new(&JOBS_DIED, message).aged(now.duration_since(episode.began)));
        }
        if episode.abandoned > 0 {
            let message = format!("{} failed records were given up without dead letters {within}", episode.abandoned);
            all.push(Condition::new(&JOBS_ABANDONED, message).aged(now.duration_since(episode.began)));
        }
        all
    }
}

impl AllOutcomes {
    pub fn of(&self, group: &Str, topic: TopicId) -> Arc<Outcomes> {
        Arc::clone(self.0.lock().entry((group.detached(), topic)).or_default())
    }

    /// Drops the outcomes that have neither a driver nor a warning.
    pub fn sweep(&self, now: Instant) {
        self.0.lock().retain(|_, outcomes| Arc::strong_count(outcomes) > 1 || outcomes.current(now).is_some());
    }

    pub fn conditions(&self, image: &MetadataImage, node: BrokerId, now: Instant) -> Vec<Condition> {
        let mut all = Vec::new();
        for ((group, topic), outcomes) in self.0.lock().iter() {
            let Some(topic) = image.topic(*topic) else { continue };
            for mut condition in outcomes.conditions(image.has_jobs(group, topic), node, now) {
                condition.message = format!("group {group} in {}: {}", topic.name, condition.message);
                all.push(condition.naming_topic(topic.name.clone()).naming_group(&**group));
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each character is what happens in five seconds: `d` and `a` are two jobs that die or are abandoned, `D` is a
    /// hundred that die, and `s` is a success.
    fn kinds_after(events: &str, has_jobs: bool) -> Vec<&'static str> {
        let outcomes = Outcomes::default();
        let mut now = Instant::now();
        for event in events.chars() {
            now += Duration::from_secs(5);
            match event {
                'd' => outcomes.add_failed(Failure::DeadLetter, 2, now),
                'D' => outcomes.add_failed(Failure::DeadLetter, 100, now),
                'a' => outcomes.add_failed(Failure::Abandoned, 2, now),
                's' => outcomes.add_succeeded(1),
                _ => {}
            }
        }
        outcomes.conditions(has_jobs, BrokerId(1), now).iter().map(|it| it.kind.name).collect()
    }

    #[test]
    fn only_a_lasting_streak_of_failures_fails_the_check() {
        let minute = ".".repeat(12);
        for (events, expected) in [
            ("sss", &[][..]),
            ("sds", &["jobs-died"]),
            ("DD.....", &["jobs-died"]),
            ("d.......d", &["jobs-died"]),
            ("ddddsdddd", &["jobs-died"]),
            ("sddddd", &["jobs-failing"]),
            ("aaaaa", &["jobs-failing", "jobs-abandoned"]),
            ("ddddds", &["jobs-died"]),
            (&format!("ddddd{minute}"), &["jobs-died"]),
            (&format!("ddddds{minute}"), &[]),
            (&format!("ddddd{}", minute.repeat(15)), &[]),
            (&format!("as{minute}d"), &["jobs-died"]),
        ] {
            assert_eq!(kinds_after(events, true), expected, "{events}");
        }
        assert_eq!(kinds_after("aaaaa", false), ["jobs-abandoned"]);
    }
}
