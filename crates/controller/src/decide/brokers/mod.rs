//! Decisions about brokers, and what follows from them for partitions.

pub(super) mod demotion;
pub(super) mod directories;
pub(super) mod fencing;
pub(super) mod generations;
pub(super) mod producer_ids;
pub(super) mod registration;
