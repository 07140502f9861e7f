//! `raftsman kafka-server-start` and `kafka-server-stop`: start and stop a node, optionally as a
//! daemon.

use std::fs::{self, OpenOptions};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::key_value;
use raftsman_cli_support::output::say;
use raftsman_config::read_properties_text;
use raftsman_settings::syntax::{environment, properties};
use rustix::process::{Pid, Signal, kill_process};

use crate::platform::{ProcessContext, command_lines, process_context};
use crate::server::ServerArguments;

/// `raftsman kafka-server-start`.
#[derive(Debug, Clone, Args)]
pub struct ServerStartArguments {
    /// Run in the background, logging to server.log in $LOG_DIR or ./logs.
    #[arg(long)]
    pub daemon: bool,
    /// A server.properties file in Kafka's format.
    pub properties: PathBuf,
    /// Override a setting from the file or the environment; may be repeated.
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = key_value)]
    pub overrides: Vec<(String, String)>,
}

/// `raftsman kafka-server-stop`.
#[derive(Debug, Clone, Default, Args)]
pub struct ServerStopArguments {
    /// Only the node with this node.id.
    #[arg(long, value_name = "ID")]
    pub node_id: Option<String>,
    /// Only nodes with these process.roles.
    #[arg(long, value_name = "ROLES")]
    pub process_role: Option<String>,
}

/// Starts a node: here, or in the background.
pub fn start(arguments: ServerStartArguments, log_level: Option<&str>) -> Result<ExitCode, Failure> {
    let ServerStartArguments { daemon, properties, overrides } = arguments;
    if !daemon {
        let arguments = ServerArguments { properties: Some(properties), overrides, log_format: None, check: false };
        return Ok(crate::server::run(&arguments, log_level));
    }
    let directory = std::env::var_os("LOG_DIR").map_or_else(|| PathBuf::from("logs"), PathBuf::from);
    let path = directory.join("server.log");
    let opened = fs::create_dir_all(&directory).and_then(|()| OpenOptions::new().create(true).append(true).open(&path));
    let log = opened.map_err(Failure::system(format!("cannot write {}", path.display())))?;
    let errors = log.try_clone().map_err(Failure::system("cannot start a node"))?;
    let program = std::env::current_exe().map_err(Failure::system("cannot find this program"))?;
    let mut node = Command::new(program);
    node.args(log_level.map(|level| format!("--log-level={level}"))).arg("server").arg(properties);
    node.args(overrides.iter().flat_map(|(key, value)| ["--override".to_owned(), format!("{key}={value}")]));
    // The node gets its own process group, so that Ctrl-C and a closed terminal do not reach it.
    node.stdin(Stdio::null()).stdout(log).stderr(errors).process_group(0);
    node.spawn().map_err(Failure::system("cannot start a node"))?;
    Ok(ExitCode::SUCCESS)
}

