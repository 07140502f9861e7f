//! What the manager remembers about its replicas, besides the replicas themselves.

pub(crate) mod absent;
pub(crate) mod awaited;
pub(crate) mod leaderless;
pub(crate) mod record_times;
pub(crate) mod shared;
