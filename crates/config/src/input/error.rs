use raftsman_settings::syntax::properties::PropertiesError;

use super::source::Source;

fn without_file(error: &std::io::Error) -> &'static str {
    match error.kind() {
        std::io::ErrorKind::NotFound => "; `raftsman server` alone starts a node that needs no file",
        _ => "",
    }
}

/// Why a node cannot start with its configuration. Each message is one line that says what to
/// change.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read {path}: {error}{}", without_file(.error))]
    Unreadable { path: String, error: std::io::Error },
    /// The file is not in Java's properties syntax.
    #[error("{path}: {error}")]
    Syntax { path: String, error: PropertiesError },
    /// An `--override` without `=`.
    #[error("--override {0:?}: expected key=value")]
    Override(String),
    #[error("{key}={value} ({from}) is not allowed: expected {allowed}")]
    BadValue {
        key: String,
        /// The configured value, or `[hidden]` if it is a secret.
        value: String,
        from: Source,
        /// A description of the allowed values.
        allowed: String,
    },
    #[error("{key} ({from}): {why}")]
    Placeholder { key: String, from: Source, why: String },
    #[error(
        "this version cannot give the protection that is configured: {0}. Keep this cluster on Kafka, or protect it in \
         another way and remove what is named here"
    )]
    MissingProtection(String),
    #[error(
        "an unknown key looks like a security setting, which would be ignored: {0}. Remove the key, or correct it. \
         Before a takeover, remove it, because Kafka has ignored it and a correction changes who can connect"
    )]
    Misspelled(String),
    /// A key that is required because of other settings.
    #[error("{key} is not set: {why}")]
    Missing {
        key: &'static str,
        /// Why the key is required and what to set.
        why: String,
    },
    #[error("{0}")]
    Contradiction(String),
}
