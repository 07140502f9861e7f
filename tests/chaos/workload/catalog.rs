//! All workloads by name.

use raftsman_testkit::Access;
use tokio::runtime::Handle;

use super::members::{self, MemberKind};
use super::{PARTITIONS, Workload, copy, group, produce, queue, rdkafka, topics, transactions};

/// The names of all workloads.
pub const WORKLOADS: &[&str] = &[
    "produce",
    "rdkafka",
    "group",
    "queue",
    "topics",
    "transactions",
    "copy",
    "classic-group",
    "consumer-group",
    "mixed-group",
    "streams-group",
    "share-group",
];

/// The kinds of members, for workloads whose members own partitions.
fn kinds_of_members(name: &str) -> Option<&'static [MemberKind]> {
    match name {
        "classic-group" => Some(&[MemberKind::Classic]),
        "consumer-group" => Some(&[MemberKind::Consumer]),
        "mixed-group" => Some(&[MemberKind::Classic, MemberKind::Consumer]),
        "streams-group" => Some(&[MemberKind::Streams]),
        _ => None,
    }
}

/// Whether released programs have what the workload needs.
pub fn suits_released_programs(name: &str) -> bool {
    !["queue", "consumer-group", "mixed-group", "streams-group", "share-group"].contains(&name)
}

pub fn has_many_clients(name: &str) -> bool {
    kinds_of_members(name).is_some() || name == "share-group"
}

/// How many partitions the topic of a workload has.
pub fn partitions(name: &str) -> i32 {
    if kinds_of_members(name).is_some() { members::PARTITIONS } else { PARTITIONS }
}

/// Settings that the nodes need for a workload.
pub fn settings(name: &str) -> Vec<(String, String)> {
    if name == "share-group" {
        queue::settings()
    } else {
        kinds_of_members(name).map(members::settings).unwrap_or_default()
    }
}

/// Starts the workload of this name. The seed is for what the clients do at random.
///
/// # Errors
/// There is no such workload, or its clients cannot be started.
pub fn start(name: &str, access: &Access, runtime: &Handle, seed: u64) -> Result<Box<dyn Workload>, String> {
    if let Some(kinds) = kinds_of_members(name) {
        return Ok(Box::new(members::MembersWorkload::start(kinds, access, runtime, seed)));
    }
    match name {
        "produce" => Ok(Box::new(produce::ProduceWorkload::start(access, runtime))),
        "rdkafka" => Ok(Box::new(rdkafka::Rdkafka::start(access, runtime, PARTITIONS, &[])?)),
        "group" => Ok(Box::new(group::GroupWorkload::start(access, runtime))),
        "queue" => Ok(Box::new(queue::QueueWorkload::start(access, runtime, None)?)),
        "share-group" => Ok(Box::new(queue::QueueWorkload::start(access, runtime, Some(seed))?)),
        "topics" => Ok(Box::new(topics::TopicsWorkload::start(access, runtime))),
        "transactions" => Ok(Box::new(transactions::TransactionsWorkload::start(access, runtime))),
        "copy" => Ok(Box::new(copy::CopyWorkload::start(access, runtime)?)),
        unknown => Err(format!("{unknown} is none of {}", WORKLOADS.join(", "))),
    }
}
