//! Replication of one partition: what a leader and a follower may do, and when a record is
//! committed.
//!
//! The crate consists of pure state machines: a *driver* (in `raftsman-replica-manager`) feeds them events and performs the
//! effects that they return. Followers do not send Fetch requests. A follower opens a *stream* to the leader's broker
//! and *subscribes* to each partition, and the leader then pushes the records. [`Leader`] decides the high watermark,
//! the ISR changes to propose, and what each follower may be sent. [`Follower`] decides where to truncate its log and
//! what to append. The rules are those of KIP-966 (strict min ISR, maximal ISR while a change is in progress), KIP-101,
//! KIP-279 and KIP-320 (truncation by leader epoch, never to the high watermark) and KIP-903 (broker epochs). One rule
//! is our own: with [`Durability::Flushed`] a replica acknowledges a record only after fsync.
//!
//! Reading order: [`epochs`] (do two logs agree?), [`isr`] (which replicas are in sync),
//! [`high_watermark`], then [`leader`] and [`follower`]. [`CatchUpQuota`] and [`Allowances`]
//! throttle replicas that catch up (KIP-73), and [`CatchUpWindow`] keeps them from delaying others.
//! [`CreditWindow`] sizes a stream's flow control.
//!
//! # Rules for changes
//!
//! - If all of a follower's records are below the leader's log start offset, the logs cannot be compared.
//!   `epochs::compare` must then return `OutOfRange`, never `Agree`. (Kafka keeps such records.)
//! - Followers accept offset gaps under any `cleanup.policy`, because a log that was once compacted keeps its gaps. A
//!   gap cannot hide lost records, because each data message carries its `previous_offset`.
//! - After compaction by Kafka or a release before 0.4.0, two replicas may have different start offsets for the same
//!   leader epoch. The follower therefore skips its `previous_epoch` check for the first records of a subscription, for
//!   which the leader has already compared the logs.
//! - The ISR in the metadata may lag behind the leader's. The leader's view takes precedence, for
//!   example in deciding which replicas are throttled.

#![allow(missing_docs, reason = "an item whose name says it all has no comment")]

mod allowances;
mod catch_up_pause;
pub mod catch_up_quota;
mod catch_up_size;
mod catch_up_window;
pub mod contact;
mod credit_window;
pub mod epochs;
pub mod follower;
pub mod high_watermark;
pub mod isr;
pub mod leader;
mod peer_link;
mod position;

pub use allowances::Allowances;
pub use catch_up_pause::CatchUpPause;
pub use catch_up_quota::CatchUpQuota;
pub use catch_up_window::CatchUpWindow;
pub use contact::ControllerContact;
pub use credit_window::CreditWindow;
pub use follower::{Follower, FollowerEffect, FollowerEvent};
pub use leader::{
    FollowerConfirmation, FollowerTrouble, ISR_REQUEST_LIFETIME, IsrProposal, IsrResponse, Leader, LeaderEffect,
    LeaderEvent, LeaderSettings, LeadershipView, NotEnoughReplicas, ReplicaView, SubscribeRequest, SubscriptionKey,
};
pub use peer_link::{PeerLink, Reachability};
pub use position::{Durability, LogPosition};
