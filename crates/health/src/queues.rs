//! Corrects the conditions of queues with what no single broker knows. If a request fails, for example for lack of a
//! permission, the broker's warning stays as it is.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::future::join_all;
use raftsman_client::{Client, Metadata, OffsetAt};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{JOBS_DIED, JOBS_FAILING, JOBS_FAILING_ON_NODE, MIN_FAILING_JOBS, NO_WORKERS};
use raftsman_protocol::redrive::RECORD_SUFFIX;
use raftsman_types::TopicPartition;
use tokio::time::{Instant, timeout_at};

const BUSY_WORKERS: &str =
    "The queue has workers, but they are busy or do not reach the node. Add workers, or read their logs";

/// A group and a topic.
type Queue = (Arc<str>, Arc<str>);

#[derive(Debug, Clone, Copy, Default)]
struct Facts {
    is_failing: bool,
    has_workers: bool,
    has_handled_dead_letters: bool,
}

pub async fn correct(client: &Client, topics: &Metadata, conditions: &mut Vec<Condition>, deadline: Instant) {
    let deadline = deadline.min(Instant::now() + client.options().request_timeout);
    let mut queues = BTreeMap::<Queue, Vec<&Condition>>::new();
    for (queue, condition) in conditions.iter().filter_map(|it| Some((queue_of(it)?, it))) {
        queues.entry(queue).or_default().push(condition);
    }
    let asked = queues.into_iter().map(|(queue, own)| async move {
        let facts = ask(client, topics, &queue, &own, deadline).await;
        (queue, facts)
    });
    let facts = BTreeMap::from_iter(join_all(asked).await);
    conditions.retain_mut(|it| queue_of(it).and_then(|queue| facts.get(&queue)).is_none_or(|facts| facts.apply(it)));
}

fn queue_of(condition: &Condition) -> Option<Queue> {
    let is_corrected = [&JOBS_FAILING_ON_NODE, &JOBS_DIED, &NO_WORKERS].contains(&condition.kind);
    condition.groups.first().cloned().zip(condition.topics.first().cloned()).filter(|_| is_corrected)
}

impl Facts {
    /// Returns whether the condition stays.
    fn apply(self, condition: &mut Condition) -> bool {
        if condition.kind == &JOBS_FAILING_ON_NODE && self.is_failing {
            condition.kind = &JOBS_FAILING;
        } else if condition.kind == &NO_WORKERS && self.has_workers {
            condition.remedy = Some(BUSY_WORKERS.to_owned());
        }
        condition.kind != &JOBS_DIED || !(self.is_failing || self.has_handled_dead_letters)
    }
}

async fn ask(client: &Client, topics: &Metadata, queue: &Queue, own: &[&Condition], deadline: Instant) -> Facts {
    let has = |kind| own.iter().any(|condition| condition.kind == kind);
    let workers = async {
        has(&NO_WORKERS) && client.describe_share_group(&queue.0).await.is_ok_and(|it| !it.group.members.is_empty())
    };
    let handled = async { has(&JOBS_DIED) && has_handled_dead_letters(client, topics, &queue.0).await };
    let (failing, workers, handled) = tokio::join!(
        timeout_at(deadline, is_failing(client, topics, queue, own)),
        timeout_at(deadline, workers),
        timeout_at(deadline, handled),
    );
    Facts {
        is_failing: failing == Ok(Some(true)),
        has_workers: workers == Ok(true),
        has_handled_dead_letters: handled == Ok(true),
    }
}

/// The dead letters that were neither redriven nor purged are the backlog of the redrive group.
async fn has_handled_dead_letters(client: &Client, topics: &Metadata, group: &str) -> bool {
    let Ok(offsets) = client.share_offsets(&format!("{group}{RECORD_SUFFIX}")).await else { return false };
    let topic = offsets.keys().next().and_then(|at| topics.topics.get(&at.topic));
    topic.is_some_and(|it| it.partitions.len() == offsets.len()) && offsets.values().all(|it| it.lag == Some(0))
}

