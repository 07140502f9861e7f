use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::power::{Boot, LoopDisk, LoopDisks, freeze};
use raftsman_testkit::{ClusterOptions, ProcessCluster};

use super::leftovers::Leftovers;

const DISK_BYTES: u64 = 512 << 20;

/// Three nodes, each with its data on a disk whose power can be cut.
pub struct Machines {
    // Fields are dropped in this order: the processes before their disks, and those before their
    // mount point.
    pub cluster: ProcessCluster,
    pub durability: String,
    disks: Vec<LoopDisk>,
    loop_disks: LoopDisks,
}

impl Machines {
    /// Starts the cluster with this `log.durability`.
    pub fn start(durability: &str) -> Machines {
        Machines::start_with(durability, None)
    }

    /// Starts the cluster on disks that add `sync_delay` to each sync.
    pub fn start_with(durability: &str, sync_delay: Option<Duration>) -> Machines {
        let loop_disks = LoopDisks::new();
        let settings = [
            ("log.durability", durability),
            // Small, so that power cuts also affect rolled segments, checkpoints and indexes.
            ("log.segment.bytes", "1048576"),
            ("offsets.topic.num.partitions", "3"),
            // The cleaner and retention run all the time.
            ("log.cleaner.backoff.ms", "20"),
            ("log.retention.check.interval.ms", "50"),
            // Frees the space of deleted topics soon, because the disks are small.
            ("log.segment.delete.delay.ms", "1000"),
        ];
        let options = ClusterOptions { has_faulty_disks: sync_delay.is_some(), ..ClusterOptions::new(3, &settings) };
        let mut cluster = ProcessCluster::prepare(&options);
        if let Some(delay) = sync_delay {
            let fault = DiskFault::Slow(DiskCall::Flush, DiskFiles::All, delay);
            cluster.disks.iter().for_each(|disk| disk.add_fault(fault));
        }
        let disks: Vec<LoopDisk> =
            cluster.nodes.iter().map(|node| loop_disks.disk(&format!("node-{}", node.id), DISK_BYTES)).collect();
        for (node, disk) in cluster.nodes.iter_mut().zip(&disks) {
            node.set("log.dirs", &disk.path().join("data").display().to_string());
            Boot::new(loop_disks.outside()).apply_to(node);
        }
        cluster.start_nodes();
        Machines { cluster, durability: durability.to_owned(), disks, loop_disks }
    }

    /// Cuts the power of several nodes at once. They are given by their indexes.
    ///
    /// The processes are stopped before, although the kernel may still be flushing, because a
    /// machine without power does not respond. (Otherwise ext4 could report a successful flush while
    /// it is being shut down, although the file's new length is not in the journal.)
    pub fn cut(&mut self, nodes: &[usize]) {
        let process_id = |at: &usize| self.cluster.nodes[*at].process_id().expect("the node runs");
        nodes.iter().for_each(|at| freeze(process_id(at)));
        nodes.iter().for_each(|at| self.disks[*at].cut());
        nodes.iter().for_each(|at| self.cluster.nodes[*at].kill());
    }

    /// Starts the nodes again, each with a new boot id. Returns the unfinished files that were on
    /// their disks.
    pub fn power_on(&mut self, nodes: &[usize]) -> Leftovers {
        let mut leftovers = Leftovers::default();
        for at in nodes {
            self.disks[*at].power_on();
            leftovers.count(&self.data_of(*at));
            Boot::new(self.loop_disks.outside()).apply_to(&mut self.cluster.nodes[*at]);
            self.cluster.nodes[*at].start();
        }
        self.cluster.wait_until_listening();
        leftovers
    }

    /// Whether a node has started more than one flush thread, which it does when its syncs overlap.
    pub fn has_overlapping_syncs(&self) -> bool {
        self.cluster.nodes.iter().filter_map(|node| node.process_id()).any(|process_id| {
            let threads = std::fs::read_dir(format!("/proc/{process_id}/task")).expect("the node runs").flatten();
            let names = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("comm")).ok());
            names.filter(|name| name.trim() == "flusher").count() > 1
        })
    }

    /// The log directory of the node with this index.
    pub fn data_of(&self, at: usize) -> PathBuf {
        self.disks[at].path().join("data")
    }

    /// Copies the nodes' data and output to the directory `RAFTSMAN_POWER_CUT_EVIDENCE`, if that is
    /// set.
    pub fn keep_evidence(&self, name: &str) {
        let Some(directory) = std::env::var_os("RAFTSMAN_POWER_CUT_EVIDENCE") else { return };
        let directory = Path::new(&directory).join(format!("{}-{name}", self.durability));
        std::fs::create_dir_all(&directory).expect("the folder for evidence can be made");
        for (node, disk) in self.cluster.nodes.iter().zip(&self.disks) {
            let place = directory.join(format!("node-{}", node.id));
            let copied = Command::new("cp").arg("-r").args([disk.path(), &place]).status();
            assert!(copied.is_ok_and(|status| status.success()), "{} cannot be written", place.display());
            std::fs::write(place.join("output.log"), node.output()).expect("evidence can be written");
        }
    }
}
