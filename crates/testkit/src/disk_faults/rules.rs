use std::path::Path;
use std::time::Duration;

use rustix::io::Errno;

/// The kinds of system calls that can be made to fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskCall {
    /// Writes bytes or changes a file's length.
    Write,
    /// `fsync`, `fdatasync`, `syncfs`.
    Flush,
}

/// The files that a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFiles {
    All,
    /// Everything but the metadata log: the partitions' logs and the files beside them.
    Logs,
    /// The controller's metadata log.
    Metadata,
    /// The files under a directory of this name.
    Under(&'static str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFault {
    /// Calls take longer by this duration.
    Slow(DiskCall, DiskFiles, Duration),
    /// Calls do not return until the disk is repaired.
    Stalled(DiskCall, DiskFiles),
    /// Calls fail.
    Failing(DiskCall, DiskFiles, Errno),
}

/// What happens to an intercepted call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallDecision {
    Proceed,
    Wait,
    Fail(Errno),
}

impl DiskFault {
    fn affects(&self, call: DiskCall, path: &Path) -> bool {
        let (DiskFault::Slow(of, files, _) | DiskFault::Stalled(of, files) | DiskFault::Failing(of, files, _)) = self;
        let is_metadata = path.components().any(|part| part.as_os_str() == "__cluster_metadata-0");
        let is_one_of_them = match files {
            DiskFiles::All => true,
            DiskFiles::Logs => !is_metadata,
            DiskFiles::Metadata => is_metadata,
            DiskFiles::Under(name) => path.components().any(|part| part.as_os_str() == *name),
        };
        *of == call && is_one_of_them
    }
}

/// Decides about a call that has waited for this long.
pub fn decide(faults: &[DiskFault], call: DiskCall, path: &Path, waited: Duration) -> CallDecision {
    let decision_of = |fault: &DiskFault| match fault {
        DiskFault::Slow(_, _, delay) if waited >= *delay => CallDecision::Proceed,
        DiskFault::Slow(..) | DiskFault::Stalled(..) => CallDecision::Wait,
        DiskFault::Failing(_, _, errno) => CallDecision::Fail(*errno),
    };
    let decisions: Vec<CallDecision> = faults.iter().filter(|f| f.affects(call, path)).map(decision_of).collect();
    let wait = decisions.contains(&CallDecision::Wait).then_some(CallDecision::Wait);
    let fail = || decisions.iter().copied().find(|decision| matches!(decision, CallDecision::Fail(_)));
    wait.or_else(fail).unwrap_or(CallDecision::Proceed)
}
