use std::time::Duration;

use raftsman_log::sim::PairCoverage;

use super::invariants::Violation;
use super::scenario::Scenario;
use super::world::World;

/// What a lasting fault has cost.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Failover {
    /// The longest time without an acknowledgement in one partition.
    pub longest_stall: Duration,
    pub controller_elections: u64,
    /// The most new leader epochs in one partition.
    pub leader_elections: i32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunReport {
    /// A hash of all events and of the final state.
    pub trace_hash: u64,
    pub events: u64,
    pub faults: u32,
    /// How many times all nodes have lost power together.
    pub total_power_cuts: u32,
    /// How many times `retention.bytes` has moved the start of a compacted log.
    pub size_deletions: u32,
    /// Records that were acknowledged by all in-sync replicas.
    pub acked: u64,
    /// Records that consumers read.
    pub read: u64,
    /// Blocks of records that brokers read from the bucket for consumers.
    pub blocks_read: u64,
    pub undeletes: usize,
    pub demotions: usize,
    /// How often a flush report has restored the guarantees of `durability=flushed`.
    pub raised_durabilities: usize,
    /// Set if a lasting fault has begun.
    pub failover: Option<Failover>,
    /// How many times a broker has returned with old data.
    pub rollbacks: usize,
    /// Corrupt segments that brokers have repaired.
    pub repairs: u64,
    /// Empty with unclean elections, which excuse most rules.
    pub coverage: PairCoverage,
    /// The first rule that was broken, if one was.
    pub violation: Option<Violation>,
}

/// Runs a scenario to its end, or to the first broken rule. Prints the trace if `shows`.
pub fn run(scenario: &Scenario, shows: bool) -> RunReport {
    let mut world = World::new(scenario.clone(), shows);
    // The product's assertions count as rules, too.
    let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| world.run()));
    let violation = match ended {
        Ok(checked) => checked.err(),
        Err(panic) => Some(Violation::new("nothing panics", panic_message(&*panic))),
    };
    if violation.is_none() {
        world.seal();
    }
    let (acked, read) = world.history.counts();
    RunReport {
        trace_hash: world.env.trace.hash(),
        events: world.env.trace.events(),
        faults: world.faults_struck,
        total_power_cuts: world.total_power_cuts,
        size_deletions: world.observer.size_deletions,
        acked,
        read,
        blocks_read: world.env.bucket.blocks_read,
        undeletes: world.observer.undeletes,
        demotions: world.observer.demotions,
        raised_durabilities: world.observer.raised_durabilities,
        failover: world.lasting.as_ref().map(|lasting| lasting.failover),
        rollbacks: world.old_data.count,
        repairs: world.repairs.values().sum(),
        coverage: if scenario.unclean { PairCoverage::default() } else { world.observer.coverage() },
        violation,
    }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned())).unwrap_or_default()
}
