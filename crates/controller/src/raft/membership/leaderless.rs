//! Logs why the cluster has no active controller.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_net::overload::{extend, sleep};
use raftsman_net::tick::sleep_until_tick;
use raftsman_rpc::raft::Comparison;
use raftsman_types::WaitLog;

use super::Members;
use super::wait_reason::ids;
use crate::raft::node::description::Description;
use crate::raft::types::{Membership, QuorumNode, RaftId, format_address};
use crate::raft::verification::participation::Participation;

/// How long the quorum must be leaderless before that is logged. A normal election finishes sooner.
const LOG_AFTER: Duration = Duration::from_secs(3);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

impl Members {
    /// Logs which voters are missing while the quorum has no leader, without repeating the same message. Also logs when
    /// this controller becomes or stops being a voter.
    pub async fn log_while_leaderless(self: Arc<Members>) {
        let mut wait_log = WaitLog::once(LOG_AFTER);
        let started = Instant::now();
        let mut metrics = self.node.metrics();
        let mut has_compared = false;
        let mut votes = false;
        loop {
            let stored = metrics.borrow_and_update().membership_config.clone();
            let membership = stored.membership();
            let is_changing = membership.get_joint_config().len() > 1;
            let voters = voters_of(membership);
            // Log when this controller becomes a voter or an observer. Wait until the membership change is complete,
            // because the old voter set still applies until then.
            let is_voting =
                voters.contains_key(&self.node.identity.raft_id()) && self.verification.why_not_voting().is_none();
            if !is_changing && std::mem::replace(&mut votes, is_voting) != votes {
                let change = match votes {
                    true => "quorum role is voter: this controller votes in controller elections",
                    false => "quorum role is observer: this controller votes no longer",
                };
                tracing::info!(controllers = voters.len(), "{change}");
            }
            if self.node.state().leader.is_some() {
                wait_log.reset();
                if !has_compared && !voters.is_empty() {
                    has_compared = true;
                    self.compare_lists().await;
                }
                // Wake up periodically as well. When a leader is partitioned from the majority, no metric changes
                // except the time since the majority last responded.
                let changed = async {
                    match votes {
                        true => metrics.wait_for(|now| now.membership_config != stored).await.map(drop),
                        false => metrics.changed().await,
                    }
                };
                tokio::select! {
                    biased;
                    changed = changed => if changed.is_err() { return },
                    () = sleep_until_tick(IDLE_INTERVAL) => {}
                }
                continue;
            }
            if !voters.is_empty() {
                let addresses = self.node.all_addresses_of(voters.values());
                // Errors are ignored here, because `verify` reports an unreadable store.
                let found = self.verification.describe_and_compare(addresses).await.unwrap_or_default();
                let reason = sentence(
                    self.node.identity.raft_id(),
                    self.verification.participation(),
                    membership,
                    &found,
                    self.node.address_book.reform_command(),
                );
                if let Some(reason) = wait_log.due(reason, started.elapsed()) {
                    tracing::warn!("{reason}");
                }
            }
            sleep(extend(CHECK_INTERVAL)).await;
        }
    }

    /// Warns if `controller.quorum.voters` differs between controllers. A difference does not harm a formed cluster,
    /// but is probably a mistake.
    async fn compare_lists(&self) {
        let own = self.node.address_book.listed();
        for other in self.node.describe_seeds().await {
            if !own.is_empty() && !other.listed.is_empty() && !own.keys().eq(&other.listed) {
                tracing::warn!(
                    "controller.quorum.voters differs: this node {} lists {}, node {} at {} lists {}; give all controllers the same list",
                    self.node.node_id(),
                    ids(own.keys()),
                    other.node.node_id,
                    other.address,
                    ids(&other.listed)
                );
            }
        }
    }
}

fn voters_of(membership: &Membership) -> BTreeMap<RaftId, QuorumNode> {
    membership.voter_ids().filter_map(|id| Some((id, membership.get_node(&id)?.clone()))).collect()
}

