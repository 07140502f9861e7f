use raftsman_rpc::raft::Comparison;

use super::participation::Participation::{Full, Outdated, Replaced, Unverified};
use super::participation::{Conflict, Own, Participation};
use crate::raft::node::description::Description;
use crate::raft::node::log_report::LogReport;
use crate::raft::types::voter_sets::tests::{membership, node};
use crate::raft::types::{LogId, RaftId, log_id_at};

fn entry(index: u64) -> LogId {
    log_id_at(1, 1, index)
}

fn log(process_id: u64, end: u64) -> LogReport {
    LogReport { process_id, last_log_id: Some(entry(end)), voters: [1, 2, 3].into(), ..LogReport::default() }
}

/// Returns the state of voter 1, which has just started with a log that ends at index 10.
fn own() -> Own<'static> {
    Own {
        raft_id: 1,
        node_id: node(1).node_id,
        membership: membership(&[&[1, 2, 3]], &[]),
        cluster_id: Some("c"),
        address: "host1",
        log: log(1, 10),
        has_leader: false,
        has_waited: true,
        participation: Unverified,
    }
}

fn peer(raft_id: RaftId, end: u64, change: impl FnOnce(&mut LogReport)) -> Description {
    let mut log = log(raft_id, end);
    change(&mut log);
    Description {
        address: format!("host{raft_id}"),
        raft_id,
        node: node(raft_id),
        pristine: false,
        lost_log: false,
        cluster_id: Some("c".to_owned()),
        leader: None,
        listed: [].into(),
        features: Vec::new(),
        limits: Default::default(),
        log,
    }
}

fn decide(own: &Own<'_>, responses: &[Description]) -> Result<Participation, &'static str> {
    own.peers(responses).map(|peers| own.decide(&peers)).map_err(|conflict| match conflict {
        Conflict::Clone(_) => "clone",
        Conflict::Reformed(_) => "reformed",
        Conflict::Diverged(_) => "diverged",
    })
}

fn witness(raft_id: RaftId, end: u64, acknowledged: u64) -> Description {
    peer(raft_id, end, |log| log.acknowledged = [(1, entry(acknowledged))].into())
}

fn diverged(raft_id: RaftId, leads: bool) -> Description {
    peer(raft_id, 20, |log| (log.comparison, log.leads) = (Comparison::Diverged, leads))
}

#[test]
fn a_starting_voter_decides_by_what_the_others_report() {
    let reformed = peer(4, 5, |log| (log.reformed_at_ms, log.voters) = (9, [4].into()));
    let foreign = Description { cluster_id: Some("other".to_owned()), ..witness(2, 20, 15) };
    for (what, responses, expected) in [
        ("alone", vec![peer(1, 10, |_| ())], Ok(Unverified)),
        ("only slow", vec![witness(2, 20, 10)], Ok(Full)),
        ("beside a leader", vec![peer(2, 20, |log| log.leads = true)], Ok(Unverified)),
        ("beside another cluster", vec![foreign], Ok(Unverified)),
        ("rolled back", vec![witness(2, 20, 11)], Ok(Outdated { newest: None })),
        ("all restored", vec![witness(2, 20, 11), peer(3, 30, |_| ())], Ok(Outdated { newest: Some(entry(30)) })),
        ("replaced", vec![peer(2, 20, |log| log.voters = [2, 3, 4].into())], Ok(Replaced)),
        ("unknown to an older log", vec![peer(2, 5, |log| log.voters = [2, 3].into())], Ok(Full)),
        ("copied", vec![peer(1, 10, |log| log.process_id = 7)], Err("clone")),
        ("a former member", vec![peer(2, 10, |_| ()), reformed], Err("reformed")),
        ("one against one", vec![diverged(2, false)], Ok(Unverified)),
        ("two against one", vec![diverged(2, false), peer(3, 10, |_| ())], Ok(Full)),
        ("one against two", vec![diverged(2, false), diverged(3, false)], Err("diverged")),
        ("against a leader", vec![diverged(2, true)], Err("diverged")),
    ] {
        assert_eq!(decide(&own(), &responses), expected, "{what}");
    }
}

#[test]
fn a_majority_waits_briefly_for_the_other_voters() {
    let own = Own { has_waited: false, ..own() };
    assert_eq!(decide(&own, &[peer(2, 10, |_| ())]), Ok(Unverified));
    assert_eq!(decide(&own, &[peer(2, 10, |_| ()), peer(3, 10, |_| ())]), Ok(Full));
}

#[test]
fn a_joint_membership_does_not_wait_for_a_replaced_id() {
    let joint = |log: &mut LogReport| log.voters = [1, 2, 3, 13].into();
    let mut own = Own { membership: membership(&[&[1, 2, 3], &[1, 2, 13]], &[]), ..own() };
    joint(&mut own.log);
    assert_eq!(decide(&own, &[peer(2, 10, joint)]), Ok(Full));
    assert_eq!(decide(&own, &[peer(13, 10, joint)]), Ok(Unverified));
    let mut newest = witness(2, 20, 11);
    assert_eq!(decide(&own, &[newest.clone(), peer(13, 5, joint)]), Ok(Outdated { newest: None }), "not admitted");
    joint(&mut newest.log);
    assert_eq!(decide(&own, &[newest.clone()]), Ok(Outdated { newest: None }));
    assert_eq!(decide(&own, &[newest, peer(13, 5, joint)]), Ok(Outdated { newest: Some(entry(20)) }));
}

#[test]
fn an_established_controller_outlasts_clones_and_former_members() {
    let log = LogReport { reformed_at_ms: 9, voters: [1].into(), ..log(1, 10) };
    let own = Own { participation: Full, has_leader: true, log, membership: membership(&[&[1]], &[]), ..own() };
    let clone = Description { address: "elsewhere".to_owned(), ..peer(1, 10, |log| log.process_id = 7) };
    assert_eq!(decide(&own, &[clone, diverged(2, true), diverged(3, false)]), Ok(Full));
}

#[test]
fn an_outdated_voter_supports_only_the_newest_of_all_logs() {
    assert!(!Outdated { newest: None }.supports(Some(entry(99))));
    assert!(!Outdated { newest: Some(entry(30)) }.supports(Some(entry(29))));
    assert!(Outdated { newest: Some(entry(30)) }.supports(Some(entry(30))));
}
