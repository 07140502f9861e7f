//! Consumer groups (KIP-848). Unlike classic groups, consumer groups store their whole state: the members, the target
//! assignment that the coordinator computes, and each member's current assignment. Only the members' deadlines are not
//! stored.
//!
//! Each change of members, subscriptions or topics starts an *epoch* with a target assignment. Heartbeats then move
//! each member towards its target, one step at a time and without waiting for other members. A member first revokes the
//! partitions that it loses, then gets each new partition once no other member owns it.
//!
//! Requests are handled on a [`Draft`], a working copy of the group that includes the records not yet written. Reading
//! order: `state::consumer`, `heartbeat`, `reconcile`, `draft`, `serve`. The modules `classic_members`, `upgrade` and
//! `downgrade` handle migration between the classic and consumer protocols.

mod assignor;
mod check;
mod classic_members;
mod describe;
mod downgrade;
mod draft;
mod heartbeat;
mod hints;
mod leave;
mod reconcile;
mod serve;
mod timers;
mod topics;
mod upgrade;

pub(super) use check::{Committer, check_known_epoch};
pub(super) use describe::rejected_description;
pub(super) use draft::{DecisionInputs, Draft, Rejection};
pub(super) use serve::{consumer_group, rejected_heartbeat};
pub use timers::Wait;
pub(super) use timers::{MemberOf, MemberTimers};
pub(super) use topics::hash as hash_topics;
