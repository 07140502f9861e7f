use std::thread::sleep;
use std::time::{Duration, Instant};

use raftsman_client::Metadata;
use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles, FaultyDisk};
use rand::RngExt;
use rustix::io::Errno;

use raftsman_testkit::try_wait_until;

use super::{Nemesis, WAIT_TIMEOUT};
use crate::chaos::fault::{Disk, Target};
use crate::chaos::workload::TOPIC;

impl Nemesis<'_> {
    /// Adds a fault to the disk of a node, and removes it after a while.
    ///
    /// # Errors
    /// The node did not use its disk meanwhile, or the cluster did not keep working without the
    /// node.
    pub(super) fn disk_fault(&mut self, fault: Disk, target: Target) -> Result<String, String> {
        let target = self.one(target)?;
        let disk = self.cluster.disk(target).ok_or("the nodes' disks cannot be made to fail")?.clone();
        let before = disk.hits();
        let done = match fault {
            Disk::Slow => self.slow_down(&disk, target),
            Disk::StalledFlush => {
                let long = self.duration(500..6_000);
                disk.add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::Logs));
                sleep(long);
                // On a busy machine the load may write nothing for a while.
                let met = try_wait_until("a flush to meet the stall", WAIT_TIMEOUT, || disk.hits() > before);
                disk.repair();
                met?;
                format!("flushes of node {target}'s logs stalled for {long:?}")
            }
            Disk::FailingFlush => self.fail_flushes(&disk, target)?,
            Disk::StalledStore => self.stall_store(&disk, target)?,
            Disk::FailingStore => self.fail_store(&disk, target)?,
        };
        match disk.hits() - before {
            0 => Err(format!("{done}, but it asked nothing of its disk")),
            hits => Ok(format!("{done}, {hits} calls met that")),
        }
    }

    fn slow_down(&mut self, disk: &FaultyDisk, target: i32) -> String {
        let (long, flush) = (self.duration(1_500..6_000), self.duration(20..300));
        let write = flush / 20;
        disk.add_fault(DiskFault::Slow(DiskCall::Flush, DiskFiles::All, flush));
        disk.add_fault(DiskFault::Slow(DiskCall::Write, DiskFiles::All, write));
        sleep(long);
        disk.repair();
        format!("flushes of node {target} took {flush:?} and writes {write:?} more for {long:?}")
    }

    /// Makes flushes fail until the node leads nothing and is in no ISR. Then repairs the disk and
    /// restarts the node.
    fn fail_flushes(&mut self, disk: &FaultyDisk, target: i32) -> Result<String, String> {
        let broken = Instant::now();
        disk.add_fault(DiskFault::Failing(DiskCall::Flush, DiskFiles::Logs, Errno::IO));
        self.wait_until_relieved(target)?;
        let relieved = broken.elapsed();
        let unseen = self.duration(0..2_500);
        sleep(unseen);
        disk.repair();
        self.cluster.node(target).stop(WAIT_TIMEOUT);
        self.cluster.node(target).start();
        Ok(format!("flushes of node {target}'s logs failed, relieved after {relieved:?}, restarted {unseen:?} later"))
    }

    fn stall_store(&mut self, disk: &FaultyDisk, target: i32) -> Result<String, String> {
        let long = self.duration(500..5_000);
        disk.add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::Metadata));
        let took = self.create_topic_beside();
        sleep(long);
        disk.repair();
        Ok(format!("store of controller {target} stalled, a topic took {took:?}, mended {long:?} later"))
    }

    /// Makes flushes of the metadata log fail. The node must end, because a controller that does
    /// not know what it has written must not vote.
    fn fail_store(&mut self, disk: &FaultyDisk, target: i32) -> Result<String, String> {
        disk.add_fault(DiskFault::Failing(DiskCall::Flush, DiskFiles::Metadata, Errno::IO));
        let took = self.create_topic_beside();
        let node = self.cluster.node(target);
        try_wait_until(&format!("node {target} to end"), WAIT_TIMEOUT, || !node.is_running())?;
        let status = node.wait_for_exit(WAIT_TIMEOUT);
        if status.code() != Some(1) {
            return Err(format!("node {target} ended with {status} instead of saying why"));
        }
        let unseen = self.duration(0..2_500);
        sleep(unseen);
        disk.repair();
        self.cluster.node(target).start();
        Ok(format!(
            "store of controller {target} failed and the node ended, a topic took {took:?}, restarted {unseen:?} later"
        ))
    }

    /// Waits until a node leads no partition of the topic and is in none of its ISRs.
    fn wait_until_relieved(&self, node: i32) -> Result<(), String> {
        try_wait_until(&format!("node {node} to be relieved"), WAIT_TIMEOUT, || {
            let described = self.runtime.block_on(self.client.describe_topics(Some(&[TOPIC])));
            let is_relieved = |metadata: Metadata| {
                let partitions = &metadata.topics.get(TOPIC)?.partitions;
                let without =
                    |leader: Option<i32>, isr: &[i32]| leader.is_some_and(|id| id != node) && !isr.contains(&node);
                Some(!partitions.is_empty() && partitions.iter().all(|p| without(p.leader, &p.isr)))
            };
            described.ok().and_then(is_relieved).unwrap_or(false)
        })
    }

    /// Creates a topic, so that the controllers write to the metadata log. Returns how long that
    /// took.
    pub(super) fn create_topic_beside(&mut self) -> Duration {
        let begun = Instant::now();
        self.cluster.tools().create_topic(&format!("beside-{}", self.random.random::<u32>()), 1, 2);
        begun.elapsed()
    }
}
