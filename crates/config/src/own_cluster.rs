//! Handles configurations that name no controllers, such as those written for ZooKeeper. Detects nodes that are
//! meant to be one cluster but would each form their own.

use std::path::PathBuf;

use raftsman_settings::{Setting, Value, node};

use super::input::{ConfigError, Settings, Warning};

const REMEDY: &str = "for one of several nodes, give all nodes before their first start the same \
                      controller.quorum.voters=1@HOST1:9099,2@HOST2:9099 (KAFKA_CFG_CONTROLLER_QUORUM_VOTERS), which \
                      lists each node's node.id or broker.id, its host name and an unused port";

/// Returns a warning if `zookeeper.connect` is set, or if the node is `alone` but may be meant as one of several.
///
/// # Errors
/// The node appears to be one of several ZooKeeper-based brokers, and has not formed its own cluster before.
pub(super) fn check(settings: &Settings, alone: bool, log_dirs: &[PathBuf]) -> Result<Option<Warning>, ConfigError> {
    let zookeeper = settings.keys().find(|(key, _)| *key == "zookeeper.connect").map(|(_, from)| from);
    let is_numbered = settings.is_given(node::NODE_ID) || settings.is_given(node::BROKER_ID);
    let names_controllers = settings.is_given(node::CONTROLLER_QUORUM_VOTERS)
        || settings.is_given(node::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS);
    let ignored = zookeeper.map(|from| format!("zookeeper.connect ({from}) is ignored: there is no ZooKeeper"));
    if !alone || names_controllers || (zookeeper.is_none() && !is_numbered) {
        return Ok(ignored.map(Warning::Assumed));
    }
    if let Some(from) = zookeeper
        && let Some((key, number)) = multi_broker_hint(settings)
        && !log_dirs.iter().any(|directory| directory.join("meta.properties").exists())
    {
        return Err(ConfigError::Contradiction(format!(
            "zookeeper.connect ({from}) and {key}={number} look like one of several brokers, but there is no ZooKeeper, \
             so each would form a single-node cluster: {REMEDY}; for a single node remove zookeeper.connect"
        )));
    }
    let ignored = ignored.map(|ignored| ignored + ", and ").unwrap_or_default();
    Ok(Some(Warning::Assumed(format!("{ignored}this node forms a single-node cluster; {REMEDY}"))))
}

/// The first setting whose value suggests that there are other brokers.
fn multi_broker_hint(settings: &Settings) -> Option<(&'static str, i64)> {
    above_one(settings, node::DEFAULT_REPLICATION_FACTOR)
        .or_else(|| above_one(settings, node::OFFSETS_TOPIC_REPLICATION_FACTOR))
        .or_else(|| above_one(settings, node::TRANSACTION_STATE_LOG_REPLICATION_FACTOR))
        .or_else(|| above_one(settings, node::MIN_INSYNC_REPLICAS))
        .or_else(|| above_one(settings, node::BROKER_ID))
        .or_else(|| above_one(settings, node::NODE_ID))
}

fn above_one<T: Value + Into<i64>>(settings: &Settings, setting: Setting<T>) -> Option<(&'static str, i64)> {
    let number: i64 = settings.get(setting)?.into();
    (settings.is_given(setting) && number > 1).then_some((setting.name(), number))
}
