//! Runs Kafka Streams, Connect, Flink and Spark with exactly-once on a cluster of three nodes that
//! are killed meanwhile, and checks that the output is exact. With `RAFTSMAN_ON_KAFKA` set, the
//! nodes are Apache Kafka's.
//!
//! Read `fault` for what happens to the cluster, `judge` for how the output is checked.

mod fault;
pub mod job;
mod judge;

use std::fs;
use std::path::Path;

use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, apache_kafka, java, require, target};

use fault::Kill;
use job::Job;
use judge::Judge;

/// A program that reads what the judge writes, and writes what the judge reads.
struct JobCase {
    name: &'static str,
    /// The directory of its sources.
    directory: &'static str,
    /// The class with its `main`. The arguments are the bootstrap servers and a directory for its
    /// files.
    class: &'static str,
    /// Where the judge writes and reads: a topic, or a path below the job's directory.
    input: (&'static str, &'static str),
    output: (&'static str, &'static str),
    memory: &'static str,
}

const INPUT: (&str, &str) = ("transactions", "input");
const OUTPUT: (&str, &str) = ("topic", "output");
const STREAMS: JobCase = case("streams", "streams", "WordCount", INPUT, OUTPUT, "-Xmx256m");

const fn case(
    name: &'static str,
    directory: &'static str,
    class: &'static str,
    input: (&'static str, &'static str),
    output: (&'static str, &'static str),
    memory: &'static str,
) -> JobCase {
    JobCase { name, directory, class, input, output, memory }
}

#[test]
#[ignore = "needs Java"]
fn streams_with_a_killed_coordinator() {
    JobCase { name: "streams-quick", ..STREAMS }.run(Kill::QUICK);
}

#[test]
#[ignore = "long: a Java job through four kinds of kills"]
fn streams() {
    STREAMS.run(Kill::ALL);
}

#[test]
#[ignore = "long: a Java job through four kinds of kills"]
fn streams_group() {
    case("streams-group", "streams", "StreamsGroup", INPUT, OUTPUT, "-Xmx256m").run(Kill::ALL);
}

#[test]
#[ignore = "long: a Java job through four kinds of kills"]
fn connect() {
    case("connect", "connect", "FileSource", ("file", "lines.txt"), OUTPUT, "-Xmx256m").run(Kill::ALL);
}

#[test]
#[ignore = "long: a Java job through four kinds of kills"]
fn flink() {
    case("flink", "flink", "ExactlyOnceSink", INPUT, OUTPUT, "-Xmx512m").run(Kill::ALL);
}

#[test]
#[ignore = "long: a Java job through four kinds of kills"]
fn spark() {
    case("spark", "spark", "ReadCommitted", INPUT, ("folder", "batches"), "-Xmx1g").run(Kill::ALL);
}

impl JobCase {
    fn run(&self, faults: &[Kill]) {
        require(&[Need::Jdk]);
        let kafka = std::env::var_os("RAFTSMAN_ON_KAFKA").map(|_| apache_kafka().expect("Kafka can be installed"));
        let directory = target().join("ecosystem").join(self.name);
        if directory.exists() {
            fs::remove_dir_all(&directory).expect("the last run's folder can be removed");
        }
        fs::create_dir_all(&directory).expect("a folder can be made");
        let mut cluster = ProcessCluster::start(&ClusterOptions::for_java_clients(3, kafka.as_deref()));
        let faults = std::env::var_os("RAFTSMAN_ECOSYSTEM_QUICK").map_or(faults, |_| Kill::QUICK);
        let result = self.play(&mut cluster, &directory, faults);
        cluster.keep_logs(&directory).expect("the logs can be written");
        if let Err(error) = result {
            panic!("{error}\nthe logs are in {}", directory.display());
        }
    }

    fn play(&self, cluster: &mut ProcessCluster, directory: &Path, faults: &[Kill]) -> Result<(), String> {
        for (kind, topic) in [self.input, self.output] {
            if matches!(kind, "transactions" | "topic") {
                // A file has one reader, whose records stay in order only in one partition.
                let partitions = if self.input.0 == "file" { 1 } else { 3 };
                cluster.tools().create_topic(topic, partitions, 3);
            }
        }
        let place = |(kind, name): (&str, &str)| match kind {
            "file" | "folder" => format!("{kind}:{}", directory.join(name).display()),
            _ => format!("{kind}:{name}"),
        };
        let bootstrap = cluster.bootstrap_servers();
        let mut judge = Judge::start(&bootstrap, &place(self.input), &place(self.output), directory)?;
        let mut job = Job::start(
            java(&format!("ecosystem/{}", self.directory), self.class, self.memory)?.arg(&bootstrap).arg(directory),
            directory,
        )?;
        judge.wait_for_output(&mut job)?;
        let topic = if self.output.0 == "topic" { self.output.1 } else { self.input.1 };
        for fault in faults {
            let seconds = fault.strike(topic, cluster, &mut job, &mut judge)?;
            println!("  {:<44} the job went on after {seconds:.1} s", fault.name());
        }
        judge.complete(&mut job)?;
        job.stop(WAIT_TIMEOUT)?;
        println!("  exact: {} records", judge.finish()?);
        Ok(())
    }
}
