//! Runs cases with each client. The outcome of a case is `ok` or what the client reported.

use std::io::{Seek, Write};
use std::process::Command;

use raftsman_testkit::{raftsman_binary, repository};
use serde_json::Value;
use tempfile::NamedTempFile;

use super::case::Case;

pub fn our_tools(case: &Case) -> String {
    let properties = NamedTempFile::new().expect("a temporary file can be made");
    std::fs::write(&properties, case.properties()).expect("the file can be written");
    let tool = |name: &str| {
        let mut tool = Command::new(raftsman_binary());
        tool.args([name, "--bootstrap-server", &case.access.servers, "--topic", case.topic]);
        tool.arg("--command-config").arg(properties.path());
        tool
    };
    let mut consumer = tool("kafka-console-consumer");
    consumer.args(["--group", &case.name, "--from-beginning", "--max-messages", "1"]);
    // Any record will do: those of earlier cases come first.
    outcome(write_and_read(case, tool("kafka-console-producer"), consumer), "")
}

pub fn kcat(case: &Case) -> String {
    let kcat = |arguments: &[&str]| {
        let mut kcat = Command::new("kcat");
        kcat.args(["-b", &case.access.servers]);
        for setting in case.access.identity.librdkafka_settings() {
            kcat.args(["-X", &setting]);
        }
        kcat.args(arguments);
        kcat
    };
    let consumer = kcat(&["-X", "auto.offset.reset=earliest", "-e", "-G", &case.name, case.topic]);
    outcome(write_and_read(case, kcat(&["-P", "-t", case.topic]), consumer), &case.name)
}

pub fn java(cases: &[Case]) -> Vec<String> {
    let java = raftsman_testkit::java("security/matrix/java", "Matrix", "-Xmx256m");
    run_all(java.expect("the program compiles"), cases)
}

pub fn python(library: &str, cases: &[Case]) -> Vec<String> {
    let mut python = raftsman_testkit::python("security/matrix/python/matrix.py");
    python.arg(library);
    run_all(python, cases)
}

pub fn franz_go(cases: &[Case]) -> Vec<String> {
    let mut go = Command::new("go");
    go.args(["run", "."]).env("CGO_ENABLED", "0").current_dir(repository().join("tests/security/matrix/go"));
    run_all(go, cases)
}

/// Runs a program that reads all cases as JSON, and prints a line for each.
fn run_all(program: Command, cases: &[Case]) -> Vec<String> {
    let input = Value::from_iter(cases.iter().map(Case::to_json)).to_string();
    let printed = run(program, &input).unwrap_or_else(|errors| panic!("the program failed: {errors}"));
    printed.lines().map(str::to_owned).collect()
}

/// Returns what the consumer printed, or the errors of the first command that failed.
fn write_and_read(case: &Case, producer: Command, consumer: Command) -> Result<String, String> {
    run(producer, &format!("{}\n", case.name))?;
    run(consumer, "")
}

fn outcome(read: Result<String, String>, wanted: &str) -> String {
    match read {
        Ok(records) if records.lines().any(|record| record.starts_with(wanted)) => "ok".to_owned(),
        Ok(records) => format!("read only {records:?}"),
        Err(errors) => errors,
    }
}

fn run(mut command: Command, input: &str) -> Result<String, String> {
    let mut file = tempfile::tempfile().expect("a temporary file can be made");
    file.write_all(input.as_bytes()).and_then(|()| file.rewind()).expect("the file can be written");
    let output = command.stdin(file).output().expect("the program can be started");
    let [printed, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    if output.status.success() { Ok(printed) } else { Err(errors) }
}
