//! Streams groups (KIP-1071): the instances of a Kafka Streams application share its *tasks*.
//!
//! An application sends its topology: a list of subtopologies, each with its input and changelog topics. Each
//! subtopology has as many tasks as its largest input topic has partitions. The coordinator requests the creation of
//! missing internal topics, and computes a target assignment as soon as all topics exist. Members reconcile as in
//! consumer groups: a task is revoked before another member gets it. Besides its active tasks, a member may replicate
//! the state of other members' tasks (standby tasks), and restore the state of tasks that will move to it (warm-up
//! tasks).
//!
//! Everything but [`SoftState`] is durable. Reading order: `state::streams`, `topology`, `assignor`, `heartbeat`,
//! `reconcile`, `serve`.

mod assignor;
mod check;
mod describe;
mod draft;
mod endpoints;
mod heartbeat;
mod outdated;
mod progress;
mod reconcile;
mod serve;
mod soft;
mod survey;
mod topology;

pub(super) use describe::rejected_description;
pub(super) use draft::Draft;
pub(super) use outdated::decide_outdated_tasks;
pub(super) use serve::{rejected_heartbeat, streams_group};
pub(super) use soft::SoftState;
pub use soft::TopicsToCreate;
