//! Applies the decisions of [`crate::steering`] to requests and connections.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{self, Poll, ready};

use futures::FutureExt;
use futures::task::AtomicWaker;
use raftsman_coordinator::runtime::Suspicion;
use raftsman_coordinator::{groups, transactions};
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, sleep_until, timeout_at};
use raftsman_metadata::MetadataImage;
use raftsman_net::ResponseFuture;
use raftsman_protocol::{ApiKey, Str};
use raftsman_types::{BrokerId, LeaderEpoch, MonotonicTime, TopicId};
use tokio::sync::oneshot;

use super::produce_queue::ProduceHistory;
use super::{BrokerState, CloseReason, Context};
use crate::coordinator::CLOCK;
use crate::steering::Library;
use crate::steering::rules::{Client, Occasion, Prompt, Steering, Suspect, Usage, steer};

/// Closes a connection after its running requests, so that the client looks its brokers up again.
#[derive(Default)]
pub struct Disconnect {
    is_requested: AtomicBool,
    connection: AtomicWaker,
}

impl Disconnect {
    pub(super) fn request(&self) {
        self.is_requested.store(true, Ordering::Relaxed);
        self.connection.wake();
    }

    pub(super) fn poll(&self, cx: &task::Context<'_>) -> Poll<()> {
        self.connection.register(cx.waker());
        if self.is_requested.load(Ordering::Relaxed) { Poll::Ready(()) } else { Poll::Pending }
    }
}

/// What the suspected requests of a connection have shown.
#[derive(Default)]
pub struct Liveness(Mutex<Confirmation>);

#[derive(Default)]
struct Confirmation {
    /// When the client was last found to be still using the connection.
    at: Option<Instant>,
    waited_at: Option<Instant>,
}

impl BrokerState {
    fn steer(&self, client: Client, occasion: Occasion<'_>) -> Steering {
        self.metadata.peers().read(|peers| steer(client, occasion, peers, Instant::now()))
    }
}

impl Context {
    pub(super) fn steer(&self, occasion: Occasion<'_>) -> Steering {
        self.state.steer(Client { library: self.library(), connected_at: self.peer.connected_at }, occasion)
    }

    /// Steers the client before a response is sent.
    ///
    /// # Errors
    /// `reason`, if the client must not get the response.
    pub(super) fn before_response(&self, occasion: Occasion<'_>, reason: &'static str) -> Result<(), CloseReason> {
        match self.steer(occasion) {
            Steering::Close => return Err(CloseReason::already_logged(reason)),
            Steering::ServeAndClose => self.connection.disconnect.request(),
            Steering::Serve | Steering::Delay(_) => {}
        }
        Ok(())
    }

    /// The time at which coordinators take the connection to have been opened. A confirmed connection counts as new.
    pub(super) fn opened_at(&self) -> MonotonicTime {
        CLOCK.time_of(self.connection.liveness.0.lock().at.unwrap_or(self.peer.connected_at))
    }

    /// Whether a request that a coordinator has taken for a late one is to be passed to the coordinator again.
    pub(super) async fn confirm(&self, suspicion: Suspicion, is_from_outside: bool) -> bool {
        let (since, mut waited_at) = (Instant::now(), self.connection.liveness.0.lock().waited_at);
        let earlier = waited_at;
        loop {
            let is_closed = self.connection.is_closed.load(Ordering::Relaxed);
            match self.steer(Occasion::Late(Suspect {
                suspicion,
                since,
                is_from_outside,
                is_closed,
                waited_at: earlier,
            })) {
                Steering::Delay(until) => {
                    waited_at = Some(since);
                    sleep_until(until).await;
                }
                Steering::Close => return false,
                Steering::Serve | Steering::ServeAndClose => break,
            }
        }
        *self.connection.liveness.0.lock() = Confirmation { at: Some(Instant::now()), waited_at };
        true
    }

    /// Asks the group coordinator. The reply is `Late` only if the connection has to be closed.
    pub(super) async fn ask_groups(&self, request: &groups::Request, version: i16) -> groups::Reply {
        loop {
            match self.state.coordinator.ask(&self.request_context(version), request).await {
                groups::Reply::Late(late) if self.confirm(late.suspicion, false).await => {}
                reply => return reply,
            }
        }
    }

