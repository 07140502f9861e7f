pub(crate) mod heartbeats;
pub(crate) mod link;
