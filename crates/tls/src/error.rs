/// A cause and its remedy, for people to read. It holds no secret and no control character.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(String);

impl TlsError {
    pub(crate) fn new(text: impl AsRef<str>) -> TlsError {
        // Names in a peer's certificate end up in the log.
        TlsError(text.as_ref().replace(char::is_control, "?"))
    }

    /// Puts the setting or file that the error is about in front.
    pub(crate) fn about(self, what: impl std::fmt::Display) -> TlsError {
        TlsError::new(format!("{what}: {self}"))
    }
}
