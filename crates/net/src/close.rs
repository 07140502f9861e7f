use std::borrow::Cow;

/// An error that makes the server close the connection instead of responding. As in Kafka, this happens for a malformed
/// request and for a failed Produce request with acks=0, among others.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{reason}")]
pub struct CloseReason {
    /// The reason, for the log.
    pub reason: Cow<'static, str>,
    /// Whether the log has already stated the cause, so that each connection is logged only at level debug.
    pub(crate) is_logged: bool,
}

impl CloseReason {
    pub fn because(reason: impl Into<Cow<'static, str>>) -> CloseReason {
        CloseReason { reason: reason.into(), is_logged: false }
    }

    /// For a state of the node that closes every connection, and that the node logs itself.
    pub fn already_logged(reason: &'static str) -> CloseReason {
        CloseReason { reason: reason.into(), is_logged: true }
    }
}
