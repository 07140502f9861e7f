use raftsman_env::task::unconstrained;
use tokio::sync::{Mutex, MutexGuard};

/// Keeps a connection's overlapping offset commits in order.
#[derive(Default)]
pub struct CommitOrder(Mutex<()>);

impl CommitOrder {
    /// Waits for the commits that were polled earlier.
    pub(super) async fn take_turn(&self) -> MutexGuard<'_, ()> {
        // Without `unconstrained`, a task that has used up its tokio scheduling budget would yield without joining the
        // mutex's queue.
        unconstrained(self.0.lock()).await
    }
}
