//! Catches panics in read-only code, so that they do not end the process.
//!
//! A panic normally ends the process, because it may have left replicated state half changed. Code may run in
//! [`contain`] if it neither changes replicated state nor holds a write lock on it. The panic hook calls [`containing`]
//! to decide whether to end the process.

use std::cell::Cell;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;

use crate::CloseReason;

static CONTAINED: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static CONTAINING: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// The error for a panic that [`contain`] has caught. The panic hook has already logged the location and message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{0} ended in a panic, which is a bug in Raftsman")]
pub struct Panicked(&'static str);

impl From<Panicked> for CloseReason {
    fn from(panicked: Panicked) -> CloseReason {
        CloseReason::because(panicked.to_string())
    }
}

/// Runs read-only work and catches its panics. `what` names the work in the log, as in "an HTTP request".
///
/// # Errors
/// The work panicked.
pub fn contain<T>(what: &'static str, work: impl FnOnce() -> T) -> Result<T, Panicked> {
    let outer = CONTAINING.replace(Some(what));
    let done = catch_unwind(AssertUnwindSafe(work));
    CONTAINING.set(outer);
    done.map_err(|_| Panicked(what))
}

/// Runs each poll of a future inside [`contain`]. Panics in tasks that the future spawns are not caught.
///
/// # Errors
/// The future panicked.
pub async fn contain_future<T>(what: &'static str, work: impl Future<Output = T>) -> Result<T, Panicked> {
    let mut work = pin!(work);
    poll_fn(|cx| match contain(what, || work.as_mut().poll(cx)) {
        Ok(polled) => polled.map(Ok),
        Err(panicked) => Poll::Ready(Err(panicked)),
    })
    .await
}

/// Returns the name of the work that this thread is running inside [`contain`], if any.
pub fn containing() -> Option<&'static str> {
    CONTAINING.get()
}

/// Counts a panic that the process survives. The panic hook calls it.
pub fn count_contained() {
    CONTAINED.fetch_add(1, Ordering::Relaxed);
}

/// The number of panics that the process has survived.
pub fn contained() -> u64 {
    CONTAINED.load(Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use std::panic::resume_unwind;

    use super::*;

    #[tokio::test]
    async fn work_is_contained_only_while_it_runs() {
        let reading = contain_future("reading", async {
            raftsman_env::task::yield_now().await;
            assert_eq!(contain("inner", containing), Ok(Some("inner")));
            if containing() == Some("reading") {
                resume_unwind(Box::new(()));
            }
        });
        let (read, beside) = tokio::join!(reading, async { containing() });
        assert_eq!((read, beside, containing()), (Err(Panicked("reading")), None, None));
    }
}
