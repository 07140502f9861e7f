//! The console: a page that shows the cluster, served at `console.listener`.
//!
//! The page is in `page/`: HTML, CSS and JavaScript without a build step. It gets its data from
//! here, as JSON: the state of the cluster from this node's metadata, everything else through a
//! Kafka client. So any broker's console shows the whole cluster. `guard` rejects cross-site
//! requests, `login` authenticates, and `user` filters by the user's permissions. `admin` and
//! `produce` change the cluster. `findings` checks its health, and `history` samples it for the charts.

mod activity;
mod admin;
mod applications;
mod brokers;
mod cluster;
mod dead_letters;
mod disks;
mod feed;
mod findings;
mod groups;
mod guard;
mod history;
mod integrity;
mod lag;
mod links;
mod listener;
mod login;
mod page;
mod partition_health;
mod permissions;
mod produce;
mod queues;
mod records;
mod router;
#[cfg(test)]
mod sample;
mod schemas;
mod topics;
mod user;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use raftsman_broker::BrokerView;
use raftsman_broker::ReplicaView;
use raftsman_broker::cluster::{BrokerStatus, MetadataCache};
use raftsman_broker::peers::Consoles;
use raftsman_client::{ClientOptions, Security};
use raftsman_config::SingleSignOn;
use raftsman_env::task::yield_now;
use raftsman_http::bearer::BearerTokens;
use raftsman_http::passwords::Passwords;
use raftsman_http::response::Failure;
use raftsman_metadata::{Authorizer, Operation, Resource, StaticSettings};
use raftsman_net::panics::contain_future;
use raftsman_types::{BrokerId, Caller};

use disks::DiskCache;
use feed::Feed;
use guard::Guard;
pub use listener::start;
use login::Logins;
use user::Clients;

/// Short, because a person is waiting in front of the page.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

pub struct ConsoleOptions {
    /// The inter-broker listener of this node, which the console uses as a client.
    pub bootstrap: String,
    pub security: Security,
    pub may_write: bool,
    /// Whether users need a certificate, or the password of a user of this broker's listeners.
    pub needs_authentication: bool,
    pub single_sign_on: Option<SingleSignOn>,
    /// Names under which browsers may open the console, besides those of this machine.
    pub host_names: Vec<String>,
}

/// The state of all handlers.
pub(crate) type Shared = Arc<Parts>;

pub(crate) struct Parts {
    node_id: BrokerId,
    pub(crate) metadata: MetadataCache,
    authorizer: Authorizer,
    /// This broker's `server.properties`, from which topics inherit settings.
    static_settings: StaticSettings,
    /// `None` if users need no login.
    pub(crate) logins: Option<Logins>,
    replicas: ReplicaView,
    broker_status: Arc<BrokerStatus>,
    schemas: Box<dyn raftsman_http::schemas::Source>,
    clients: Clients,
    may_write: bool,
    guard: Guard,
    feed: Feed,
    history: Arc<history::History>,
    consoles: Consoles,
    disks: DiskCache,
    turns: records::Turns,
}

impl Parts {
    pub(crate) fn new(broker: &BrokerView, options: ConsoleOptions) -> Parts {
        let client_options = ClientOptions {
            security: options.security,
            connect_timeout: CONNECT_TIMEOUT,
            request_timeout: RESPONSE_TIMEOUT,
            api_timeout: RESPONSE_TIMEOUT,
            record_clock: raftsman_http::record_clock(broker),
            ..ClientOptions::default()
        };
        let own_name = raftsman_config::host_name();
        Parts {
            logins: options.needs_authentication.then(|| {
                Logins::new(
                    broker.config.node_id,
                    Passwords::new(broker),
                    BearerTokens::new(broker),
                    options.single_sign_on,
                )
            }),
            node_id: broker.config.node_id,
            metadata: broker.metadata.clone(),
            authorizer: broker.config.authorizer.clone(),
            static_settings: broker.config.raw.clone(),
            replicas: broker.replicas.clone(),
            broker_status: broker.status.clone(),
            schemas: Box::new(broker.schemas.clone()),
            clients: Clients::new(options.bootstrap, client_options),
            may_write: options.may_write,
            guard: Guard::new(options.host_names.iter().map(String::as_str).chain([own_name.trim()])),
            feed: Feed::new(),
            history: history::History::offered_by(broker),
            consoles: broker.consoles.clone(),
            disks: DiskCache::default(),
            turns: records::Turns::default(),
        }
    }

    /// # Errors
    /// The caller lacks the right. That is logged.
    pub(crate) fn authorize(
        &self,
        caller: &Caller,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), Failure> {
        if self.authorizer.is_authorized(&self.metadata.load(), caller, operation, resource) {
            return Ok(());
        }
        Err(Failure::new(
            StatusCode::FORBIDDEN,
            format!("{} needs the permission {operation:?} on {resource}", caller.principal),
        ))
    }

    /// # Errors
    /// The caller has Create neither on the cluster nor on the topic. That is logged.
    pub(crate) fn authorize_creation(&self, caller: &Caller, topic: &str) -> Result<(), Failure> {
        match self.authorizer.permits(&self.metadata.load(), caller, Operation::Create, Resource::Cluster) {
            true => Ok(()),
            false => self.authorize(caller, Operation::Create, Resource::Topic(topic)),
        }
    }

    /// # Errors
    /// The console is read-only.
    pub(crate) fn check_may_write(&self) -> Result<(), Failure> {
        let message =
            "the console is read-only: set console.write.enable=true in server.properties and restart the node";
        if self.may_write { Ok(()) } else { Err(Failure::new(StatusCode::FORBIDDEN, message)) }
    }

    /// Records the history for the charts. After a panic it starts again.
    pub(crate) async fn record_history(&self) {
        while contain_future("a sample for the console's charts", history::sampler::run(self)).await.is_err() {}
    }

    /// Records the cluster's changes for the page. After a panic it goes on with the next change.
    pub(crate) async fn follow_changes(&self) {
        let follow = || self.feed.follow(&self.broker_status, &self.metadata, &self.replicas);
        while contain_future("an event of the console", follow()).await.is_err() {
            yield_now().await;
        }
    }
}

pub(crate) async fn unknown_request() -> Failure {
    Failure::not_found("the console of this node does not know this request: reload the page")
}

/// Serves only allowed requests, with headers that protect the page.
pub(crate) async fn protect(State(console): State<Shared>, request: Request, next: Next) -> Response {
    let is_for_data = request.uri().path().starts_with("/api");
    let rejection = console.guard.rejection(request.headers(), is_for_data, &console.metadata.load());
    let mut response = match rejection {
        Some(rejection) if is_for_data => Failure::new(StatusCode::FORBIDDEN, rejection).into_response(),
        Some(rejection) => (StatusCode::FORBIDDEN, rejection).into_response(),
        None => next.run(request).await,
    };
    response.headers_mut().extend(guard::response_headers());
    response
}
