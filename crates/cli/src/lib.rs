//! The command line of `raftsman`, with Raftsman's own commands and those of Kafka that run or format a node.
//! Kafka's other tools are in `raftsman-kafka-tools`.
//!
//! Reading order: `arguments` (the grammar), `invocation` (the program's other names), then one module per command.

mod acls;
mod arguments;
mod balance;
mod client_arguments;
mod clients;
mod cluster;
mod consume;
mod declarative;
mod demo;
mod denial;
mod docs;
mod extra_words;
mod file_modes;
mod groups;
mod health;
mod help;
mod image;
mod invocation;
mod kafka_profile;
mod kubernetes;
mod link;
mod maintenance;
mod manual;
mod platform;
mod position;
mod produce;
mod quarantine;
mod queues;
mod quorum;
mod records;
mod restore;
mod resume_deletion;
mod schemas;
mod secure;
mod server;
mod server_process;
mod sign_on;
mod skip_corrupt;
mod status_line;
mod storage;
mod takeover;
mod topics;
mod units;
mod users;
mod verify;

use std::ffi::OsString;
use std::process::ExitCode;

// Cargo.toml says why this dependency is needed.
use anyhow as _;
use clap::{CommandFactory, FromArgMatches};
use raftsman_cli_support::addressing::profiles;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;

use crate::arguments::{Arguments, Command};
use crate::declarative::{apply, export};
pub use crate::docs::Page;
pub use crate::produce::Reader as ProduceReader;

/// Runs the command in the arguments of this process. `pages` is the manual.
pub fn main(pages: &[Page]) -> ExitCode {
    raftsman_server::end_process_at_panics();
    if let Err(error) = platform::restrict_name_services() {
        complain!("name lookups may crash, because they cannot be restricted to /etc/hosts and DNS: {error}");
    }
    start(&invocation::words(std::env::args_os()), pages)
}

fn start(words: &[OsString], pages: &[Page]) -> ExitCode {
    let words = &match kafka_profile::expand(words) {
        Ok(words) => words,
        Err(failure) => {
            complain!("{failure}");
            return ExitCode::FAILURE;
        }
    };
    let matches = help::with_overview(extra_words::allow(Arguments::command())).try_get_matches_from(words);
    match matches.as_ref().map_or(Ok(None), extra_words::check) {
        Ok(warning) => warning.iter().for_each(|warning| complain!("{warning}")),
        Err(failure) => {
            complain!("{failure}");
            return ExitCode::FAILURE;
        }
    }
    let arguments = match matches.and_then(|mut matches| Arguments::from_arg_matches_mut(&mut matches)) {
        Ok(arguments) => arguments,
        Err(error) => return invocation::reject(&error, words),
    };
    match run(arguments, pages) {
        Ok(code) => code,
        Err(Failure::OutputClosed) => ExitCode::SUCCESS,
        Err(failure) => {
            complain!("{failure}");
            ExitCode::FAILURE
        }
    }
}

fn run(Arguments { log_level, command }: Arguments, pages: &[Page]) -> Result<ExitCode, Failure> {
    let log_level = log_level.as_deref();
    // The first process of a container has no default signal actions.
    if std::process::id() == 1 {
        raftsman_cli_support::signals::install()?;
    }
    if !command.starts_logging() {
        raftsman_server::logging::start(log_level, "error");
    }
    match command {
        Command::Server(command) => Ok(server::run(&command, log_level)),
        Command::Cluster(command) => Ok(cluster::run(&command, log_level)),
        Command::Fault(command) => cluster::fault::run(&command),
        Command::Demo(command) => Ok(demo::run(command)),
        Command::Secure(command) => secure::run(&command),
        Command::Takeover(command) => takeover::run(&command, log_level),
        Command::Link(command) => link::run(&command),
        Command::Health(command) => health::run(&command),
        Command::Docs(command) => docs::run(&command, pages),
        Command::Balance(command) => balance::run(&command),
        Command::Topics(command) => topics::run(&command),
        Command::Produce(command) => crate::produce::run(&command),
        Command::Consume(command) => crate::consume::run(&command),
        Command::Queues(command) => crate::queues::run(&command),
        Command::Groups(command) => crate::groups::run(&command),
        Command::Clients(command) => crate::clients::run(&command),
        Command::Users(command) => crate::users::run(&command),
        Command::Acls(command) => crate::acls::run(&command),
        Command::Apply(command) => apply::run(&command),
        Command::Export(command) => export::run(&command),
        Command::Profile(command) => profiles::run(&command),
        Command::LogIn(command) => sign_on::log_in(&command),
        Command::LogOut(command) => sign_on::log_out(&command),
        Command::Quorum(command) => quorum::run(&command),
        Command::Restore(command) => restore::run(&command),
        Command::Verify(command) => verify::run(&command),
        Command::Maintenance(command) => maintenance::run(&command),
        Command::ResumeDeletion(command) => resume_deletion::run(&command),
        Command::Quarantine(command) => quarantine::run(&command),
        Command::SkipCorrupt(command) => skip_corrupt::run(&command),
        Command::Schemas(command) => Ok(schemas::run(&command)),
        Command::Image(command) => image::run(&command),
        Command::Kubernetes(command) => kubernetes::run(&command, log_level),
        Command::Tool(tool) => tool.run(),
        Command::KafkaStorage(command) => storage::run(&command),
        Command::KafkaServerStart(command) => server_process::start(command, log_level),
        Command::KafkaServerStop(command) => server_process::stop(&command),
        Command::Completion(command) => manual::completion(&command, Arguments::command()),
        Command::Manual => manual::manual(&Arguments::command()),
        Command::KafkaRunClass(command) => {
            Ok(start(&invocation::words(invocation::of_class(&command.words)?.into_iter()), pages))
        }
    }
}
