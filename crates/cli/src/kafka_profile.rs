//! `--profile` for Kafka's tools. It is not defined as a regular flag of those tools, because it would make
//! abbreviations such as `--pro` ambiguous.

use std::ffi::OsString;

use clap::{Command, CommandFactory};
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::failure::Failure;

use crate::arguments::Arguments;

const ADDRESS_FLAGS: [&str; 3] = ["--bootstrap-server", "-b", "--bootstrap-controller"];

fn takes_profile(tool: &Command) -> bool {
    let mut flags = tool.get_subcommands().chain([tool]).flat_map(Command::get_arguments);
    tool.get_name().starts_with("kafka-") && flags.any(|flag| flag.get_long() == Some("command-config"))
}

/// Mentions the flag in the help of the tools that take it.
pub fn document(root: Command) -> Command {
    const NOTE: &str =
        "--profile NAME uses the address and the credentials of a saved cluster; see `raftsman profile`.";
    root.mut_subcommands(|tool| match (takes_profile(&tool), tool.get_after_help().map(ToString::to_string)) {
        (false, _) => tool,
        (true, None) => tool.after_help(NOTE),
        (true, Some(text)) => tool.after_help(format!("{text}\n\n{NOTE}")),
    })
}

/// Replaces `--profile NAME` with the profile's address and file.
pub fn expand(words: &[OsString]) -> Result<Vec<OsString>, Failure> {
    let position = |flag: &str| words.iter().position(|word| word.to_string_lossy().split('=').next() == Some(flag));
    let Some(at) = position("--profile") else { return Ok(words.to_vec()) };
    let root = Arguments::command();
    if !words.iter().skip(1).find_map(|word| root.find_subcommand(word)).is_some_and(takes_profile) {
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
