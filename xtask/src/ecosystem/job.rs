use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use raftsman_testkit::wait_until;
use rustix::process::{Pid, Signal, kill_process};

use super::ENDS_WITH_PARENT;
use crate::conformance::execute;
use crate::root::{root, target};

/// A running job, which can be killed and started again.
pub struct Job {
    command: Command,
    child: Child,
}

impl Job {
    /// Starts a job with its output in `folder`.
    pub fn start(command: &mut Command, folder: &Path) -> Result<Job, String> {
        // A new command, because one with pipes or files of its own could not be started twice.
        let mut own = Command::new(command.get_program());
        own.args(command.get_args()).stdin(Stdio::null());
        let log = File::options().create(true).append(true).open(folder.join("job.log")).map_err(said)?;
        own.stdout(log.try_clone().map_err(said)?).stderr(log);
        let child = own.spawn().map_err(said)?;
        Ok(Job { command: own, child })
    }

    /// # Errors
    /// The job has ended by itself.
    pub fn check(&mut self) -> Result<(), String> {
        match self.child.try_wait().map_err(said)? {
            Some(status) => Err(format!("the job ended by itself with {status}")),
            None => Ok(()),
        }
    }

    /// Sends SIGKILL to the job and starts it again.
    pub fn kill_and_restart(&mut self) -> Result<(), String> {
        self.check()?;
        self.child.kill().map_err(said)?;
        self.child.wait().map_err(said)?;
        self.child = self.command.spawn().map_err(said)?;
        Ok(())
    }

    /// Sends SIGTERM and waits until the job has ended.
    pub fn stop(mut self, at_most: Duration) -> Result<(), String> {
        self.check()?;
        let pid = Pid::from_child(&self.child);
        kill_process(pid, Signal::TERM).map_err(said)?;
        wait_until("the job to end", at_most, || !matches!(self.child.try_wait(), Ok(None)));
        Ok(())
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        // Fails only if the job has ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A command that runs a class of a folder below `tests`. Fetches what it needs and compiles it.
///
/// # Errors
/// A dependency cannot be fetched, or the class does not compile.
pub fn java(folder: &str, class: &str, memory: &str) -> Result<Command, String> {
    let jars = jars(folder)?;
    let classes = target().join("java/classes").join(folder);
    fs::create_dir_all(&classes).map_err(said)?;
    let mut compile = Command::new("javac");
    compile.arg("-d").arg(&classes).arg("-cp").arg(jars.join("*"));
    for entry in fs::read_dir(sources(folder)).map_err(said)? {
        let path = entry.map_err(said)?.path();
        if path.extension().is_some_and(|extension| extension == "java") {
            compile.arg(path);
        }
    }
    execute(&mut compile)?;
    let mut command = Command::new("env");
    // Spark listens on the address of the machine's name otherwise.
    command.arg("SPARK_LOCAL_IP=127.0.0.1").args(ENDS_WITH_PARENT);
    command.args(["java", memory, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]);
    command.args(OPEN_PACKAGES).arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=info");
    command.arg(format!("-Dlog4j2.configurationFile={}", root().join("tests/ecosystem/log4j2.properties").display()));
    command.arg("-cp").arg(format!("{}:{}/*", classes.display(), jars.display())).arg(class);
    Ok(command)
}

/// Packages of the JDK that Spark and Flink use by reflection.
const OPEN_PACKAGES: [&str; 8] = [
    "--add-opens=java.base/java.lang=ALL-UNNAMED",
    "--add-opens=java.base/java.lang.invoke=ALL-UNNAMED",
    "--add-opens=java.base/java.net=ALL-UNNAMED",
    "--add-opens=java.base/java.nio=ALL-UNNAMED",
    "--add-opens=java.base/java.util=ALL-UNNAMED",
    "--add-opens=java.base/java.util.concurrent=ALL-UNNAMED",
    "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
    "--add-opens=java.base/sun.util.calendar=ALL-UNNAMED",
];

fn sources(folder: &str) -> PathBuf {
    root().join("tests").join(folder)
}

/// The folder with the dependencies that a folder's `pom.xml` names, or those of Kafka Streams if it
/// has none.
pub(super) fn jars(folder: &str) -> Result<PathBuf, String> {
    let pom = sources(folder).join("pom.xml");
    if !pom.exists() {
        return jars("ecosystem/streams");
    }
    let jars = target().join("java/jars").join(folder);
    let fetched = jars.join("pom.xml");
    let wanted = fs::read(&pom).map_err(said)?;
    if fs::read(&fetched).is_ok_and(|of| of == wanted) {
        return Ok(jars);
    }
    println!("fetching what {folder} needs");
    if jars.exists() {
        fs::remove_dir_all(&jars).map_err(said)?;
    }
    let mut maven = Command::new("mvn");
    maven.args(["--quiet", "--batch-mode", "-f"]).arg(&pom);
    maven.arg("org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies");
    maven.arg("-DincludeScope=runtime").arg(format!("-DoutputDirectory={}", jars.display()));
    execute(&mut maven)?;
    fs::write(fetched, wanted).map_err(said)?;
    Ok(jars)
}

pub fn said(error: impl std::fmt::Display) -> String {
    error.to_string()
}
