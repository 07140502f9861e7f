//! The console: a page that shows the cluster, served over HTTP at `console.listener`.
//!
//! The page is in `page/`: HTML, CSS and JavaScript without a build step. What it shows comes from here, as JSON: the
//! state of the cluster from this node's metadata, everything else through a Kafka client, so any broker's console
//! shows the whole cluster. `guard` says who may ask.
//!
//! The console has a thread of its own, because searches take time that the node's supervision does not have.

mod activity;
mod answer;
mod brokers;
mod cluster;
mod disks;
mod feed;
mod group;
mod groups;
mod guard;
mod page;
mod produce;
mod query;
mod records;
#[cfg(test)]
mod sample;
mod topics;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use raftsman_broker::BrokerHandle;
use raftsman_broker::cluster::{MetadataCache, Standing};
use raftsman_broker::config::SecurityProtocol;
use raftsman_client::{Client, ClientOptions};
use raftsman_net::panics::{contain, contain_future};
use raftsman_replica::ReplicaManager;
use raftsman_types::BrokerId;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use crate::bind::{into_async, listen};
use crate::config::{ConsoleConfig, ServerConfig, join_host_port, login};
use crate::health_endpoint::{Limits, accept};
use answer::Failure;
use disks::DiskCache;
use feed::Feed;
use guard::Guard;

/// Browsers keep several connections open, and one of them waits for news all the time.
const LIMITS: Limits = Limits {
    connections: 128,
    request_bytes: 64 << 10,
    request_timeout: Duration::from_secs(30),
    connection_timeout: Duration::from_secs(3600),
};
/// Somebody waits in front of the page, so it rather says soon that something does not answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// What every answer is made of.
type Shared = Arc<Parts>;

struct Parts {
    node_id: BrokerId,
    metadata: MetadataCache,
    replicas: ReplicaManager,
    standing: Arc<Standing>,
    client: Client,
    may_write: bool,
    guard: Guard,
    feed: Feed,
    disks: DiskCache,
    turns: records::Turns,
}

/// The running console of a node. It ends when this is dropped.
pub(crate) struct Console {
    pub address: SocketAddr,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Console {
    /// Starts the console, if the node has one. A failure is only logged, because the node works without it.
    pub fn start(config: &ServerConfig, broker: &BrokerHandle) -> Option<Console> {
        let console = config.console.as_ref()?;
        let started = Console::try_start(config, console, broker);
        started.inspect_err(|error| tracing::error!("this node has no console: {error}")).ok()?
    }

    fn try_start(
        config: &ServerConfig,
        console: &ConsoleConfig,
        broker: &BrokerHandle,
    ) -> Result<Option<Console>, String> {
        let listener = match listen(&console.host, console.port) {
            Ok(listener) => listener,
            // Several nodes on one machine have the same default. One console shows the whole cluster.
            Err(_) if !console.is_given => return Ok(None),
            Err(error) => {
                return Err(format!(
                    "console.listener {} cannot be opened: {error}; choose a free port and an address of this machine, \
                     and restart the node",
                    join_host_port(&console.host, console.port)
                ));
            }
        };
        let address = listener.local_addr().map_err(|error| error.to_string())?;
        let parts = Arc::new(parts(config, console, broker)?);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().max_blocking_threads(2).build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        let listener = {
            let _entered = runtime.enter();
            into_async(listener).map_err(|error| error.to_string())?
        };
        let (stop, stopped) = oneshot::channel();
        let run = move || {
            let until_stopped = async {
                tokio::select! {
                    () = serve(listener, parts) => (),
                    // The sender is dropped or used: both mean that the node stops.
                    _ = stopped => (),
                }
            };
            // All tasks of this runtime run in this call, and change the cluster only as a client does.
            if let Err(panicked) = contain("a task of the console", || runtime.block_on(until_stopped)) {
                tracing::error!("this node has no console any more: {panicked}");
            }
            // A name that is being looked up must not hold up the stop.
            runtime.shutdown_background();
        };
        let thread = std::thread::Builder::new().name("console".to_owned()).spawn(run);
        let thread = Some(thread.map_err(|error| error.to_string())?);
        Ok(Some(Console { address, stop: Some(stop), thread }))
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the console has panicked");
        }
    }
}

