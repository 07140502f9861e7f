//! `cargo xtask ecosystem`: runs Kafka Streams, Connect, Flink and Spark with exactly-once on a
//! cluster of three nodes that are killed meanwhile, and checks that the output is exact.
//!
//! The jobs are in `tests/ecosystem`. Read `fault` for what happens to the cluster, `judge` for how
//! the output is checked.

mod fault;
mod job;
mod judge;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use raftsman_testkit::{ClusterOptions, ProcessCluster, use_raftsman_binary};

use crate::conformance;
use crate::root::{root, target};
use fault::Kill;
use job::Job;
pub use job::java;
use judge::Judge;

const USAGE: &str = "cargo xtask ecosystem [streams | streams-group | connect | flink | spark]... [--quick] [--kafka]\n\
     --quick: only one killed node; --kafka: on Apache Kafka instead of Raftsman";
const PATIENCE: Duration = Duration::from_secs(120);
/// Starts a program that is killed when this one ends, whatever ends it.
pub const ENDS_WITH_PARENT: [&str; 3] = ["setpriv", "--pdeathsig", "KILL"];

/// A program that reads what the judge writes, and writes what the judge reads.
struct Case {
    name: &'static str,
    /// The folder of its sources.
    folder: &'static str,
    /// The class with its `main`. The arguments are the bootstrap servers and a folder for its files.
    class: &'static str,
    /// Where the judge writes and reads: a topic, or a path below the job's folder.
    input: (&'static str, &'static str),
    output: (&'static str, &'static str),
    memory: &'static str,
}

const INPUT: (&str, &str) = ("transactions", "input");
const OUTPUT: (&str, &str) = ("topic", "output");
const CASES: [Case; 5] = [
    case("streams", "streams", "WordCount", INPUT, OUTPUT, "-Xmx256m"),
    case("streams-group", "streams", "StreamsGroup", INPUT, OUTPUT, "-Xmx256m"),
    case("connect", "connect", "FileSource", ("file", "lines.txt"), OUTPUT, "-Xmx256m"),
    case("flink", "flink", "ExactlyOnceSink", INPUT, OUTPUT, "-Xmx512m"),
    case("spark", "spark", "ReadCommitted", INPUT, ("folder", "batches"), "-Xmx1g"),
];

const fn case(
    name: &'static str,
    folder: &'static str,
    class: &'static str,
    input: (&'static str, &'static str),
    output: (&'static str, &'static str),
    memory: &'static str,
) -> Case {
    Case { name, folder, class, input, output, memory }
}

/// Runs the named cases, or all.
///
/// # Errors
/// An output is not exact, a job failed, or something could not be installed.
pub fn run(arguments: &[String]) -> Result<(), String> {
    let is_case = |argument: &&String| CASES.iter().any(|case| case.name == argument.as_str());
    let has = |flag: &str| arguments.iter().any(|argument| argument == flag);
    if arguments.iter().any(|argument| !is_case(&argument) && argument != "--quick" && argument != "--kafka") {
        return Err(USAGE.to_owned());
    }
    let selected: Vec<&String> = arguments.iter().filter(is_case).collect();
    install("jdk")?;
    let kafka = if has("--kafka") { Some(apache_kafka()?) } else { None };
    if std::env::var_os("RAFTSMAN_BINARY").is_none() {
        use_raftsman_binary(conformance::build()?);
    }
    let faults = if has("--quick") { Kill::QUICK } else { Kill::ALL };
    for case in CASES.iter().filter(|case| selected.is_empty() || selected.iter().any(|name| *name == case.name)) {
        println!("{}", case.name);
        case.run(kafka.as_deref(), faults)?;
    }
    Ok(())
}

/// Installs something that the tests need.
pub fn install(what: &str) -> Result<(), String> {
    conformance::execute(Command::new("bash").args(["tests/compat/install.sh", what]))
}

