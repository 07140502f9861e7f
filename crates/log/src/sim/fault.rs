use std::io::{self, ErrorKind};

/// What a power cut leaves of a file's unsynced content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Survival {
    /// No unsynced bytes survive: the file has the content of the last sync.
    Lost,
    All,
    /// Only this many of the unsynced bytes survive, as after a torn write.
    Prefix(usize),
    /// The file keeps its length, but the unsynced bytes are zeros, as after delayed allocation.
    Zeros,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The operation fails once, without effect. As on Linux, the data of a failed file sync stays readable, and no later
    /// sync stores it.
    Error(ErrorKind),
    /// This operation and all later operations of the targeted kind fail without effect, until
    /// [`MemoryFs::disarm`](super::MemoryFs::disarm) is called.
    ErrorFromHere(ErrorKind),
    /// One write fails after storing only this many bytes.
    TornWrite(usize),
    /// This and every later operation fails, until [`MemoryFs::crash`].
    PowerCut,
}

/// The operations that a fault applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultTarget {
    /// Every operation that changes something or syncs.
    AnyChange,
    /// Writing, creating, truncating, renaming or removing a file.
    Write,
    Rename,
    Sync,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FaultPlan {
    pub target: FaultTarget,
    /// How many operations of the `target` kind succeed before the fault.
    pub skip: u64,
    pub fault: Fault,
}

impl Fault {
    pub(super) fn into_error(self) -> io::Error {
        match self {
            Fault::Error(kind) | Fault::ErrorFromHere(kind) => kind.into(),
            Fault::TornWrite(_) => io::Error::other("injected: torn write"),
            Fault::PowerCut => io::Error::other("injected: power cut"),
        }
    }
}