fn parts(config: &ServerConfig, console: &ConsoleConfig, broker: &BrokerHandle) -> Result<Parts, String> {
    let listeners = &config.listeners;
    let name = &listeners.inter_broker;
    let address = broker.address(name).ok_or_else(|| format!("listener {name} is not open"))?;
    // A listener on all addresses is reached here.
    let host = if address.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { address.ip() };
    let mut protocols = listeners.broker.iter().zip(&listeners.protocols);
    let needs_login =
        protocols.any(|(listener, protocol)| listener.name == *name && *protocol != SecurityProtocol::Plaintext);
    let login = needs_login.then(|| login(&config.settings, name)).transpose().map_err(|error| error.to_string())?;
    let options = ClientOptions {
        client_id: "raftsman-console".to_owned(),
        login,
        connect_timeout: CONNECT_TIMEOUT,
        request_timeout: ANSWER_TIMEOUT,
        api_timeout: ANSWER_TIMEOUT,
        ..ClientOptions::default()
    };
    let bootstrap = SocketAddr::new(host, address.port()).to_string();
    let client = Client::unconnected(&bootstrap, options).map_err(|error| error.to_string())?;
    let state = broker.state();
    let own_name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    Ok(Parts {
        node_id: BrokerId(config.node_id),
        metadata: state.metadata.clone(),
        replicas: state.replicas.clone(),
        standing: state.standing.clone(),
        client,
        may_write: console.may_write,
        guard: Guard::new(console, own_name.trim()),
        feed: Feed::new(),
        disks: DiskCache::default(),
        turns: records::Turns::default(),
    })
}

/// Serves until the node stops.
async fn serve(listener: TcpListener, parts: Shared) {
    let follow = async {
        let follow = || parts.feed.follow(&parts.standing, &parts.metadata, &parts.replicas);
        // After a panic it goes on with the next change.
        while contain_future("an event of the console", follow()).await.is_err() {
            tokio::task::yield_now().await;
        }
    };
    tokio::join!(accept(listener, router(parts.clone()), LIMITS), follow);
}

fn router(parts: Shared) -> Router {
    let data = Router::new()
        .route("/cluster", get(cluster::cluster))
        .route("/disks", get(brokers::disks))
        .route("/broker-settings", get(brokers::settings))
        .route("/moves", get(brokers::moves))
        .route("/topics", get(topics::topics))
        .route("/topic", get(topics::topic))
        .route("/topic-settings", get(topics::settings))
        .route("/records", get(records::records))
        .route("/record", get(records::record).post(produce::produce))
        .route("/groups", get(groups::groups))
        .route("/group", get(groups::group))
        .fallback(async || Failure::not_found("the console of this node does not know this request: reload the page"));
    Router::new()
        .route("/", get(page::index))
        .route("/{file}", get(page::asset))
        .nest("/api", data)
        .layer(middleware::from_fn_with_state(parts.clone(), protect))
        .with_state(parts)
}

/// Answers only requests that may be answered, with headers that protect the page.
async fn protect(State(console): State<Shared>, request: Request, next: Next) -> Response {
    let is_for_data = request.uri().path().starts_with("/api");
    let refusal = console.guard.refusal(request.headers(), is_for_data, &console.metadata.load());
    let mut response = match refusal {
        Some(refusal) if is_for_data => Failure::new(StatusCode::FORBIDDEN, refusal).into_response(),
        Some(refusal) => (StatusCode::FORBIDDEN, refusal).into_response(),
        None => next.run(request).await,
    };
    response.headers_mut().extend(guard::answer_headers());
    response
}
