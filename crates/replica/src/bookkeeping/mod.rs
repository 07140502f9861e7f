//! State that `ReplicaManager` keeps about its replicas, apart from the `Partition`s themselves.

pub(crate) mod absent;
pub(crate) mod awaited;
pub(crate) mod lag_scans;
pub(crate) mod leader_channels;
pub(crate) mod leaderless;
pub(crate) mod shared;
pub(crate) mod watched_peers;
