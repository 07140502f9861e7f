//! The faults and their names.

use std::path::PathBuf;

use raftsman_testkit::{ClusterOptions, Need, RELEASE_WITHOUT_JOURNAL, RELEASES, released_binary};

/// The nodes that a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The leader of partition 0.
    Leader,
    /// A follower of partition 0.
    Follower,
    /// The active controller.
    Controller,
    /// The coordinator of the consumer group.
    Coordinator,
    /// Every node at once.
    All,
}

/// Between which nodes, and in which direction, packets are dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cut {
    /// Between the target and its peers, in both directions. Clients still reach the target.
    FromPeers,
    /// Between the target and all peers and clients, in both directions.
    FromEverybody,
    /// From the target to its peers.
    Outgoing,
    /// From the peers to the target.
    Incoming,
    /// Between the target and one of its peers, in both directions. The third node reaches both.
    OneLink,
    /// Between all nodes, so that no majority is left.
    EachOther,
}

/// A temporary fault of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disk {
    /// Every flush takes longer.
    Slow,
    /// Flushes of the partitions' logs do not return.
    StalledFlush,
    /// Flushes of the partitions' logs fail (EIO). After that the log directory stays offline even
    /// when the disk works again, because earlier writes may be lost. The node is restarted, as its
    /// operator would do.
    FailingFlush,
    /// Flushes of the metadata log do not return. A topic is created meanwhile, so that there is
    /// something to write.
    StalledStore,
    /// Flushes of the metadata log fail (EIO) while a topic is created. The node ends by itself and
    /// is started again when the disk works.
    FailingStore,
}

/// A fault of a cluster with three nodes, or four where partitions move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// SIGKILL, followed by a restart.
    Kill(Target),
    /// SIGSTOP, followed by SIGCONT.
    Stop(Target),
    /// Packets are dropped for a while.
    Cut(Cut, Target),
    /// More connections than a node may open files, whose limit is 256.
    OpenFiles,
    /// A node's wall clock is off by this number of seconds for a while.
    Clock(i64, Target),
    /// Each node in turn is stopped and started again.
    RollingRestart,
    /// Each node in turn is stopped and changed from this release to the tested program.
    Upgrade(&'static str),
    /// A node's disk has a fault for a while.
    Disk(Disk, Target),
    /// Partitions move between four brokers, one of which is killed meanwhile.
    Move,
}

const HOUR: i64 = 3_600;
const LATEST_RELEASE: &str = RELEASES[RELEASES.len() - 1];

/// All faults with their names.
pub const FAULTS: &[(&str, Fault)] = &[
    ("kill-leader", Fault::Kill(Target::Leader)),
    ("kill-follower", Fault::Kill(Target::Follower)),
    ("kill-controller", Fault::Kill(Target::Controller)),
    ("kill-coordinator", Fault::Kill(Target::Coordinator)),
    ("kill-all", Fault::Kill(Target::All)),
    ("stop-leader", Fault::Stop(Target::Leader)),
    ("stop-follower", Fault::Stop(Target::Follower)),
    ("stop-controller", Fault::Stop(Target::Controller)),
    ("stop-coordinator", Fault::Stop(Target::Coordinator)),
    ("stop-all", Fault::Stop(Target::All)),
    ("cut-leader-from-peers", Fault::Cut(Cut::FromPeers, Target::Leader)),
    ("cut-leader", Fault::Cut(Cut::FromEverybody, Target::Leader)),
    ("cut-leader-outgoing", Fault::Cut(Cut::Outgoing, Target::Leader)),
    ("cut-leader-incoming", Fault::Cut(Cut::Incoming, Target::Leader)),
    ("cut-leader-one-link", Fault::Cut(Cut::OneLink, Target::Leader)),
    ("cut-follower-from-peers", Fault::Cut(Cut::FromPeers, Target::Follower)),
    ("cut-controller-from-peers", Fault::Cut(Cut::FromPeers, Target::Controller)),
    ("cut-controller-one-link", Fault::Cut(Cut::OneLink, Target::Controller)),
    ("cut-coordinator-from-peers", Fault::Cut(Cut::FromPeers, Target::Coordinator)),
    ("cut-each-other", Fault::Cut(Cut::EachOther, Target::All)),
    ("open-files-256", Fault::OpenFiles),
    ("clock-leader-ahead", Fault::Clock(HOUR, Target::Leader)),
    ("clock-leader-back", Fault::Clock(-HOUR, Target::Leader)),
    ("clock-controller-ahead", Fault::Clock(HOUR, Target::Controller)),
    ("clock-controller-back", Fault::Clock(-HOUR, Target::Controller)),
    ("rolling-restart", Fault::RollingRestart),
    ("upgrade", Fault::Upgrade(LATEST_RELEASE)),
    ("upgrade-without-journal", Fault::Upgrade(RELEASE_WITHOUT_JOURNAL)),
    ("slow-disk", Fault::Disk(Disk::Slow, Target::Leader)),
    ("stalled-flush", Fault::Disk(Disk::StalledFlush, Target::Leader)),
    ("stalled-flush-coordinator", Fault::Disk(Disk::StalledFlush, Target::Coordinator)),
    ("failing-flush", Fault::Disk(Disk::FailingFlush, Target::Leader)),
    ("failing-flush-coordinator", Fault::Disk(Disk::FailingFlush, Target::Coordinator)),
    ("stalled-store", Fault::Disk(Disk::StalledStore, Target::Controller)),
    ("failing-store", Fault::Disk(Disk::FailingStore, Target::Controller)),
    ("move-partitions", Fault::Move),
];

impl Fault {
    pub fn named(name: &str) -> Option<Fault> {
        FAULTS.iter().find(|(known, _)| *known == name).map(|(_, fault)| *fault)
    }

    pub fn name(self) -> &'static str {
        FAULTS.iter().find(|(_, fault)| *fault == self).map_or("unnamed", |(name, _)| name)
    }

    pub fn is_upgrade(self) -> bool {
        matches!(self, Fault::Upgrade(_))
    }

    /// The options of a cluster in which the fault is possible.
    pub fn cluster(self) -> ClusterOptions {
        ClusterOptions {
            nodes: if self == Fault::Move { 4 } else { 3 },
            has_network: matches!(self, Fault::Cut(..)),
            open_files: (self == Fault::OpenFiles).then_some(256),
            has_clocks: matches!(self, Fault::Clock(..)),
            has_faulty_disks: matches!(self, Fault::Disk(..)),
            program: if let Fault::Upgrade(release) = self { Some(released(release)) } else { None },
            ..ClusterOptions::default()
        }
    }

    /// How often the fault occurs in one run.
    pub fn strikes(self) -> usize {
        // A cluster can be upgraded only once.
        if self.is_upgrade() { 1 } else { 2 }
    }

    /// Installs or builds what the fault needs.
    ///
    /// # Errors
    /// Says what this machine lacks.
    pub fn provide(self) -> Result<(), String> {
        match self {
            Fault::Cut(..) => Need::Root.provide(),
            Fault::Clock(..) => Need::Faketime.provide(),
            Fault::Upgrade(release) => {
                Need::History.provide()?;
                released(release);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

/// The program from which clusters are upgraded. `RAFTSMAN_RELEASE` replaces the latest release.
fn released(release: &str) -> PathBuf {
    let chosen = std::env::var("RAFTSMAN_RELEASE").ok().filter(|_| release == LATEST_RELEASE);
    released_binary(chosen.as_deref().unwrap_or(release)).expect("the release can be built")
}
