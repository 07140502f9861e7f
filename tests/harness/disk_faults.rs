//! Which system calls an injected disk fault affects.

use std::path::Path;
use std::time::Duration;

use raftsman_testkit::disk_faults::{CallDecision, DiskCall, DiskFault, DiskFiles, decide};
use rustix::io::Errno;

#[test]
fn a_fault_affects_only_its_calls_and_files() {
    let log = Path::new("/d/data/t-0/00000000000000000000.log");
    let store = Path::new("/d/data/__cluster_metadata-0/db");
    let slow = DiskFault::Slow(DiskCall::Flush, DiskFiles::All, Duration::from_secs(2));
    let second = Duration::from_secs(1);
    assert_eq!(decide(&[slow], DiskCall::Flush, log, second), CallDecision::Wait);
    assert_eq!(decide(&[slow], DiskCall::Flush, log, 2 * second), CallDecision::Proceed);
    assert_eq!(decide(&[slow], DiskCall::Write, log, second), CallDecision::Proceed);
    let failing = DiskFault::Failing(DiskCall::Write, DiskFiles::Logs, Errno::NOSPC);
    assert_eq!(decide(&[failing], DiskCall::Write, log, second), CallDecision::Fail(Errno::NOSPC));
    assert_eq!(decide(&[failing], DiskCall::Write, store, second), CallDecision::Proceed);
    let stalled = DiskFault::Stalled(DiskCall::Write, DiskFiles::All);
    assert_eq!(decide(&[failing, stalled], DiskCall::Write, log, second), CallDecision::Wait);
}
