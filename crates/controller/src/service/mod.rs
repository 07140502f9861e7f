//! The controllers' gRPC interface, and the task that drives the actor.
//!
//! Connections of other nodes are handled on Raft's thread, so that a vote never waits for a
//! decision. The actor has its own thread. A handler converts the request, passes it on, waits, and
//! converts the response. Connections that speak Kafka's protocol are handed over to threads of the
//! crate `net`.

mod audit_log;
mod controller_service;
mod convert;
mod deletion;
mod driver;
mod forwarded_caller;
#[cfg(feature = "fuzzing")]
pub(crate) mod hostile;
mod known;
mod load_figures;
#[cfg(test)]
mod rejections;
mod released;
mod reply;
mod running_notice;
mod session;
mod survey;
mod voters;
mod watch;

pub(crate) use controller_service::ControllerService;
pub(crate) use driver::{Driver, Input, Workers};
pub(crate) use known::track_member_addresses;
pub(crate) use load_figures::LoadSurvey;
pub(crate) use running_notice::RunningNotice;
pub(crate) use survey::survey_while_leading;