/// Whether every job fails on all leaders that have jobs. `None` if that is unknown.
async fn is_failing(client: &Client, topics: &Metadata, (group, topic): &Queue, own: &[&Condition]) -> Option<bool> {
    let streaks = || own.iter().filter(|condition| condition.kind == &JOBS_FAILING_ON_NODE);
    let age = streaks().filter_map(|condition| condition.age).max()?;
    let nodes = BTreeSet::from_iter(streaks().filter_map(|condition| Some(condition.node?.0)));
    let partitions = BTreeMap::from_iter(topics.topics.get(topic)?.partitions.iter().map(|it| {
        let at = TopicPartition { topic: topic.clone(), partition: it.index };
        (at, it.leader.is_some_and(|leader| nodes.contains(&leader)))
    }));
    if partitions.values().all(|fails| *fails) {
        return Some(true);
    }
    let (offsets, firsts, ends) = tokio::join!(
        client.share_offsets(group),
        client.list_offsets(partitions.keys().cloned(), OffsetAt::Time(timestamp_before(age)?)),
        client.list_offsets(partitions.keys().cloned(), OffsetAt::Latest),
    );
    let offsets = offsets.ok()?;
    let jobs = partitions.iter().map(|(at, fails)| {
        let end = ends.get(at)?.as_ref().ok()?.as_ref()?.offset;
        let first = firsts.get(at)?.as_ref().ok()?.as_ref().map_or(end, |first| first.offset);
        Some((*fails, offsets.get(at)?.lag?.max(end - first)))
    });
    Some(fails_wherever_it_has_jobs(&jobs.collect::<Option<Vec<_>>>()?))
}

fn timestamp_before(age: Duration) -> Option<i64> {
    SystemTime::now().duration_since(UNIX_EPOCH).ok()?.saturating_sub(age).as_millis().try_into().ok()
}

/// For each partition: whether every job fails on its leader, and the number of its new or unfinished jobs.
fn fails_wherever_it_has_jobs(partitions: &[(bool, i64)]) -> bool {
    let total: i64 = partitions.iter().map(|(_, jobs)| jobs).sum();
    total >= MIN_FAILING_JOBS as i64 && partitions.iter().all(|(fails, jobs)| *fails || *jobs == 0)
}

#[cfg(test)]
mod tests {
    use raftsman_conditions::diagnose;

    use super::*;

    #[test]
    fn a_queue_fails_only_if_no_other_leader_has_jobs() {
        assert!(fails_wherever_it_has_jobs(&[(true, 6), (true, 6), (false, 0)]));
        assert!(!fails_wherever_it_has_jobs(&[(true, 24), (false, 1), (false, 0)]));
        assert!(!fails_wherever_it_has_jobs(&[(true, 4), (false, 0), (false, 0)]), "these are a few poison jobs");
    }

    /// The findings with their remedies.
    fn corrected(kinds: &[&'static raftsman_conditions::Kind], facts: Facts) -> Vec<(&'static str, Option<String>)> {
        let mut conditions = Vec::from_iter(kinds.iter().map(|kind| Condition::new(kind, "")));
        conditions.retain_mut(|condition| facts.apply(condition));
        diagnose(&conditions).iter().map(|finding| (finding.kind.name, finding.remedy())).collect()
    }

    #[test]
    fn the_advice_fits_the_whole_queue() {
        let none = Facts::default();
        let failing = corrected(&[&JOBS_FAILING_ON_NODE, &JOBS_DIED, &NO_WORKERS], Facts { is_failing: true, ..none });
        assert_eq!((failing[0].0, &failing[1..]), ("jobs-failing", &[("no-workers", None)][..]));
        let busy = corrected(&[&NO_WORKERS], Facts { has_workers: true, ..none });
        assert_eq!(busy, [("no-workers", Some(BUSY_WORKERS.to_owned()))]);
        assert_eq!(corrected(&[&JOBS_DIED], Facts { has_handled_dead_letters: true, ..none }), []);
        assert_eq!(corrected(&[&JOBS_FAILING_ON_NODE, &JOBS_DIED], none).len(), 2);
    }
}
