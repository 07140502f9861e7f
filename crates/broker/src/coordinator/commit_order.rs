//! Keeps a connection's overlapping offset commits in order, and detects whether the client is still connected.
//!
//! A commit seems late if a newer connection may have overtaken it. The broker then normally closes the commit's
//! connection. That would break some commits from clients that are not group members: several admin clients do not
//! retry an offset reset, and consumers that share an offset would disconnect each other forever. Such a commit waits
//! instead. A client that has abandoned the commit has also closed the connection, and the close arrives after the
//! request.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftsman_coordinator::groups::{Late, Request};
use raftsman_env::task::unconstrained;
use raftsman_env::time::sleep;
use raftsman_replica_manager::Clock;
use raftsman_types::MonotonicTime;
use tokio::sync::{Mutex, MutexGuard};

use super::CLOCK;

/// How long a commit that seems late waits to see whether the client closes the connection. This allows for several TCP
/// retransmissions of the close, and stays below the request timeouts that the manual suggests.
const CLOSE_WAIT: Duration = Duration::from_secs(3);

/// The state that a connection's offset commits share.
#[derive(Default)]
pub struct CommitOrder(Mutex<ConfirmedAt>);

/// When the client was last confirmed to be still connected after a commit that seemed late. The connection is treated
/// as if it had been opened at that time.
type ConfirmedAt = Option<MonotonicTime>;

/// The connection of an offset commit.
#[derive(Clone, Copy)]
pub struct CommitConnection<'a> {
    pub order: &'a CommitOrder,
    pub is_closed: &'a AtomicBool,
    /// Whether the client is known to repeat every commit after a reconnect, including those of its admin API.
    pub is_retried: bool,
}

impl<'a> CommitConnection<'a> {
    /// Waits for the commits that were polled earlier.
    pub(super) async fn take_turn(self) -> MutexGuard<'a, ConfirmedAt> {
        // Without `unconstrained`, a task that has used up its tokio scheduling budget would yield without joining the
        // mutex's queue.
        unconstrained(self.order.0.lock()).await
    }

    /// Whether a commit that seemed late is from a live client after all.
    pub(super) async fn confirm(self, confirmed_at: &mut ConfirmedAt, request: &Request, late: &Late) -> bool {
        let is_closed = || self.is_closed.load(Ordering::Relaxed);
        let is_from_outside = matches!(request, Request::OffsetCommit(commit) if commit.member_id.is_empty());
        if !is_from_outside || self.is_retried && !late.is_contested || is_closed() {
            return false;
        }
        // Consumers that keep overwriting each other's offset wait only once.
        if !(late.is_contested && confirmed_at.is_some()) {
            sleep(CLOSE_WAIT).await;
        }
        *confirmed_at = Some(CLOCK.monotonic());
        !is_closed()
    }
}
