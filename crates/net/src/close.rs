use std::borrow::Cow;

/// Closes the connection instead of sending a response, in the cases in which Kafka does so too:
/// for example after a failed produce request with acks=0, or a malformed request.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{reason}")]
pub struct CloseReason {
    /// The reason, for the log.
    pub reason: Cow<'static, str>,
}

impl CloseReason {
    pub fn because(reason: impl Into<Cow<'static, str>>) -> CloseReason {
        CloseReason { reason: reason.into() }
    }
}
