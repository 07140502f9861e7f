//! The tasks, runtimes and timers of all processes, and the choice of what runs next.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Wake, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_env::simulation::{LocalTask, RuntimeId, TimerId};

use crate::process::{Process, ProcessState};
use crate::worker::Worker;

pub(crate) type TaskId = u64;
pub(crate) type Values = Vec<(TypeId, Rc<dyn Any>)>;

/// An asynchronous task, or a thread, which is a task with a single poll.
pub(crate) struct Task {
    pub process: Process,
    pub name: Rc<str>,
    /// The runtime on which this task spawns others.
    pub context: Option<RuntimeId>,
    /// The runtime whose thread this task needs.
    pub runtime: Option<RuntimeId>,
    /// Whether it has blocked that thread.
    pub occupies_thread: bool,
    /// The number of nested blocking calls.
    pub depth: usize,
    pub waker: Waker,
    pub thread_locals: Values,
    pub state: TaskState,
}

pub(crate) enum TaskState {
    Idle(LocalTask),
    Blocked(Worker),
    Running,
}

pub(crate) struct Runtime {
    pub process: Process,
    pub threads: usize,
    pub blocked_threads: usize,
    pub is_stopped: bool,
    pub thread_locals: Values,
}

#[derive(Default)]
pub(crate) struct Scheduler {
    pub now: Duration,
    pub processes: Vec<ProcessState>,
    pub runtimes: Vec<Runtime>,
    pub tasks: BTreeMap<TaskId, Task>,
    pub timers: BTreeMap<TimerId, Waker>,
    pub current: TaskId,
    serial: u64,
    woken: Arc<Mutex<Vec<TaskId>>>,
    /// Sorted, because tokio's channels wake their waiters in a random order.
    ready: Vec<TaskId>,
}

struct TaskWaker(TaskId, Arc<Mutex<Vec<TaskId>>>);

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.1.lock().push(self.0);
    }
}

impl Scheduler {
    pub fn next_serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    pub fn task(&mut self) -> &mut Task {
        self.tasks.get_mut(&self.current).expect("a task is running")
    }

    pub fn process(&mut self) -> &mut ProcessState {
        let process = self.task().process;
        &mut self.processes[process.0]
    }

    pub fn add_runtime(&mut self, process: Process, threads: usize) -> RuntimeId {
        self.runtimes.push(Runtime { process, threads, blocked_threads: 0, is_stopped: false, thread_locals: vec![] });
        RuntimeId(self.runtimes.len() - 1)
    }

    /// Adds a thread, or a task of `runtime`.
    pub fn add_task(&mut self, process: Process, name: &str, runtime: Option<RuntimeId>, work: LocalTask) -> &mut Task {
        let id = self.next_serial();
        let waker = Waker::from(Arc::new(TaskWaker(id, self.woken.clone())));
        waker.wake_by_ref();
        self.tasks.entry(id).or_insert(Task {
            process,
            name: name.into(),
            context: runtime,
            runtime,
            occupies_thread: false,
            depth: 0,
            waker,
            thread_locals: Vec::new(),
            state: TaskState::Idle(work),
        })
    }

    /// The runtime whose only thread runs the current task.
    pub fn single_thread(&mut self) -> Option<RuntimeId> {
        self.task().runtime.filter(|runtime| self.runtimes[runtime.0].threads == 1)
    }

    pub fn set_occupies_thread(&mut self, occupies_thread: bool) {
        let task = self.task();
        let before = std::mem::replace(&mut task.occupies_thread, occupies_thread);
        if let Some(runtime) = task.runtime {
            let blocked = &mut self.runtimes[runtime.0].blocked_threads;
            *blocked = *blocked + usize::from(occupies_thread) - usize::from(before);
        }
    }

    pub fn fire_timers(&mut self) {
        while let Some(due) = self.timers.first_entry().filter(|first| first.key().0 <= self.now) {
            due.remove().wake();
        }
    }

    /// Makes one of the tasks that can run the current one. Returns false if there is none.
    pub fn choose_task(&mut self, random: u64) -> bool {
        self.ready.append(&mut self.woken.lock());
        self.ready.sort_unstable();
        self.ready.dedup();
        self.ready.retain(|id| self.tasks.get(id).is_some_and(|task| self.processes[task.process.0].is_alive));
        let runnable = Vec::from_iter((0..self.ready.len()).filter(|at| self.can_run(&self.tasks[&self.ready[*at]])));
        if !runnable.is_empty() {
            self.current = self.ready.remove(runnable[random as usize % runnable.len()]);
        }
        !runnable.is_empty()
    }

    fn can_run(&self, task: &Task) -> bool {
        let has_thread = |id: RuntimeId| self.runtimes[id.0].blocked_threads < self.runtimes[id.0].threads;
        !self.processes[task.process.0].is_paused && (task.occupies_thread || task.runtime.is_none_or(has_thread))
    }

    /// Removes the tasks of a runtime that are not in the middle of a poll.
    pub fn stop_runtime(&mut self, runtime: RuntimeId) -> Vec<Task> {
        self.runtimes[runtime.0].is_stopped = true;
        let is_idle = |task: &Task| task.runtime == Some(runtime) && matches!(task.state, TaskState::Idle(_));
        self.tasks.extract_if(.., |_, task| is_idle(task)).map(|(_, task)| task).collect()
    }
}
