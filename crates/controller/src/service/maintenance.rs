//! Finds out which nodes are alive, before the controller decides whether some may be stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_env::time::{Instant, sleep};
use raftsman_rpc::controller::BrokerPosition;
use raftsman_types::BrokerId;

use crate::decide::NodeSurvey;
use crate::raft::Quorum;

const POLL_INTERVAL: Duration = Duration::from_millis(25);
const VOTER_TIMEOUT: Duration = Duration::from_secs(2);

/// Waits until all voters and unfenced brokers other than `nodes` have responded, or until `timeout`. Returns `None` if
/// this controller loses its leadership, because the nodes then respond to its successor.
pub(super) async fn survey_nodes<F: Future<Output = Vec<BrokerPosition>>>(
    quorum: &Quorum,
    broker_positions: impl Fn() -> F,
    nodes: &BTreeSet<BrokerId>,
    timeout: Duration,
) -> Option<NodeSurvey> {
    let began = Instant::now();
    let version = quorum.node.feed().image().version;
    let before = quorum.node.state();
    let term = before.leads_in_term?;
    let log_end = before.members.iter().map(|member| member.last_log_index).max()?;
    let is_voter = before.members.iter().any(|member| member.is_voter && nodes.contains(&member.node.node_id));
    let probes = if is_voter { quorum.node.probe_links().await } else { BTreeMap::new() };
    let broken = BTreeSet::from_iter(probes.iter().flat_map(|(from, all)| all.iter().map(|to| (*from, BrokerId(*to)))));
    loop {
        sleep(POLL_INTERVAL).await;
        let waited = began.elapsed();
        let mut survey = NodeSurvey { broken_controller_links: broken.clone(), ..NodeSurvey::default() };
        for position in broker_positions().await {
            if u128::from(position.ms_since_heartbeat) < waited.as_millis() && position.metadata_version >= version {
                survey.responsive_brokers.insert(BrokerId(position.broker_id));
            }
        }
        let state = quorum.node.state();
        if state.leads_in_term != Some(term) {
            return None;
        }
        for voter in state.members.iter().filter(|member| member.is_voter) {
            let id = voter.node.node_id;
            let has_responded = id == quorum.node.node_id() || probes.contains_key(&id);
            match has_responded && voter.last_log_index >= log_end {
                true => survey.responsive_voters.push(id),
                false => survey.missing_voters.push(id),
            }
        }
        let image = quorum.node.feed().image();
        let mut brokers = image.brokers.keys().filter(|id| !nodes.contains(id) && image.is_active(**id));
        let awaits_broker = brokers.any(|id| !survey.responsive_brokers.contains(id));
        let awaits_voter =
            is_voter && waited < VOTER_TIMEOUT && survey.missing_voters.iter().any(|id| !nodes.contains(id));
        if waited >= timeout || !(awaits_broker || awaits_voter) {
            return Some(survey);
        }
    }
}