    /// Like [`ask_groups`](Self::ask_groups), for the transaction coordinator.
    pub(super) async fn ask_transactions(&self, request: &transactions::Request, version: i16) -> transactions::Reply {
        loop {
            match self.state.transactions.ask(&self.request_context(version), request).await {
                transactions::Reply::Late(late) if self.confirm(late.suspicion, false).await => {}
                reply => return reply,
            }
        }
    }

    /// Completes when a request that is still waiting should be given up.
    pub(super) async fn abandoned(&self) {
        let (since, mut isolation) = (Instant::now(), self.state.metadata.peers().watch_isolation());
        loop {
            match self.steer(Occasion::Waiting { since }) {
                Steering::Close => return,
                Steering::Delay(until) => sleep_until(until).await,
                // `changed` cannot fail, because `self.state` owns the channel's sender.
                Steering::Serve | Steering::ServeAndClose => drop(isolation.changed().await),
            }
        }
    }

    /// Closes the connection instead of waiting for a response that this broker can no longer give.
    pub(super) fn unless_abandoned(self: Arc<Self>, response: ResponseFuture) -> ResponseFuture {
        Box::pin(async move {
            tokio::select! {
                biased;
                reply = response => reply,
                () = self.abandoned() => Err(CloseReason::already_logged("this broker reaches no controller")),
            }
        })
    }

    /// Returns the image for a client's metadata refresh, after briefly waiting for failed leaders to be replaced.
    pub(super) async fn await_fresh_leaders(&self, topics: &[(Option<Str>, TopicId)]) -> Arc<MetadataImage> {
        let (asked_at, mut images) = (Instant::now(), self.state.metadata.subscribe());
        let mut before = None;
        loop {
            let image = images.borrow_and_update().clone();
            let leaders = leaders(&image, topics);
            let others = Vec::from_iter(leaders.iter().map(|it| it.0).filter(|id| *id != self.state.config.node_id));
            let have_changed = before.as_ref().is_some_and(|before| *before != leaders);
            before.get_or_insert(leaders);
            match self.steer(Occasion::Refresh { asked_at, other_leaders: &others, have_changed }) {
                Steering::Delay(until) => drop(timeout_at(until, images.changed()).await),
                _ => return image,
            }
        }
    }
}

fn leaders(image: &MetadataImage, topics: &[(Option<Str>, TopicId)]) -> Vec<(BrokerId, LeaderEpoch)> {
    let found = topics.iter().filter_map(|(name, topic_id)| match name {
        Some(name) => image.topic_by_name(name),
        None => image.topic(*topic_id),
    });
    let partitions = found.flat_map(|topic| topic.partitions.values());
    partitions.map(|p| (p.leader.unwrap_or(BrokerId::NONE), p.leader_epoch)).collect()
}

/// Records what a connection is used for, and steers it when another broker fails.
#[derive(Default)]
pub(super) struct FailureWatch {
    usage: Usage,
    is_producer: bool,
    prompt: Option<oneshot::Receiver<Prompt>>,
}

impl FailureWatch {
    pub(super) fn on_request(&mut self, library: &Library, key: ApiKey) {
        // Other clients are never prompted, so their requests need not read the clock.
        match key {
            _ if !library.refreshes_on_close => {}
            ApiKey::Metadata => self.usage.refreshed_at = Some(Instant::now()),
            ApiKey::Produce | ApiKey::Fetch => {
                (self.usage.used_at, self.is_producer) = (Some(Instant::now()), key == ApiKey::Produce);
            }
            _ => {}
        }
    }

    /// Ready when the connection should be closed.
    pub(super) fn poll(
        &mut self,
        cx: &mut task::Context<'_>,
        state: &BrokerState,
        client: Client,
        produced: &ProduceHistory,
    ) -> Poll<()> {
        while self.usage.used_at.is_some() {
            let prompt = ready!(self.prompt.get_or_insert_with(|| state.prompts.subscribe()).poll_unpin(cx));
            self.prompt = None;
            self.usage.may_duplicate = self.is_producer && !produced.is_idempotent.load(Ordering::Relaxed);
            if prompt.is_ok_and(|it| state.steer(client, Occasion::Failure(it, self.usage)) != Steering::Serve) {
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }
}
