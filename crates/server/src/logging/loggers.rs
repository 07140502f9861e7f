use std::collections::BTreeMap;

use raftsman_broker::config::{LogLevel, Loggers, NoSuchLogger};
use raftsman_env::sync::Mutex;
use tracing_subscriber::EnvFilter;

use super::directives;

/// The name of the logger that all others inherit from.
const ROOT: &str = "root";

/// Kafka's logger names that have a counterpart here, each with its Rust modules.
const LOGGERS: &[(&str, &[&str])] = &[
    (ROOT, &[]),
    ("kafka", &["raftsman"]),
    ("kafka.authorizer.logger", &["raftsman_audit"]),
    ("kafka.cluster.Partition", &["raftsman_replica_manager::partition"]),
    ("kafka.cluster.Replica", &["raftsman_replication"]),
    ("kafka.log.LogCleaner", &["raftsman_replica_manager::background::cleaner", "raftsman_log::compaction"]),
    (
        "kafka.log.LogManager",
        &[
            "raftsman_log",
            "raftsman_replica_manager::disk",
            "raftsman_replica_manager::integrity::quarantine",
            "raftsman_replica_manager::startup",
        ],
    ),
    ("kafka.network.SocketServer", &["raftsman_net"]),
    ("kafka.server.BrokerLifecycleManager", &["raftsman_broker::cluster"]),
    ("kafka.server.ControllerServer", &["raftsman_controller"]),
    ("kafka.server.KafkaApis", &["raftsman_broker::api"]),
    ("kafka.server.ReplicaManager", &["raftsman_replica_manager"]),
    ("org.apache.kafka.coordinator.group", &["raftsman_coordinator::groups", "raftsman_broker::coordinator"]),
    ("org.apache.kafka.coordinator.transaction", &["raftsman_coordinator::transactions"]),
];

type Reload = Box<dyn Fn(EnvFilter) -> Result<(), String> + Send + Sync>;

/// The log levels of this process. Clients can read and change them (KIP-412). A restart restores the startup levels.
pub(super) struct ProcessLoggers {
    /// The filter that the node was started with.
    started: String,
    altered: Mutex<BTreeMap<&'static str, LogLevel>>,
    reload: Reload,
}

impl ProcessLoggers {
    pub(super) fn new(started: &str, reload: Reload) -> ProcessLoggers {
        ProcessLoggers { started: started.to_owned(), altered: Mutex::default(), reload }
    }

    /// The default level at startup. It is ERROR if the filter names only individual modules.
    fn startup_level(&self) -> LogLevel {
        let general = self.started.split(',').filter(|directive| !directive.contains('='));
        general.filter_map(|level| LogLevel::parse(level.trim())).next_back().unwrap_or(LogLevel::Error)
    }
}

impl Loggers for ProcessLoggers {
    fn levels(&self) -> Vec<(&'static str, LogLevel)> {
        let altered = self.altered.lock();
        LOGGERS.iter().map(|(name, _)| (*name, level_of(name, &altered).unwrap_or(self.startup_level()))).collect()
    }

    fn alter(&self, changes: &[(&str, Option<LogLevel>)]) -> Result<(), NoSuchLogger> {
        let mut altered = self.altered.lock();
        let mut after = altered.clone();
        for (name, level) in changes {
            let known = LOGGERS.iter().find(|(known, _)| known == name);
            let (known, _) = known.ok_or_else(|| NoSuchLogger((*name).to_owned()))?;
            match level {
                Some(level) => after.insert(known, *level),
                None => after.remove(known),
            };
        }
        match EnvFilter::try_new(filter(&self.started, &after)).map_err(|error| error.to_string()) {
            Ok(filter) => {
                if let Err(error) = (self.reload)(filter) {
                    tracing::error!("log levels cannot be changed: {error}");
                }
            }
            Err(error) => tracing::error!("log levels cannot be changed: {error}"),
        }
        *altered = after;
        Ok(())
    }
}

impl std::fmt::Debug for ProcessLoggers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProcessLoggers").field("started", &self.started).finish_non_exhaustive()
    }
}

/// The altered level of the logger or, failing that, of its nearest altered ancestor.
fn level_of(name: &str, altered: &BTreeMap<&'static str, LogLevel>) -> Option<LogLevel> {
    let mut at = Some(name);
    while let Some(name) = at {
        if let Some(level) = altered.get(name) {
            return Some(*level);
        }
        at = name.rsplit_once('.').map(|(parent, _)| parent);
    }
    altered.get(ROOT).copied()
}

/// Builds the filter with the altered levels. Of two matching directives, the longer path takes precedence.
fn filter(started: &str, altered: &BTreeMap<&'static str, LogLevel>) -> String {
    let base = altered.get(ROOT).map_or_else(|| directives(started), |level| directives(level.directive()));
    let named = LOGGERS.iter().filter_map(|(name, modules)| Some((altered.get(name)?, modules)));
    named
        .flat_map(|(level, modules)| modules.iter().map(|module| format!(",{module}={}", level.directive())))
        .fold(base, |filter, directive| filter + &directive)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn levels_are_inherited_and_reach_the_filter() {
        let filters = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&filters);
        let reload = move |filter: EnvFilter| {
            seen.lock().push(filter.to_string());
            Ok(())
        };
        let loggers = ProcessLoggers::new("info", Box::new(reload));
        let level = |name: &str| loggers.levels().into_iter().find(|(known, _)| *known == name).expect("known").1;
        assert_eq!((level("root"), level("kafka.server.KafkaApis")), (LogLevel::Info, LogLevel::Info));
        loggers.alter(&[("kafka", Some(LogLevel::Warn)), ("kafka.server.KafkaApis", Some(LogLevel::Trace))]).unwrap();
        assert_eq!((level("kafka.log.LogCleaner"), level("root")), (LogLevel::Warn, LogLevel::Info));
        let filter = filters.lock().pop().expect("a filter");
        assert!(filter.contains("raftsman_broker::api=trace") && filter.contains("raftsman=warn"), "{filter}");
        loggers.alter(&[("kafka", None), ("root", Some(LogLevel::Error))]).unwrap();
        assert_eq!(
            (level("kafka.log.LogCleaner"), level("kafka.server.KafkaApis")),
            (LogLevel::Error, LogLevel::Trace)
        );
        assert_eq!(loggers.alter(&[("root", None), ("nosuch", None)]), Err(NoSuchLogger("nosuch".to_owned())));
        assert_eq!(level("root"), LogLevel::Error, "nothing is changed by a request with a mistake");
    }

    #[test]
    fn a_filter_without_a_general_level_logs_errors() {
        let of = |started| ProcessLoggers::new(started, Box::new(|_| Ok(()))).startup_level();
        assert_eq!([of("raftsman_broker=debug"), of("raftsman_log=info,warn")], [LogLevel::Error, LogLevel::Warn]);
    }
}
