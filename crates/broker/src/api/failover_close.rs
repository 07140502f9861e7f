//! Makes librdkafka clients refresh their metadata after another broker has failed.
//!
//! A host that loses power closes no connection, so librdkafka waits 60 s for its responses. It does refresh its
//! metadata when any other connection closes, and since version 2.10 it abandons a broker that the metadata omits.
//!
//! Only consumers and idempotent producers are disconnected. For other producers, the refresh itself is unsafe:
//! librdkafka resends the batches of an abandoned broker even with `retries=0`, and versions before 2.10 send newer
//! batches to the new leader first. librdkafka has separate connections to coordinators, and those stay open.
//!
//! A quiet producer does not reconnect, and once librdkafka has lost a connection to every broker, it discards all but its
//! bootstrap servers. Connections that have only asked for metadata therefore stay open, and every second broker closes only
//! the connections that are in use.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use futures::future::join_all;
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, sleep, sleep_until};
use raftsman_metadata::MetadataImage;
use raftsman_protocol::ApiKey;
use raftsman_types::BrokerId;
use tokio::sync::oneshot;

use super::cluster::metadata::LISTED_AFTER_LOSS;
use super::produce_queue::ProduceHistory;
use crate::cluster::MetadataCache;
use crate::telemetry::is_librdkafka;

/// How much later than this broker the other brokers may learn of a failure.
const METADATA_LAG: Duration = Duration::from_secs(1);
/// Every second broker waits this much longer. If all closed their connections together, a client would have none left
/// for the refresh, and would report that all brokers are down.
const STAGGER: Duration = Duration::from_secs(2);
/// The pause after each connection, which limits the rate of reconnects.
const CLOSE_INTERVAL: Duration = Duration::from_millis(1);

/// The librdkafka connections of a broker.
#[derive(Default)]
pub struct FailoverClose(Mutex<Vec<oneshot::Sender<Failure>>>);

/// What a connection learns about a silent broker.
#[derive(Clone, Copy)]
pub(super) struct Failure {
    /// The time since which Metadata responses omit the broker.
    pub omitted: Instant,
    /// Whether a connection stays open if it has neither produced nor fetched since then.
    pub spares_quiet: bool,
}

impl FailoverClose {
    /// Watches the metadata for failed brokers. `is_silent` probes a broker with a timeout.
    pub(crate) async fn run<F: Future<Output = bool>>(
        self: Arc<Self>,
        this_broker: BrokerId,
        metadata: MetadataCache,
        is_silent: impl Fn(BrokerId, Duration) -> F,
    ) {
        let is_lost = |id: BrokerId| id != this_broker && metadata.was_lost_within(id, Duration::MAX);
        let mut images = metadata.subscribe();
        let mut handled = BTreeSet::new();
        while images.changed().await.is_ok() {
            let lost: BTreeSet<BrokerId> = metadata.load().brokers.keys().copied().filter(|id| is_lost(*id)).collect();
            let omitted = Instant::now() + LISTED_AFTER_LOSS;
            let probes = lost
                .difference(&handled)
                .map(|&id| is_silent(id, LISTED_AFTER_LOSS).map(move |is_silent| is_silent.then_some(id)));
            let probes = join_all(probes);
            let silent: Vec<BrokerId> = probes.await.into_iter().flatten().collect();
            handled = lost;
            let Some(is_second) = is_second(&metadata.load(), this_broker).filter(|_| !silent.is_empty()) else {
                continue;
            };
            sleep_until(omitted + if is_second { METADATA_LAG + STAGGER } else { METADATA_LAG }).await;
            if let Some(broker) = silent.iter().find(|id| is_lost(**id)) {
                tracing::info!(%broker, "a broker has failed silently: prompting librdkafka clients to refresh their metadata");
                self.notify(Failure { omitted, spares_quiet: is_second }).await;
            }
        }
    }

    pub(super) async fn notify(&self, failure: Failure) {
        let subscribers = std::mem::take(&mut *self.0.lock());
        for subscriber in subscribers {
            if subscriber.send(failure).is_ok() {
                sleep(CLOSE_INTERVAL).await;
            }
        }
    }

    pub(super) fn subscribe(&self) -> oneshot::Receiver<Failure> {
        let (sender, receiver) = oneshot::channel();
        let mut subscribers = self.0.lock();
        // Remove closed connections in amortized constant time.
        if subscribers.len() == subscribers.capacity() {
            subscribers.retain(|subscriber| !subscriber.is_closed());
            let open = subscribers.len();
            subscribers.reserve(open);
        }
        subscribers.push(sender);
        receiver
    }
}

/// Whether this broker is in the half that closes its connections later. Returns `None` if this broker is not active, or if
/// clients have no other broker to ask.
fn is_second(image: &MetadataImage, this_broker: BrokerId) -> Option<bool> {
    let active = || image.brokers.keys().filter(|id| image.is_active(**id));
    let rank = active().position(|id| *id == this_broker).filter(|_| active().count() > 1)?;
    Some(rank % 2 == 1)
}

/// What a connection is used for, according to its requests.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Usage {
    #[default]
    Other,
    Producer,
    Consumer,
}

/// Decides whether one connection is closed after a failure.
#[derive(Default)]
pub(super) struct CloseSubscription {
    /// `None` until the client has named its software.
    is_librdkafka: Option<bool>,
    usage: Usage,
    /// The time of the last Metadata request.
    refreshed_at: Option<Instant>,
    /// The time of the last Produce or Fetch request.
    used_at: Option<Instant>,
    failure: Option<oneshot::Receiver<Failure>>,
}

impl CloseSubscription {
    pub(super) fn on_request(&mut self, key: ApiKey) {
        self.usage = match key {
            ApiKey::Produce => Usage::Producer,
            ApiKey::Fetch => Usage::Consumer,
            ApiKey::Metadata => return self.refreshed_at = Some(Instant::now()),
            _ => return,
        };
        if self.is_librdkafka != Some(false) {
            self.used_at = Some(Instant::now());
        }
    }

    /// Ready when the connection should be closed.
    pub(super) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        source: &FailoverClose,
        produced: &ProduceHistory,
        software: Option<&(Arc<str>, Arc<str>)>,
    ) -> Poll<()> {
        self.is_librdkafka =
            self.is_librdkafka.or_else(|| software.map(|(name, version)| is_librdkafka(name, version)));
        if self.is_librdkafka != Some(true) || self.usage == Usage::Other {
            return Poll::Pending;
        }
        loop {
            let failure = ready!(self.failure.get_or_insert_with(|| source.subscribe()).poll_unpin(cx));
            self.failure = None;
            let Ok(Failure { omitted, spares_quiet }) = failure else { continue };
            let is_stale = self.refreshed_at < Some(omitted);
            let is_spared = spares_quiet && self.used_at < Some(omitted);
            let may_refresh = self.usage != Usage::Producer || produced.is_idempotent.load(Ordering::Relaxed);
            if is_stale && may_refresh && !is_spared {
                return Poll::Ready(());
            }
        }
    }
}
