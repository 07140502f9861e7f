use std::path::Path;
use std::process::{Command, Stdio};

use crate::ecosystem::{ENDS_WITH_PARENT, apache_kafka, java, start_cluster};
use crate::root::target;

const TOPIC: &str = "members";
/// Who the members are. The first are a few lines that need next to no CPU, so that the coordinator is measured and not its clients.
const CLIENTS: [(&str, Option<&str>); 3] = [
    ("members that only take part, group.protocol=consumer", None),
    ("Kafka's consumers, group.protocol=consumer", Some("consumer")),
    ("Kafka's consumers, group.protocol=classic", Some("classic")),
];
const STEPS: [(&str, &str); 3] = [
    ("all members join", "1 s"),
    ("one dies; its session lasts 6 s more", "7 s, 200 ms, 0 moved"),
    ("all are replaced, one after the other", "1 s, 200 ms"),
];

/// Changes a group of many members, on Raftsman and on Apache Kafka: how long until it is stable, how long partitions have no owner
/// meanwhile, or records wait for Kafka's own consumers, and how many partitions move without need.
///
/// # Errors
/// A cluster or the group could not be started, or the group never got stable.
pub fn run(members: usize) -> Result<(), String> {
    super::build_example("members")?;
    let kafka = apache_kafka()?;
    println!("  {members} members, two partitions each: stable after, longest pause, partitions moved without need");
    for (clients, protocol) in CLIENTS {
        for (name, program) in [("Raftsman", None), ("Apache Kafka", Some(kafka.as_path()))] {
            println!("  {name}, {clients}");
            for ((step, aim), [stable, pause, moved]) in STEPS.iter().zip(changes(program, protocol, members)?) {
                println!("    {step:<40} {stable:>6} ms {pause:>6} ms {moved:>4}   aim {aim}");
            }
        }
    }
    Ok(())
}

/// The figures of each step, as the members print them: those of `Members.java` with a protocol, or those that only take part.
fn changes(program: Option<&Path>, protocol: Option<&str>, members: usize) -> Result<Vec<[u64; 3]>, String> {
    let cluster = start_cluster(program, 1);
    let partitions = members * 2;
    cluster.tools().create_topic(TOPIC, partitions, 1)?;
    let mut group = match protocol {
        Some(_) => java("bench", "Members", "-Xmn1g")?,
        None => {
            let mut members = Command::new("env");
            members.args(ENDS_WITH_PARENT).arg(target().join("release/examples/members"));
            members
        }
    };
    group.args([&cluster.bootstrap_servers(), TOPIC, &partitions.to_string()]).args(protocol).arg(members.to_string());
    let output = group.stderr(Stdio::null()).output().map_err(|error| error.to_string())?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let numbers = |line: &str| {
        let numbers: Vec<u64> = line.split(' ').filter_map(|word| word.parse().ok()).collect();
        <[u64; 3]>::try_from(numbers).ok()
    };
    let steps: Vec<[u64; 3]> = printed.lines().filter_map(numbers).collect();
    if steps.len() == STEPS.len() {
        Ok(steps)
    } else {
        Err(format!("the group of {members} members failed after {printed:?}"))
    }
}
