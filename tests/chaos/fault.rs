//! The faults and their names.

use std::path::PathBuf;

use raftsman_testkit::{ClusterOptions, Need, RELEASES, released_binary};

/// The nodes that a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The leader of partition 0.
    Leader,
    /// A follower of partition 0.
    Follower,
    /// The active controller.
    Controller,
    /// A voter that is not the active controller.
    Standby,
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
    /// Between the target and one of its peers, in both directions. The other nodes reach both.
    OneLink,
    /// Between the broker ports of the target and of another replica of partition 0. Controllers notice nothing.
    Replication,
    /// From the peers to the target's broker port. The target's own connections work.
    BrokerPort,
    /// From the peers to the target's controller port.
    ControllerPort,
    /// Between the target and the nodes of all other brokers.
    FromBrokers,
    /// Between the target and its peers, six times for two seconds.
    Flapping,
    /// A fifth of the packets between the target and its peers.
    Loss,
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

/// The nodes of a cluster whose network is cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Layout {
    pub name: &'static str,
    brokers: usize,
    dedicated_controllers: usize,
}

/// The first is the default.
pub const LAYOUTS: [Layout; 4] = [
    Layout { name: "combined-3", brokers: 3, dedicated_controllers: 0 },
    Layout { name: "combined-5", brokers: 5, dedicated_controllers: 0 },
    Layout { name: "dedicated-3", brokers: 3, dedicated_controllers: 3 },
    Layout { name: "dedicated-5", brokers: 3, dedicated_controllers: 5 },
];

/// A fault of a cluster with three nodes, four where partitions move, or any [`Layout`] for a cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// SIGKILL, followed by a restart.
    Kill(Target),
    /// SIGSTOP, followed by SIGCONT.
    Stop(Target),
    /// Packets are dropped until every client has made progress.
    Cut(Cut, Target),
    /// More connections than a node may open files, whose limit is 256.
    OpenFiles,
    /// A node's wall clock is off by this number of seconds for a while.
    Clock(i64, Target),
    /// Each node in turn is stopped and started again.
    RollingRestart,
    /// Each node in turn is stopped and changed from this release to the tested program.
    Upgrade(&'static str),
    /// A rolling upgrade from this release and a rollback, with either version as the active controller.
    Rollback(&'static str),
    /// A node's disk has a fault for a while.
    Disk(Disk, Target),
    /// Partitions move between four brokers, one of which is killed meanwhile.
    Move,
    /// Two random nodes are killed, frozen or lose their disks, for so long that `health` must notice.
    LongOutage,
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
    ("cut-replication-link", Fault::Cut(Cut::Replication, Target::Leader)),
    ("cut-controller-from-brokers", Fault::Cut(Cut::FromBrokers, Target::Controller)),
    ("block-leader-port", Fault::Cut(Cut::BrokerPort, Target::Leader)),
    ("block-controller-port", Fault::Cut(Cut::ControllerPort, Target::Controller)),
    ("flap-standby", Fault::Cut(Cut::Flapping, Target::Standby)),
    ("lossy-leader", Fault::Cut(Cut::Loss, Target::Leader)),
    ("lossy-controller", Fault::Cut(Cut::Loss, Target::Controller)),
    ("open-files-256", Fault::OpenFiles),
    ("clock-leader-ahead", Fault::Clock(HOUR, Target::Leader)),
    ("clock-leader-back", Fault::Clock(-HOUR, Target::Leader)),
    ("clock-controller-ahead", Fault::Clock(HOUR, Target::Controller)),
    ("clock-controller-back", Fault::Clock(-HOUR, Target::Controller)),
    ("rolling-restart", Fault::RollingRestart),
    ("upgrade", Fault::Upgrade(LATEST_RELEASE)),
    ("upgrade-and-rollback", Fault::Rollback(LATEST_RELEASE)),
    ("slow-disk", Fault::Disk(Disk::Slow, Target::Leader)),
    ("stalled-flush", Fault::Disk(Disk::StalledFlush, Target::Leader)),
    ("stalled-flush-coordinator", Fault::Disk(Disk::StalledFlush, Target::Coordinator)),
    ("failing-flush", Fault::Disk(Disk::FailingFlush, Target::Leader)),
    ("failing-flush-coordinator", Fault::Disk(Disk::FailingFlush, Target::Coordinator)),
    ("stalled-store", Fault::Disk(Disk::StalledStore, Target::Controller)),
    ("failing-store", Fault::Disk(Disk::FailingStore, Target::Controller)),
    ("move-partitions", Fault::Move),
    ("long-outage", Fault::LongOutage),
];

impl Fault {
    pub fn named(name: &str) -> Option<Fault> {
        FAULTS.iter().find(|(known, _)| *known == name).map(|(_, fault)| *fault)
    }

    pub fn name(self) -> &'static str {
        FAULTS.iter().find(|(_, fault)| *fault == self).map_or("unnamed", |(name, _)| name)
    }

    pub fn is_upgrade(self) -> bool {
        matches!(self, Fault::Upgrade(_) | Fault::Rollback(_))
    }

    /// The options of a cluster in which the fault is possible.
    pub fn cluster(self, layout: Layout) -> ClusterOptions {
        if let Fault::Cut(..) = self {
            // Progress must not depend on the lag timer. With this value, no short timeout is needed to show that.
            let options = ClusterOptions::new(layout.brokers, &[("replica.lag.time.max.ms", "600000")]);
            return ClusterOptions {
                dedicated_controllers: layout.dedicated_controllers,
                has_network: true,
                has_default_replication: true,
                ..options
            };
        }
        ClusterOptions {
            nodes: if self == Fault::Move { 4 } else { 3 },
            has_default_replication: !self.is_upgrade(),
            open_files: (self == Fault::OpenFiles).then_some(256),
            has_clocks: matches!(self, Fault::Clock(..)),
            has_faulty_disks: matches!(self, Fault::Disk(..) | Fault::LongOutage),
            program: if let Fault::Upgrade(release) | Fault::Rollback(release) = self {
                Some(released(release))
            } else {
                None
            },
            ..ClusterOptions::default()
        }
    }

    /// How often the fault occurs in one run.
    pub fn strikes(self) -> usize {
        // A cluster can be upgraded only once.
        if self.is_upgrade() || self == Fault::LongOutage { 1 } else { 2 }
    }

    /// Installs or builds what the fault needs.
    ///
    /// # Errors
    /// Says what this machine lacks.
    pub fn provide(self) -> Result<(), String> {
        match self {
            Fault::Cut(..) => Need::Root.provide(),
            Fault::Clock(..) => Need::Faketime.provide(),
            Fault::Upgrade(release) | Fault::Rollback(release) => {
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
