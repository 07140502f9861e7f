//! An outage that lasts until `health` must have noticed it.

use std::thread::sleep;
use std::time::Duration;

use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use rand::seq::{IndexedRandom, SliceRandom};
use rustix::process::Signal;

use super::Nemesis;
use crate::health::oracle::DETECTION_LIMIT;

/// The time for a check whose requests time out.
const CHECK_TIME: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy)]
enum Failure {
    Killed,
    Frozen,
    Hung(DiskFiles),
}

const FAILURES: [Failure; 4] =
    [Failure::Killed, Failure::Frozen, Failure::Hung(DiskFiles::Logs), Failure::Hung(DiskFiles::All)];

impl Nemesis<'_> {
    /// Makes two of the three nodes fail, each in a random way, so that no partition has `min.insync.replicas`.
    pub(super) fn long_outage(&mut self) -> Result<String, String> {
        let mut ids = Vec::from_iter(self.cluster.nodes.iter().map(|node| node.id));
        ids.shuffle(self.random);
        let failures = Vec::from_iter(ids[1..].iter().filter_map(|id| Some((*id, *FAILURES.choose(self.random)?))));
        for (id, failure) in &failures {
            let disk = self.cluster.disk(*id).ok_or("the nodes' disks cannot be made to fail")?;
            match failure {
                Failure::Killed => self.cluster.node(*id).kill(),
                Failure::Frozen => self.signal(&[*id], Signal::STOP),
                Failure::Hung(files) => disk.add_fault(DiskFault::Stalled(DiskCall::Flush, *files)),
            }
        }
        sleep(DETECTION_LIMIT + CHECK_TIME);
        self.cluster.disks.iter().for_each(|disk| disk.repair());
        for (id, _) in &failures {
            // A node exits if its only disk hangs for long.
            match self.cluster.node(*id).is_running() {
                true => self.signal(&[*id], Signal::CONT),
                false => self.cluster.node(*id).restart(),
            }
        }
        Ok(format!("a long outage of {failures:?}"))
    }
}
