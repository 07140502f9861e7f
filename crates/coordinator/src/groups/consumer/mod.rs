//! Groups of the new protocol (KIP-848). Unlike classic groups they are stored as a whole: members,
//! the target assignment that the coordinator makes, and each member's current assignment. Only the
//! members' deadlines are in memory.
//!
//! Each change of members, subscriptions or topics starts an *epoch* with a target assignment.
//! Heartbeats then move each member towards its target, one step at a time and without waiting for
//! others: it first revokes partitions, then gets those that no other member owns any more.
//!
//! Decisions are made on a [`Draft`], which is the group with the records decided so far. Reading
//! order: [`ConsumerGroup`], `heartbeat`, `reconcile`, `draft`, `serve`; `classic_members`,
//! `upgrade` and `downgrade` are for groups that change their protocol.

mod assignor;
mod change;
mod check;
mod classic_members;
mod config;
mod describe;
mod downgrade;
mod draft;
mod heartbeat;
mod hints;
mod leave;
mod reconcile;
mod serve;
mod state;
mod timers;
mod topics;
mod totals;
mod upgrade;

pub use super::consumer_protocol::Partitions;
pub use assignor::Assignor;
pub use change::{Change, ChangeKey};
pub(super) use check::{Committer, JOINS, LEAVES_FOR_NOW, check_known_epoch};
pub use config::{Bounded, ConsumerGroupConfig};
pub(super) use describe::refused_description;
pub(super) use draft::{DecisionInputs, Draft, Refusal};
pub(super) use serve::{consumer_group, refused_heartbeat};
pub use state::{ConsumerGroup, Current, Held, Member, MemberState};
pub use timers::Wait;
pub(super) use timers::{MemberOf, MemberTimers};
pub use topics::Subscriber;
pub(super) use topics::hash as hash_topics;
