//! The disk of one of three nodes is slow, stalls, fails or is full, under load. Clients must
//! continue with other nodes, and no acknowledged record may be lost.

mod demotion;
mod failing;
mod loaded_cluster;
mod slow;
mod stalled;
