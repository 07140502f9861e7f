use std::time::Duration;

use raftsman_conditions::Subject;
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use raftsman_settings::{Setting, node, topic};
use raftsman_types::Caller;

use super::forward::ask;
use crate::api::BrokerState;
use crate::conditions::operations::AUTO_CREATE;
use crate::config::BrokerConfig;
use crate::coordinator::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use crate::replication_defaults::raise_defaults;

/// How long a client's request may wait until a topic is created.
pub(super) const CREATE_TIMEOUT: Duration = Duration::from_secs(3);
/// The CreateTopics version to send. It is the newest version whose response omits the topic configs.
const CREATE_TOPICS_VERSION: i16 = 4;

/// Creates topics that clients or this broker need, and waits until the metadata image contains them. The creation is
/// charged to the caller's quota, but is not rejected if the quota is exceeded. Failures are only logged.
pub(crate) async fn create(state: &BrokerState, caller: &Caller, names: &[Str]) {
    let brokers = state.metadata.load().brokers.len();
    let topics =
        names.iter().map(|name| raise_defaults(new_topic(&state.config, name), &state.config, brokers)).collect();
    let request = CreateTopicsRequest { topics, ..Default::default() };
    let asked = ask(state, caller, &request, CREATE_TOPICS_VERSION, CREATE_TIMEOUT).await;
    let log_failure = |cause: &str| {
        state.services.conditions.failed(&AUTO_CREATE, Subject::Name(raftsman_types::listed(names, 3)), &cause)
    };
    let response = match asked {
        Ok(Ok(response)) => response,
        Ok(Err(rejection)) => {
            return log_failure(rejection.message.as_deref().unwrap_or_default());
        }
        Err(error) => return log_failure(&error.to_string()),
    };
    for topic in response.topics.iter().filter(|topic| topic.error_code != 0) {
        let why = topic.error_message.as_deref().unwrap_or_default();
        tracing::info!(topic = %topic.name, code = topic.error_code, "not auto-created: {why}");
    }
}

/// Builds the CreateTopics entry for an automatically created topic. Values in this broker's `server.properties` take
/// precedence over the controller's defaults. Internal topics have their own settings.
pub(super) fn new_topic(config: &BrokerConfig, name: &str) -> CreatableTopic {
    let is_given = |setting: Setting<i32>| config.raw.contains_key(setting.name());
    let defaults = CreatableTopic {
        name: Str::copy_from(name),
        num_partitions: if is_given(node::NUM_PARTITIONS) { config.num_partitions } else { -1 },
        replication_factor: if is_given(node::DEFAULT_REPLICATION_FACTOR) {
            config.default_replication_factor
        } else {
            -1
        },
        ..Default::default()
    };
    let entry = |key: &'static str, value: String| CreatableTopicConfig { name: key.into(), value: Some(value.into()) };
    let compacted = || entry(topic::CLEANUP_POLICY.name(), "compact".to_owned());
    match name {
        OFFSETS_TOPIC => CreatableTopic {
            num_partitions: config.groups.offsets_topic_num_partitions,
            replication_factor: config.groups.offsets_topic_replication_factor,
            configs: vec![
                compacted(),
                entry(topic::COMPRESSION_TYPE.name(), "producer".to_owned()),
                entry(topic::SEGMENT_BYTES.name(), config.groups.offsets_topic_segment_bytes.to_string()),
            ],
            ..defaults
        },
        TRANSACTIONS_TOPIC => CreatableTopic {
            num_partitions: config.transactions.topic_num_partitions,
            replication_factor: config.transactions.topic_replication_factor,
            configs: vec![
                compacted(),
                entry(topic::COMPRESSION_TYPE.name(), "uncompressed".to_owned()),
                entry(topic::UNCLEAN_LEADER_ELECTION_ENABLE.name(), "false".to_owned()),
                entry(topic::MIN_INSYNC_REPLICAS.name(), config.transactions.topic_min_insync_replicas.to_string()),
                entry(topic::SEGMENT_BYTES.name(), config.transactions.topic_segment_bytes.to_string()),
            ],
            ..defaults
        },
        SHARE_STATE_TOPIC => CreatableTopic {
            num_partitions: config.share.topic_num_partitions,
            replication_factor: config.share.topic_replication_factor,
            configs: vec![
                compacted(),
                entry(topic::UNCLEAN_LEADER_ELECTION_ENABLE.name(), "false".to_owned()),
                entry(topic::MIN_INSYNC_REPLICAS.name(), config.share.topic_min_insync_replicas.to_string()),
                entry(topic::SEGMENT_BYTES.name(), config.share.topic_segment_bytes.to_string()),
            ],
            ..defaults
        },
        raftsman_schemas::registry::TOPIC => crate::schemas::new_topic(config),
        _ => defaults,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_registered_brokers_restore_lowered_defaults() {
        for (given, brokers, expected) in [
            ("node.id", 2, (1, "1")),
            ("node.id", 3, (3, "2")),
            ("transaction.state.log.min.isr", 4, (3, "1")),
            ("transaction.state.log.replication.factor", 3, (1, "1")),
        ] {
            let mut config =
                BrokerConfig { raw: [(given.to_owned(), "1".to_owned())].into(), ..BrokerConfig::default() };
            config.transactions.topic_replication_factor = 1;
            config.transactions.topic_min_insync_replicas = 1;
            let new = raise_defaults(new_topic(&config, TRANSACTIONS_TOPIC), &config, brokers);
            let min_isr = new.configs.iter().find(|it| it.name.as_str() == "min.insync.replicas").unwrap();
            assert_eq!((new.replication_factor, min_isr.value.as_deref().unwrap()), expected, "{given} {brokers}");
        }
    }

    #[test]
    fn only_explicit_broker_settings_override_controller_defaults() {
        let asked = |raw: &[&str]| {
            let raw = raw.iter().map(|key| ((*key).to_owned(), String::new())).collect();
            let config =
                BrokerConfig { num_partitions: 5, default_replication_factor: 2, raw, ..BrokerConfig::default() };
            let topic = new_topic(&config, "orders");
            (topic.num_partitions, topic.replication_factor)
        };
        assert_eq!(asked(&[]), (-1, -1));
        assert_eq!(asked(&["num.partitions"]), (5, -1));
        assert_eq!(asked(&["num.partitions", "default.replication.factor"]), (5, 2));
    }
}
