//! Polls tasks on stacks of their own, so that a task or a thread can block in the middle of a poll.

use std::cell::Cell;
use std::task::{Context, Waker};

use corosensei::stack::DefaultStack;
use corosensei::{Coroutine, CoroutineResult, Yielder};
use raftsman_env::simulation::LocalTask;

/// Only the pages that are used take memory.
const STACK_BYTES: usize = 4 << 20;

type Job = Option<(LocalTask, Waker)>;

thread_local! {
    static RUNNING: Cell<*const Yielder<Job, Outcome>> = const { Cell::new(std::ptr::null()) };
}

pub(crate) enum Outcome {
    Finished,
    Pending(LocalTask),
    /// The poll continues at the next [`Worker::run`].
    Blocked,
}

/// Dropping a blocked worker would unwind its stack. A killed process runs no destructors, so its workers are leaked.
pub(crate) struct Worker(Coroutine<Job, Outcome, ()>);

impl Worker {
    pub fn new() -> Worker {
        let stack = DefaultStack::new(STACK_BYTES).expect("there is address space for a stack");
        Worker(Coroutine::with_stack(stack, |yielder: &Yielder<Job, Outcome>, mut job: Job| {
            while let Some((mut task, waker)) = job {
                RUNNING.set(yielder);
                let outcome = if task.as_mut().poll(&mut Context::from_waker(&waker)).is_ready() {
                    drop(task);
                    Outcome::Finished
                } else {
                    Outcome::Pending(task)
                };
                RUNNING.set(std::ptr::null());
                job = yielder.suspend(outcome);
            }
        }))
    }

    /// Polls a task, or continues a blocked poll if there is no job.
    pub fn run(&mut self, job: Job) -> Outcome {
        match self.0.resume(job) {
            CoroutineResult::Yield(outcome) => outcome,
            CoroutineResult::Return(()) => unreachable!("an idle worker always gets a job"),
        }
    }
}

/// Returns [`Outcome::Blocked`] from the worker that is running.
pub(crate) fn block() {
    let running = RUNNING.replace(std::ptr::null());
    // SAFETY: the pointer is set only while its worker runs, and the yielder lives as long as that worker's stack.
    #[expect(unsafe_code, reason = "any function of a node may block, so the yielder cannot be an argument")]
    let yielder = unsafe { running.as_ref() }.expect("only simulated threads block");
    yielder.suspend(Outcome::Blocked);
    RUNNING.set(running);
}
