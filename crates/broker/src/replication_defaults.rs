//! The replication of internal topics in a cluster that is larger than its configuration describes.

use raftsman_metadata::{DEFAULT_MIN_INSYNC_REPLICAS, DEFAULT_REPLICATION_FACTOR};
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_settings::{node, topic};

use crate::config::BrokerConfig;
use crate::coordinator::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};

/// Restores Kafka's default replication of an internal topic if enough brokers have registered. The defaults were
/// lowered to fit the number of nodes that the configuration names, but more brokers may have joined.
pub(crate) fn raise_defaults(mut new: CreatableTopic, config: &BrokerConfig, brokers: usize) -> CreatableTopic {
    let offsets = node::OFFSETS_TOPIC_REPLICATION_FACTOR;
    let transactions = node::TRANSACTION_STATE_LOG_REPLICATION_FACTOR;
    let (factors, min_isr) = match new.name.as_str() {
        OFFSETS_TOPIC | raftsman_schemas::registry::TOPIC => (vec![offsets], None),
        TRANSACTIONS_TOPIC => (vec![transactions], Some(node::TRANSACTION_STATE_LOG_MIN_ISR.name())),
        SHARE_STATE_TOPIC => (
            vec![node::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR, offsets, transactions],
            Some(node::SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR.name()),
        ),
        _ => return new,
    };
    let is_given = |name: &str| config.raw.contains_key(name);
    if brokers < DEFAULT_REPLICATION_FACTOR || factors.iter().any(|it| is_given(it.name())) {
        return new;
    }
    new.replication_factor = DEFAULT_REPLICATION_FACTOR as i16;
    if !min_isr.is_some_and(is_given)
        && let Some(entry) = new.configs.iter_mut().find(|it| it.name.as_str() == topic::MIN_INSYNC_REPLICAS.name())
    {
        entry.value = Some(DEFAULT_MIN_INSYNC_REPLICAS.to_string().into());
    }
    new
}
