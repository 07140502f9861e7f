//! Which voters of the metadata quorum take part in it.

use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_client::{Client, ClientError, QuorumDescription};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{PERMISSION_DENIED, QUORUM_LOST, VOTER_MISSING};
use raftsman_net::join_host_port;
use raftsman_types::{BrokerId, ErrorCode};
use tokio::time::{Instant, timeout_at};

use super::node_reports::NodeReports;

const ASK_EVERY: Duration = Duration::from_millis(50);
/// Running voters may need this long to be heard.
const HEARD_WITHIN: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Quorum {
    Known {
        voters: Vec<i32>,
        leader: i32,
        /// Node IDs, with their addresses if these are known.
        missing: Vec<(i32, Option<String>)>,
    },
    /// The user may not describe the cluster.
    Denied(String),
    /// The server does not know the request.
    Unsupported(String),
    /// No active controller responds.
    Silent(String),
}

impl Quorum {
    pub fn is_well(&self) -> bool {
        match self {
            Quorum::Known { missing, .. } => missing.is_empty(),
            Quorum::Denied(_) | Quorum::Unsupported(_) => true,
            Quorum::Silent(_) => false,
        }
    }

    pub fn conditions(&self, reports: &NodeReports) -> Vec<Condition> {
        match self {
            Quorum::Known { missing, .. } => {
                let condition = |id: i32| Condition {
                    remedy: remedy_if_unlisted(id, &reports.controllers),
                    ..Condition::new(&VOTER_MISSING, self.line()).on_node(id)
                };
                missing.iter().map(|(id, _)| condition(*id)).collect()
            }
            Quorum::Denied(_) => {
                let message = "the check needs Describe on the cluster";
                vec![Condition::new(&PERMISSION_DENIED, message)]
            }
            Quorum::Unsupported(_) => Vec::new(),
            Quorum::Silent(_) => {
                let lost = Condition::new(&QUORUM_LOST, self.line());
                let suspects = Vec::from_iter(suspects(reports).into_iter().map(|id| lost.clone().on_node(id)));
                if suspects.is_empty() { vec![lost] } else { suspects }
            }
        }
    }

    /// How many more voters may fail while a majority is left.
    pub fn spare_voters(&self) -> Option<usize> {
        match self {
            Quorum::Known { voters, missing, .. } => {
                Some((voters.len() - missing.len()).saturating_sub(voters.len() / 2 + 1))
            }
            Quorum::Denied(_) | Quorum::Unsupported(_) => None,
            Quorum::Silent(_) => Some(0),
        }
    }

    /// The result if responses stop after `waited`. Early responses list running voters as missing.
    fn interrupted_after(self, waited: Duration) -> Quorum {
        match self {
            Quorum::Known { .. } if waited < HEARD_WITHIN => {
                Quorum::Silent("the bootstrap server or the active controller stopped responding".to_owned())
            }
            other => other,
        }
    }

    pub fn is_missing(&self, node: i32) -> bool {
        matches!(self, Quorum::Known { missing, .. } if missing.iter().any(|(id, _)| *id == node))
    }

    pub fn missing_addresses(&self) -> impl Iterator<Item = &str> {
        let missing = if let Quorum::Known { missing, .. } = self { missing.as_slice() } else { &[] };
        missing.iter().filter_map(|(_, address)| address.as_deref())
    }

    pub fn line(&self) -> String {
        match self {
            Quorum::Known { voters, leader, missing } => {
                let names = missing.iter().map(|(id, address)| match address {
                    Some(address) => format!("{id} at {address}"),
                    None => id.to_string(),
                });
                let named = if missing.is_empty() { "none".to_owned() } else { names.collect::<Vec<_>>().join(", ") };
                let voters = voters.len();
                format!("Quorum: {} of {voters} voters\tActive: {leader}\tMissing: {named}", voters - missing.len())
            }
            Quorum::Denied(why) | Quorum::Unsupported(why) | Quorum::Silent(why) => format!("Quorum: unknown ({why})"),
        }
    }
}

/// A voter that the operator has removed from the list counts until the quorum has applied that change.
fn remedy_if_unlisted(id: i32, listed: &BTreeSet<i32>) -> Option<String> {
    (!listed.is_empty() && !listed.contains(&id)).then(|| {
        format!(
            "the brokers do not list controller {id}. If you are removing it, wait until the remaining controllers run \
             with the new controller.quorum.voters. Otherwise start it with its original disk"
        )
    })
}

/// The controllers that may be why the quorum is lost: those that are silent or report a cause, or else all.
/// The quorum's own remedy is hidden only if each of them has such a cause.
fn suspects(reports: &NodeReports) -> Vec<i32> {
    let causes = || reports.checked.conditions.iter().filter(|condition| condition.kind.explains(&QUORUM_LOST));
    let is_suspect = |id: &i32| !reports.complete.contains(id) || causes().any(|it| it.node == Some(BrokerId(*id)));
    let all = || reports.controllers.iter().copied();
    if all().any(|id| is_suspect(&id)) { all().filter(is_suspect).collect() } else { all().collect() }
}

