//! Raises the minimum ISR of an internal topic that was created with a lowered default, once it has three replicas.
//!
//! Storing the higher value from the start would reject writes while the new replicas catch up, and Kafka's tools would
//! report the topic as below its minimum on a single node. Only the growth itself raises the value, so that an operator can
//! lower it again.

use std::sync::Arc;

use futures::future::join_all;
use raftsman_metadata::{ConfigResourceType, DEFAULT_MIN_INSYNC_REPLICAS, MetadataImage};
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_settings::node;
use raftsman_settings::topic::MIN_INSYNC_REPLICAS;

use super::late_brokers::{REPLICAS, ask_controller, check, retry};
use crate::api::BrokerState;
use crate::conditions::operations::RAISE_MIN_ISR;
use crate::coordinator::{SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};

pub(crate) async fn raise_min_isr_of_grown_topics(state: Arc<BrokerState>) {
    let topics = [
        (TRANSACTIONS_TOPIC, node::TRANSACTION_STATE_LOG_MIN_ISR.name()),
        (SHARE_STATE_TOPIC, node::SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR.name()),
    ];
    let defaulted = topics.into_iter().filter(|(_, setting)| !state.config.raw.contains_key(*setting));
    join_all(defaulted.map(|(name, _)| watch_topic(&state, name))).await;
}

async fn watch_topic(state: &BrokerState, name: &'static str) {
    let mut images = state.metadata.subscribe();
    while images.wait_for(|image| has_all_replicas(image, name) == Some(false)).await.is_ok()
        && images.wait_for(|image| has_all_replicas(image, name) == Some(true)).await.is_ok()
    {
        retry(state, &RAISE_MIN_ISR, name, || raise_min_isr(state, name)).await;
    }
}

/// Whether every partition of the topic has at least `REPLICAS` replicas, or `None` if the topic does not exist.
/// Replicas that a reassignment is still adding are not counted.
fn has_all_replicas(image: &MetadataImage, name: &str) -> Option<bool> {
    let mut partitions = image.topic_by_name(name)?.partitions.values();
    Some(partitions.all(|partition| partition.replicas.len() >= REPLICAS + partition.adding_replicas.len()))
}

async fn raise_min_isr(state: &BrokerState, name: &'static str) -> Result<(), String> {
    // A topic that does not override `min.insync.replicas` uses the cluster's setting, so there is nothing to raise.
    let stored = state.metadata.load().topic_setting(name, MIN_INSYNC_REPLICAS);
    if stored.is_none_or(|stored| stored >= DEFAULT_MIN_INSYNC_REPLICAS as i32) {
        return Ok(());
    }
    let value = Some(DEFAULT_MIN_INSYNC_REPLICAS.to_string().into());
    let resource = AlterConfigsResource {
        resource_type: ConfigResourceType::Topic as i8,
        resource_name: name.into(),
        configs: vec![AlterableConfig { name: MIN_INSYNC_REPLICAS.name().into(), value, ..Default::default() }],
    };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
    let response = ask_controller(state, &request).await?;
    response.responses.iter().try_for_each(|it| check(it.error_code, it.error_message.as_deref()))?;
    tracing::info!(
        topic = name,
        "raised min.insync.replicas to {DEFAULT_MIN_INSYNC_REPLICAS}, because the topic has gained replicas"
    );
    Ok(())
}
