//! `raftsman server`: one node, until a signal ends it.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::key_value;
use raftsman_cli_support::output::{complain, say};
use raftsman_cli_support::signals;
use raftsman_cli_support::signals::EndSignals;
use raftsman_config::node_environment;
use raftsman_env::runtime::current_thread;
use raftsman_server::{MachineCheck, Server, ServerConfig, ServerHandle, Warning, logging};
use raftsman_settings::{Durability, node};
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::cluster::temporary_directory_of;

/// `raftsman server`.
#[derive(Debug, Args)]
pub struct ServerArguments {
    /// A server.properties file in Kafka's format. Without one, starts a single-node cluster on
    /// ports 9092 and 9093.
    pub properties: Option<PathBuf>,
    /// Override a setting from the file or the environment; may be repeated.
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = key_value)]
    pub overrides: Vec<(String, String)>,
    /// Log format: text or json. Overrides RAFTSMAN_LOG_FORMAT.
    #[arg(long, value_name = "FORMAT")]
    pub log_format: Option<raftsman_server::logging::LogFormat>,
    /// Validate the settings, also against the existing data, and exit with 0 if they are valid. Changes nothing.
    #[arg(long)]
    pub check: bool,
}

/// Runs the node until a signal starts a controlled shutdown, or until the node fails.
pub fn run(arguments: &ServerArguments, log_level: Option<&str>) -> ExitCode {
    if arguments.check {
        logging::start(log_level, "warn");
        return check(arguments);
    }
    // A node that belongs to `cluster` or `demo` ends with it.
    if let Err(error) = crate::cluster::die_with_parent() {
        complain!("this node may outlive the cluster that started it: {error}");
    }
    logging::start_for_node(log_level, arguments.log_format);
    serve(arguments).unwrap_or_else(|failure| {
        logging::last_words(&failure.to_string());
        ExitCode::FAILURE
    })
}

fn check(arguments: &ServerArguments) -> ExitCode {
    match validate_here(arguments) {
        Ok(MachineCheck { warnings, omission }) => {
            print_warnings(&warnings);
            match omission {
                None => say!("The settings are valid."),
                Some(omission) => say!("The settings have no errors, but {omission}."),
            }
            ExitCode::SUCCESS
        }
        Err(failure) => {
            complain!("{failure}");
            ExitCode::FAILURE
        }
    }
}

fn load(arguments: &ServerArguments) -> Result<(ServerConfig, Vec<Warning>), Failure> {
    Ok(ServerConfig::load(arguments.properties.as_deref(), &arguments.overrides, node_environment())?)
}

/// Fails if the settings would keep the node from starting on any machine. Must not be called in an asynchronous runtime.
pub fn validate(arguments: &ServerArguments) -> Result<Vec<Warning>, Failure> {
    let (config, mut warnings) = load(arguments)?;
    warnings.extend(raftsman_server::check_settings(&config)?);
    Ok(warnings)
}

/// Like [`validate`], for this machine.
fn validate_here(arguments: &ServerArguments) -> Result<MachineCheck, Failure> {
    let (config, mut warnings) = load(arguments)?;
    let found = raftsman_server::check_machine(&config).map_err(|error| Failure::Message(error.to_string()))?;
    warnings.extend(found.warnings);
    Ok(MachineCheck { warnings, omission: found.omission })
}

fn serve(arguments: &ServerArguments) -> Result<ExitCode, Failure> {
    crate::file_modes::deny_others();
    raftsman_net::listener::inherit_sockets().map_err(Failure::system("cannot use the inherited sockets"))?;
    let (mut config, warnings) = load(arguments)?;
    print_warnings(&warnings);
    config.temporary_cluster = temporary_cluster_of(&config);
    if config.temporary_cluster.is_some() && config.settings.get(node::LOG_DURABILITY) == Some(Durability::Written) {
        tracing::info!("fsync is disabled, because the data is deleted when the temporary cluster ends");
        raftsman_env::disk::declare_disposable();
    }
    let runtime = current_thread().build().map_err(Failure::system("cannot start a runtime"))?;
    // During startup a signal ends the process immediately, because a takeover may wait for hours.
    signals::install()?;
    // Operators send SIGQUIT to Kafka for a thread dump, and expect the node to keep running.
    let quit = runtime.block_on(async { signal(SignalKind::quit()) });
    let quit = quit.map_err(Failure::system("cannot handle signals"))?;
    let node = Server::start(config, None).map_err(|error| Failure::Message(error.to_string()))?;
    let end = runtime.block_on(wait_for_end(&node, quit))?;
    match end {
        End::Signal(name) => {
            tracing::info!("{name}: stopping; a second signal stops immediately");
            node.shutdown(true);
            Ok(ExitCode::SUCCESS)
        }
        End::Failure(failure) => {
            node.shutdown(false);
            Err(Failure::Message(failure))
        }
    }
}

/// The directory of the temporary cluster with which all data is deleted. This depends on the data's location, so that no
/// setting or variable can disable the syncs of data that is kept, or enable faults there.
fn temporary_cluster_of(config: &ServerConfig) -> Option<PathBuf> {
    let directory = temporary_directory_of(&config.metadata_log_dir)?;
    config.log_dirs.iter().all(|path| temporary_directory_of(path).as_ref() == Some(&directory)).then_some(directory)
}

enum End {
    Signal(&'static str),
    Failure(String),
}

async fn wait_for_end(node: &ServerHandle, mut quit: Signal) -> Result<End, Failure> {
    let mut signals = EndSignals::listen_without_timeout()?;
    let running = async {
        announce(node).await;
        while quit.recv().await.is_some() {
            tracing::info!("SIGQUIT is ignored: there is no JVM to print a thread dump");
        }
    };
    Ok(tokio::select! {
        () = running => End::Failure("the node was stopped".to_owned()),
        signal = signals.received() => End::Signal(signal.name),
        failure = node.wait_failed() => End::Failure(failure),
    })
}

/// Logs the text of RAFTSMAN_READY_MESSAGE once the node serves. The container image sets it to
/// lines of Kafka's log that other programs wait for, so the log level does not hide it.
async fn announce(node: &ServerHandle) {
    if let Ok(message) = std::env::var("RAFTSMAN_READY_MESSAGE")
        && node.wait_ready().await.is_ok()
    {
        logging::always(tracing::Level::INFO, &message);
        // Kafka logs to standard output, and some programs read nothing else.
        say!("{}", logging::format_line(tracing::Level::INFO, &message).trim_end());
    }
}

/// Keys without effect go in one line: a stock file has several, and none of them matters alone.
fn print_warnings(warnings: &[Warning]) {
    let mut without_effect = Vec::new();
    for warning in warnings {
        match warning {
            Warning::NoEffect { key, .. } => without_effect.push(key.as_str()),
            other => tracing::warn!("{other}"),
        }
    }
    if !without_effect.is_empty() {
        tracing::warn!("set, but without effect yet in this version: {}", without_effect.join(", "));
    }
}
