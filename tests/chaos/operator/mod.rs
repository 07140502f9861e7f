//! A model-based test of operating a cluster: seeded sequences of administrative operations and
//! faults, after each of which all records are compared with a model. Records are weeks old and the
//! brokers' defaults are destructive, so a replica that acts on the wrong settings loses data.
//!
//! Reading order: [`model`] (what must be readable), [`plan`] (the [`steps`] of a seed), [`actions`],
//! [`aging`], [`machines`] and [`stale_data`] (how steps are carried out), [`checks`], [`coverage`].
//! [`migration`] has its own model, for the workflows around a cluster link.

mod actions;
mod aging;
mod checks;
mod coverage;
mod linked_queue;
mod links;
mod machines;
mod migration;
mod model;
mod offsets;
mod plan;
mod requests;
mod restores;
mod stale_data;
mod steps;
mod writing;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::Command;
use std::time::{Duration, Instant};

use raftsman_log::sim::{Feature, PairCoverage};
use raftsman_testkit::{Need, require, target};

use super::campaign::{chosen, number, words_of};
use actions::Operator;
use machines::Machines;
use migration::Episode;
use model::Model;
use plan::{OPERATIONS, Operation, TOPICS, plan};
use steps::{Fault, Step};

/// How long retention, compaction and uploads work on the result of a step before it is checked.
/// The checks hold at any time; the pause only lets them find more.
const BACKGROUND_WORK: Duration = Duration::from_millis(300);
/// A campaign of all operations that is at least this long must combine every supported pair of features.
const MIN_COVERING_CAMPAIGN: Duration = Duration::from_mins(10);
/// A slow machine completes few runs, so it gets further runs of [`Operation::Mix`] while pairs are missing.
const MAX_EXTRA_RUNS: u64 = 5;
/// Log messages that report lost records. No fault here loses a record.
const LOSS_ALARMS: [&str; 2] = ["dropped committed records", "neither object storage nor the disk has"];

/// When `raftsman verify` runs. It starts repairs, so it may hide a fault from the following steps.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verification {
    AtEnd,
    EveryThirdStep,
}

fn run(seed: u64, operations: &[Operation]) {
    run_and_count(seed, operations, Verification::AtEnd);
}

fn run_and_count(seed: u64, operations: &[Operation], verification: Verification) -> PairCoverage {
    println!("{}", command(seed, operations));
    if operations.contains(&Operation::LinkWorkflows) {
        migration::run(seed, &migration::EPISODES);
        if operations.len() == 1 {
            return PairCoverage::default();
        }
    }
    let mut machines = Machines::start(if seed.is_multiple_of(2) { "delete" } else { "compact,delete" }, operations);
    let (mut operator, began) = (Operator::new(&machines), Instant::now());
    let result = catch_unwind(AssertUnwindSafe(|| {
        for (index, step) in plan(seed, operations).iter().enumerate() {
            let fault = step.fault.as_ref().map(|fault| format!(" with {fault:?}")).unwrap_or_default();
            println!("{:6.1} s, step {index}: {:?}{fault}", began.elapsed().as_secs_f64(), step.actions);
            take_step(step, &mut operator, &mut machines);
            if verification == Verification::EveryThirdStep && index as u64 % 3 == seed % 3 {
                operator.verify();
            }
        }
        operator.verify();
    }));
    if let Err(panic) = result {
        let directory = target().join(format!("chaos/operator-{seed}-{}", std::process::id()));
        machines.cluster.nodes.iter_mut().for_each(|node| node.kill());
        let mut copy = Command::new("cp");
        copy.arg("-a").arg(machines.directory.path()).arg(directory.join("data"));
        match machines.cluster.keep_logs(&directory).and_then(|()| copy.status()) {
            Ok(_) => println!("The nodes' logs and data are in {}", directory.display()),
            Err(error) => println!("The nodes' logs and data cannot be kept: {error}"),
        }
        println!("Repeat the run with: {}", command(seed, operations));
        drop(machines);
        resume_unwind(panic);
    }
    TOPICS.into_iter().for_each(|topic| operator.coverage.end_topic(topic));
    operator.coverage.pairs
}

