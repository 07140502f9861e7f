//! Handles AlterMaintenance. This module decides whether the cluster can do without a node or a rack, and
//! `brokers::demotion` moves its leaderships.

use std::collections::BTreeSet;

use raftsman_metadata::{COORDINATOR_BUDGETS, MetadataImage, MetadataRecord, Operation, Resource, features};
use raftsman_protocol::messages::alter_maintenance::{AlterMaintenanceRequest, AlterMaintenanceResponse};
use raftsman_types::{BrokerId, ErrorCode, listed, plural, shell_word, size};
use rand::Rng;

use super::call::Call;
use crate::decide::context::{Decision, DecisionContext, Draft, RequestError};
use crate::decide::partitions::reassignment::target_replicas;

const MAX_NAMES: usize = 10;

type Nodes = BTreeSet<BrokerId>;

/// Which nodes have responded since a request arrived, and have the metadata of that moment. The metadata alone shows
/// a failed broker as unfenced until its session expires, and never shows a failed voter. Voters are only asked if
/// the request concerns a voter.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeSurvey {
    pub responsive_brokers: BTreeSet<BrokerId>,
    pub responsive_voters: Vec<BrokerId>,
    pub missing_voters: Vec<BrokerId>,
    /// The pairs `(from, to)` of controllers in which `from` has failed to reach `to`.
    pub broken_controller_links: BTreeSet<(BrokerId, BrokerId)>,
}

impl NodeSurvey {
    fn is_voter(&self, node: BrokerId) -> bool {
        self.responsive_voters.contains(&node) || self.missing_voters.contains(&node)
    }

    fn has_voter(&self, nodes: &Nodes) -> bool {
        nodes.iter().any(|id| self.is_voter(*id))
    }
}

pub(super) fn alter_maintenance(
    call: &Call<'_>,
    request: &AlterMaintenanceRequest,
    _rng: &mut impl Rng,
) -> Decision<AlterMaintenanceResponse> {
    decide(call, request).unwrap_or_else(|error| {
        Decision::unchanged(AlterMaintenanceResponse {
            error_code: error.code.code(),
            error_message: Some(error.message.into()),
            ..Default::default()
        })
    })
}

/// The nodes that a request concerns.
pub fn maintained_nodes(image: &MetadataImage, request: &AlterMaintenanceRequest) -> Nodes {
    let Some(rack) = request.rack.as_deref() else { return [BrokerId(request.node_id)].into() };
    image.brokers.values().filter(|broker| broker.rack.as_deref() == Some(rack)).map(|broker| broker.id).collect()
}

fn decide(
    call: &Call<'_>,
    request: &AlterMaintenanceRequest,
) -> Result<Decision<AlterMaintenanceResponse>, RequestError> {
    let reject = |code, message| Err(RequestError { code, message });
    let image = call.context.image;
    if !call.is_authorized(Operation::Alter, Resource::Cluster) {
        let message = "Cluster authorization failed: maintenance needs Alter on the cluster.";
        return reject(ErrorCode::ClusterAuthorizationFailed, message.to_owned());
    }
    if !features::has_demotion_causes(image) {
        return reject(ErrorCode::UnsupportedVersion, "Maintenance needs raftsman.metadata.version=5.".to_owned());
    }
    let nodes = &maintained_nodes(image, request);
    let subject = check_subject(call, request, nodes)?;
    let (begun, others): (Vec<BrokerId>, Vec<_>) = nodes.iter().partition(|id| image.is_in_maintenance(**id));
    let mut was_in_maintenance = others.is_empty();
    let mut draft = Draft::new(image);
    let pending = match (&*request.action, call.survey) {
        ("start", Some(survey)) => {
            if let Some(obstacle) = obstacle(call.context, survey, nodes) {
                let state = if was_in_maintenance { "remains in maintenance, but " } else { "" };
                let message = format!("{subject} {state}cannot be stopped safely: {obstacle}");
                return reject(ErrorCode::PolicyViolation, message);
            }
            others.into_iter().for_each(|node| draft.push(MetadataRecord::SetMaintenance { node, is_on: true }));
            remaining_role(image, nodes)
        }
        ("check", Some(survey)) => obstacle(call.context, survey, nodes).or_else(|| remaining_role(image, nodes)),
        ("stop", _) => {
            was_in_maintenance = !begun.is_empty();
            begun.into_iter().for_each(|node| draft.push(MetadataRecord::SetMaintenance { node, is_on: false }));
            None
        }
        _ => return reject(ErrorCode::InvalidRequest, "The action must be start, check or stop.".to_owned()),
    };
    let pending = pending.map(Into::into);
    Ok(draft.finish(AlterMaintenanceResponse { was_in_maintenance, pending, ..Default::default() }))
}

