use std::collections::{BTreeSet, HashMap, HashSet};
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::sleep;
use raftsman_metadata::{BrokerState, MetadataImage};
use raftsman_net::{ExpectedNode, Security};
use raftsman_protocol::Request;
use raftsman_protocol::messages::describe_cluster::DescribeClusterRequest;
use raftsman_types::BrokerId;
use tokio::sync::watch;

use super::PeerError;
use super::connection::Connection;

/// The maximum number of idle connections to each broker.
const MAX_IDLE: usize = 4;
/// How long a request may take while the link to its broker is broken. The request is still sent, because a link counts
/// as broken for some time after its repair.
const BROKEN_LINK_TIMEOUT: Duration = Duration::from_millis(500);

/// A pool of connections to the other brokers. Cheap to clone.
#[derive(Clone)]
pub struct Peers {
    own_id: BrokerId,
    security: Security,
    image: Arc<watch::Sender<Arc<MetadataImage>>>,
    unreachable: Arc<watch::Sender<BTreeSet<BrokerId>>>,
    idle: Arc<Mutex<HashMap<BrokerId, Vec<Connection>>>>,
    /// The brokers whose last request failed, so that each outage is logged once.
    silent: Arc<Mutex<HashSet<BrokerId>>>,
}

impl Peers {
    /// Creates a pool that connects on first use. It takes broker addresses from the image given to [`Peers::publish`].
    pub fn new(own_id: BrokerId, security: Security) -> Peers {
        Peers {
            own_id,
            security,
            image: Arc::default(),
            unreachable: Arc::default(),
            idle: Arc::default(),
            silent: Arc::default(),
        }
    }

    /// Updates the metadata image in which the pool looks up brokers. Call this before publishing the image to the
    /// pool's users, so that the pool knows every broker that they know.
    pub fn publish(&self, image: &Arc<MetadataImage>) {
        self.image.send_replace(Arc::clone(image));
        // A fenced broker may have left without closing its connections, and may return on another host.
        self.idle.lock().retain(|broker, _| is_present(image, *broker));
    }

    /// Sets the brokers to which this broker's link is broken, and closes the idle connections of newly broken links.
    pub(crate) fn set_unreachable(&self, brokers: BTreeSet<BrokerId>) {
        self.unreachable.send_if_modified(|known| {
            let before = std::mem::replace(known, brokers);
            for broker in known.difference(&before) {
                self.idle.lock().remove(broker);
            }
            *known != before
        });
    }