fn take_step(step: &Step, operator: &mut Operator, machines: &mut Machines) {
    step.fault.iter().for_each(|fault| machines.begin(fault));
    std::thread::scope(|scope| {
        let acting = scope.spawn(|| step.actions.iter().for_each(|action| operator.act(action)));
        step.fault.iter().for_each(|fault| machines.end(fault, || acting.is_finished()));
        acting.join().unwrap_or_else(|panic| resume_unwind(panic));
    });
    machines.effects.drain(..).for_each(|(at, feature)| operator.coverage.note(&at, [feature]));
    match step.fault {
        Some(Fault::AllDisksLost) => operator.restore_cluster(machines),
        Some(Fault::RestoreSnapshot { .. } | Fault::EmptyStart { .. }) => {
            operator.topics.values_mut().flatten().for_each(Model::forget_replicas);
        }
        _ => {}
    }
    operator.settle();
    std::thread::sleep(BACKGROUND_WORK);
    operator.check();
    // No fault here loses metadata, so none may need an operator's confirmation.
    for node in &machines.cluster.nodes {
        let mut suspensions = node.lines_with(&["deletion is suspended", "resume-deletion"]);
        // The suspension after a leap ends when the clocks return.
        suspensions.retain(|line| !line.contains("has leaped ahead"));
        assert_eq!(suspensions, [""; 0], "node {}", node.id);
        let output = node.output();
        let alarm = output.lines().find(|line| LOSS_ALARMS.iter().any(|alarm| line.contains(alarm)));
        assert_eq!(alarm, None, "node {} reports lost records", node.id);
    }
}

fn command(seed: u64, operations: &[Operation]) -> String {
    let named = operations.iter().filter_map(|operation| OPERATIONS.iter().find(|(_, known)| known == operation));
    let command = format!("cargo xtask chaos --operator --seed {seed}");
    match named.clone().eq(OPERATIONS) {
        true => command,
        false => format!("{command} --operation {}", Vec::from_iter(named.map(|(name, _)| *name)).join(",")),
    }
}

#[test]
#[ignore = "run by cargo xtask chaos --operator"]
fn campaign() {
    let mut operations = chosen("RAFTSMAN_CHAOS_OPERATION", OPERATIONS);
    let has_all_operations = operations.len() == OPERATIONS.len();
    for (operation, need) in [(Operation::FullDisk, Need::Root), (Operation::ClockJump, Need::Faketime)] {
        if operations.contains(&operation)
            && let Err(why) = need.provide()
        {
            println!("left out: {operation:?}: {why}");
            operations.retain(|other| *other != operation);
        }
    }
    let (first_seed, least_runs) = (number("RAFTSMAN_CHAOS_SEED", 1), number("RAFTSMAN_CHAOS_RUNS", 1));
    let (began, duration) = (Instant::now(), Duration::from_mins(number("RAFTSMAN_CHAOS_MINUTES", 0)));
    let (mut runs, mut failures) = (0, Vec::new());
    let must_cover = has_all_operations && duration >= MIN_COVERING_CAMPAIGN;
    let mut coverage = PairCoverage::default();
    let mut extra_runs = 0..MAX_EXTRA_RUNS;
    loop {
        if runs >= least_runs && began.elapsed() >= duration {
            if !must_cover || coverage.missing(&Feature::ALL).is_empty() || extra_runs.next().is_none() {
                break;
            }
            operations = vec![Operation::Mix];
        }
        let seed = first_seed + runs;
        match catch_unwind(|| run_and_count(seed, &operations, Verification::EveryThirdStep)) {
            Ok(pairs) => coverage.merge(&pairs),
            Err(panic) => failures.push(format!("{}: {}", command(seed, &operations), words_of(&*panic))),
        }
        runs += 1;
    }
    let missing = coverage.missing(&Feature::ALL);
    println!("{runs} runs in {:.0?}\n{coverage}\nSupported pairs that never met: {missing:?}", began.elapsed());
    assert!(failures.is_empty(), "{} of {runs} runs failed:\n{}", failures.len(), failures.join("\n"));
    assert!(!must_cover || missing.is_empty(), "these features never met in one partition: {missing:?}");
}

