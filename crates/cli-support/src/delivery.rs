//! Finds out whether the program behind standard output has received what was written, before a consumer commits it.

use std::io::stdout;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use raftsman_client::CommitGuard;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::ioctl_fionread;
use tokio::time::{Instant, sleep};

use crate::failure::Failure;

const LOOK_EVERY: Duration = Duration::from_millis(1);
/// A program such as `head` reads more than it uses, and exits right afterwards.
const EXIT_TIMEOUT: Duration = Duration::from_millis(200);
/// How long the reader may take nothing.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Why records that were written to standard output are not committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Undelivered {
    #[error("the program behind the pipe has exited, and may not have used them all")]
    ReaderExited,
    #[error("the program behind the pipe has read nothing for {STALL_TIMEOUT:?}")]
    ReaderStalled,
    #[error("the group has changed meanwhile")]
    GroupChanged,
}

impl From<Undelivered> for Failure {
    fn from(why: Undelivered) -> Failure {
        Failure::Message(format!("the group gets some records again, because {why}"))
    }
}

pub fn is_pipe() -> bool {
    fstat(stdout()).is_ok_and(|it| FileType::from_raw_mode(it.st_mode) == FileType::Fifo)
}

/// Whether standard output is a pipe or socket that nobody reads any more.
pub fn has_reader_exited() -> bool {
    let output = stdout();
    let mut watched = [PollFd::new(&output, PollFlags::OUT)];
    poll(&mut watched, Some(&Timespec::default())).is_ok()
        && watched[0].revents().intersects(PollFlags::ERR | PollFlags::HUP)
}

/// Waits until the reader of a pipe has taken everything. Unless that is a single record, it must also still be there.
/// Other outputs need no wait.
pub async fn wait_for_delivery(is_single_record: bool) -> Result<(), Undelivered> {
    let is_pipe = is_pipe();
    let (mut unread, mut progressed) = (u64::MAX, Instant::now());
    loop {
        let has_exited = has_reader_exited();
        let now_unread = if is_pipe { ioctl_fionread(stdout()).unwrap_or(0) } else { 0 };
        if now_unread < unread {
            (unread, progressed) = (now_unread, Instant::now());
        }
        let has_stayed = !has_exited && (!is_pipe || progressed.elapsed() >= EXIT_TIMEOUT);
        if unread == 0 && (is_single_record || has_stayed) {
            return Ok(());
        } else if has_exited {
            return Err(Undelivered::ReaderExited);
        } else if progressed.elapsed() >= STALL_TIMEOUT {
            return Err(Undelivered::ReaderStalled);
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Lets a group commit only what was delivered to standard output.
#[derive(Debug)]
pub struct OutputGuard {
    is_single_record: bool,
    /// Why the last commit was withheld.
    withheld: Mutex<Option<Undelivered>>,
    /// The first reason for which the group gets records again.
    repeated: OnceLock<Undelivered>,
}

impl OutputGuard {
    pub fn new(is_single_record: bool) -> OutputGuard {
        OutputGuard { is_single_record, withheld: Mutex::default(), repeated: OnceLock::new() }
    }

    /// Fails if records that were written have stayed uncommitted.
    pub fn outcome(&self) -> Result<(), Undelivered> {
        self.repeated.get().copied().map_or(Ok(()), Err)
    }

    fn withheld(&self) -> MutexGuard<'_, Option<Undelivered>> {
        self.withheld.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CommitGuard for OutputGuard {
    fn admits_commit(&self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            let withheld = wait_for_delivery(self.is_single_record).await.err();
            *self.withheld() = withheld;
            withheld.is_none()
        })
    }

    fn note_uncommitted(&self) {
        self.repeated.get_or_init(|| self.withheld().unwrap_or(Undelivered::GroupChanged));
    }
}
