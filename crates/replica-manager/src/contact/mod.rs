pub(crate) mod catch_up;
pub(crate) mod deletion_guard;
pub(crate) mod heartbeats;
pub(crate) mod job_guard;
pub(crate) mod link;
