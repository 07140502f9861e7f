//! What consumers cost three nodes while nothing is written: many consumers with a partition each,
//! and a single one with as many partitions.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use raftsman_testkit::{ClusterOptions, ProcessCluster, java};

use crate::consumers;
use crate::meter::{Meter, memory_mib};
use crate::processes::{Dialogue, raftsman_and_kafka, start_cluster, subcommand};
use crate::report::{Result, figure};
use crate::setup::create_topic;

const TOPIC: &str = "idle";
const GROUP_SIZE: usize = 100;
/// Each consumer has two connections, and a process may open only so many files.
const GROUPS_PER_PROCESS: usize = 50;
/// Longer than Raftsman's groups need to reach their longest heartbeat interval.
const GROUPS_SETTLE: Duration = Duration::from_secs(70);
const SETTLES: Duration = Duration::from_secs(10);
const MEASURED: Duration = Duration::from_secs(20);
/// How long consumers may need for their partitions. A broker that is too busy is measured with
/// those that have one by then.
const ASSIGNED_WITHIN: Duration = Duration::from_secs(60);

pub fn run(count: usize) -> Result {
    let groups = count.div_ceil(GROUP_SIZE);
    for (name, program) in raftsman_and_kafka()? {
        println!("{name}, {} consumers in groups of {GROUP_SIZE}", groups * GROUP_SIZE);
        let cluster = cluster_with_topic(program.as_deref(), GROUP_SIZE)?;
        let mut processes = Vec::new();
        for first in (0..groups).step_by(GROUPS_PER_PROCESS) {
            let mut process = subcommand(consumers::idle::NAME)?;
            process.args([&cluster.bootstrap_servers(), TOPIC, &GROUPS_PER_PROCESS.min(groups - first).to_string()]);
            processes.push(process);
        }
        measure(&cluster, processes, groups * GROUP_SIZE, GROUPS_SETTLE)?;
        drop(cluster);

        println!("{name}, one consumer of {count} partitions");
        let cluster = cluster_with_topic(program.as_deref(), count)?;
        let mut consumer = java("bench", "Idle", "-Xmx512m")?;
        consumer.args([&cluster.bootstrap_servers(), TOPIC]).stderr(Stdio::null());
        measure(&cluster, vec![consumer], 1, SETTLES)?;
    }
    Ok(())
}

fn cluster_with_topic(program: Option<&Path>, partitions: usize) -> Result<ProcessCluster> {
    // All consumers have the same address.
    let options = ClusterOptions::new(3, &[("max.connections.per.ip", &i32::MAX.to_string())]);
    let cluster = start_cluster(ClusterOptions { program: program.map(Path::to_owned), ..options });
    create_topic(&cluster, TOPIC, partitions, 1)?;
    std::thread::sleep(SETTLES);
    Ok(cluster)
}

fn measure(cluster: &ProcessCluster, processes: Vec<Command>, consumers: usize, settles: Duration) -> Result {
    figure("three nodes together, no consumers: CPU of a core, memory", usage(cluster, SETTLES), "");
    let mut clients: Vec<Dialogue> = processes.into_iter().map(Dialogue::start).collect::<Result<_>>()?;
    // Each process reports how many consumers are fetching, and how many fetches they have made.
    let mut count = || {
        clients.iter_mut().try_fold((0, 0), |(fetching, fetches), process| {
            process.ask::<2>().map(|more| (fetching + more[0] as usize, fetches + more[1] as usize))
        })
    };
    // The first response comes when all consumers have been started.
    count()?;
    let started = Instant::now();
    while count()?.0 < consumers && started.elapsed() < ASSIGNED_WITHIN {
        std::thread::sleep(Duration::from_secs(1));
    }
    std::thread::sleep(settles);
    let ((_, first), began) = (count()?, Instant::now());
    let with = usage(cluster, MEASURED);
    let (fetching, last) = count()?;
    let rate = (last - first) as f64 / began.elapsed().as_secs_f64();
    figure("the same with the consumers", with, "");
    figure(&format!("fetches of the {fetching} of {consumers} consumers that fetch"), format!("{rate:.0} /s"), "");
    Ok(())
}

/// The nodes' CPU during this time, and their memory after it.
fn usage(cluster: &ProcessCluster, time: Duration) -> String {
    let meter = Meter::of_nodes(cluster);
    std::thread::sleep(time);
    let percent = meter.read().percent_of_a_core();
    format!("{percent:.1} %, {:.0} MiB", memory_mib(cluster).iter().sum::<f64>())
}
