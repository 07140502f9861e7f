//! Keeps a connection's overlapping offset commits in order, and finds out whether its client is still there.
//!
//! A commit that seems late normally closes its connection. That is too harsh for some commits from outside a group: several
//! admin clients do not repeat a reset, and consumers that share an offset would disconnect each other for ever. Such a
//! commit waits instead. A client that has given it up has closed the connection, and the close follows the request.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftsman_coordinator::groups::{Late, Request};
use raftsman_replica::Clock;
use raftsman_types::MonotonicTime;
use tokio::sync::{Mutex, MutexGuard};

use super::CLOCK;

/// Allows for several retransmissions of the close, and stays below the request timeouts that the manual suggests.
const CLOSE_WAIT: Duration = Duration::from_secs(3);

/// The state that a connection's offset commits share.
#[derive(Default)]
pub struct CommitOrder(Mutex<Liveness>);

/// What the broker knows about a connection from waiting for its close.
#[derive(Debug, Clone, Copy, Default)]
pub(super) enum Liveness {
    #[default]
    Unknown,
    /// The connection counts as if it had been opened at this time.
    ConfirmedAt(MonotonicTime),
    /// It has outlasted two waits, and so competes with another live writer. It is no longer suspected.
    Trusted,
}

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
    pub(super) async fn take_turn(self) -> MutexGuard<'a, Liveness> {
        // A task that has used up its budget would otherwise yield without joining the mutex's queue.
        tokio::task::unconstrained(self.order.0.lock()).await
    }

    /// Whether a commit that seemed late is from a live client after all.
    pub(super) async fn confirm(self, liveness: &mut Liveness, request: &Request, late: &Late) -> bool {
        let is_closed = || self.is_closed.load(Ordering::Relaxed);
        if !is_from_outside(request) || self.is_retried && !late.is_contested || is_closed() {
            return false;
        }
        tokio::time::sleep(CLOSE_WAIT).await;
        if is_closed() {
            return false;
        }
        *liveness = match liveness {
            Liveness::Unknown => Liveness::ConfirmedAt(CLOCK.monotonic()),
            Liveness::ConfirmedAt(_) | Liveness::Trusted => Liveness::Trusted,
        };
        true
    }
}

impl Liveness {
    /// The age by which the coordinator judges a connection that was opened at `connected_at`.
    pub(super) fn connected_at(self, request: &Request, connected_at: Option<MonotonicTime>) -> Option<MonotonicTime> {
        match self {
            Liveness::ConfirmedAt(confirmed_at) => Some(confirmed_at),
            Liveness::Trusted if is_from_outside(request) => None,
            Liveness::Unknown | Liveness::Trusted => connected_at,
        }
    }
}

fn is_from_outside(request: &Request) -> bool {
    matches!(request, Request::OffsetCommit(commit) if commit.member_id.is_empty())
}