/// Checks that the node or rack exists, and returns its name for the beginning of a sentence.
fn check_subject(call: &Call<'_>, request: &AlterMaintenanceRequest, nodes: &Nodes) -> Result<String, RequestError> {
    let (image, node) = (call.context.image, BrokerId(request.node_id));
    if let Some(rack) = &request.rack {
        let racks = BTreeSet::from_iter(image.brokers.values().filter_map(|broker| broker.rack.as_deref()));
        let message = match racks.is_empty() {
            _ if !nodes.is_empty() => return Ok(format!("Rack {rack}")),
            true => "No broker has a broker.rack.".to_owned(),
            false => format!("The cluster has no rack {rack}. Its racks are {}.", listed(racks, MAX_NAMES)),
        };
        return Err(RequestError { code: ErrorCode::ResourceNotFound, message });
    }
    let known = BTreeSet::from_iter(image.brokers.keys().chain(call.context.controllers.0.keys()));
    if image.is_in_maintenance(node) || known.contains(&node) || call.survey.is_some_and(|it| it.is_voter(node)) {
        return Ok(format!("Node {node}"));
    }
    let message = format!("The cluster has no node {node}. Its nodes are {}.", listed(known, MAX_NAMES));
    Err(RequestError { code: ErrorCode::InvalidRequest, message })
}

/// What the nodes have yet to hand over.
fn remaining_role(image: &MetadataImage, nodes: &Nodes) -> Option<String> {
    let partitions = image.topics.values().flat_map(|topic| topic.partitions.values());
    let led = partitions.filter(|partition| partition.leader.is_some_and(|id| nodes.contains(&id))).count();
    if led > 0 {
        return Some(format!("it still leads {led} partition{}", plural(led)));
    }
    let verb = if nodes.len() == 1 { "is still" } else { "still has" };
    image.controller.filter(|(id, _)| nodes.contains(id)).map(|_| format!("it {verb} the active controller"))
}

/// Why the cluster cannot do without all these nodes at once, and the remedy.
fn obstacle(context: &DecisionContext<'_>, survey: &NodeSurvey, nodes: &Nodes) -> Option<String> {
    let image = context.image;
    if let Some(other) = image.maintenance.iter().find(|id| !nodes.contains(id)) {
        let rack = |id: &BrokerId| image.broker(*id)?.rack.as_deref();
        let (subject, arguments) = match rack(other).filter(|_| image.maintenance.len() > 1) {
            Some(rack) => (format!("rack {rack}"), format!("--rack {}", shell_word(rack))),
            None => (format!("node {other}"), other.to_string()),
        };
        return Some(format!(
            "{subject} is in maintenance. End that first with `raftsman maintenance stop {arguments}`"
        ));
    }
    if let Some(link) = image.broken_links().find(|link| !nodes.contains(&link.from) && !nodes.contains(&link.to)) {
        return Some(format!("{link}. Repair the network first"));
    }
    lost_majority(survey, nodes)
        .or_else(|| disconnected_majority(survey, nodes))
        .or_else(|| too_few_replicas(image, nodes))
        .or_else(|| concentrated_replicas(image, nodes))
        .or_else(|| too_few_in_sync(context, survey, nodes))
        .or_else(|| last_broker(context, survey, nodes))
        .or_else(|| unconfirmed_link(context, nodes))
        .or_else(|| exceeded_budget(context, nodes))
}

