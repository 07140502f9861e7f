//! The conditions in a DescribeIntegrity response, as far as the caller may see them.
//!
//! A broker also fetches the conditions of other nodes, because `raftsman health` often cannot reach those: in a
//! container, behind a firewall, or if they are controllers.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::select_ok;
use raftsman_conditions::table;
use raftsman_protocol::messages::describe_integrity::{
    DescribeIntegrityRequest, DescribeIntegrityResponse, DescribedCondition,
};
use raftsman_settings::node::CONTROLLER_QUORUM_VOTERS;
use raftsman_types::{BrokerId, ErrorCode};

use super::describe_quorum::address_of;
use crate::api::authorize::{Operation, Resource};
use crate::api::{BrokerState, Context, Node};
use crate::peers::PeerError;

/// The maximum number of conditions of each kind that a response spells out.
const MAX_LISTED: usize = 12;
const MAX_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn describe(ctx: &Context<impl Node>, timeout_ms: i32) -> Vec<DescribedCondition> {
    let config = ctx.state.config();
    let all = ctx.state.services().conditions.collect(config.node_id.0, timeout(timeout_ms)).await;
    select(all.iter().map(DescribedCondition::from), config.node_id, |condition| is_visible(ctx, condition))
}

/// Sends DescribeIntegrity to `node` with this broker's permissions. The result therefore keeps only the data that is
/// checked against the caller's permissions or that names no resource. The node gets two thirds of `timeout_ms` for its
/// own checks.
pub(super) async fn relay(ctx: &Context, node: BrokerId, timeout_ms: i32) -> DescribeIntegrityResponse {
    let request = DescribeIntegrityRequest { conditions_timeout_ms: (timeout_ms / 3 * 2).max(1), ..Default::default() };
    let failure = match raftsman_env::time::timeout(timeout(timeout_ms), ask(ctx, node, &request)).await {
        Ok(Ok(response)) if response.has_conditions => {
            return DescribeIntegrityResponse {
                conditions: select(response.conditions.into_iter(), node, |condition| is_visible(ctx, condition)),
                corrupt_ranges: Vec::new(),
                quarantined_paths: Vec::new(),
                ..response
            };
        }
        Ok(Ok(response)) => match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => "its release reports only to a direct request".to_owned(),
            error => format!("it has rejected the request: {error}"),
        },
        Ok(Err(error)) => error,
        Err(_) => "it has not responded in time".to_owned(),
    };
    DescribeIntegrityResponse {
        error_code: ErrorCode::BrokerNotAvailable.code(),
        error_message: Some(failure.into()),
        ..Default::default()
    }
}

async fn ask(
    ctx: &Context,
    node: BrokerId,
    request: &DescribeIntegrityRequest,
) -> Result<DescribeIntegrityResponse, String> {
    let state = &ctx.state;
    if state.metadata.load().broker(node).is_some() {
        return state.peers.ask_registered(node, request).await.map_err(|error| error.to_string());
    }
    let described =
        raftsman_env::time::timeout(timeout(request.conditions_timeout_ms) / 2, state.controller.describe_quorum());
    let addresses = match described.await {
        Ok(Ok(quorum)) => {
            let member = quorum.members.iter().find(|member| member.node_id == node.0);
            Vec::from_iter(member.and_then(address_of).map(|(host, port)| (host.to_string(), port)))
        }
        // The quorum's members are unknown, so try all configured controllers. Only `node` can respond, because a
        // controller rejects a connection that expects another node.
        _ => state.config.controller_endpoints.clone(),
    };
    if addresses.is_empty() {
        return Err("it is neither a broker nor a controller".to_owned());
    }
    let security = &state.config.controller_security;
    let attempts = addresses
        .iter()
        .map(|(host, port)| Box::pin(state.peers.ask_controller(node, (host, *port), security, request)));
    select_ok(attempts).await.map(|(response, _)| response).map_err(|error| match error {
        PeerError::Connection { address, error, .. } => format!("{address}: {error}"),
        other => other.to_string(),
    })
}

/// The controllers that this broker knows of without asking the quorum.
pub(super) fn controllers(state: &BrokerState) -> Vec<i32> {
    let voters = CONTROLLER_QUORUM_VOTERS.value_in(&state.config.raw).unwrap_or_default();
    let listed = Vec::from_iter(voters.iter().filter_map(|voter| voter.split_once('@')?.0.trim().parse().ok()));
    if listed.is_empty() { state.metadata.load().controllers.keys().map(|id| id.0).collect() } else { listed }
}

fn timeout(timeout_ms: i32) -> Duration {
    Duration::from_millis(timeout_ms.max(0).unsigned_abs().into()).min(MAX_TIMEOUT)
}

fn is_visible(ctx: &Context<impl Node>, condition: &DescribedCondition) -> bool {
    let shows_settings = table::find(&condition.name).is_some_and(|kind| kind.shows_settings);
    (!shows_settings || ctx.permits(Operation::DescribeConfigs, Resource::Cluster))
        && condition.topics.iter().all(|name| ctx.permits(Operation::Describe, Resource::Topic(name)))
        && condition.groups.iter().all(|name| ctx.permits(Operation::Describe, Resource::Group(name)))
}

/// Returns up to `MAX_LISTED` visible conditions of each kind, and a summary condition that counts the omitted ones.
fn select(
    conditions: impl Iterator<Item = DescribedCondition>,
    node: BrokerId,
    is_visible: impl Fn(&DescribedCondition) -> bool,
) -> Vec<DescribedCondition> {
    let mut by_kind = BTreeMap::<_, Vec<_>>::new();
    for condition in conditions {
        by_kind.entry((condition.name.clone(), condition.fails)).or_default().push(condition);
    }
    let mut selected = Vec::new();
    for ((name, fails), all) in by_kind {
        let count = all.len();
        let listed = Vec::from_iter(all.into_iter().filter(&is_visible).take(MAX_LISTED));
        let omitted = count - listed.len();
        selected.extend(listed);
        if omitted > 0 {
            let message = format!(
                "{omitted} findings of node {node} are omitted, or need Describe on their topics and groups, or \
                 DescribeConfigs on the cluster"
            );
            selected.push(DescribedCondition { name, fails, message: message.into(), ..Default::default() });
        }
    }
    selected
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_and_excess_conditions_are_counted_under_their_kind() {
        let condition = |name: &'static str, topic: &'static str| DescribedCondition {
            name: name.into(),
            fails: true,
            message: topic.into(),
            topics: vec![topic.into()],
            ..Default::default()
        };
        let all = std::iter::repeat_n(condition("a", "open"), MAX_LISTED + 2).chain([condition("b", "secret")]);
        let selected = select(all, BrokerId(3), |condition| condition.topics[0] == "open");
        let summaries = selected[MAX_LISTED..].iter().map(|it| (&*it.name, it.fails, &it.message[..20]));
        assert_eq!(
            Vec::from_iter(summaries),
            [("a", true, "2 findings of node 3"), ("b", true, "1 findings of node 3")]
        );
        assert!(!format!("{selected:?}").contains("secret"));
    }
}
