//! Keeps nodes that are meant to be one cluster from each forming their own without notice. That
//! happens where the configuration names no controllers, as in the time of ZooKeeper.

use std::path::PathBuf;

use super::error::ConfigError;
use super::settings::Settings;
use super::source::Warning;

const REMEDY: &str = "for one of several nodes give each its own node.id and all the same \
                      controller.quorum.voters=1@HOST1:9093,2@HOST2:9093,3@HOST3:9093";

/// Beside `zookeeper.connect`, a value above 1 in one of these shows that there are other brokers.
const OF_SEVERAL: [&str; 6] = [
    "default.replication.factor",
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "min.insync.replicas",
    "broker.id",
    "node.id",
];

/// Returns a warning if ZooKeeper is named, or if the node is `alone` and may be one of several.
///
/// # Errors
/// The node is one of several brokers of a ZooKeeper, and has not formed its own cluster before.
pub(super) fn check(settings: &Settings, alone: bool, log_dirs: &[PathBuf]) -> Result<Option<Warning>, ConfigError> {
    let zookeeper = settings.source("zookeeper.connect").filter(|_| settings.is_given("zookeeper.connect"));
    let is_numbered = settings.is_given("node.id") || settings.is_given("broker.id");
    let names_controllers =
        settings.is_given("controller.quorum.voters") || settings.is_given("controller.quorum.bootstrap.servers");
    let ignored = zookeeper.map(|from| format!("zookeeper.connect ({from}) is ignored: there is no ZooKeeper"));
    if !alone || names_controllers || (zookeeper.is_none() && !is_numbered) {
        return Ok(ignored.map(Warning::Assumed));
    }
    let above_one = |key| settings.number::<i64>(key).ok().filter(|number| settings.is_given(key) && *number > 1);
    if let Some(from) = zookeeper
        && let Some((key, number)) = OF_SEVERAL.into_iter().find_map(|key| Some((key, above_one(key)?)))
        && !log_dirs.iter().any(|directory| directory.join("meta.properties").exists())
    {
        return Err(ConfigError::Contradiction(format!(
            "zookeeper.connect ({from}) and {key}={number} look like one of several brokers, but there is no ZooKeeper, \
             so each would be a cluster of its own: {REMEDY}; for a single node remove zookeeper.connect"
        )));
    }
    let ignored = ignored.map(|ignored| ignored + ", and ").unwrap_or_default();
    Ok(Some(Warning::Assumed(format!("{ignored}this node is a cluster of its own; {REMEDY}"))))
}
