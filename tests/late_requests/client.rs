//! Drives a program of `clients/`. It reads one command per line, and prints `ok` or the library's error for each.
//!
//! | Command | Effect |
//! |---|---|
//! | `connect NAME` | Connects a producer with this transactional ID, and a consumer with this group ID |
//! | `init` | Takes over the transactional ID |
//! | `join` | Joins the group, for the topic `input`. Until then, offsets are committed from outside the group |
//! | `commit-offset OFFSET` | Commits the offset of `input-0` |
//! | `begin`, `commit`, `abort` | Begins or ends a transaction |
//! | `send PARTITION VALUE` | Writes a record to the topic `NAME`, and waits for the acknowledgement |
//! | `send-offset OFFSET` | Adds the offset of `input-0` to the transaction |
//! | `close` | Leaves the group |
//!
//! The programs keep their libraries' default timeouts and retries, and never repeat a failed call.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};

use raftsman_testkit::{
    Need, WAIT_TIMEOUT, execute, installed_clients, java_with_kafka_release, python, repository, require,
};

pub fn script(name: &str) -> Command {
    require(&[Need::Python]);
    python(&format!("late_requests/clients/{name}.py"))
}

pub fn java(release: &str) -> Command {
    require(&[Need::Jdk]);
    java_with_kafka_release("late_requests/clients/java", "Application", "-Xmx256m", Some(release))
        .expect("the Java client can be built")
}

/// Builds a package of `clients/go` in a directory.
pub fn go(package: &str, directory: &Path) -> Command {
    require(&[Need::Go]);
    let program = directory.join(package);
    let mut build = Command::new("go");
    // These are the options of `compat::franz_go`, so that the tests share Go's build cache.
    build.args(["build", "-buildvcs=false", "-gcflags=all=-N -l -dwarf=false"]);
    build.envs([("CGO_ENABLED", "0"), ("GOGC", "400")]).arg("-o").arg(&program).arg(format!("./{package}"));
    execute(build.current_dir(repository().join("tests/late_requests/clients/go")))
        .expect("the Go client can be built");
    Command::new(program)
}

pub fn kafkajs() -> Command {
    require(&[Need::KafkaJs]);
    let mut node = Command::new("node");
    node.arg(repository().join("tests/late_requests/clients/kafkajs.cjs"));
    node.env("NODE_PATH", installed_clients().join("kafkajs/node_modules"));
    node
}

/// A running program. Dropping it kills the program.
pub struct ClientProcess {
    child: Child,
    results: Receiver<String>,
    /// The commands whose results have not been read.
    pending: VecDeque<String>,
}

impl ClientProcess {
    pub fn spawn(program: &Command, bootstrap_servers: &str) -> ClientProcess {
        let mut child = Command::new(program.get_program())
            .args(program.get_args())
            .envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))))
            .current_dir(program.get_current_dir().unwrap_or(Path::new(".")))
            .arg(bootstrap_servers)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the client starts");
        let output = BufReader::new(child.stdout.take().expect("its output is piped"));
        let (sender, results) = channel();
        std::thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        ClientProcess { child, results, pending: VecDeque::new() }
    }

    /// Runs commands, and returns the first error.
    pub fn run(&mut self, commands: &[&str]) -> Result<(), String> {
        self.start(commands);
        self.finish()
    }

    /// Sends commands without waiting for their results.
    pub fn start(&mut self, commands: &[&str]) {
        for command in commands {
            writeln!(self.child.stdin.as_mut().expect("its input is piped"), "{command}").expect("the client reads");
            self.pending.push_back((*command).to_owned());
        }
    }

    /// Waits for the results of all started commands, and returns the first error.
    pub fn finish(&mut self) -> Result<(), String> {
        let mut first_error = None;
        for command in self.pending.drain(..) {
            let result = self.results.recv_timeout(WAIT_TIMEOUT);
            let result = result.unwrap_or_else(|error| panic!("`{command}` has no result: {error}"));
            println!("{command}: {result}");
            if result != "ok" {
                first_error.get_or_insert(format!("`{command}` failed: {result}"));
            }
        }
        first_error.map_or(Ok(()), Err)
    }
}

impl Drop for ClientProcess {
    fn drop(&mut self) {
        // Killing fails if the program has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
