use std::io;
use std::sync::LazyLock;
use std::time::Duration;

pub(crate) use raftsman_net::overload::{sleep, slowdown};
pub(crate) use rand::rng;
pub(crate) use tokio::task::spawn;
pub(crate) use tokio::time::Instant;
pub(crate) use tonic::transport::Channel;
#[cfg(not(test))]
pub(crate) use {
    raftsman_net::{overload::sleep_until, tick::next_tick},
    rand::rngs::ThreadRng as Random,
    tokio::task::{JoinError, JoinHandle},
    tokio::time::{timeout, timeout_at},
};

pub(crate) use super::connections::{channel, dial};

pub(crate) fn uptime() -> Duration {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    ORIGIN.elapsed()
}

#[cfg(not(test))]
pub(crate) fn is_panic(error: &JoinError) -> bool {
    error.is_panic()
}

/// Runs a long computation or I/O on a blocking thread, so that it does not delay Raft's heartbeats.
pub(crate) async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|e| Err(io::Error::other(e)))
}
