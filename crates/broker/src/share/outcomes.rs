//! Detects queues whose jobs fail. Such a queue may have no late jobs, so no other check would show the problem.
//!
//! A broker reports a queue as failing only if it leads all of the queue's partitions. Otherwise it raises a warning,
//! and `raftsman health` and the alerts combine the reports of all leaders.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_conditions::table::{JOBS_ABANDONED, JOBS_DIED, JOBS_FAILING, JOBS_FAILING_ON_NODE};
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::{BrokerId, Counter, Offset, TopicId, span};

use super::ShareService;
use super::streak::Streak;

/// How long after the last failed job the warning ends, if a job has succeeded since.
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
    dead_letters: Counter,
    episode: Mutex<Option<Episode>>,
    streak: Mutex<Option<Streak>>,
}

/// The figures of one group and topic on this broker. The totals restart once the group has been idle.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct JobCounts {
    pub accepted: u64,
    pub dead_letters: u64,
    /// The different jobs that keep failing while none succeeds. Only the first few are counted.
    pub failing: usize,
}

/// What became of a job that was rejected or ran out of attempts.
#[derive(Clone, Copy)]
pub(super) enum Failure {
    DeadLetter,
    Abandoned,
}

/// A series of failures, each of which occurred before the warning about the previous failure had ended.
#[derive(Clone, Copy)]
struct Episode {
    began: Instant,
    dead_letters: u64,
    abandoned: u64,
    last_failure: Instant,
    /// [`Outcomes::succeeded`] at the last failure.
    succeeded: u64,
}

impl Episode {
    fn has_ended(&self, succeeded: u64, now: Instant) -> bool {
        now.duration_since(self.last_failure) >= if succeeded == self.succeeded { MAX_WARNING_TIME } else { RECENT }
    }
}

impl Outcomes {
    pub fn add_succeeded(&self, jobs: u64) {
        self.succeeded.add(jobs);
    }

    pub fn add_failed_attempts(&self, partition: i32, failed: &[Range<Offset>], now: Instant) {
        let succeeded = self.succeeded.get();
        let mut streak = self.streak.lock();
        let ended = streak.take_if(|streak| streak.has_ended(succeeded, now));
        streak.get_or_insert_with(|| Streak::new(ended, succeeded, now)).add(partition, failed, now);
    }

    pub fn add_failed(&self, failure: Failure, jobs: u64, now: Instant) {
        let succeeded = self.succeeded.get();
        let mut episode = self.episode.lock();
        episode.take_if(|episode| episode.has_ended(succeeded, now));
        let episode =
            episode.get_or_insert(Episode { began: now, dead_letters: 0, abandoned: 0, last_failure: now, succeeded });
        episode.succeeded = succeeded;
        episode.last_failure = now;
        match failure {
            Failure::DeadLetter => {
                episode.dead_letters += jobs;
                self.dead_letters.add(jobs);
            }
            Failure::Abandoned => episode.abandoned += jobs,
        }
    }

    fn current(&self, now: Instant) -> Option<Episode> {
        self.episode.lock().filter(|episode| !episode.has_ended(self.succeeded.get(), now))
    }

    fn current_streak(&self, now: Instant) -> Option<Streak> {
        self.streak.lock().clone().filter(|streak| !streak.has_ended(self.succeeded.get(), now))
    }

