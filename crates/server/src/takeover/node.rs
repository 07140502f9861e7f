//! Derives a takeover's inputs from a node's settings and directories.

use std::collections::BTreeSet;

use raftsman_config::{Endpoint, ServerConfig};
use raftsman_controller::ControllerConfig;
use raftsman_log::dir::{SurveyedReplica, survey};
use raftsman_metadata::MetadataImage;
use raftsman_settings::{node, topic};
use raftsman_takeover::agreement::{Direction, ReplicaEpoch, Report};
use raftsman_takeover::kraft::KafkaMetadata;
use raftsman_takeover::{Findings, ImportOptions, NodeFacts};
use raftsman_types::{BrokerId, LeaderEpoch, TopicIdPartition};

use super::TakeoverError;
use super::directories::NodeDirectories;
use crate::directories::Directories;
use crate::node_security::NodeSecurity;
use crate::users::token_key;
use crate::wiring::{broker_config, controller_config};

/// The report of a node that has no metadata.
pub(super) fn report(config: &ServerConfig, cluster_id: &str, direction: Direction) -> Result<Report, TakeoverError> {
    let (settings, key) = (&config.settings, node::TAKEOVER_WITHOUT);
    let without: Result<_, _> = settings.list(key).into_iter().map(|id| id.parse().map(BrokerId)).collect();
    let mut retention_settings = settings.given();
    let defaults = topic::RETENTION_MS.key().synonyms;
    retention_settings.retain(|name, _| config.roles.broker && defaults.iter().any(|default| default.name == name));
    Ok(Report {
        retention_settings,
        without: without.map_err(|_| TakeoverError::of(settings.reject(key, "ids of nodes, as in 2,5")))?,
        has_authorizer: config.authorizer.is_some(),
        ..Report::new(BrokerId(config.node_id), cluster_id, direction)
    })
}

pub(super) fn import(config: &ServerConfig, report: &Report, kafka: &KafkaMetadata) -> (MetadataImage, Findings) {
    let (Report { cluster_id, without, .. }, token_key) = (report, token_key(&config.settings));
    raftsman_takeover::import(kafka, ImportOptions { cluster_id, token_key: token_key.as_ref(), without })
}

/// Loads the node's keys, and validates the settings that startup would otherwise validate only after the takeover.
pub(super) fn security(config: &ServerConfig) -> Result<NodeSecurity, TakeoverError> {
    let security = NodeSecurity::load(config).map_err(TakeoverError::of)?;
    if config.roles.broker {
        broker_config(config, &security, None).map_err(TakeoverError::of)?;
    }
    if config.roles.controller {
        controller_config(config, &security, &Directories::default()).map_err(TakeoverError::of)?;
    }
    Ok(security)
}

pub(super) fn findings(config: &ServerConfig, kafka: &KafkaMetadata) -> Findings {
    let file = config.settings.given();
    let advertised = file.get(node::ADVERTISED_LISTENERS.name()).map(|list| list.to_uppercase());
    let is_advertised =
        |it: &&Endpoint| advertised.as_ref().is_none_or(|list| list.contains(&format!("{}://", it.name)));
    let protocol = |it: &Endpoint| config.listeners.protocols.of(&it.name).unwrap_or_default().code();
    let facts = NodeFacts {
        node_id: BrokerId(config.node_id),
        has_authorizer: config.authorizer.is_some(),
        listeners: config
            .listeners
            .broker
            .iter()
            .filter(is_advertised)
            .map(|it| (it.name.as_str(), protocol(it)))
            .collect(),
        controller_listeners: config.listeners.controllers().map(|it| (it.name.as_str(), protocol(it))).collect(),
        file: &file,
    };
    let mut findings = raftsman_takeover::check_node(kafka, &facts);
    if !config.roles.broker && kafka.brokers.get(&facts.node_id).is_some_and(|broker| !broker.fenced) {
        findings.obstacles.push("under Kafka this node was a broker, too: give it Kafka's process.roles".to_owned());
    }
    if !config.roles.controller && voters(config, kafka).contains(&facts.node_id) {
        findings.obstacles.push("under Kafka this node was a controller: give it Kafka's process.roles".to_owned());
    }
    findings
}

/// The voters in Kafka's log, or else the configured ones.
pub(super) fn voters(config: &ServerConfig, kafka: &KafkaMetadata) -> BTreeSet<BrokerId> {
    match kafka.voters.is_empty() {
        true => config.voters.iter().map(|voter| BrokerId(voter.node_id)).collect(),
        false => kafka.voters.iter().map(|voter| voter.node_id).collect(),
    }
}

/// The addresses of the other voters according to Kafka's log.
pub(super) fn other_voters(config: &ServerConfig, kafka: &KafkaMetadata) -> Vec<(String, u16)> {
    let others = kafka.voters.iter().filter(|voter| voter.node_id.0 != config.node_id);
    let endpoints = others.filter_map(|voter| {
        let named =
            voter.endpoints.iter().find(|(name, _, _)| name.eq_ignore_ascii_case(&config.listeners.of_controllers));
        named.or(voter.endpoints.first())
    });
    endpoints.map(|(_, host, port)| (host.clone(), *port)).collect()
}

pub(super) fn replicas(directories: &NodeDirectories) -> Result<Vec<SurveyedReplica>, TakeoverError> {
    let surveys: Result<Vec<_>, _> = directories.log_dirs().map(survey).collect();
    Ok(surveys.map_err(TakeoverError::of)?.into_iter().flatten().collect())
}

pub(super) fn missing_directories(
    config: &ServerConfig,
    directories: &NodeDirectories,
    replicas: &[SurveyedReplica],
    kafka: &KafkaMetadata,
) -> Option<String> {
    let names = replicas.iter().map(|replica| (replica.topic.as_str(), replica.partition)).collect();
    let missing =
        raftsman_takeover::missing_directories(kafka, BrokerId(config.node_id), &directories.log_dir_ids(), &names);
    missing.filter(|_| config.roles.broker)
}

/// The replicas that are ahead of this node's copy of the metadata.
pub(super) fn newer_replicas(replicas: &[SurveyedReplica], kafka: &KafkaMetadata) -> Vec<ReplicaEpoch> {
    let epochs = replicas.iter().filter_map(|replica| {
        let at = TopicIdPartition { topic_id: replica.topic_id?, partition: replica.partition };
        Some(ReplicaEpoch { at, epoch: replica.last_epoch.unwrap_or(LeaderEpoch(0)) })
    });
    epochs.filter(|replica| !kafka.has_reached(replica.at, replica.epoch)).collect()
}

/// Builds the controller configuration. The directories must already be marked, so that they have IDs.
pub(super) fn controller(
    config: &ServerConfig,
    security: &NodeSecurity,
    directories: &NodeDirectories,
    cluster_id: &str,
) -> Result<ControllerConfig, TakeoverError> {
    Ok(ControllerConfig {
        cluster_id: Some(cluster_id.to_owned()),
        directory_id: directories.metadata_directory_id(),
        ..controller_config(config, security, &Directories::default()).map_err(TakeoverError::of)?
    })
}
