//! The conditions of one node.
//!
//! A component whose state shows the problem is *watched*: it is asked at each check, so its conditions end with their
//! cause. A task that retries an [`Operation`] reports each failure and success. Anything else *raises* a condition.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use raftsman_env::sync::Mutex;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::{Instant, timeout_at, uptime};
use raftsman_types::MonotonicTime;

use crate::table::CHECK_FAILED;
use crate::{Condition, Failures, Kind, Operation, Subject};

/// The number of subjects for which one kind can be raised. Further ones are dropped.
const MAX_SUBJECTS: usize = 1_000;

/// Clones share their state.
#[derive(Clone, Default)]
pub struct NodeConditions(Arc<Shared>);

#[derive(Default)]
struct Shared {
    raised: Mutex<BTreeMap<&'static str, BTreeMap<String, Raised>>>,
    failures: Failures,
    sources: Mutex<Vec<Arc<Source>>>,
}

struct Raised {
    condition: Condition,
    since: Instant,
    shown_from: Instant,
    shown_until: Option<Instant>,
}

struct Source {
    read: Box<dyn Fn() -> Vec<Condition> + Send + Sync>,
    blocking: Option<Blocking>,
}

struct Blocking {
    /// What the source checks, such as "its queues".
    subject: &'static str,
    /// Held while the source runs, so that a source that hangs occupies only one thread.
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl NodeConditions {
    /// Logs a failed attempt, unless its cause is known, and raises the operation's condition if the failures last.
    pub fn failed(&self, operation: &'static Operation, subject: Subject, cause: &dyn Display) {
        let now = MonotonicTime::from_start(uptime());
        self.0.failures.failed(now..now, operation, subject, cause);
    }

    pub fn succeeded(&self, operation: &Operation, subject: &Subject) {
        self.0.failures.succeeded(MonotonicTime::from_start(uptime()), operation, subject);
    }

    /// See [`Failures::log_ended`].
    pub fn log_ended_failures(&self) {
        self.0.failures.log_ended(MonotonicTime::from_start(uptime()));
    }

    /// Raises a condition until [`clear`](Self::clear). Raising it again for the same subject replaces its message.
    pub fn raise(&self, subject: &str, condition: Condition) {
        self.store(subject, condition, Duration::ZERO, None);
    }

    /// Like [`raise`](Self::raise), but hidden for `grace` after it was first raised, because a retry may succeed.
    pub fn raise_after(&self, grace: Duration, subject: &str, condition: Condition) {
        self.store(subject, condition, grace, None);
    }

    /// Raises a condition about an event. It ends `duration` after the last such event.
    pub fn raise_for(&self, duration: Duration, subject: &str, condition: Condition) {
        self.store(subject, condition, Duration::ZERO, Some(duration));
    }

    pub fn clear(&self, kind: &Kind, subject: &str) {
        if let Some(subjects) = self.0.raised.lock().get_mut(kind.name) {
            subjects.remove(subject);
        }
    }

    fn store(&self, subject: &str, condition: Condition, grace: Duration, duration: Option<Duration>) {
        let now = Instant::now();
        let mut raised = self.0.raised.lock();
        let subjects = raised.entry(condition.kind.name).or_default();
        let earlier = subjects.remove(subject).filter(|earlier| !earlier.has_ended(now));
        if subjects.len() >= MAX_SUBJECTS {
            subjects.retain(|_, other| !other.has_ended(now));
        }
        if subjects.len() < MAX_SUBJECTS {
            let since = earlier.map_or(now, |earlier| earlier.since);
            let shown_until = duration.map(|duration| now + duration);
            subjects.insert(subject.to_owned(), Raised { condition, since, shown_from: since + grace, shown_until });
        }
    }

    /// Asks `component` at each check, for as long as it exists. `read` must not block, even if a disk hangs.
    pub fn watch<T>(&self, component: &Arc<T>, read: impl Fn(&T) -> Vec<Condition> + Send + Sync + 'static)
    where
        T: Send + Sync + 'static,
    {
        self.0.sources.lock().push(Arc::new(Source { read: while_alive(component, read), blocking: None }));
    }

    /// Like [`watch`](Self::watch), for a `read` that can wait, such as for a partition's lock. If it takes too long,
    /// the node reports that it could not check `subject`.
    pub fn watch_blocking<T>(
        &self,
        subject: &'static str,
        component: &Arc<T>,
        read: impl Fn(&T) -> Vec<Condition> + Send + Sync + 'static,
    ) where
        T: Send + Sync + 'static,
    {
        let blocking = Some(Blocking { subject, turn: Arc::default() });
        self.0.sources.lock().push(Arc::new(Source { read: while_alive(component, read), blocking }));
    }

    /// The current conditions of this node, whose ID is `node`.
    pub async fn collect(&self, node: i32, timeout: Duration) -> Vec<Condition> {
        let deadline = Instant::now() + timeout;
        let sources = self.0.sources.lock().clone();
        let watched = join_all(sources.into_iter().map(|source| source.ask(node, deadline))).await;
        let failing = self.0.failures.conditions(node, MonotonicTime::from_start(uptime()), |_, _| true);
        let all = self.raised(Instant::now()).into_iter().chain(failing).chain(watched.into_iter().flatten());
        all.map(|condition| if condition.node.is_some() { condition } else { condition.on_node(node) }).collect()
    }

    fn raised(&self, now: Instant) -> Vec<Condition> {
        let raised = self.0.raised.lock();
        let shown = raised.values().flat_map(BTreeMap::values).filter(|it| it.shown_from <= now && !it.has_ended(now));
        shown.map(|it| it.condition.clone().aged(now - it.since)).collect()
    }
}

impl std::fmt::Debug for NodeConditions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.raised(Instant::now())).finish()
    }
}

