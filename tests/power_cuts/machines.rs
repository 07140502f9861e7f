use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::power::{Boot, DiskFormat, LoopDisk, LoopDisks};
use raftsman_testkit::{ClusterOptions, ProcessCluster};

use super::leftovers::Leftovers;

const DISK_BYTES: u64 = 512 << 20;
/// Words in a log line that make an operator fear for the data.
const ALARMS: [&str; 7] = ["corrupt", "quarantin", "may lack", "lost record", "have lost", "has lost", "data loss"];

#[derive(Clone, Copy)]
pub struct MachineOptions {
    pub nodes: usize,
    pub format: DiskFormat,
    /// The value of `log.durability`.
    pub durability: &'static str,
    /// Added to each sync.
    pub sync_delay: Option<Duration>,
}

impl Default for MachineOptions {
    fn default() -> MachineOptions {
        MachineOptions { nodes: 3, format: DiskFormat::Ext4, durability: "flushed", sync_delay: None }
    }
}

/// Nodes, each with its data on a disk whose power can be cut.
pub struct Machines {
    // Fields are dropped in this order: the processes before their disks, and those before their
    // mount point.
    pub cluster: ProcessCluster,
    pub durability: String,
    pub disks: Vec<LoopDisk>,
    loop_disks: LoopDisks,
}

impl Machines {
    pub fn start(MachineOptions { nodes, format, durability, sync_delay }: MachineOptions) -> Machines {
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
        let options = ClusterOptions {
            has_faulty_disks: sync_delay.is_some(),
            has_default_replication: true,
            ..ClusterOptions::new(nodes, &settings)
        };
        let mut cluster = ProcessCluster::prepare(&options);
        if let Some(delay) = sync_delay {
            let fault = DiskFault::Slow(DiskCall::Flush, DiskFiles::All, delay);
            cluster.disks.iter().for_each(|disk| disk.add_fault(fault));
        }
        let disks: Vec<LoopDisk> = cluster
            .nodes
            .iter()
            .map(|node| loop_disks.disk(&format!("node-{}", node.id), format, DISK_BYTES))
            .collect();
        for (node, disk) in cluster.nodes.iter_mut().zip(&disks) {
            node.set("log.dirs", &disk.path().join("data").display().to_string());
            Boot::new(loop_disks.outside()).apply_to(node);
        }
        cluster.start_nodes();
        Machines { cluster, durability: durability.to_owned(), disks, loop_disks }
    }

    /// Cuts the power of several nodes at once. They are given by their indexes.
    /// `survives` decides for each block in a write cache whether it is kept.
    pub fn cut(&mut self, nodes: &[usize], survives: impl FnMut() -> bool) {
        let machine = |at: &usize| (&self.disks[*at], self.cluster.nodes[*at].process_id().expect("the node runs"));
        LoopDisk::cut(&Vec::from_iter(nodes.iter().map(machine)), survives);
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

    /// Asserts that no node has logged corruption or a loss. With flushed acks, a power cut causes neither.
    pub fn assert_no_alarm(&self) {
        let output: String = self.cluster.nodes.iter().map(|node| node.output()).collect();
        let is_alarm = |line: &&str| ALARMS.iter().any(|alarm| line.to_lowercase().contains(alarm));
        let alarms: Vec<&str> = output.lines().filter(is_alarm).collect();
        assert!(alarms.is_empty(), "false alarms after a power cut:\n{}", alarms.join("\n"));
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
