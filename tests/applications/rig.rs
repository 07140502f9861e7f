//! Runs `incidents.py` and `Incidents.java` against a node.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;

use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, java, python, require, wait_until_some};
use serde_json::Value;

use crate::links::rig::Side;

/// Lets members time out in seconds.
const SHORT_SESSIONS: [(&str, &str); 5] = [
    ("group.min.session.timeout.ms", "3000"),
    ("group.consumer.min.session.timeout.ms", "3000"),
    ("group.consumer.session.timeout.ms", "3000"),
    ("group.consumer.min.heartbeat.interval.ms", "500"),
    ("group.consumer.heartbeat.interval.ms", "500"),
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Library {
    Librdkafka,
    Java,
}

pub struct Stage {
    pub cluster: ProcessCluster,
    pub side: Side,
    program: Command,
}

/// A client process, which is killed when this is dropped.
pub struct Application {
    pub process: Child,
    lines: mpsc::Receiver<String>,
}

impl Stage {
    pub fn new(library: Library) -> Stage {
        Stage::on(ProcessCluster::start(&ClusterOptions::new(1, &[])), library)
    }

    pub fn with_short_sessions(library: Library) -> Stage {
        Stage::on(ProcessCluster::start(&ClusterOptions::new(1, &SHORT_SESSIONS)), library)
    }

    pub fn on(cluster: ProcessCluster, library: Library) -> Stage {
        require(&[if library == Library::Java { Need::Jdk } else { Need::Python }]);
        let program = match library {
            Library::Librdkafka => python("applications/incidents.py"),
            Library::Java => java("applications", "Incidents", "-Xmx256m").expect("the program compiles"),
        };
        Stage { side: Side(cluster.access()), cluster, program }
    }

    /// `words` are the role, the topic and the client's settings.
    pub fn start(&self, words: &str) -> Application {
        let mut command = Command::new(self.program.get_program());
        command.args(self.program.get_args()).arg(self.cluster.bootstrap_servers()).args(words.split_whitespace());
        command.envs(self.program.get_envs().filter_map(|(name, value)| Some((name, value?))));
        let mut process = command.stdout(Stdio::piped()).spawn().expect("the program starts");
        let output = BufReader::new(process.stdout.take().expect("its output is piped"));
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Application { process, lines }
    }

    #[track_caller]
    pub fn start_ready(&self, words: &str) -> Application {
        let application = self.start(words);
        application.wait_until_ready();
        application
    }

    pub fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.side.run(&format!("{line} --json"))).expect("the output is JSON")
    }

    /// Waits until the command has a finding of this kind, and returns it.
    pub fn finding(&self, line: &str, kind: &str) -> Value {
        wait_until_some(kind, WAIT_TIMEOUT, || {
            std::thread::sleep(std::time::Duration::from_millis(300));
            let output: Value = serde_json::from_str(&self.side.try_run(&format!("{line} --json")).ok()?).ok()?;
            output["findings"].as_array()?.iter().find(|finding| finding["kind"] == kind).cloned()
        })
    }
}

impl Application {
    #[track_caller]
    pub fn wait_until_ready(&self) {
        assert_eq!(self.lines.recv_timeout(3 * WAIT_TIMEOUT).as_deref(), Ok("ready"));
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        // This fails if the process has already ended.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