impl Raised {
    fn has_ended(&self, now: Instant) -> bool {
        self.shown_until.is_some_and(|until| until <= now)
    }
}

impl Source {
    async fn ask(self: Arc<Source>, node: i32, deadline: Instant) -> Vec<Condition> {
        let Some(Blocking { subject, turn }) = &self.blocking else { return (self.read)() };
        let reading = async {
            let turn = turn.clone().lock_owned().await;
            let source = self.clone();
            spawn_blocking(move || {
                let _turn = turn;
                (source.read)()
            })
            .await
        };
        match timeout_at(deadline, reading).await {
            Ok(Ok(conditions)) => conditions,
            _ => vec![Condition::new(&CHECK_FAILED, format!("node {node} could not check {subject} in time"))],
        }
    }
}

/// Components hold their node's conditions, so a strong reference would keep both alive for ever.
fn while_alive<T: Send + Sync + 'static>(
    component: &Arc<T>,
    read: impl Fn(&T) -> Vec<Condition> + Send + Sync + 'static,
) -> Box<dyn Fn() -> Vec<Condition> + Send + Sync> {
    let component = Arc::downgrade(component);
    Box::new(move || component.upgrade().map(|component| read(&component)).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::table::{BACKUP_FAILING, DISK_HUNG};

    const SECOND: Duration = Duration::from_secs(1);

    async fn shown(conditions: &NodeConditions) -> Vec<(String, Option<u64>)> {
        let all = conditions.collect(1, SECOND).await;
        all.into_iter().map(|it| (it.message, it.age.map(|age| age.as_secs()))).collect()
    }

    #[test]
    fn a_failure_appears_after_its_grace_and_keeps_its_age_until_it_is_cleared() {
        raftsman_sim_env::run(0, async || {
            let conditions = NodeConditions::default();
            conditions.raise_after(5 * SECOND, "a", Condition::new(&BACKUP_FAILING, "first"));
            raftsman_env::time::sleep(4 * SECOND).await;
            conditions.raise_after(5 * SECOND, "a", Condition::new(&BACKUP_FAILING, "second"));
            assert_eq!(shown(&conditions).await, []);
            raftsman_env::time::sleep(SECOND).await;
            conditions.clear(&BACKUP_FAILING, "b");
            assert_eq!(shown(&conditions).await, [("second".to_owned(), Some(5))]);
            conditions.clear(&BACKUP_FAILING, "a");
            assert_eq!(shown(&conditions).await, []);
        });
    }

    #[test]
    fn events_end_automatically_and_then_do_not_displace_later_ones() {
        raftsman_sim_env::run(0, async || {
            let conditions = NodeConditions::default();
            for subject in 0..MAX_SUBJECTS + 5 {
                conditions.raise_for(SECOND, &subject.to_string(), Condition::new(&BACKUP_FAILING, "old"));
            }
            assert_eq!(shown(&conditions).await.len(), MAX_SUBJECTS);
            raftsman_env::time::sleep(SECOND).await;
            assert_eq!(shown(&conditions).await, []);
            conditions.raise_for(SECOND, "new", Condition::new(&BACKUP_FAILING, "new"));
            assert_eq!(shown(&conditions).await, [("new".to_owned(), Some(0))]);
        });
    }

    #[tokio::test]
    async fn a_source_that_hangs_hides_no_other_and_occupies_one_thread() {
        let (conditions, calls) = (NodeConditions::default(), Arc::new(AtomicUsize::new(0)));
        let (release, released) = std::sync::mpsc::channel::<()>();
        let released = Mutex::new(released);
        conditions.watch_blocking("its queues", &calls, move |calls| {
            calls.fetch_add(1, Ordering::SeqCst);
            released.lock().recv().unwrap_err();
            Vec::new()
        });
        let disk = Arc::new(());
        conditions.watch(&disk, |()| vec![Condition::new(&DISK_HUNG, "/data")]);
        for _ in 0..3 {
            let all = conditions.collect(7, Duration::from_millis(20)).await;
            assert_eq!(Vec::from_iter(all.iter().map(|it| it.kind)), [&CHECK_FAILED, &DISK_HUNG]);
            assert!(all.iter().all(|it| it.node.is_some_and(|node| node.0 == 7)));
        }
        assert!(calls.load(Ordering::SeqCst) <= 1);
        drop((release, disk));
        assert_eq!(conditions.collect(7, 60 * SECOND).await, []);
    }
}
