//! The variables with which Kafka's container images set log levels.

use raftsman_broker::config::{LogLevel, Loggers};

pub(super) const ROOT_LEVEL: &str = "KAFKA_LOG4J_ROOT_LOGLEVEL";
pub(super) const LOGGERS: &str = "KAFKA_LOG4J_LOGGERS";

/// The filter for one of log4j's levels. Appenders may follow it, as in `WARN, stdout`.
pub(super) fn filter(level: &str) -> Option<&'static str> {
    match unquoted(level).split(',').next()?.trim().to_ascii_uppercase().as_str() {
        "OFF" => Some("off"),
        "ALL" => Some("trace"),
        "WARNING" => Some("warn"),
        other => LogLevel::parse(other).map(LogLevel::directive),
    }
}

/// Sets the levels of a list like `kafka.log.LogCleaner=DEBUG,kafka=WARN`. Returns the entries
/// whose logger or level does not exist here.
pub(super) fn set_levels<'a>(list: &'a str, loggers: &dyn Loggers) -> Vec<&'a str> {
    let set = |entry: &str| {
        let (name, level) = entry.split_once('=')?;
        // Individual loggers cannot be turned off, so use ERROR, which is rare.
        let level = LogLevel::parse(&filter(level)?.replace("off", "error").to_ascii_uppercase())?;
        loggers.alter(&[(name.trim(), Some(level))]).ok()
    };
    unquoted(list).split(',').map(str::trim).filter(|entry| !entry.is_empty() && set(entry).is_none()).collect()
}

/// Removes the quotes that Compose files pass on and a shell would strip.
fn unquoted(text: &str) -> &str {
    text.trim().trim_matches(['"', '\''])
}

#[cfg(test)]
mod tests {
    use super::super::loggers::ProcessLoggers;
    use super::*;

    #[test]
    fn levels_of_log4j_are_understood_or_named() {
        let filters = ["WARN, stdout", "'fatal'", "OFF", "loud"].map(filter);
        assert_eq!(filters, [Some("warn"), Some("error"), Some("off"), None]);
        let loggers = ProcessLoggers::new("info", Box::new(|_| Ok(())));
        let ignored = set_levels("\"kafka=warn, state.change.logger=INFO,root=loud,\"", &loggers);
        assert_eq!(ignored, ["state.change.logger=INFO", "root=loud"]);
        assert!(loggers.levels().contains(&("kafka.log.LogCleaner", LogLevel::Warn)));
    }
}
