use std::fmt;
use std::str::FromStr;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// A process is killed; its kernel keeps what was written.
    Kill,
    /// A machine loses power; what was not synced is gone, or torn.
    PowerCut,
    /// All machines lose power at once.
    PowerCutAll,
    /// A broker's log directory comes back empty.
    Wipe,
    /// A broker stops cleanly and starts again.
    CleanRestart,
    /// All brokers stop cleanly and start again, one after the other.
    RollingRestart,
    /// A process is paused for a while, as by SIGSTOP.
    Pause,
    /// A machine is cut off from all others.
    Isolate,
    /// Two machines do not reach each other.
    CutPair,
    /// One machine cannot reach another, while the other direction works.
    CutOneWay,
    /// A broker is cut off from all machines but its clients.
    CutFromPeers,
    /// A connection breaks.
    BreakConnection,
    /// Messages are lost, late and repeated for a while.
    BadNetwork,
    /// A disk completes no sync for a while.
    DiskStall,
    /// A sync or a write fails.
    DiskFailure,
    /// A process dies in the middle of a write.
    TornWrite,
    /// A node's clocks begin to run fast or slow.
    ClockDrift,
    /// A node's wall clock jumps, its monotonic clock leaps ahead.
    ClockJump,
    /// All controllers are paused for several sessions; the brokers on their nodes are not.
    StopControllers,
    /// One broker, or all, cannot reach the controllers. Brokers still reach each other.
    CutFromControllers,
    /// Two brokers reach one another, and neither the controllers nor the other brokers.
    Island,
    /// The heartbeats of one broker, or of all, are blocked. Metadata gets through.
    LoseHeartbeats,
    /// Metadata updates to one broker, or to all, are blocked. Heartbeats get through.
    LoseMetadata,
    /// A broker's log directories go back to an earlier copy.
    RollBack,
    /// A segment of a stopped broker loses its tail.
    LoseTail,
    /// A broker starts once on an empty disk, and then gets its own disk back.
    StartEmpty,
    /// Each sync of a broker's logs takes hundreds of milliseconds, for several seconds.
    SlowDisk,
    /// A process runs for only 100 ms at a time, for several seconds.
    SlowCpu,
    /// A broker stays down for several compactions, and for longer than `delete.retention.ms`.
    LongAbsence,
    /// A bit flips in a committed batch.
    FlipBit,
    /// A replica's oldest segments, one in the middle, or its last ones disappear.
    LoseSegments,
    /// Some indexes, producer snapshots and checkpoint files disappear or get a flipped bit.
    CorruptSideFiles,
    /// One machine cannot connect to another's broker port. All other connections work.
    BlockBrokerPort,
    /// One machine cannot connect to another's controller port.
    BlockControllerPort,
    /// No other node can connect to a node's broker port.
    UnreachableBroker,
    /// No other node can connect to a node's controller port.
    UnreachableController,
    /// Neither nodes nor clients can connect to a node. Its own connections work.
    UnreachableNode,
    /// A broker restarts, and nobody can connect to its node afterwards, as behind a stale DNS cache.
    ReturnUnreachable,
    /// A machine is cut off from the machines of all other brokers.
    CutFromBrokers,
    /// A machine is cut off from the other nodes for 2 of every 5 seconds.
    Flap,
    /// A broker's log directories have no free space.
    FullDisk,
    /// An administrator starts a node's maintenance, and stops it later.
    Maintenance,
    /// For a while, some requests of groups and transactions arrive after their clients have abandoned the connection.
    LateRequests,
}

impl Fault {
    /// The faults that separate brokers from controllers.
    pub const CONTROLLER_FAULTS: &[Fault] =
        &[Fault::StopControllers, Fault::CutFromControllers, Fault::Island, Fault::LoseHeartbeats, Fault::LoseMetadata];

    /// The faults after which a broker returns with old data.
    pub const OLD_DATA: &[Fault] = &[Fault::RollBack, Fault::LoseTail, Fault::StartEmpty];

    /// The faults that make a node slow without stopping it. No seed chooses them by itself.
    pub const SLOW_NODES: &[Fault] = &[Fault::SlowDisk, Fault::SlowCpu];

    /// The faults that a broker has to repair. They hit running and stopped brokers.
    pub const CORRUPTION: &[Fault] = &[Fault::FlipBit, Fault::LoseSegments, Fault::CorruptSideFiles];

    /// The faults of [`Fault::ALL`] that block all traffic between some machines.
    pub const CUTS: &[Fault] = &[Fault::CutOneWay, Fault::CutPair, Fault::CutFromPeers, Fault::Isolate];

    /// The faults that leave a node running, but unable to serve.
    pub const IMPAIRMENTS: &[Fault] = &[
        Fault::BlockBrokerPort,
        Fault::BlockControllerPort,
        Fault::UnreachableBroker,
        Fault::UnreachableController,
        Fault::UnreachableNode,
        Fault::ReturnUnreachable,
        Fault::CutFromBrokers,
        Fault::Flap,
        Fault::FullDisk,
        Fault::Maintenance,
    ];

    /// All others, except for [`Fault::LongAbsence`] and [`Fault::LateRequests`].
    pub const ALL: &[Fault] = &[
        Fault::Kill,
        Fault::PowerCut,
        Fault::PowerCutAll,
        Fault::Wipe,
        Fault::CleanRestart,
        Fault::RollingRestart,
        Fault::Pause,
        Fault::Isolate,
        Fault::CutPair,
        Fault::CutOneWay,
        Fault::CutFromPeers,
        Fault::BreakConnection,
        Fault::BadNetwork,
        Fault::DiskStall,
        Fault::DiskFailure,
        Fault::TornWrite,
        Fault::ClockDrift,
        Fault::ClockJump,
    ];
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Fault, String> {
        let all = [
            Fault::ALL,
            Fault::CONTROLLER_FAULTS,
            Fault::OLD_DATA,
            Fault::SLOW_NODES,
            Fault::CORRUPTION,
            Fault::IMPAIRMENTS,
            &[Fault::LongAbsence, Fault::LateRequests],
        ]
        .concat();
        let found = all.iter().find(|fault| fault.to_string() == text);
        found.copied().ok_or_else(|| format!("{text} is no fault: one of {all:?}"))
    }
}