#[test]
#[ignore = "long: waits for tombstones and markers to expire"]
fn keys_that_are_deleted_after_an_abort_stay_deleted() {
    run(1, &[Operation::Changelog]);
}

#[test]
#[ignore = "long: waits for tombstones and markers to expire"]
fn a_follower_that_returns_to_a_leader_with_new_disks_keeps_its_tombstones() {
    run(2, &[Operation::Maintenance]);
}

#[test]
fn a_node_that_lost_its_oldest_segments_leads_without_losing_records() {
    run(2, &[Operation::LostHead]);
}

#[test]
#[ignore = "long: has dozens of steps"]
fn independently_drawn_features_lose_no_record() {
    run(1, &[Operation::Mix, Operation::ReplaceDisk]);
}

#[test]
fn restarts_after_config_changes_lose_no_record() {
    run(2, &[Operation::EndCompaction, Operation::BrokerConfig, Operation::DeleteRecords, Operation::Transactions]);
}

#[test]
fn moved_replicas_and_returned_disks_lose_no_record() {
    run(4, &[Operation::MissingDisk, Operation::MoveDisk, Operation::Reassign]);
}

#[test]
fn policy_changes_lose_no_record() {
    run(2, &[Operation::CancelCompaction, Operation::TopicConfig, Operation::Tiering]);
}

#[test]
fn restored_topics_are_complete() {
    run(2, &[Operation::RestoreTopic, Operation::RestoreCluster]);
}

#[test]
fn undeleted_topics_keep_their_transactions() {
    run(1, &[Operation::Undelete, Operation::Recreate, Operation::Restart]);
}

#[test]
fn a_snapshot_that_starts_first_after_an_outage_loses_no_record() {
    run(5, &[Operation::SnapshotOutage]);
}

#[test]
fn a_snapshot_that_meets_a_voter_which_stopped_earlier_loses_no_record() {
    run(6, &[Operation::SnapshotOutage]);
}

#[test]
fn a_node_with_outdated_or_truncated_files_rejoins() {
    run(7, &[Operation::Snapshot, Operation::LostTail, Operation::EmptyStart]);
}

#[test]
#[ignore = "long: runs two clusters"]
fn linked_topics_are_complete_after_each_switch() {
    run(1, &[Operation::LinkPromote, Operation::LinkFailover]);
}

#[test]
fn a_promotion_after_a_cancelled_one_or_a_trial_misses_nothing() {
    migration::run(1, &[Episode::Cancel, Episode::Trial]);
}

#[test]
#[ignore = "long: waits for a blocked promotion"]
fn a_promotion_after_a_deleted_mirror_skips_no_records() {
    migration::run(1, &[Episode::DeleteFailedOver]);
}

#[test]
#[ignore = "long: starts two clusters for one drill"]
fn a_promotion_after_a_drill_skips_no_jobs() {
    migration::run(1, &[Episode::Drill]);
}

#[test]
#[ignore = "long: waits for a dozen promotions"]
fn every_link_workflow_ends_in_a_complete_promotion() {
    run(1, &[Operation::LinkWorkflows]);
}

#[test]
#[ignore = "needs root and libfaketime"]
fn full_disks_and_clock_jumps_lose_no_record() {
    require(&[Need::Root, Need::Faketime]);
    run(1, &[Operation::FullDisk, Operation::ClockJump, Operation::Undelete, Operation::RestoreCluster]);
}
