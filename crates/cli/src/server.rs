//! `raftsman server`: one node, until a signal ends it.

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::Args;
use raftsman_config::process_environment;
use raftsman_net::runtime::{block_on, current_thread};
use raftsman_server::{Server, ServerConfig, ServerHandle, Warning, logging};
use raftsman_tools::failure::Failure;
use raftsman_tools::kafka::key_value;
use tokio::signal::unix::{SignalKind, signal};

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
}

/// Starts the node and runs it until SIGTERM or SIGINT (then it hands its leaderships over first; a
/// second signal ends it at once), or until it cannot go on.
pub fn run(arguments: &ServerArguments, log_level: Option<&str>) -> ExitCode {
    // Before any thread: a node that belongs to `cluster` or `demo` ends with it.
    if let Err(error) = crate::cluster::die_with_parent() {
        raftsman_tools::output::complain!("this node may outlive the cluster that started it: {error}");
    }
    logging::start_for_node(log_level, arguments.log_format);
    serve(arguments).unwrap_or_else(|failure| {
        logging::last_words(&failure.to_string());
        ExitCode::FAILURE
    })
}

fn serve(arguments: &ServerArguments) -> Result<ExitCode, Failure> {
    let (path, overrides) = (arguments.properties.as_deref(), &arguments.overrides);
    let (config, warnings) = ServerConfig::load(path, overrides, process_environment())?;
    print_warnings(&warnings);
    let runtime = current_thread().build().map_err(Failure::system("cannot start a runtime"))?;
    let starting = EndAtSignals::begin()?;
    let node = Server::start(config, None).map_err(|error| Failure::Said(error.to_string()))?;
    let end = block_on(&runtime, wait_for_end(&node, starting))?;
    match end {
        End::Signal(name) => {
            tracing::info!("{name}: stopping; a second signal stops immediately");
            stop(node, &runtime);
            Ok(ExitCode::SUCCESS)
        }
        End::Failure(failure) => {
            node.shutdown(false);
            Err(Failure::Said(failure))
        }
    }
}

enum End {
    Signal(&'static str),
    Failure(String),
}

/// Until it is dropped, SIGTERM and SIGINT end the process at once. A takeover may wait for hours, and
/// the first process of a container would ignore them.
pub(crate) struct EndAtSignals(Arc<AtomicBool>);

impl EndAtSignals {
    pub fn begin() -> Result<EndAtSignals, Failure> {
        let is_armed = Arc::new(AtomicBool::new(true));
        for signal in [signal_hook::consts::SIGTERM, signal_hook::consts::SIGINT] {
            signal_hook::flag::register_conditional_shutdown(signal, 128 + signal, is_armed.clone())
                .map_err(Failure::system("cannot wait for signals"))?;
        }
        Ok(EndAtSignals(is_armed))
    }
}

impl Drop for EndAtSignals {
    fn drop(&mut self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

async fn wait_for_end(node: &ServerHandle, starting: EndAtSignals) -> Result<End, Failure> {
    let no_signals = || Failure::system("cannot wait for signals");
    let mut terminated = signal(SignalKind::terminate()).map_err(no_signals())?;
    let mut interrupted = signal(SignalKind::interrupt()).map_err(no_signals())?;
    drop(starting);
    let announced = async {
        announce(node).await;
        std::future::pending().await
    };
    Ok(tokio::select! {
        () = announced => End::Failure("the node was stopped".to_owned()),
        _ = terminated.recv() => End::Signal("SIGTERM"),
        _ = interrupted.recv() => End::Signal("SIGINT"),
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
    }
}

/// Stops in order on a thread of its own, while this one waits for a second signal.
fn stop(node: ServerHandle, runtime: &tokio::runtime::Runtime) {
    let stopping = runtime.spawn_blocking(move || node.shutdown(true));
    block_on(runtime, async {
        let (Ok(mut terminated), Ok(mut interrupted)) =
            (signal(SignalKind::terminate()), signal(SignalKind::interrupt()))
        else {
            return;
        };
        tokio::select! {
            stopped = stopping => if stopped.is_err() { tracing::error!("the node did not shut down cleanly") },
            _ = terminated.recv() => std::process::exit(1),
            _ = interrupted.recv() => std::process::exit(1),
        }
    });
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
