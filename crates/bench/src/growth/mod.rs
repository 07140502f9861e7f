//! Does each operation on a cluster of size n and on one of size 10 n, and compares the nodes' CPU
//! time for one operation. A request should cost what it touches, not what exists.
//!
//! A scenario is a row of [`SCENARIOS`]: it lets one thing grow, and measures with a [`Trial`].

mod cluster;
mod groups;
mod member;
mod producers;
pub mod requests;
mod share;
pub mod trial;

use member::Kind::{Consumer, Share, Streams};
use trial::{Measured, Trial};

use crate::processes::allow_many_files;
use crate::report::{Result, figure};

/// The largest n: a share group has at most 1,000 members.
pub const MAX_SIZE: usize = 1000;
/// A ratio counts as too high if it is more than this many times what the work needs. Larger trees
/// and colder caches account for less.
const TOLERANCE: f64 = 2.0;

/// The name says what grows. There are `n / divisor` of them at first. The function starts a
/// cluster of a size, and measures.
type Scenario = (&'static str, usize, fn(usize) -> Result<Trial>);

#[rustfmt::skip]
const SCENARIOS: &[Scenario] = &[
    ("topics", 1, cluster::topics),
    ("topics with dots", 1, cluster::dotted_topics),
    ("partitions of one topic", 1, cluster::partitions),
    ("partitions on three nodes", 5, cluster::replicated),
    ("log directories", 250, cluster::directories),
    ("idempotent producers", 1, producers::idempotent),
    ("open transactions", 2, producers::transactions),
    ("groups", 2, groups::groups),
    ("classic members", 10, groups::classic_members),
    ("consumer members", 10, |size| groups::members(Consumer, size)),
    ("streams members", 10, |size| groups::members(Streams, size)),
    ("share members", 10, |size| groups::members(Share, size)),
    ("partitions of a consumer group", 2, |size| groups::partitions(Consumer, size)),
    ("tasks of a streams group", 2, |size| groups::partitions(Streams, size)),
    ("partitions of a share group", 2, |size| groups::partitions(Share, size)),
    ("share members that wait", 10, share::waiting_members),
    ("records in a share group's backlog", 1, share::backlog),
];

pub fn run(n: usize, parts: &[String]) -> Result {
    let is_wanted = |name: &str| parts.is_empty() || parts.iter().any(|part| name.contains(part));
    let wanted: Vec<&Scenario> = SCENARIOS.iter().filter(|(name, ..)| is_wanted(name)).collect();
    let names: Vec<&str> = SCENARIOS.iter().map(|(name, ..)| *name).collect();
    if wanted.is_empty() {
        return Err(format!("the scenarios are: {}", names.join("; ")).into());
    }
    // Some scenarios have a connection for each member.
    allow_many_files()?;

    println!(
        "CPU of all nodes for one operation at both sizes, and the ratio. The aim is the ratio that the work needs."
    );
    let (mut operations, mut too_high) = (0, 0);
    for (name, divisor, scenario) in wanted {
        let size = (n / divisor).max(2);
        println!("\n{size} and {} {name}", 10 * size);
        let small = scenario(size)?.finish();
        for (small, large) in small.iter().zip(scenario(10 * size)?.finish()) {
            operations += 1;
            too_high += usize::from(compare(small, &large));
        }
    }
    println!("\n{too_high} of {operations} ratios are more than {TOLERANCE} times their aims");
    Ok(())
}

/// Prints a row. Returns whether its ratio is too high.
fn compare(small: &Measured, large: &Measured) -> bool {
    let (ratio, aim) = (large.micros / small.micros, f64::from(small.needs as u8));
    let is_too_high = ratio > TOLERANCE * aim;
    let measured = format!("{:>10.1} µs {:>10.1} µs {ratio:>6.1}", small.micros, large.micros);
    figure(&small.what, measured, &format!("{aim}{}", if is_too_high { "  MISSED" } else { "" }));
    is_too_high
}
