//! A share group consumer (KIP-932). It acquires records exclusively, and acknowledges each one.
//!
//! [`ShareConsumer::poll`] does all the work. Between its calls, only requests in flight make progress. Reading
//! order: [`ShareConsumer`], `membership` (heartbeats), `session` (one for each broker), `acknowledgements`.

mod acknowledgements;
mod membership;
mod response;
mod session;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::{BoxFuture, boxed};
use raftsman_env::task::JoinSet;
use raftsman_env::time::{Instant, sleep_until, timeout_at};
use raftsman_protocol::messages::share_acknowledge::ShareAcknowledgeResponse;
use raftsman_protocol::messages::share_fetch::ShareFetchResponse;
use raftsman_protocol::messages::share_group_heartbeat::ShareGroupHeartbeatResponse;
use raftsman_types::{TopicId, TopicIdPartition, TopicPartition};

pub use acknowledgements::Acknowledgement;
use membership::Membership;
use session::Session;

use crate::coordinator::{Coordinated, Coordinator};
use crate::{Client, ClientError, ConsumerRecord, Lane, Metadata};

const FETCH_VERSION: i16 = 2;
const ACKNOWLEDGE_VERSION: i16 = 2;
/// How long `close` waits for requests in flight.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Share consumer settings. The names in parentheses are those of Kafka's consumer.
#[derive(Debug, Clone)]
pub struct ShareOptions {
    /// The group (`group.id`).
    pub group_id: String,
    /// How long a broker waits for records (`fetch.max.wait.ms`).
    pub max_wait: Duration,
    /// The approximate number of records that a broker returns per fetch (`max.poll.records`).
    pub max_records: i32,
    /// Whether `max_records` is exact (`share.acquire.mode=record_limit`).
    pub is_strict: bool,
}

impl Default for ShareOptions {
    fn default() -> ShareOptions {
        ShareOptions {
            group_id: String::new(),
            max_wait: Duration::from_millis(500),
            max_records: 500,
            is_strict: false,
        }
    }
}

/// A record that this member has acquired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareRecord {
    pub record: ConsumerRecord,
    /// The delivery count, including this delivery.
    pub deliveries: i16,
    holder: AcquiringSession,
}

/// The session in which a record was acquired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct AcquiringSession {
    broker: i32,
    session: u64,
    at: TopicIdPartition,
}

/// The outcome of an acknowledgement.
#[derive(Debug, Clone)]
pub struct Settled {
    pub partition: TopicPartition,
    pub offset: i64,
    /// The acknowledgement that was sent.
    pub acknowledgement: Acknowledgement,
    /// Why the acknowledgement may not have been applied. `None` if it was stored.
    pub error: Option<ClientError>,
}

/// A member of a share group.
#[derive(Debug)]
pub struct ShareConsumer {
    client: Client,
    options: ShareOptions,
    topics: Vec<Arc<str>>,
    membership: Membership,
    sessions: BTreeMap<i32, Session>,
    requests: JoinSet<FinishedRequest>,
    metadata: Refresh,
    settled: Vec<Settled>,
}

/// The state of metadata refreshes.
#[derive(Debug)]
struct Refresh {
    is_needed: bool,
    is_in_flight: bool,
    backoff_until: Instant,
}

#[derive(Debug)]
enum FinishedRequest {
    Metadata(Result<Arc<Metadata>, ClientError>),
    Heartbeat(Result<ShareGroupHeartbeatResponse, ClientError>),
    Fetch(i32, Result<ShareFetchResponse, ClientError>),
    Acknowledge(i32, Result<ShareAcknowledgeResponse, ClientError>),
}

impl ShareConsumer {
    /// A member that joins the group when it is first polled.
    pub fn new(client: Client, topics: Vec<Arc<str>>, options: ShareOptions) -> ShareConsumer {
        let now = Instant::now();
        ShareConsumer {
            client,
            options,
            topics,
            membership: Membership::new(now),
            sessions: BTreeMap::new(),
            requests: JoinSet::new(),
            metadata: Refresh { is_needed: true, is_in_flight: false, backoff_until: now },
            settled: Vec::new(),
        }
    }