/// Finds a broker that would reject new clients after it has taken over its part of the nodes' coordinators. A budget of
/// 0 does so on purpose.
fn exceeded_budget(context: &DecisionContext<'_>, nodes: &Nodes) -> Option<String> {
    context.image.brokers.keys().find_map(|broker| {
        let forecasts = context.reports.memory().after_stop(context.image, nodes, *broker);
        let largest = forecasts.iter().filter(|it| it.limit > 0 && it.used > it.limit).max_by_key(|it| it.used)?;
        let (what, setting) = COORDINATOR_BUDGETS[largest.budget];
        let (used, limit) = (size(largest.used), size(largest.limit));
        Some(format!(
            "{what} on broker {broker} would use {used} of {limit}, so it would reject new ones. Free memory as \
             `raftsman health` advises, or raise {setting}"
        ))
    })
}

fn lost_majority(survey: &NodeSurvey, nodes: &Nodes) -> Option<String> {
    let voters = survey.responsive_voters.len() + survey.missing_voters.len();
    let remaining = survey.responsive_voters.iter().filter(|id| !nodes.contains(id)).count();
    if !survey.has_voter(nodes) || remaining > voters / 2 {
        return None;
    }
    let missing = listed(survey.missing_voters.iter().filter(|id| !nodes.contains(id)), MAX_NAMES);
    let remedy = match voters {
        ..3 => "Add controllers until there are three".to_owned(),
        _ if missing.is_empty() => "Put the controllers into three racks".to_owned(),
        _ => format!(
            "Check that these voters run and that the active controller reaches them, and let them catch up: {missing}"
        ),
    };
    Some(format!("the quorum would lose its majority, with {remaining} of {voters} voters left. {remedy}"))
}

/// One of the remaining voters must have working links to enough others for a majority.
fn disconnected_majority(survey: &NodeSurvey, nodes: &Nodes) -> Option<String> {
    let voters = survey.responsive_voters.len() + survey.missing_voters.len();
    let remaining = Vec::from_iter(survey.responsive_voters.iter().copied().filter(|id| !nodes.contains(id)));
    let broken = &survey.broken_controller_links;
    let (from, to) = broken.iter().find(|(from, to)| remaining.contains(from) && remaining.contains(to))?;
    let works = |a: BrokerId, b: BrokerId| !broken.contains(&(a, b)) && !broken.contains(&(b, a));
    let can_lead = |id: &BrokerId| remaining.iter().filter(|other| works(*id, **other)).count() > voters / 2;
    (survey.has_voter(nodes) && !remaining.iter().any(can_lead)).then(|| {
        format!(
            "the quorum would lose its majority, because controller {from} cannot reach controller {to}. Repair the \
             network first"
        )
    })
}

/// Finds a link between two other brokers that is down, but does not count as broken yet.
fn unconfirmed_link(context: &DecisionContext<'_>, nodes: &Nodes) -> Option<String> {
    let remains = |id: BrokerId| !nodes.contains(&id) && context.image.is_active(id);
    let (from, to) = context.reports.fitness().unconfirmed.iter().find(|(from, to)| remains(*from) && remains(*to))?;
    Some(format!("broker {from} is not connected to broker {to}. Try again, and check the network if this persists"))
}

