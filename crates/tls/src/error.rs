/// A cause and its remedy, for people to read. It holds no secret and no control character.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(String);

impl TlsError {
    pub(crate) fn new(text: impl AsRef<str>) -> TlsError {
        // Replace control characters, because the text may include names from a peer's certificate, and is logged.
        TlsError(text.as_ref().replace(char::is_control, "?"))
    }

    /// Prefixes the message with the setting or file that the error is about.
    pub(crate) fn about(self, what: impl std::fmt::Display) -> TlsError {
        TlsError::new(format!("{what}: {self}"))
    }
}
