//! Adds replicas to the internal topics that were created with lowered defaults, once the third broker has joined.
//!
//! A broker does so only if its configuration leaves the replication factor to the default, and only if it is new or has
//! started in a smaller cluster. Any other restart must not undo an operator's reassignment.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use raftsman_conditions::{Operation, Subject};
use raftsman_env::time::sleep;
use raftsman_metadata::{BrokerRegistration, DEFAULT_REPLICATION_FACTOR, MetadataImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use raftsman_types::{BrokerId, Caller};

use super::auto_topics::{CREATE_TIMEOUT, new_topic};
use super::forward::{Forwarded, ask};
use crate::api::BrokerState;
use crate::conditions::operations::ADD_REPLICAS;
use crate::coordinator::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};
use crate::replication_defaults::raise_defaults;

pub(super) const REPLICAS: usize = DEFAULT_REPLICATION_FACTOR;
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) async fn replicate_to_late_brokers(state: Arc<BrokerState>) {
    let mut images = state.metadata.subscribe();
    while state.metadata.load().broker(state.config.node_id).is_none() && images.changed().await.is_ok() {}
    if state.config.has_joined && state.metadata.load().brokers.len() >= REPLICAS {
        return;
    }
    let topics = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC, raftsman_schemas::registry::TOPIC];
    join_all(topics.map(|name| raise_topic(&state, name))).await;
}

async fn raise_topic(state: &BrokerState, name: &str) {
    let lowered = new_topic(&state.config, name);
    let raised = raise_defaults(lowered.clone(), &state.config, REPLICAS);
    if raised.replication_factor == lowered.replication_factor {
        return;
    }
    let mut images = state.metadata.subscribe();
    while candidates(&state.metadata.load()).count() < REPLICAS && images.changed().await.is_ok() {}
    // A request to create the topic with fewer replicas may still be in flight.
    sleep(CREATE_TIMEOUT).await;
    retry(state, &ADD_REPLICAS, name, || add_replicas(state, name)).await;
}

/// Repeats a change of the internal topic `name` until it succeeds, and reports its failures.
pub(super) async fn retry<F>(state: &BrokerState, change: &'static Operation, name: &str, attempt: impl Fn() -> F)
where
    F: Future<Output = Result<(), String>>,
{
    let subject = Subject::Name(name.to_owned());
    while let Err(cause) = attempt().await {
        state.services.conditions.failed(change, subject.clone(), &cause);
        sleep(RETRY_INTERVAL).await;
    }
    state.services.conditions.succeeded(change, &subject);
}

async fn add_replicas(state: &BrokerState, name: &str) -> Result<(), String> {
    let image = state.metadata.load();
    let Some(topic) = image.topic_by_name(name) else { return Ok(()) };
    let brokers = Vec::from_iter(candidates(&image).map(|broker| broker.id));
    let rack = |id| image.broker(id).and_then(|broker| broker.rack.clone());
    let short = topic.partitions.iter().filter(|(_, it)| it.replicas.len() < REPLICAS && !it.is_moving());
    let partitions = Vec::from_iter(short.map(|(&partition_index, partition)| {
        let replicas = extended(&partition.replicas, &brokers, partition_index as usize, rack);
        ReassignablePartition { partition_index, replicas: Some(replicas.iter().map(|id| id.0).collect()) }
    }));
    if partitions.is_empty() {
        return Ok(());
    }
    if brokers.len() < REPLICAS {
        return Err(format!("only {} brokers are available", brokers.len()));
    }
    let topics = vec![ReassignableTopic { name: Str::copy_from(name), partitions }];
    let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
    let response = ask_controller(state, &request).await?;
    check(response.error_code, response.error_message.as_deref())?;
    let mut results = response.responses.iter().flat_map(|topic| &topic.partitions);
    results.try_for_each(|it| check(it.error_code, it.error_message.as_deref()))?;
    tracing::info!(topic = name, "raising the replication factor to {REPLICAS}, because more brokers have joined");
    Ok(())
}

/// Adds brokers to `replicas`, preferring the racks with the fewest of these replicas. The partition index determines
/// which broker is tried first and which replica is the preferred leader, so that one broker does not remain the
/// coordinator for all partitions.
fn extended<R: PartialEq>(
    replicas: &[BrokerId],
    brokers: &[BrokerId],
    partition: usize,
    rack: impl Fn(BrokerId) -> R,
) -> Vec<BrokerId> {
    let mut replicas = replicas.to_vec();
    for _ in replicas.len()..REPLICAS {
        let unused = brokers.iter().cycle().skip(partition).take(brokers.len()).filter(|id| !replicas.contains(id));
        let next = unused.min_by_key(|id| replicas.iter().filter(|other| rack(**other) == rack(**id)).count());
        replicas.extend(next);
    }
    replicas.sort_unstable();
    let first = partition % replicas.len().max(1);
    replicas.rotate_left(first);
    replicas
}

fn candidates(image: &MetadataImage) -> impl Iterator<Item = &Arc<BrokerRegistration>> {
    image.brokers.values().filter(|broker| image.is_active(broker.id) && !image.is_cordoned(broker))
}

pub(super) async fn ask_controller<R: Forwarded>(state: &BrokerState, request: &R) -> Result<R::Response, String> {
    let outcome = ask(state, &Caller::NODE, request, 0, RETRY_INTERVAL).await.map_err(|error| error.to_string())?;
    outcome.map_err(|rejection| rejection.message.as_deref().unwrap_or_default().to_owned())
}

pub(super) fn check(code: i16, message: Option<&str>) -> Result<(), String> {
    if code == 0 { Ok(()) } else { Err(message.map_or_else(|| format!("error code {code}"), str::to_owned)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_replicas_go_to_other_racks_and_preferred_leaders_differ() {
        let brokers = [1, 2, 3, 4, 5].map(BrokerId);
        let replicas = |partition| extended(&[BrokerId(4)], &brokers, partition, |id| id.0 % 3);
        assert_eq!(replicas(0), [2, 3, 4].map(BrokerId));
        assert_eq!(replicas(2), [5, 3, 4].map(BrokerId));
        let preferred = |partition| extended(&[BrokerId(1)], &brokers[..3], partition, |_| ())[0];
        assert_eq!([0, 1, 2].map(preferred), brokers[..3]);
    }
}