/// Finds the topics that depend on one of the nodes even if all replicas are in sync, now or after their reassignment.
fn too_few_replicas(image: &MetadataImage, nodes: &Nodes) -> Option<String> {
    let mut topics = BTreeSet::new();
    let mut factor = 0;
    for topic in image.topics.values() {
        for partition in topic.partitions.values() {
            let kept = || partition.replicas.iter().filter(|id| !partition.removing_replicas.contains(id));
            let needed = image.min_insync_replicas(topic, partition);
            if kept().any(|id| nodes.contains(id)) && kept().count() <= needed {
                topics.insert(&*topic.name);
                factor = factor.max(needed + 1);
            }
        }
    }
    (!topics.is_empty()).then(|| {
        // The effective minimum is capped at the number of replicas, so a second replica may raise it to two.
        let factor = factor.max(image.brokers.len().min(3));
        let remedy = match factor <= image.brokers.len() {
            true => format!("Add replicas with `raftsman balance --min-replication-factor {factor} --execute`"),
            false => "Add a broker and a replica, or lower min.insync.replicas".to_owned(),
        };
        let topics = listed(topics, MAX_NAMES);
        format!("the replication factor of these topics does not exceed min.insync.replicas: {topics}. {remedy}")
    })
}

/// Finds the partitions that have enough replicas, but too many of them on the nodes.
fn concentrated_replicas(image: &MetadataImage, nodes: &Nodes) -> Option<String> {
    let mut partitions = Vec::new();
    for topic in image.topics.values() {
        for (index, partition) in &topic.partitions {
            let (inside, outside): (Vec<_>, Vec<_>) =
                target_replicas(partition).into_iter().partition(|id| nodes.contains(id));
            if inside.len() > 1 && outside.len() < image.min_insync_replicas(topic, partition) {
                partitions.push(format!("{}-{index}", topic.name));
            }
        }
    }
    (!partitions.is_empty()).then(|| {
        format!(
            "the other racks have fewer replicas of {} than min.insync.replicas. Spread them over more racks with \
             `raftsman balance --execute`, or maintain one node at a time",
            listed(partitions, MAX_NAMES)
        )
    })
}

fn too_few_in_sync(context: &DecisionContext<'_>, survey: &NodeSurvey, nodes: &Nodes) -> Option<String> {
    let image = context.image;
    let mut partitions = Vec::new();
    let mut brokers = BTreeSet::new();
    for topic in image.topics.values() {
        for (index, partition) in
            topic.partitions.iter().filter(|(_, partition)| nodes.iter().any(|id| partition.has_replica(*id)))
        {
            let others = || partition.replicas.iter().copied().filter(|id| !nodes.contains(id));
            let is_reliable = |id: &BrokerId| partition.isr.contains(id) && impairment(context, survey, *id).is_none();
            if others().filter(is_reliable).count() < image.min_insync_replicas(topic, partition) {
                partitions.push(format!("{}-{index}", topic.name));
                brokers.extend(others().filter(|id| !is_reliable(id)));
            }
        }
    }
    let cause = |id| format!("broker {id} {}", impairment(context, survey, id).unwrap_or("is not in sync"));
    let causes = match brokers.is_empty() {
        true => "a reassignment is in progress".to_owned(),
        false => listed(brokers.into_iter().map(cause), MAX_NAMES),
    };
    (!partitions.is_empty()).then(|| {
        format!(
            "{} would fall below min.insync.replicas, because {causes}. Try again when `raftsman health` prints OK",
            listed(partitions, MAX_NAMES)
        )
    })
}

/// Clients need a broker even if the nodes have no partitions.
fn last_broker(context: &DecisionContext<'_>, survey: &NodeSurvey, nodes: &Nodes) -> Option<String> {
    let mut others = context.image.brokers.keys().filter(|id| !nodes.contains(id));
    (nodes.iter().any(|id| context.image.is_active(*id)) && others.all(|id| impairment(context, survey, *id).is_some()))
        .then(|| "no other broker can serve clients. Start or repair one first".to_owned())
}

/// Why the cluster cannot rely on a broker.
fn impairment(context: &DecisionContext<'_>, survey: &NodeSurvey, id: BrokerId) -> Option<&'static str> {
    if !context.image.is_active(id) {
        Some("is down")
    } else if (context.is_stopping)(id) {
        Some("is stopping")
    } else if context.reports.fitness().is_full(id) {
        Some("has a full disk")
    } else if context.image.is_demoted(id) {
        Some("is demoted")
    } else {
        (!survey.responsive_brokers.contains(&id)).then_some("does not respond")
    }
}