/// Asks until the leader has heard from every voter since the first question, for at most half of
/// the time left. So a voter that died a moment ago is missing, whatever the quorum's timeouts are.
pub async fn ask(client: &Client, deadline: Instant) -> Quorum {
    let began = Instant::now();
    let enough = began + deadline.saturating_duration_since(began) / 2;
    let (mut present, mut committed) = (BTreeSet::new(), None);
    let mut found = Quorum::Silent("no active controller answers".to_owned());
    loop {
        let waited = began.elapsed();
        match timeout_at(deadline, client.describe_quorum()).await {
            Ok(Ok(quorum)) => {
                present.extend(heard(&quorum, waited, *committed.get_or_insert(quorum.high_watermark)));
                found = judge(&quorum, &present);
            }
            Ok(Err(error @ ClientError::Unsupported { .. })) => return Quorum::Unsupported(error.to_string()),
            Ok(Err(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                return Quorum::Denied(error.to_string());
            }
            Ok(Err(error)) => found = Quorum::Silent(error.to_string()),
            Err(_) => return found.interrupted_after(waited),
        }
        if found.is_well() || Instant::now() >= enough {
            return found;
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}

/// The leader, and the voters that it heard `within` this time and that have the `committed`
/// metadata. The leader's own last fetch time serves as "now", so no clocks of different machines
/// are compared.
fn heard(quorum: &QuorumDescription, within: Duration, committed: i64) -> Vec<i32> {
    // A leader that was removed from the voters is an observer.
    let leader = quorum.voters.iter().chain(&quorum.observers).find(|node| node.node_id == quorum.leader_id);
    let now = leader.and_then(|own| own.last_fetch_ms);
    let is_recent = |at: i64| now.is_some_and(|now| i128::from(now) - i128::from(at) <= within.as_millis() as i128);
    let voters =
        quorum.voters.iter().filter(|v| v.last_fetch_ms.is_some_and(is_recent) && v.log_end_offset >= committed);
    voters.map(|voter| voter.node_id).chain([quorum.leader_id]).collect()
}

fn judge(quorum: &QuorumDescription, present: &BTreeSet<i32>) -> Quorum {
    let address = |id: i32| quorum.endpoints.get(&id)?.first().map(|it| join_host_port(&it.host, it.port));
    let missing = quorum.voters.iter().map(|voter| voter.node_id).filter(|id| !present.contains(id));
    Quorum::Known {
        voters: quorum.voters.iter().map(|voter| voter.node_id).collect(),
        leader: quorum.leader_id,
        missing: missing.map(|id| (id, address(id))).collect(),
    }
}

#[cfg(test)]
mod tests {
    use raftsman_client::QuorumReplica;
    use raftsman_conditions::diagnose;
    use raftsman_conditions::table::DISK_HUNG;

    use super::*;
    use crate::Checked;

    #[test]
    fn a_lost_quorum_keeps_its_remedy_unless_each_missing_controller_has_a_cause() {
        for (reported, hung, keeps_remedy) in [
            (&[1, 2, 3][..], &[1, 2][..], false),
            (&[1, 2], &[1], true),
            (&[1, 2, 3, 4], &[4], true),
            (&[4], &[4], true),
        ] {
            let conditions = Vec::from_iter(hung.iter().map(|id| Condition::new(&DISK_HUNG, "").on_node(*id)));
            let reports = NodeReports {
                checked: Checked { conditions: conditions.clone(), notes: Vec::new() },
                complete: reported.iter().copied().collect(),
                controllers: [1, 2, 3].into(),
            };
            let findings = diagnose(&[Quorum::Silent(String::new()).conditions(&reports), conditions].concat());
            let lost = findings.iter().find(|finding| finding.kind == &QUORUM_LOST).unwrap();
            assert_eq!(lost.remedy().is_some(), keeps_remedy, "{reported:?} {hung:?}");
        }
    }

    #[test]
    fn a_voter_that_is_no_longer_listed_need_not_be_started() {
        let reports = NodeReports { controllers: [1, 2, 3].into(), ..NodeReports::default() };
        let quorum = Quorum::Known { voters: (1..=5).collect(), leader: 1, missing: vec![(3, None), (4, None)] };
        let remedies = Vec::from_iter(quorum.conditions(&reports).into_iter().map(|condition| condition.remedy));
        assert!(matches!(&remedies[..], [None, Some(remedy)] if remedy.contains("removing")), "{remedies:?}");
    }

    #[test]
    fn voters_are_not_blamed_for_a_server_that_stops_during_the_check() {
        let found = Quorum::Known { voters: (1..=3).collect(), leader: 1, missing: vec![(2, None), (3, None)] };
        assert!(matches!(found.clone().interrupted_after(ASK_EVERY), Quorum::Silent(_)));
        assert_eq!(found.clone().interrupted_after(HEARD_WITHIN), found);
    }

    #[test]
    fn voters_that_are_silent_or_behind_are_missing() {
        let voters =
            [(1, 80, Some(5_000)), (2, 80, Some(4_950)), (3, 80, Some(4_000)), (4, 7, Some(5_000)), (5, 80, None)];
        let voters = voters.map(|(node_id, log_end_offset, last_fetch_ms)| QuorumReplica {
            node_id,
            directory_id: raftsman_types::Uuid::ZERO,
            log_end_offset,
            last_fetch_ms,
            last_caught_up_ms: None,
        });
        let quorum = QuorumDescription {
            leader_id: 1,
            leader_epoch: 1,
            high_watermark: 80,
            voters: voters.into(),
            observers: Vec::new(),
            endpoints: [].into(),
        };
        let found = judge(&quorum, &heard(&quorum, Duration::from_millis(100), 80).into_iter().collect());
        assert_eq!(found.line(), "Quorum: 2 of 5 voters\tActive: 1\tMissing: 3, 4, 5");
        assert_eq!((found.is_well(), found.spare_voters()), (false, Some(0)));
        assert_eq!(judge(&quorum, &[1, 2, 3, 4].into()).spare_voters(), Some(1));
    }
}
