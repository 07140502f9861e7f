//! Finds out whether the program behind standard output has received what was written, before a consumer commits it.

use std::io::stdout;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use raftsman_client::CommitGuard;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::ioctl_fionread;
use tokio::time::{Instant, sleep};

use crate::failure::Failure;

const LOOK_EVERY: Duration = Duration::from_millis(5);
/// A program such as `head` reads more than it uses, and exits right afterwards.
const EXIT_TIMEOUT: Duration = Duration::from_millis(200);
/// How long the reader may take nothing. It is well below a group's session timeout.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Undelivered {
    /// It is unknown how much of its input the reader has used.
    ReaderExited,
    ReaderStalled,
}

impl From<Undelivered> for Failure {
    fn from(why: Undelivered) -> Failure {
        match why {
            Undelivered::ReaderExited => Failure::OutputClosed,
            Undelivered::ReaderStalled => Failure::Message(
                "the program behind the pipe does not read the last records, so the group will get them again".into(),
            ),
        }
    }
}

pub fn is_pipe() -> bool {
    fstat(stdout()).is_ok_and(|it| FileType::from_raw_mode(it.st_mode) == FileType::Fifo)
}

/// Fails if standard output is a pipe or socket that nobody reads any more.
pub fn check_reader() -> Result<(), Undelivered> {
    let output = stdout();
    let mut watched = [PollFd::new(&output, PollFlags::OUT)];
    let has_exited = poll(&mut watched, Some(&Timespec::default())).is_ok()
        && watched[0].revents().intersects(PollFlags::ERR | PollFlags::HUP);
    if has_exited { Err(Undelivered::ReaderExited) } else { Ok(()) }
}

/// Waits until the reader of a pipe has taken everything, and is still there. Other outputs need no wait.
pub async fn wait_for_delivery() -> Result<(), Undelivered> {
    if !is_pipe() {
        return check_reader();
    }
    let (mut unread, mut progressed) = (u64::MAX, Instant::now());
    loop {
        check_reader()?;
        let now_unread = ioctl_fionread(stdout()).unwrap_or(0);
        if now_unread < unread {
            (unread, progressed) = (now_unread, Instant::now());
        }
        if unread == 0 && progressed.elapsed() >= EXIT_TIMEOUT {
            return Ok(());
        } else if progressed.elapsed() >= STALL_TIMEOUT {
            return Err(Undelivered::ReaderStalled);
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Lets a group commit only what was delivered to standard output.
#[derive(Debug, Default)]
pub struct OutputGuard {
    withheld: Mutex<Option<Undelivered>>,
}

impl OutputGuard {
    /// Fails if the last commit was withheld.
    pub fn outcome(&self) -> Result<(), Undelivered> {
        self.withheld.lock().unwrap_or_else(PoisonError::into_inner).map_or(Ok(()), Err)
    }
}

impl CommitGuard for OutputGuard {
    fn admits_commit(&self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            let withheld = wait_for_delivery().await.err();
            *self.withheld.lock().unwrap_or_else(PoisonError::into_inner) = withheld;
            withheld.is_none()
        })
    }
}
