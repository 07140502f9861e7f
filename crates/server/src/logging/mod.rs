//! Writes log events to stderr, one line each.

mod format;
mod log4j;
mod loggers;
mod rejections;

use std::io::{IsTerminal, Write};
use std::sync::{Arc, OnceLock};

use raftsman_broker::config::{Loggers, NoLoggers};
use tracing::Level;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

pub use self::format::LogFormat;
use self::format::{Content, Formatter};
use self::loggers::ProcessLoggers;
pub(crate) use self::rejections::authorizer;

/// The loggers, once logging has started.
static LOGGERS: OnceLock<Arc<ProcessLoggers>> = OnceLock::new();

static FORMATTER: OnceLock<Formatter> = OnceLock::new();

/// Selects the format if the command line does not.
const FORMAT_VARIABLE: &str = "RAFTSMAN_LOG_FORMAT";

/// Libraries that log too much at the requested level. [`directives`] restricts `openraft` further, because it logs
/// every failed attempt to reach a peer, whereas our own code logs an unreachable peer once.
const VERBOSE: [&str; 5] = ["sled", "h2", "hyper", "tower", "tonic"];

/// Starts a node's logging. `level` and `format` come from the command line. If neither `level` nor `RUST_LOG` is
/// set, the log4j variables of Kafka's container images apply.
pub fn start_for_node(level: Option<&str>, format: Option<LogFormat>) {
    let of_variable = variable(FORMAT_VARIABLE).map(|text| text.parse());
    let format = format.or(of_variable.and_then(Result::ok)).unwrap_or_default();
    FORMATTER.get_or_init(|| Formatter { format, is_terminal: std::io::stderr().is_terminal() });
    if let Some(Err(why)) = of_variable {
        always(Level::WARN, &format!("{FORMAT_VARIABLE} is ignored: {why}"));
    }
    if level.is_some() || variable("RUST_LOG").is_some() {
        return start(level, "info");
    }
    let root = variable(log4j::ROOT_LEVEL).map(|level| log4j::filter(&level));
    if root == Some(None) {
        always(Level::WARN, &format!("{} is ignored: expected ERROR, WARN, INFO or DEBUG", log4j::ROOT_LEVEL));
    }
    start(None, root.flatten().unwrap_or("info"));
    let list = variable(log4j::LOGGERS).unwrap_or_default();
    let ignored = log4j::set_levels(&list, &*loggers()).join(", ");
    if !ignored.is_empty() {
        let hint = "kafka-configs --describe --broker-logger ID lists the loggers that exist here";
        always(Level::WARN, &format!("{}: {ignored} is ignored; {hint}", log4j::LOGGERS));
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Writes a line regardless of the filter, even before logging has started.
pub fn always(level: Level, message: &str) {
    write(&format_line(level, message));
}

/// Formats a message as a line of the log, with its line break.
pub fn format_line(level: Level, message: &str) -> String {
    FORMATTER.get().copied().unwrap_or_default().line(level, module_path!(), Content::of(message))
}

/// Writes why the node exits, in one line. In text format the line has no timestamp, like the errors of all commands.
pub fn last_words(message: &str) {
    let message = message.replace('\n', " ");
    match FORMATTER.get() {
        Some(Formatter { format: LogFormat::Json, .. }) => always(Level::ERROR, &message),
        _ => write(&(format::escape(&message) + "\n")),
    }
}

fn write(line: &str) {
    // There is nowhere to report that the log cannot be written.
    let _written = std::io::stderr().write_all(line.as_bytes());
}

/// Starts logging. The filter is `level` (from the command line), else `RUST_LOG`, else `default`.
/// A second call has no effect.
pub fn start(level: Option<&str>, default: &str) {
    let formatter =
        FORMATTER.get_or_init(|| Formatter { is_terminal: std::io::stderr().is_terminal(), ..Formatter::default() });
    let from_environment = variable("RUST_LOG");
    let wanted = level.or(from_environment.as_deref()).filter(|text| !text.is_empty()).unwrap_or(default);
    let wanted = &parse_level(wanted).unwrap_or_else(|error| {
        always(Level::WARN, &format!("log level {wanted:?} is not understood ({error}): using {default}"));
        default.to_owned()
    });
    let filter = without_ping_responses(EnvFilter::new(directives(wanted)));
    let subscriber = tracing_subscriber::fmt()
        // The subscriber would report internal errors with `eprintln!`, which panics if the log's disk is full or
        // its reader is gone.
        .log_internal_errors(false)
        .event_format(*formatter)
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_filter_reloading();
    let handle = subscriber.reload_handle();
    let reload =
        move |filter: EnvFilter| handle.reload(without_ping_responses(filter)).map_err(|error| error.to_string());
    // This fails if a subscriber was set before, as in tests that start several nodes.
    if subscriber.try_init().is_ok() {
        let _ = LOGGERS.set(Arc::new(ProcessLoggers::new(wanted, Box::new(reload))));
    }
}

/// Silences `h2`'s warning about each ping response, which occurs because `raftsman_net` writes the pings itself.
fn without_ping_responses(filter: EnvFilter) -> EnvFilter {
    filter.add_directive("h2::proto::ping_pong=off".parse().expect("the directive is valid"))
}

/// Validates a level or a filter in `RUST_LOG` syntax, and translates log4j's level names.
///
/// # Errors
/// The syntax is invalid, or a word is neither a level nor a module. A filter would take a misspelled
/// level for a module name, and log nothing.
fn parse_level(text: &str) -> Result<String, String> {
    let is_module = |word: &str| word.starts_with("raftsman") || word == "openraft" || VERBOSE.contains(&word);
    let words = text.split(',').map(str::trim).filter(|word| !word.is_empty());
    let words: Vec<&str> = words.map(|word| log4j::filter(word).unwrap_or(word)).collect();
    // Beside a valid default level, any other word names a module.
    let has_level = words.iter().any(|word| word.parse::<LevelFilter>().is_ok());
    let is_valid = |word: &str| has_level || word.contains(['=', ':', '[', ']']) || is_module(word);
    if let Some(word) = words.iter().find(|word| !is_valid(word)) {
        return Err(format!("{word} is not a log level: expected error, warn, info, debug, trace or MODULE=LEVEL"));
    }
    let filter = words.join(",");
    EnvFilter::try_new(&filter).map_err(|error| error.to_string())?;
    Ok(filter)
}

/// The loggers whose levels clients may change.
pub(crate) fn loggers() -> Arc<dyn Loggers> {
    match LOGGERS.get() {
        Some(loggers) => Arc::clone(loggers) as Arc<dyn Loggers>,
        None => Arc::new(NoLoggers),
    }
}

/// Builds the filter for the requested level, with lower levels for verbose libraries. `trace` and filters with
/// targets are used unchanged.
fn directives(wanted: &str) -> String {
    let (openraft, others) = match wanted.to_ascii_lowercase().as_str() {
        "off" | "error" | "warn" | "info" => ("off", "warn"),
        "debug" => ("warn", "info"),
        _ => return wanted.to_owned(),
    };
    // Libraries must not log more than was asked for.
    let others =
        if wanted.eq_ignore_ascii_case("error") || wanted.eq_ignore_ascii_case("off") { wanted } else { others };
    VERBOSE.iter().fold(format!("{wanted},openraft={openraft}"), |all, library| format!("{all},{library}={others}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelled_level_is_not_taken_for_a_module() {
        for wrong in ["inof", "verbose", "inof,raftsman_log=debug", "raftsman=inof"] {
            assert!(parse_level(wrong).is_err(), "{wrong}");
        }
        assert_eq!(parse_level("rustls,info").unwrap(), "rustls,info");
        assert_eq!(parse_level("WARNING, raftsman_log,h2=info").unwrap(), "warn,raftsman_log,h2=info");
    }

    #[test]
    fn libraries_are_quietened_unless_the_filter_is_trace_or_names_targets() {
        assert!(directives("info").starts_with("info,openraft=off,sled=warn"));
        assert!(directives("DEBUG").contains("openraft=warn,sled=info"));
        assert!(directives("error").contains("sled=error"));
        for verbatim in ["trace", "info,openraft=info", "raftsman_broker=debug"] {
            assert_eq!(directives(verbatim), verbatim);
        }
        for wanted in ["off", "error", "warn", "info", "debug"] {
            assert!(EnvFilter::try_new(directives(wanted)).is_ok());
        }
    }
}