/// A program with which a cluster runs Apache Kafka.
///
/// # Errors
/// Kafka cannot be installed.
pub fn apache_kafka() -> Result<PathBuf, String> {
    install("jdk")?;
    job::jars("ecosystem/kafka")?;
    Ok(root().join("tests/ecosystem/kafka-node.sh"))
}

impl Case {
    fn run(&self, program: Option<&Path>, faults: &[Kill]) -> Result<(), String> {
        let folder = target().join("ecosystem").join(self.name);
        if folder.exists() {
            fs::remove_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
        }
        fs::create_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
        let mut cluster = start_cluster(program, 3);
        let result = self.play(&mut cluster, &folder, faults);
        for node in &cluster.nodes {
            let log = folder.join(format!("node-{}.log", node.id));
            fs::write(&log, node.output()).map_err(|error| format!("{}: {error}", log.display()))?;
        }
        result.map_err(|error| format!("{}: {error}\nthe logs are in {}", self.name, folder.display()))
    }

    fn play(&self, cluster: &mut ProcessCluster, folder: &Path, faults: &[Kill]) -> Result<(), String> {
        for (kind, topic) in [self.input, self.output] {
            if matches!(kind, "transactions" | "topic") {
                // A file has one reader, whose records stay in order only in one partition.
                let partitions = if self.input.0 == "file" { 1 } else { 3 };
                cluster.tools().create_topic(topic, partitions, 3)?;
            }
        }
        let place = |(kind, name): (&str, &str)| match kind {
            "file" | "folder" => format!("{kind}:{}", folder.join(name).display()),
            _ => format!("{kind}:{name}"),
        };
        let bootstrap = cluster.bootstrap_servers();
        let mut judge = Judge::start(&bootstrap, &place(self.input), &place(self.output), folder)?;
        let mut job = Job::start(
            java(&format!("ecosystem/{}", self.folder), self.class, self.memory)?.arg(&bootstrap).arg(folder),
            folder,
        )?;
        judge.wait_for_output(&mut job)?;
        let topic = if self.output.0 == "topic" { self.output.1 } else { self.input.1 };
        for fault in faults {
            let seconds = fault.strike(topic, cluster, &mut job, &mut judge)?;
            println!("  {:<44} the job went on after {seconds:.1} s", fault.name());
        }
        judge.complete(&mut job)?;
        job.stop(PATIENCE)?;
        println!("  exact: {} records", judge.finish()?);
        Ok(())
    }
}

/// Starts nodes of Raftsman, or of another program with the same command line. One of them coordinates
/// all transactions, so that it can be found and killed.
pub fn start_cluster(program: Option<&Path>, nodes: usize) -> ProcessCluster {
    let replicas = nodes.min(3).to_string();
    let settings = [
        ("transaction.state.log.num.partitions", "1"),
        ("transaction.state.log.replication.factor", &replicas),
        ("transaction.state.log.min.isr", if nodes >= 3 { "2" } else { "1" }),
        ("offsets.topic.num.partitions", "3"),
        ("group.initial.rebalance.delay.ms", "0"),
        // A killed member leaves its group sooner.
        ("group.consumer.min.session.timeout.ms", "6000"),
        ("group.consumer.session.timeout.ms", "6000"),
        ("group.streams.min.session.timeout.ms", "6000"),
        ("group.streams.session.timeout.ms", "6000"),
        ("group.streams.min.heartbeat.interval.ms", "1500"),
        ("group.streams.heartbeat.interval.ms", "1500"),
    ];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions {
        nodes,
        settings: settings.map(|(key, value)| (key.to_owned(), value.to_owned())).to_vec(),
        program: program.map(Path::to_owned),
        ..ClusterOptions::default()
    });
    launch(&mut cluster);
    cluster
}

/// Starts nodes that end with this program, and waits until they are a cluster.
pub fn launch(cluster: &mut ProcessCluster) {
    for node in &mut cluster.nodes {
        node.launch_through(&ENDS_WITH_PARENT);
        node.start();
    }
    cluster.wait_until_listening(PATIENCE);
    cluster.wait_until_complete(PATIENCE);
}