/// Builds the warning that names the missing voters of a leaderless quorum. Returns `None` if a majority is present.
fn sentence(
    own: RaftId,
    participation: Participation,
    membership: &Membership,
    found: &[Description],
    reform_command: &str,
) -> Option<String> {
    const OUTDATED: &str = "has an outdated metadata log, and votes only while all voters run";
    if participation == Participation::Replaced {
        let reason = "there is no active controller that this controller could rejoin. Start the other voters. If the \
                      quorum has replaced most of them, stop all controllers, and run `raftsman quorum reform` on one \
                      that was not replaced";
        return Some(reason.to_owned());
    }
    let voters = voters_of(membership);
    let mut missing = BTreeMap::new();
    for (id, node) in &voters {
        let member = found.iter().find(|described| described.raft_id == *id);
        let trouble = match (member, found.iter().find(|described| described.node.node_id == node.node_id)) {
            _ if *id == own && participation == (Participation::Outdated { newest: None }) => OUTDATED,
            _ if *id == own => continue,
            (Some(member), _) if member.log.abstains => OUTDATED,
            (Some(member), _) if member.log.comparison == Comparison::Diverged => "has a different history",
            (Some(_), _) => continue,
            (None, Some(_)) => "has lost its metadata log",
            (None, None) => "does not respond",
        };
        missing.insert(*id, format!("node {} at {} {trouble}", node.node_id, format_address(&node.host, node.port)));
    }
    // If a majority is present, no voters need to be started and an election is in progress, so return `None`. During a
    // membership change there are two voter sets, and each needs a majority.
    let counts = membership.get_joint_config().iter();
    let mut counts = counts.map(|set| (set.iter().filter(|id| !missing.contains_key(id)).count(), set.len()));
    let (present, of) = counts.find(|(present, of)| 2 * present <= *of)?;
    Some(format!(
        "there is no active controller: {} of {} voters are not a majority; {}. Start the missing voters with their \
         metadata logs. Until then the metadata cannot change, and no partition leader can be elected. If those logs \
         are lost and have no backup, stop the controllers and re-form the quorum on the one with the newest log; on \
         this node, that is {reform_command}",
        present,
        of,
        missing.into_values().collect::<Vec<_>>().join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::node::log_report::LogReport;
    use crate::raft::types::voter_sets::tests::{membership, node};

    #[test]
    fn missing_voters_are_told_apart_from_empty_ones() {
        let voters = membership(&[&[1, 2, 3]], &[]);
        let described = |id, raft_id| Description {
            address: String::new(),
            raft_id,
            node: node(id),
            pristine: raft_id > 3,
            lost_log: false,
            cluster_id: None,
            leader: None,
            features: Vec::new(),
            limits: Default::default(),
            log: LogReport::default(),
            listed: [].into(),
        };
        let says = |found: &[Description]| sentence(1, Participation::Full, &voters, found, "reform");
        let text = says(&[described(2, 77)]).unwrap();
        assert!(text.contains("1 of 3") && text.contains("node 2 at host2:9093 has lost its metadata log"), "{text}");
        assert!(text.contains("node 3 at host3:9093 does not respond") && !text.contains('\n'), "{text}");
        assert_eq!(says(&[described(2, 2)]), None, "two of three elect");
        let joint = membership(&[&[1, 2, 3], &[1, 2, 13]], &[]);
        let says_joint = |found: &[Description]| sentence(1, Participation::Full, &joint, found, "reform");
        assert_eq!(says_joint(&[described(2, 2)]), None, "a majority of both sets");
        assert!(says_joint(&[described(3, 13)]).unwrap().contains("1 of 3 voters"));
        let outdated = Description { log: LogReport { abstains: true, ..LogReport::default() }, ..described(2, 2) };
        assert!(says(&[outdated]).unwrap().contains("node 2 at host2:9093 has an outdated metadata log"));
    }
}
