//! State that `ReplicaManager` keeps about its replicas, apart from the `Partition`s themselves.

pub(crate) mod absent;
pub(crate) mod awaited;
pub(crate) mod lag_scans;
pub(crate) mod leaderless;
pub(crate) mod shared;