/// Ends nodes on this machine in order, as SIGTERM does.
pub fn stop(arguments: &ServerStopArguments) -> Result<ExitCode, Failure> {
    let mut stopped = 0;
    for (id, words) in command_lines().map_err(Failure::system("cannot list processes"))? {
        let is_wanted = settings(&words, || process_context(id)).is_some_and(|found| is_selected(&found, arguments));
        let Some(pid) = Pid::from_raw(id).filter(|_| is_wanted) else { continue };
        kill_process(pid, Signal::TERM)
            .map_err(|error| Failure::Message(format!("cannot stop process {id}: {error}")))?;
        // Without flags all nodes on this machine are stopped, which may be more than the user
        // expects.
        say!("Stopping process {id}");
        stopped += 1;
    }
    if stopped == 0 {
        say!("No kafka server to stop");
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

fn is_selected(settings: &[(String, String)], arguments: &ServerStopArguments) -> bool {
    let value = |key: &str| settings.iter().rev().find(|(known, _)| known == key).map(|(_, value)| value.trim());
    let id = value("node.id").or_else(|| value("broker.id")).unwrap_or("1");
    let roles = value("process.roles").unwrap_or("broker,controller");
    arguments.node_id.as_ref().is_none_or(|wanted| wanted == id)
        && arguments.process_role.as_ref().is_none_or(|wanted| wanted == roles)
}

/// The settings in a process's `KAFKA_*` variables, in ascending precedence.
fn environment_settings(variables: &[String]) -> Vec<(String, String)> {
    let mut settings = Vec::new();
    for (name, value) in variables.iter().filter_map(|pair| pair.split_once('=')) {
        if let Some((key, has_cfg_prefix)) = environment::key_of(name, value) {
            settings.insert(if has_cfg_prefix { settings.len() } else { 0 }, (key, value.to_owned()));
        }
    }
    settings
}

/// The settings of a node with this command line, or `None` if the process is not a node.
fn settings(words: &[String], context: impl FnOnce() -> Option<ProcessContext>) -> Option<Vec<(String, String)>> {
    let program = Path::new(words.first()?).file_name()?.to_str()?;
    let starts = match program {
        // Only --log-level can precede the command.
        "raftsman" if words.get(1)? == "--log-level" => 4,
        "raftsman" if words.get(1)?.starts_with("--log-level=") => 3,
        "raftsman" => 2,
        _ => 1,
    };
    let is_node = match Path::new(words.get(starts - 1)?).file_stem()?.to_str()? {
        "server" => program == "raftsman" && !words.iter().any(|word| word == "--check"),
        "kafka-server-start" => true,
        "kafka-run-class" => words[starts..].iter().any(|word| word == "kafka.Kafka"),
        _ => false,
    };
    if !is_node {
        return None;
    }
    let ProcessContext { variables, directory } = context()?;
    let mut settings = environment_settings(&variables);
    let mut words = words[starts..].iter().filter(|word| !word.is_empty());
    while let Some(word) = words.next() {
        match word.strip_prefix("--override") {
            Some("") => settings.extend(words.next().and_then(|pair| key_value(pair).ok())),
            Some(pair) => settings.extend(key_value(pair.trim_start_matches('=')).ok()),
            None if word.starts_with('-') => {}
            None => {
                let read =
                    read_properties_text(&directory.join(word)).ok().and_then(|text| properties::parse(&text).ok());
                let read = read.into_iter().flatten().map(|property| (property.key, property.value));
                // Overrides take precedence over the file, wherever they are on the command line.
                settings.splice(0..0, read);
            }
        }
    }
    Some(settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_id_from_the_environment_is_not_taken_for_the_default() {
        for variables in ["KAFKA_NODE_ID=2", "KAFKA_BROKER_ID=2", "KAFKA_CFG_NODE_ID=2\0KAFKA_NODE_ID=1"] {
            let context =
                ProcessContext { variables: variables.split('\0').map(str::to_owned).collect(), directory: "/".into() };
            let found = settings(&["raftsman", "server"].map(str::to_owned), || Some(context)).unwrap();
            let stops = |id: &str| {
                is_selected(&found, &ServerStopArguments { node_id: Some(id.to_owned()), process_role: None })
            };
            assert_eq!(["1", "2"].map(stops), [false, true], "{variables}");
        }
    }

    #[test]
    fn nodes_are_known_by_their_command_lines() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("a.properties"), "node.id=7\nprocess.roles=broker\n").unwrap();
        let read = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let found =
                settings(&words, || Some(ProcessContext { variables: Vec::new(), directory: dir.path().into() }))?;
            Some(found.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" "))
        };
        assert_eq!(read("/opt/raftsman server"), Some(String::new()));
        assert_eq!(
            read("raftsman server --override node.id=8 a.properties").unwrap(),
            "node.id=7 process.roles=broker node.id=8"
        );
        assert_eq!(read("kafka-server-start.sh a.properties").unwrap(), "node.id=7 process.roles=broker");
        for node in [
            "raftsman --log-level warn server",
            "raftsman --log-level=warn kafka-server-start.sh",
            "kafka-run-class.sh kafka.Kafka",
        ] {
            assert_eq!(read(node), Some(String::new()), "{node}");
        }
        for other in [
            "raftsman kafka-console-consumer --topic server",
            "raftsman --log-level warn cluster --dir server",
            "raftsman help kafka-server-start",
            "kafka-run-class.sh TopicCommand --topic server",
            "/usr/bin/server",
            "raftsman",
            "raftsman health",
            "raftsman server --check",
            "raftsman cluster",
            "java kafka.Kafka server",
            "vim server",
        ] {
            assert_eq!(read(other), None, "{other}");
        }
    }
}
