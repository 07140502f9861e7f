//! Manages which controllers belong to the quorum.
//!
//! `formation` finds or forms the cluster, with the pure rules of `majority` and `node_ids`. On the leader, `changes`
//! keeps the membership in line with the configuration, using the rules in `voter_sets`, and `voters` handles requests
//! to add or remove a voter. `features` collects the feature levels that the members support. `wait_reason` and
//! `leaderless` tell the operator why there is no cluster or no leader, and `absent` finds configured controllers that
//! are not in the quorum. `rejoin` brings back a member that the quorum has dropped, and `reform` replaces a lost
//! quorum.

mod absent;
pub(super) mod changes;
mod features;
mod formation;
#[cfg(test)]
mod formation_tests;
mod initial_users;
mod leaderless;
mod majority;
mod node_ids;
pub(super) mod reform;
mod rejoin;
pub(super) mod voter_sets;
mod voters;
mod wait_reason;
