use std::fmt::Debug;

/// Kafka's log levels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogLevel {
    Fatal,
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}

impl LogLevel {
    /// The names of all levels, in the order in which Kafka's error messages list them.
    pub const NAMES: &str = "DEBUG, ERROR, FATAL, INFO, TRACE, WARN";

    pub fn parse(name: &str) -> Option<LogLevel> {
        Some(match name.to_ascii_uppercase().as_str() {
            "FATAL" => LogLevel::Fatal,
            "ERROR" => LogLevel::Error,
            "WARN" => LogLevel::Warn,
            "INFO" => LogLevel::Info,
            "DEBUG" => LogLevel::Debug,
            "TRACE" => LogLevel::Trace,
            _ => return None,
        })
    }

    pub fn name(self) -> &'static str {
        match self {
            LogLevel::Fatal => "FATAL",
            LogLevel::Error => "ERROR",
            LogLevel::Warn => "WARN",
            LogLevel::Info => "INFO",
            LogLevel::Debug => "DEBUG",
            LogLevel::Trace => "TRACE",
        }
    }

    /// The level's name in a `tracing` filter. `tracing` has no fatal level.
    pub fn directive(self) -> &'static str {
        match self {
            LogLevel::Fatal | LogLevel::Error => "error",
            LogLevel::Warn => "warn",
            LogLevel::Info => "info",
            LogLevel::Debug => "debug",
            LogLevel::Trace => "trace",
        }
    }
}

/// The loggers of the process, whose levels clients can read and change (KIP-412).
pub trait Loggers: Debug + Send + Sync {
    /// Returns all loggers with their effective levels.
    fn levels(&self) -> Vec<(&'static str, LogLevel)>;

    /// Sets log levels. `None` resets a logger to its inherited level.
    ///
    /// # Errors
    /// A logger does not exist. Nothing was changed.
    fn alter(&self, changes: &[(&str, Option<LogLevel>)]) -> Result<(), NoSuchLogger>;
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Logger {0} does not exist!")]
pub struct NoSuchLogger(pub String);

/// An empty set of loggers, for a process that configures its logging in another way.
#[derive(Debug)]
pub struct NoLoggers;

impl Loggers for NoLoggers {
    fn levels(&self) -> Vec<(&'static str, LogLevel)> {
        Vec::new()
    }

    fn alter(&self, changes: &[(&str, Option<LogLevel>)]) -> Result<(), NoSuchLogger> {
        changes.first().map_or(Ok(()), |(name, _)| Err(NoSuchLogger((*name).to_owned())))
    }
}