    /// Returns the metadata image that was last passed to [`Peers::publish`].
    pub fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.image.borrow())
    }

    /// Subscribes to updates of [`Peers::image`].
    pub fn images(&self) -> watch::Receiver<Arc<MetadataImage>> {
        self.image.subscribe()
    }

    /// Sends a request to a broker. The request must be idempotent: if a pooled connection fails, for example after a
    /// broker restart, the request is sent again on a new connection.
    ///
    /// # Errors
    /// [`PeerError`]. The request fails immediately if the broker becomes fenced, and early if the link to it is
    /// broken, so that the caller can turn to a new leader.
    pub async fn ask<R: Request>(
        &self,
        broker: BrokerId,
        request: &R,
        version: i16,
        timeout: Duration,
    ) -> Result<R::Response, PeerError> {
        let mut images = self.images();
        let fenced = images.wait_for(|image| !is_present(image, broker));
        let mut unreachable = self.unreachable.subscribe();
        let cut_off = async {
            sleep(BROKEN_LINK_TIMEOUT).await;
            unreachable.wait_for(|brokers| brokers.contains(&broker)).await.is_ok()
        };
        let response = tokio::select! {
            biased;
            asked = raftsman_env::time::timeout(timeout, self.ask_with_retries(broker, request, version)) => {
                asked.unwrap_or(Err(PeerError::TimedOut { broker, api: R::KEY, timeout }))
            }
            _ = fenced => Err(PeerError::Absent(broker)),
            true = cut_off => Err(PeerError::Unreachable(broker)),
        };
        self.log_reachability(broker, response.as_ref().err());
        response
    }

    /// Like [`ask`](Self::ask), but also tries a fenced broker, which may know why it is fenced.
    pub(crate) async fn ask_registered<R: Request>(
        &self,
        broker: BrokerId,
        request: &R,
    ) -> Result<R::Response, PeerError> {
        self.ask_with_retries(broker, request, 0).await
    }

    /// Sends a request to a controller's listener, on a new connection.
    pub(crate) async fn ask_controller<R: Request>(
        &self,
        controller: BrokerId,
        (host, port): (&str, u16),
        security: &Security,
        request: &R,
    ) -> Result<R::Response, PeerError> {
        let image = self.image();
        let client_id = super::client_id::of_broker(&MetadataImage::default(), self.own_id).into();
        let expected = ExpectedNode { cluster_id: image.cluster_id.as_deref(), node_id: controller };
        Connection::open(expected, host, port, client_id, security).await?.ask(request, 0).await
    }

    /// Logs when a broker stops responding, and when it responds again.
    fn log_reachability(&self, broker: BrokerId, error: Option<&PeerError>) {
        let mut silent = self.silent.lock();
        match error {
            Some(error) if silent.insert(broker) => tracing::info!("a request to another broker failed: {error}"),
            Some(error) => tracing::debug!("requests to another broker still fail: {error}"),
            None if silent.remove(&broker) => {
                tracing::info!(%broker, "the broker responds to inter-broker requests again")
            }
            None => {}
        }
    }

    async fn ask_with_retries<R: Request>(
        &self,
        broker: BrokerId,
        request: &R,
        version: i16,
    ) -> Result<R::Response, PeerError> {
        let (host, port) = self.address_of(broker)?;
        let address = raftsman_net::join_host_port(&host, port);
        if let Some(mut kept) = self.take(broker, &address) {
            match kept.ask(request, version).await {
                Err(PeerError::Connection { .. }) => {}
                result => return self.keep(kept, result),
            }
        }
        let mut fresh = self.open(broker).await?;
        let result = fresh.ask(request, version).await;
        self.keep(fresh, result)
    }

    /// Whether a broker neither responds to a new connection within `timeout` nor refuses it.
    pub(crate) async fn is_silent(&self, broker: BrokerId, timeout: Duration) -> bool {
        match raftsman_env::time::timeout(timeout, self.open(broker)).await {
            Ok(Err(PeerError::Connection { error, .. })) => {
                matches!(error.kind(), ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable)
            }
            Ok(_) => false,
            Err(_) => true,
        }
    }

    /// Whether another broker is in contact with a controller, or does not respond and so may be on the other side of a
    /// network partition. Returns false if the broker refuses connections, because it is probably stopped. Makes up to
    /// two attempts, each limited by `timeout`.
    pub(crate) async fn may_have_controller(&self, broker: BrokerId, timeout: Duration) -> bool {
        match raftsman_env::time::timeout(timeout, self.ask_with_retries(broker, &DescribeClusterRequest::default(), 2))
            .await
        {
            Ok(Ok(cluster)) => !cluster.is_stale,
            _ => self.is_silent(broker, timeout).await,
        }
    }

    async fn open(&self, broker: BrokerId) -> Result<Connection, PeerError> {
        let (host, port) = self.address_of(broker)?;
        let image = self.image();
        let client_id = super::client_id::of_broker(&image, self.own_id).into();
        let expected = ExpectedNode { cluster_id: image.cluster_id.as_deref(), node_id: broker };
        Connection::open(expected, &host, port, client_id, &self.security).await
    }

    fn address_of(&self, broker: BrokerId) -> Result<(Arc<str>, u16), PeerError> {
        let image = self.image();
        let registration = image.broker(broker).ok_or(PeerError::Absent(broker))?;
        let listener = registration.inter_broker().ok_or(PeerError::NoListener(broker))?;
        Ok((listener.host.clone(), listener.port))
    }

    /// Takes an idle connection, discarding connections that are closed or go to an old address.
    fn take(&self, broker: BrokerId, address: &str) -> Option<Connection> {
        let mut idle = self.idle.lock();
        let kept = idle.get_mut(&broker)?;
        std::iter::from_fn(|| kept.pop())
            .find_map(|mut connection| (connection.address == address && !connection.is_spent()).then_some(connection))
    }

    fn keep<T>(&self, connection: Connection, result: Result<T, PeerError>) -> Result<T, PeerError> {
        if matches!(result, Ok(_) | Err(PeerError::Unsupported { .. } | PeerError::Unwritable(_))) {
            let mut idle = self.idle.lock();
            let kept = idle.entry(connection.broker).or_default();
            if kept.len() < MAX_IDLE {
                kept.push(connection);
            }
        }
        result
    }
}

fn is_present(image: &MetadataImage, broker: BrokerId) -> bool {
    image.broker(broker).is_some_and(|registration| registration.state != BrokerState::Fenced)
}
