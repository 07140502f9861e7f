//! Decisions about brokers, such as registration and fencing, and the partition changes that they cause.

pub(super) mod demotion;
pub(super) mod directories;
pub(super) mod fencing;
pub(super) mod generations;
pub(super) mod producer_ids;
pub(super) mod registration;
pub(super) mod registration_request;
