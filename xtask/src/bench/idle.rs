use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use raftsman_testkit::{ClusterOptions, ProcessCluster, wait_until};

use super::process::{cpu_seconds, memory_mib};
use crate::ecosystem::{ENDS_WITH_PARENT, apache_kafka, java, launch};
use crate::root::target;

const TOPIC: &str = "idle";
/// Members of each group of the many consumers.
const GROUP_SIZE: usize = 100;
/// Each consumer has two connections, and a process may open only so many files.
const GROUPS_PER_PROCESS: usize = 50;
/// Kafka refuses a request for 10,000 new partitions.
const PARTITIONS_AT_ONCE: usize = 5_000;
/// Longer than Raftsman's groups need to reach their longest heartbeat interval.
const GROUPS_SETTLE: Duration = Duration::from_secs(70);
const SETTLES: Duration = Duration::from_secs(10);
const MEASURED: Duration = Duration::from_secs(20);
const PATIENCE: Duration = Duration::from_secs(120);
/// How long consumers may need for their partitions. A broker that is too busy is measured with
/// those that have one by then.
const ASSIGNED_WITHIN: Duration = Duration::from_secs(60);

/// Measures what consumers cost three nodes while nothing is written: many consumers with a
/// partition each, and a single one with as many partitions. On Raftsman and on Apache Kafka.
///
/// # Errors
/// A cluster or the consumers could not be started.
pub fn run(count: usize) -> Result<(), String> {
    super::build_example("idle")?;
    let kafka = apache_kafka()?;
    let groups = count.div_ceil(GROUP_SIZE);
    println!("  three nodes together: CPU of a core and memory, with the consumers and (before them)");
    for (name, program) in [("Raftsman", None), ("Apache Kafka", Some(kafka.as_path()))] {
        println!("  {name}, {} consumers in groups of {GROUP_SIZE}", groups * GROUP_SIZE);
        let cluster = start_cluster(program, GROUP_SIZE)?;
        let processes = (0..groups).step_by(GROUPS_PER_PROCESS).map(|first| {
            let mut consumers = Command::new("prlimit");
            consumers.arg(format!("--nofile={}:", 3 * GROUP_SIZE * GROUPS_PER_PROCESS));
            consumers.args(ENDS_WITH_PARENT).arg(target().join("release/examples/idle"));
            consumers.args([&cluster.bootstrap_servers(), TOPIC, &GROUPS_PER_PROCESS.min(groups - first).to_string()]);
            consumers
        });
        measure(&cluster, processes.collect(), groups * GROUP_SIZE, GROUPS_SETTLE)?;
        drop(cluster);

        println!("  {name}, one consumer of {count} partitions");
        let cluster = start_cluster(program, count)?;
        let mut consumer = java("bench", "Idle", "-Xmx512m")?;
        consumer.args([&cluster.bootstrap_servers(), TOPIC]).stderr(Stdio::null());
        measure(&cluster, vec![consumer], 1, SETTLES)?;
    }
    Ok(())
}

fn start_cluster(program: Option<&Path>, partitions: usize) -> Result<ProcessCluster, String> {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions {
        nodes: 3,
        // All consumers have the same address.
        settings: vec![("max.connections.per.ip".to_owned(), i32::MAX.to_string())],
        program: program.map(Path::to_owned),
        ..ClusterOptions::default()
    });
    launch(&mut cluster);
    cluster.tools().create_topic(TOPIC, partitions.min(PARTITIONS_AT_ONCE), 1)?;
    for before in (PARTITIONS_AT_ONCE..partitions).step_by(PARTITIONS_AT_ONCE) {
        let count = partitions.min(before + PARTITIONS_AT_ONCE).to_string();
        cluster.tools().run("kafka-topics", &["--alter", "--topic", TOPIC, "--partitions", &count])?;
    }
    // Answered when the brokers have made all logs.
    wait_until("the partitions", PATIENCE, || {
        cluster
            .tools()
            .run("kafka-get-offsets", &["--topic", TOPIC])
            .is_ok_and(|offsets| offsets.lines().count() == partitions)
    });
    std::thread::sleep(SETTLES);
    Ok(cluster)
}

fn measure(
    cluster: &ProcessCluster,
    processes: Vec<Command>,
    consumers: usize,
    settles: Duration,
) -> Result<(), String> {
    let before = usage(cluster, SETTLES);
    let mut clients: Vec<Clients> = processes.into_iter().map(Clients::start).collect::<Result<_, _>>()?;
    let mut count = || {
        clients.iter_mut().try_fold((0, 0), |(fetching, fetches), process| {
            process.count().map(|more| (fetching + more.0, fetches + more.1))
        })
    };
    // The first answer comes when all consumers have been started.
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
    println!("    {with} ({before}); {fetching} of {consumers} fetch, {rate:.0} times a second together");
    Ok(())
}

/// The nodes' CPU during this time, and their memory after it.
fn usage(cluster: &ProcessCluster, time: Duration) -> String {
    let (began, cpu) = (Instant::now(), cpu_seconds(cluster));
    std::thread::sleep(time);
    let percent = (cpu_seconds(cluster) - cpu) / began.elapsed().as_secs_f64() * 100.0;
    format!("{percent:.1} %, {:.0} MiB", memory_mib(cluster).iter().sum::<f64>())
}

/// The consumers' process, which ends when this is dropped.
struct Clients(Child);

impl Clients {
    fn start(mut command: Command) -> Result<Clients, String> {
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        child.map(Clients).map_err(|error| format!("{command:?}: {error}"))
    }

    /// Asks how many consumers are fetching, and how many fetches they have made.
    fn count(&mut self) -> Result<(usize, usize), String> {
        let (input, output) = self.0.stdin.as_mut().zip(self.0.stdout.as_mut()).ok_or("the consumers have no pipes")?;
        let mut line = String::new();
        let answered = writeln!(input).and_then(|()| BufReader::new(output).read_line(&mut line));
        answered.map_err(|error| format!("the consumers failed: {error}"))?;
        let mut numbers = line.split_whitespace().map_while(|word| word.parse().ok());
        numbers.next().zip(numbers.next()).ok_or_else(|| format!("the consumers failed, and said {line:?}"))
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        // Fails only if the process has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