    /// Returns the conditions for these outcomes. Only a queue or a group with a dead-letter topic (`has_jobs`) can be
    /// reported as failing, because other share groups may reject records in order to skip them.
    fn conditions(&self, has_jobs: bool, leaders: &BTreeSet<BrokerId>, node: BrokerId, now: Instant) -> Vec<Condition> {
        let since = |began: Instant| span(now.duration_since(began).as_millis().max(1_000) as i64);
        let mut all = Vec::new();
        let streak = self.current_streak(now).filter(|_| has_jobs && leaders.contains(&node));
        if let Some(Streak { began, attempts, .. }) = streak.filter(|streak| streak.is_significant(leaders.len())) {
            let kind = if leaders.len() == 1 { &JOBS_FAILING } else { &JOBS_FAILING_ON_NODE };
            let time = since(began);
            let message = format!("{attempts} attempts have failed on node {node} within {time}, and none succeeded");
            all.push(Condition::new(kind, message).aged(now.duration_since(began)));
        }
        let Some(episode) = self.current(now) else { return all };
        let within = format!("on node {node} within the last {}", since(episode.began));
        if has_jobs && episode.dead_letters > 0 && all.iter().all(|it| it.kind != &JOBS_FAILING) {
            let message = match episode.dead_letters {
                1 => format!("1 job has become a dead letter {within}"),
                count => format!("{count} jobs have become dead letters {within}"),
            };
            all.push(Condition::new(&JOBS_DIED, message).aged(now.duration_since(episode.began)));
        }
        if episode.abandoned > 0 {
            let message = match episode.abandoned {
                1 => format!("1 failed record was given up without a dead letter {within}"),
                count => format!("{count} failed records were given up without dead letters {within}"),
            };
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
        self.0.lock().retain(|_, outcomes| {
            Arc::strong_count(outcomes) > 1 || outcomes.current(now).is_some() || outcomes.current_streak(now).is_some()
        });
    }

    pub fn conditions(&self, image: &MetadataImage, node: BrokerId, now: Instant) -> Vec<Condition> {
        let mut all = Vec::new();
        for ((group, topic), outcomes) in self.0.lock().iter() {
            let Some(topic) = image.topic(*topic) else { continue };
            let leaders = topic.partitions.iter().filter_map(|(_, partition)| partition.leader).collect();
            for mut condition in outcomes.conditions(image.has_jobs(group, topic), &leaders, node, now) {
                condition.message = format!("group {group} in {}: {}", topic.name, condition.message);
                all.push(condition.naming_topic(topic.name.clone()).naming_group(&**group));
            }
        }
        all
    }
}

impl ShareService {
    /// The figures by group and topic. They include zeros, so that an alert sees the first increase.
    pub fn job_counts(&self) -> BTreeMap<(Str, TopicId), JobCounts> {
        let now = Instant::now();
        let measured = self.backlogs().into_iter().map(|(group, at, _)| ((group, at.topic_id), JobCounts::default()));
        let mut all = BTreeMap::from_iter(measured);
        for (key, outcomes) in self.0.shared.outcomes.0.lock().iter() {
            let failing = outcomes.current_streak(now).map_or(0, |streak| streak.failing_jobs());
            let (accepted, dead_letters) = (outcomes.succeeded.get(), outcomes.dead_letters.get());
            all.insert(key.clone(), JobCounts { accepted, dead_letters, failing });
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each character is what happens in five seconds: `d` and `a` are two jobs that die or are abandoned, `D` is a
    /// hundred that die, `r` is two new jobs that are released, `p` is the same two again, `P` the same hundred,
    /// and `s` is a success.
    fn kinds_after(events: &str, has_jobs: bool, leaders: i32) -> Vec<&'static str> {
        let outcomes = Outcomes::default();
        let mut now = Instant::now();
        for (index, event) in (0..).zip(events.chars()) {
            now += Duration::from_secs(5);
            let (first, jobs, failure) = match event {
                'd' => (index * 100, 2, Some(Failure::DeadLetter)),
                'D' => (index * 100, 100, Some(Failure::DeadLetter)),
                'a' => (index * 100, 2, Some(Failure::Abandoned)),
                'r' => (index * 100, 2, None),
                'p' => (0, 2, None),
                'P' => (0, 100, None),
                _ => {
                    outcomes.add_succeeded((event == 's').into());
                    continue;
                }
            };
            outcomes.add_failed_attempts(0, std::slice::from_ref(&(first..first + jobs)), now);
            if let Some(failure) = failure {
                outcomes.add_failed(failure, jobs.unsigned_abs(), now);
            }
        }
        let leaders = (1..=leaders).map(BrokerId).collect();
        outcomes.conditions(has_jobs, &leaders, BrokerId(1), now).iter().map(|it| it.kind.name).collect()
    }

    #[test]
    fn only_a_lasting_streak_of_failures_fails_the_check() {
        let minute = ".".repeat(12);
        for (events, expected) in [
            ("sss", &[][..]),
            ("sds", &["jobs-died"]),
            ("DD.....", &["jobs-died"]),
            ("D....d", &["jobs-died"]),
            (&format!("D....d{minute}{minute}d"), &["jobs-died"]),
            ("d...d...d", &["jobs-died"]),
            ("ddddsdddd", &["jobs-died"]),
            ("sddddd", &["jobs-failing"]),
            ("srrrrr", &["jobs-failing"]),
            ("rrrrrs", &[]),
            ("pppppppppppp", &[]),
            ("PPPPP", &["jobs-failing"]),
            ("PsPPPPPP", &[]),
            ("PsPrrrrr", &["jobs-failing"]),
            ("aaaaa", &["jobs-failing", "jobs-abandoned"]),
            ("ddddds", &["jobs-died"]),
            (&format!("ddddd{minute}{minute}"), &["jobs-died"]),
            (&format!("ddddds{minute}"), &[]),
            (&format!("ddddd{}", minute.repeat(15)), &[]),
            (&format!("as{minute}d"), &["jobs-died"]),
        ] {
            assert_eq!(kinds_after(events, true, 1), expected, "{events}");
        }
        assert_eq!(kinds_after("aaaaa", false, 1), ["jobs-abandoned"]);
    }

    #[test]
    fn one_of_several_leaders_only_warns_and_needs_fewer_jobs() {
        assert_eq!(kinds_after("DDDDD", true, 3), ["jobs-failing-on-node", "jobs-died"]);
        assert_eq!(kinds_after("r.r.r", true, 3), ["jobs-failing-on-node"]);
        assert!(kinds_after("p.p.p", true, 30).is_empty());
        assert!(kinds_after("rrrrr", true, 0).is_empty(), "the partitions have moved");
    }
}
