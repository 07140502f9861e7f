//! The controllers' gRPC interface, and the task that drives the actor.
//!
//! Connections from other nodes are handled on Raft's thread. The actor has its own thread, so that a vote never waits
//! for a decision. A gRPC handler converts its request, passes it to the driver, waits, and converts the response.
//! Connections that use the Kafka protocol are handed over to the threads of the crate `net`.

mod audit_log;
mod clock_leaps;
mod controller_service;
mod convert;
mod deletion;
mod driver;
mod forwarded_caller;
pub(crate) mod hostile;
mod known;
mod load_figures;
mod maintenance;
#[cfg(test)]
mod rejections;
mod reply;
mod running_notice;
mod session;
mod survey;
mod voters;
mod watch;

pub(crate) use controller_service::ControllerService;
pub(crate) use driver::{Driver, Input, Workers};
pub(crate) use known::track_member_addresses;
pub(crate) use load_figures::{BalancerStatus, LoadSurvey};
pub(crate) use running_notice::RunningNotice;
pub(crate) use survey::survey_while_leading;
