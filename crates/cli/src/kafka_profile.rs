//! `--profile` for Kafka's tools. As a flag of theirs, it would make abbreviations such as `--pro` ambiguous.

use std::ffi::OsString;

use clap::CommandFactory;
use raftsman_tools::addressing::ClusterArguments;
use raftsman_tools::failure::Failure;

use crate::arguments::Arguments;

const ADDRESS_FLAGS: [&str; 3] = ["--bootstrap-server", "-b", "--bootstrap-controller"];

/// Replaces `--profile NAME` with the profile's address and file.
pub fn expand(words: &[OsString]) -> Result<Vec<OsString>, Failure> {
    let position = |flag: &str| words.iter().position(|word| word.to_string_lossy().split('=').next() == Some(flag));
    let (Some(at), Some(tool)) = (position("--profile"), words.get(1)) else { return Ok(words.to_vec()) };
    let root = Arguments::command();
    let tool = root.find_subcommand(tool).filter(|tool| tool.get_name().starts_with("kafka-"));
    let commands = tool.into_iter().flat_map(|tool| tool.get_subcommands().chain([tool]));
    if commands.flat_map(|command| command.get_arguments()).all(|flag| flag.get_long() != Some("command-config")) {
        return Ok(words.to_vec());
    }
    if position("--command-config").is_some() {
        return Err(Failure::Usage("--profile and --command-config exclude each other".to_owned()));
    }
    let (name, end) = match words[at].to_string_lossy().split_once('=') {
        Some((_, name)) => (Some(name.to_owned()), at + 1),
        None => (words.get(at + 1).map(|name| name.to_string_lossy().into_owned()), at + 2),
    };
    let profile = Some(name.ok_or_else(|| Failure::Usage("--profile needs a name".to_owned()))?);
    let connection = ClusterArguments { profile, ..ClusterArguments::default() }.resolve()?.connection;
    let mut flags = Vec::new();
    if ADDRESS_FLAGS.iter().all(|flag| position(flag).is_none()) {
        flags.extend(["--bootstrap-server", connection.bootstrap_server()?].map(OsString::from));
    }
    flags.extend(connection.command_config.into_iter().flat_map(|path| ["--command-config".into(), path.into()]));
    Ok([&words[..at], &flags, &words[end..]].concat())
}