    /// The next records, of any partition. Empty if there are none within `timeout`. Also sends the acknowledgements of earlier
    /// ones.
    ///
    /// # Errors
    /// A non-retriable error occurred.
    pub fn poll(&mut self, timeout: Duration) -> BoxFuture<'_, Result<Vec<ShareRecord>, ClientError>> {
        Box::pin(async move {
            let deadline = Instant::now() + timeout;
            loop {
                let wake = self.send_requests(Instant::now()).min(deadline);
                let response = tokio::select! {
                    Some(response) = self.requests.join_next() => response.ok(),
                    () = sleep_until(wake) => None,
                };
                let records = match response {
                    Some(response) => self.take(response)?,
                    None => Vec::new(),
                };
                if !records.is_empty() || Instant::now() >= deadline {
                    return Ok(records);
                }
            }
        })
    }

    /// Acknowledges a record. The next call of [`poll`](Self::poll) or [`close`](Self::close) sends
    /// it.
    pub fn acknowledge(&mut self, record: &ShareRecord, acknowledgement: Acknowledgement) {
        let (holder, offset) = (record.holder, record.record.offset);
        let session = self.sessions.get_mut(&holder.broker).filter(|session| session.id() == holder.session);
        match session {
            Some(session) => session.acknowledge(holder.at, offset, acknowledgement),
            None => {
                let lost = ClientError::Connection {
                    address: format!("broker {}", holder.broker),
                    cause: "the share session that acquired the record has ended".to_owned(),
                };
                self.settle(holder.at, offset, acknowledgement, Some(lost));
            }
        }
    }

    /// The outcomes of acknowledgements since the last call.
    pub fn settled(&mut self) -> Vec<Settled> {
        std::mem::take(&mut self.settled)
    }

    /// Sends the last acknowledgements and leaves the group. Other members get records that were
    /// not acknowledged. Returns the outcomes of acknowledgements since the last call of
    /// [`settled`](Self::settled).
    pub async fn close(mut self) -> Vec<Settled> {
        let deadline = Instant::now() + CLOSE_TIMEOUT;
        // A request still in flight would acquire records that are never processed.
        self.finish_requests(deadline).await;
        let member = self.membership.id();
        for (broker, session) in &mut self.sessions {
            let Some(request) = session.close(&self.options.group_id, &member) else { continue };
            let (client, broker) = (self.client.clone(), *broker);
            self.requests.spawn(boxed(async move {
                let response = async {
                    client.connection(broker, Lane::Fetch).await?.request(&request, ACKNOWLEDGE_VERSION).await
                };
                FinishedRequest::Acknowledge(broker, response.await)
            }));
        }
        let mut next = Instant::now();
        while let Some(request) = self.membership.leave(&self.options.group_id).filter(|_| next < deadline) {
            sleep_until(next).await;
            self.spawn_heartbeat(request);
            self.finish_requests(deadline).await;
            next = Instant::now() + self.client.options().max_retry_backoff;
        }
        self.finish_requests(deadline).await;
        for broker in self.sessions.keys().copied().collect::<Vec<_>>() {
            let pending = ClientError::Connection {
                address: format!("broker {broker}"),
                cause: "no response in time".to_owned(),
            };
            self.lose_session(broker, &pending);
        }
        self.settled
    }

    async fn finish_requests(&mut self, deadline: Instant) {
        while let Ok(Some(response)) = timeout_at(deadline, self.requests.join_next()).await {
            if let Ok(response) = response
                && let Err(error) = self.take(response)
            {
                tracing::debug!(%error, "leaving the share group");
            }
        }
    }

    /// Sends the requests that are due. Returns the time at which the next one may be due.
    fn send_requests(&mut self, now: Instant) -> Instant {
        let mut next = now + self.options.max_wait.max(Duration::from_millis(100));
        if !self.membership.is_in_flight {
            if self.membership.due <= now {
                let request = self.membership.heartbeat(&self.options.group_id, &self.topics);
                self.spawn_heartbeat(request);
            } else {
                next = next.min(self.membership.due);
            }
        }
        let wanted = self.wanted();
        if self.metadata.is_needed && !self.metadata.is_in_flight {
            if self.metadata.backoff_until <= now {
                self.spawn_refresh();
            } else {
                next = next.min(self.metadata.backoff_until);
            }
        }
        for broker in wanted.keys() {
            self.sessions.entry(*broker).or_insert_with(|| Session::new(now));
        }
        let (member, nothing) = (self.membership.id(), BTreeSet::new());
        for (broker, session) in &mut self.sessions {
            let partitions = wanted.get(broker).unwrap_or(&nothing);
            if session.is_in_flight || partitions.is_empty() && !session.has_acknowledgements() {
                continue;
            }
            if session.backoff_until > now {
                next = next.min(session.backoff_until);
                continue;
            }
            let request = session.fetch(&self.options, &member, partitions);
            let (client, broker) = (self.client.clone(), *broker);
            let max_wait = self.client.options().request_timeout + self.options.max_wait;
            self.requests.spawn(boxed(async move {
                let response = async {
                    let connection = client.connection(broker, Lane::Fetch).await?;
                    connection.request_slow(&request, FETCH_VERSION, max_wait).await
                };
                FinishedRequest::Fetch(broker, response.await)
            }));
        }
        next
    }

    /// The assigned partitions by their leaders.
    fn wanted(&mut self) -> BTreeMap<i32, BTreeSet<TopicIdPartition>> {
        let metadata = self.client.metadata();
        let mut wanted = BTreeMap::<i32, BTreeSet<TopicIdPartition>>::new();
        for at in self.membership.assignment() {
            let name = name_of(&metadata, &self.topics, at.topic_id);
            match name.and_then(|name| metadata.leader(&name, at.partition)) {
                Some(leader) => drop(wanted.entry(leader).or_default().insert(*at)),
                None => self.metadata.is_needed = true,
            }
        }
        wanted
    }

    fn spawn_refresh(&mut self) {
        self.metadata.is_in_flight = true;
        let (client, topics) = (self.client.clone(), self.topics.clone());
        self.requests.spawn(boxed(async move {
            let names: Vec<&str> = topics.iter().map(|topic| &**topic).collect();
            FinishedRequest::Metadata(client.refresh(client.metadata().version, &names).await)
        }));
    }

    fn spawn_heartbeat(&mut self, request: membership::Heartbeat) {
        let group = Coordinated::Group(self.options.group_id.clone());
        let mut coordinator = Coordinator::new(self.client.clone(), group, Lane::Group);
        self.requests.spawn(boxed(async move {
            let response = async { coordinator.connection().await?.request(&request, membership::VERSION).await };
            FinishedRequest::Heartbeat(response.await)
        }));
    }

    fn settle(
        &mut self,
        at: TopicIdPartition,
        offset: i64,
        acknowledgement: Acknowledgement,
        error: Option<ClientError>,
    ) {
        let name = name_of(&self.client.metadata(), &self.topics, at.topic_id);
        let topic = name.unwrap_or_else(|| Arc::from(at.topic_id.to_string()));
        let partition = TopicPartition { topic, partition: at.partition };
        self.settled.push(Settled { partition, offset, acknowledgement, error });
    }
}

fn name_of(metadata: &Metadata, topics: &[Arc<str>], id: TopicId) -> Option<Arc<str>> {
    let has_id = |topic: &&Arc<str>| metadata.topics.get(*topic).is_some_and(|found| found.id == id);
    topics.iter().find(has_id).cloned()
}
