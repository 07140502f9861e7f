//! Starts the programs `applications.py` and `Applications.java` of `tests/bench`, and reads what they report.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use clap::ValueEnum;
use raftsman_testkit::{Need, java, python};

use super::progress::Progress;
use crate::processes::Running;
use crate::report::Result;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Client {
    Librdkafka,
    Java,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Application {
    Producer,
    IdempotentProducer,
    TunedProducer,
    Transactions,
    ExactlyOnce,
    ClassicGroup,
    ConsumerGroup,
    RackConsumer,
    ShareGroup,
    Admin,
}

/// The command that runs a client's applications. It is prepared once, because that includes compiling.
pub struct Program {
    pub client: Client,
    command: Command,
}

impl Program {
    pub fn prepare(client: Client, logs_debug: bool) -> Result<Program> {
        let command = match client {
            Client::Librdkafka => {
                Need::Python.provide()?;
                let mut command = python("bench/applications.py");
                command
                    .envs(logs_debug.then_some(("LIBRDKAFKA_DEBUG", "broker,metadata,topic,cgrp,eos,admin,protocol")));
                command
            }
            Client::Java => {
                let level = if logs_debug { "log.org.apache.kafka=debug" } else { "log.org.apache.kafka=info" };
                let logging = [level, "showDateTime=true", "dateTimeFormat=HH:mm:ss.SSS"];
                let logging = logging.map(|setting| format!("-Dorg.slf4j.simpleLogger.{setting}")).join(" ");
                java("bench", "Applications", &format!("-Xmx512m {logging}"))?
            }
        };
        Ok(Program { client, command })
    }

    /// Java applications share a process. Those on librdkafka do not, so that a crash is attributed to the right one.
    pub fn start(&self, arguments: &[String], names: &[String], partitions: i32, logs: &Path) -> Result<Vec<Process>> {
        let start = |label: &str, names: &[String]| {
            let events = logs.join(format!("{label}.events"));
            let mut command = Command::new(self.command.get_program());
            command.args(self.command.get_args()).args(arguments).args(names);
            command.envs(self.command.get_envs().filter_map(|(key, value)| Some((key, value?))));
            command.stdin(Stdio::piped()).stdout(File::create(&events)?);
            command.stderr(File::create(logs.join(format!("{label}.log")))?);
            Ok(Process {
                child: Running(command.spawn()?),
                events: BufReader::new(File::open(events)?),
                partial_line: Vec::new(),
                applications: names.iter().map(|name| (name.clone(), Progress::new(partitions))).collect(),
            })
        };
        match self.client {
            Client::Librdkafka => names.chunks(1).map(|one| start(&one[0], one)).collect(),
            Client::Java => Ok(vec![start("java", names)?]),
        }
    }
}

pub struct Process {
    child: Running,
    events: BufReader<File>,
    partial_line: Vec<u8>,
    pub applications: BTreeMap<String, Progress>,
}

impl Process {
    pub fn read_events(&mut self) -> Result {
        let exit = self.child.0.try_wait()?;
        while self.events.read_until(b'\n', &mut self.partial_line)? > 0 && self.partial_line.ends_with(b"\n") {
            let line = String::from_utf8_lossy(&self.partial_line);
            // The JVM prints its own warnings and crash reports here too.
            if let Some((name, event)) = line.trim_end().split_once(' ')
                && let Some(progress) = self.applications.get_mut(name)
            {
                progress.record_line(event)?;
            }
            self.partial_line.clear();
        }
        if let Some(status) = exit {
            self.applications.values_mut().for_each(|progress| progress.record_exit(status.to_string()));
        }
        Ok(())
    }
}
