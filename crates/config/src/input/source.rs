use std::fmt;

/// Where a setting was read, for messages. Later variants override earlier ones.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    Default,
    File {
        path: String,
        /// 1-based.
        line: usize,
    },
    /// The name of the environment variable.
    Environment(String),
    /// `--override` on the command line.
    Override,
    /// Altered while the node runs, for example with `kafka-configs`.
    Altered,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Default => f.write_str("the default"),
            Source::File { path, line } => write!(f, "{path}:{line}"),
            Source::Environment(name) => write!(f, "environment variable {name}"),
            Source::Override => f.write_str("--override"),
            Source::Altered => f.write_str("dynamic broker configuration"),
        }
    }
}

/// Something in the configuration that may be a mistake, but does not keep the node from starting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Warning {
    UnknownKey {
        key: String,
        from: Source,
        /// A known key with a similar name, suggested in case of a typo.
        similar: Option<&'static str>,
    },
    /// A Kafka setting that this version does not implement, with a non-default value.
    NoEffect { key: String, from: Source },
    /// A setting that can only be set dynamically, not in a file.
    OnlyRunning { key: String, from: Source },
    /// Something that was assumed or ignored, as a complete message.
    Assumed(String),
}

impl Warning {
    /// The key that the warning is about, if it is a single one.
    pub fn key(&self) -> Option<&str> {
        match self {
            Warning::UnknownKey { key, .. } | Warning::NoEffect { key, .. } | Warning::OnlyRunning { key, .. } => {
                Some(key)
            }
            Warning::Assumed(_) => None,
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Warning::UnknownKey { key, from, similar: Some(similar) } => {
                write!(f, "unknown key {key} ({from}) is ignored; did you mean {similar}?")
            }
            Warning::UnknownKey { key, from, similar: None } => write!(f, "unknown key {key} ({from}) is ignored"),
            Warning::NoEffect { key, from } => write!(f, "{key} ({from}) has no effect yet in this version"),
            Warning::OnlyRunning { key, from } => {
                write!(f, "{key} ({from}) is ignored: it can only be set dynamically, with kafka-configs")
            }
            Warning::Assumed(what) => f.write_str(what),
        }
    }
}
