//! Changes a group of many members. Measures how long it takes to become stable, the longest pause
//! of a partition meanwhile, and how many partitions move without need.

use std::path::Path;
use std::process::Stdio;

use raftsman_testkit::{ClusterOptions, java};

use crate::consumers;
use crate::processes::{numbers, output, raftsman_and_kafka, start_cluster, subcommand};
use crate::report::{Result, figure};

const TOPIC: &str = "members";
/// The kinds of members, with the `group.protocol` for `Members.java`. The first kind uses almost
/// no CPU, so its figures are the coordinator's.
const CLIENTS: [(&str, Option<&str>); 3] = [
    ("members that only take part, group.protocol=consumer", None),
    ("Kafka's consumers, group.protocol=consumer", Some("consumer")),
    ("Kafka's consumers, group.protocol=classic", Some("classic")),
];
/// The changes with their aims, in the order in which the members print their figures.
const STEPS: [(&str, &str); 3] = [
    ("all members join", "1 s"),
    ("one dies; its session lasts 6 s more", "7 s, 200 ms, 0 moved"),
    ("all are replaced, one after the other", "1 s, 200 ms"),
];

pub fn run(members: usize) -> Result {
    let brokers = raftsman_and_kafka()?;
    println!("{members} members, two partitions each: stable after, longest pause, partitions moved without need");
    for (clients, protocol) in CLIENTS {
        for (name, program) in &brokers {
            println!("{name}, {clients}");
            measure(program.as_deref(), protocol, members)?;
        }
    }
    Ok(())
}

fn measure(program: Option<&Path>, protocol: Option<&str>, members: usize) -> Result {
    let cluster = start_cluster(ClusterOptions::for_java_clients(1, program));
    let partitions = members * 2;
    cluster.tools().create_topic(TOPIC, partitions, 1);
    let mut group = match protocol {
        Some(_) => java("bench", "Members", "-Xmn1g")?,
        None => subcommand(consumers::members::NAME)?,
    };
    group.args([&cluster.bootstrap_servers(), TOPIC, &partitions.to_string()]).args(protocol).arg(members.to_string());
    let printed = output(group.stderr(Stdio::null()))?;
    let steps: Vec<[f64; 3]> = printed.lines().filter_map(|line| numbers(line).ok()).collect();
    if steps.len() != STEPS.len() {
        return Err(format!("the group of {members} members failed after {printed:?}").into());
    }
    for ((step, aim), [stable, pause, moved]) in STEPS.into_iter().zip(steps) {
        figure(step, format!("{stable:>6} ms {pause:>6} ms {moved:>4}"), aim);
    }
    Ok(())
}
