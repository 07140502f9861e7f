//! Starts the clusters and clients of the benchmarks, and reads what clients print.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use raftsman_testkit::{Access, ClusterOptions, ENDS_WITH_PARENT, ProcessCluster, apache_kafka};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::report::Result;

/// Starts nodes that end with this program, also if it is killed.
pub fn start_cluster(options: ClusterOptions) -> ProcessCluster {
    ProcessCluster::start(&ClusterOptions { ends_with_thread: true, ..options })
}

/// The name and [program](ClusterOptions::program) of each of the brokers that are compared.
pub fn raftsman_and_kafka() -> Result<[(&'static str, Option<PathBuf>); 2]> {
    Ok([("Raftsman", None), ("Apache Kafka", Some(apache_kafka()?))])
}

/// Raises this process's limit of open files as far as it may.
pub fn allow_many_files() -> Result {
    let maximum = getrlimit(Resource::Nofile).maximum;
    Ok(setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?)
}

/// A command that runs a subcommand of this program, and ends with it.
pub fn subcommand(name: &str) -> Result<Command> {
    let mut command = Command::new("env");
    command.args(ENDS_WITH_PARENT).arg(std::env::current_exe()?).arg(name);
    Ok(command)
}

/// The properties of a Java client, with further lines.
pub fn java_properties(access: &Access, settings: &str) -> String {
    format!("bootstrap.servers={}\n{}{settings}", access.servers, access.identity.properties())
}

/// Runs a command that must succeed, and returns its standard output.
pub fn output(command: &mut Command) -> Result<String> {
    let output = command.output().map_err(|error| format!("{command:?}: {error}"))?;
    let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    match output.status.success() {
        true => Ok(printed.into_owned()),
        false => Err(format!("{command:?} ended with {}:\n{printed}{errors}", output.status).into()),
    }
}

/// The numbers among the words that a client printed. There must be exactly `N`.
pub fn numbers<const N: usize>(printed: &str) -> Result<[f64; N]> {
    let numbers: Vec<f64> = printed.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    numbers.try_into().map_err(|_| format!("expected {N} numbers, but the client printed {printed:?}").into())
}

/// A client that responds to each line of its input with a line. It ends when this is dropped.
pub struct Dialogue(Running);

impl Dialogue {
    pub fn start(mut command: Command) -> Result<Dialogue> {
        let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        child.map(Running).map(Dialogue).map_err(|error| format!("{command:?}: {error}").into())
    }

    /// Sends an empty line, and returns the [`numbers`] of the response.
    pub fn ask<const N: usize>(&mut self) -> Result<[f64; N]> {
        let Running(child) = &mut self.0;
        let (input, output) = child.stdin.as_mut().zip(child.stdout.as_mut()).ok_or("the client has no pipes")?;
        let mut line = String::new();
        match writeln!(input).and_then(|()| BufReader::new(output).read_line(&mut line)) {
            Ok(0) => Err(format!("the client ended with {}", child.wait()?).into()),
            Ok(_) => numbers(&line),
            Err(error) => Err(format!("the client failed: {error}").into()),
        }
    }
}

/// A process that is killed when this is dropped.
pub struct Running(pub Child);

impl Drop for Running {
    fn drop(&mut self) {
        // Fails only if the process has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
