use std::os::fd::{AsRawFd, OwnedFd};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Instant;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use super::DiskState;
use super::rules::{CallDecision, DiskCall, decide};

/// How often waiting calls are checked.
const TICK: Timespec = Timespec { tv_sec: 0, tv_nsec: 2_000_000 };

/// An intercepted call that has not received a response.
struct InterceptedCall {
    id: u64,
    call: DiskCall,
    path: PathBuf,
    since: Instant,
    counted: bool,
}

/// Responds to the intercepted calls of a process until it has ended.
pub(super) fn run(listener: &OwnedFd, shared: &DiskState) {
    let mut pending: Vec<InterceptedCall> = Vec::new();
    loop {
        let tick = (!pending.is_empty()).then_some(&TICK);
        let mut waited_for = [PollFd::new(listener, PollFlags::IN)];
        match poll(&mut waited_for, tick) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(errno) => panic!("a filter's listener cannot be waited on: {errno}"),
        }
        let events = waited_for[0].revents();
        if events.contains(PollFlags::IN) {
            pending.extend(receive(listener));
        } else if events.intersects(PollFlags::HUP | PollFlags::ERR) {
            return;
        }
        let faults = shared.faults.lock().clone();
        pending.retain_mut(|call| {
            let mut decision = decide(&faults, call.call, &call.path, call.since.elapsed());
            let spare = || shared.spared.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
            if decision != CallDecision::Proceed && !call.counted && spare().is_ok() {
                decision = CallDecision::Proceed;
            }
            if decision != CallDecision::Proceed && !std::mem::replace(&mut call.counted, true) {
                shared.hits.fetch_add(1, Ordering::Relaxed);
            }
            match decision {
                CallDecision::Wait => return true,
                CallDecision::Proceed => respond(listener, call.id, None),
                CallDecision::Fail(errno) => respond(listener, call.id, Some(errno)),
            }
            false
        });
    }
}

/// Receives the next call. `None` if its process has ended meanwhile.
fn receive(listener: &OwnedFd) -> Option<InterceptedCall> {
    // SAFETY: the kernel requires a zeroed structure, and writes only to that.
    #[expect(unsafe_code, reason = "there is no safe binding of this call")]
    let (received, notification) = unsafe {
        let mut notification: libc::seccomp_notif = std::mem::zeroed();
        let received = libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut notification);
        (received, notification)
    };
    if received != 0 {
        return None;
    }
    let call = match libc::c_long::from(notification.data.nr) {
        libc::SYS_fsync | libc::SYS_fdatasync | libc::SYS_syncfs => DiskCall::Flush,
        // This includes `sync_file_range`, which starts writing but does not make anything durable.
        _ => DiskCall::Write,
    };
    let descriptor = notification.data.args[0] as i32;
    // `pid` is the thread's id, and threads share their process's descriptors. If the file is
    // already closed, the path is empty.
    let path = std::fs::read_link(format!("/proc/{}/fd/{descriptor}", notification.pid)).unwrap_or_default();
    Some(InterceptedCall { id: notification.id, call, path, since: Instant::now(), counted: false })
}

/// Lets a call proceed, or makes it fail.
fn respond(listener: &OwnedFd, id: u64, error: Option<Errno>) {
    let (error, flags) = match error {
        Some(errno) => (-errno.raw_os_error(), 0),
        None => (0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
    };
    let mut response = libc::seccomp_notif_resp { id, val: 0, error, flags };
    // SAFETY: the kernel only reads this structure.
    #[expect(unsafe_code, reason = "there is no safe binding of this call")]
    let sent = unsafe { libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut response) };
    if sent != 0 {
        let error = std::io::Error::last_os_error();
        // ENOENT means that the calling thread was killed while it waited.
        assert_eq!(error.raw_os_error(), Some(libc::ENOENT), "a call cannot be answered: {error}");
    }
}
