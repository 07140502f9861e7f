use raftsman_types::ErrorCode;

/// Why a request to the active controller failed. `Definite` and `Unknown` must be kept apart: after `Unknown`, a
/// client must not be told that nothing happened.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ControllerError {
    /// The change was not made and will not be, because no active controller accepted the request.
    #[error("the request reached no active controller: {0}; is a majority of the controllers up?")]
    Definite(String),
    /// The change may or may not have been made.
    #[error("the active controller did not respond ({0}): the change may or may not have been made")]
    Unknown(String),
    /// The controller responded with an error for the whole request.
    #[error("the controller rejected the request: {0}")]
    Rejected(ErrorCode),
}

impl ControllerError {
    /// The error code for Kafka clients.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            ControllerError::Definite(_) | ControllerError::Unknown(_) => ErrorCode::RequestTimedOut,
            ControllerError::Rejected(code) => *code,
        }
    }
}
