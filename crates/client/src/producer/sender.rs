//! The producer's task. It does what the partitions' queues need, and joins the batches for each leader into requests.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::task::{Poll, ready};

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::{FuturesOrdered, FuturesUnordered};
use raftsman_env::time::{Instant, sleep_until};
use raftsman_types::{ErrorCode, TopicPartition};
use tokio::sync::mpsc;

use super::identity::{Identity, IdentitySource};
use super::queue::{Attempt, MAX_UNSETTLED_BATCHES, Need, PartitionQueue, Queued, Settings};
use super::request::{error, produce};
use crate::retry::Retry;
use crate::{Client, ClientError};

/// A request takes no batch that would make it larger, unless it is empty. Kafka's producer has the same default.
const MAX_REQUEST_BYTES: usize = 1 << 20;
/// The most records that are queued between two looks at the responses.
const RECORDS_PER_TURN: usize = 4_096;

/// A record with the number of its queue, and its partition.
pub(super) type Message = (usize, i32, Queued);

enum Event {
    Response(Vec<(usize, Attempt)>),
    Resume(usize, Retry, Result<Option<Identity>, ClientError>),
    Lingered(usize),
}

struct Partition {
    queue: PartitionQueue,
    /// The leader that got the last batch, and the version of the metadata that named it.
    sent_to: (Option<i32>, u64),
    is_ready: bool,
    is_lingering: bool,
}

#[derive(Default)]
struct Leader<'a> {
    /// The partitions that wait for a request, the longest first.
    ready: VecDeque<usize>,
    /// They start and end in order, which the queues rely on.
    requests: FuturesOrdered<BoxFuture<'a, Event>>,
}

struct Sender<'a> {
    client: &'a Client,
    settings: &'a Settings,
    identities: &'a IdentitySource,
    partitions: BTreeMap<usize, Partition>,
    leaders: BTreeMap<i32, Leader<'a>>,
    tasks: FuturesUnordered<BoxFuture<'a, Event>>,
    /// The partitions whose needs may have changed.
    changed: BTreeSet<usize>,
    is_closing: bool,
}

/// Runs until `records` is closed and all of them are settled.
pub(super) async fn run(client: Client, settings: Settings, mut records: mpsc::UnboundedReceiver<Message>) {
    let mut sender = Sender {
        client: &client,
        settings: &settings,
        identities: &IdentitySource::new(client.clone()),
        partitions: BTreeMap::new(),
        leaders: BTreeMap::new(),
        tasks: FuturesUnordered::new(),
        changed: BTreeSet::new(),
        is_closing: false,
    };
    let mut received = Vec::new();
    while !(sender.is_closing && sender.partitions.values().all(|partition| partition.queue.is_empty())) {
        let is_open = !sender.is_closing;
        tokio::select! {
            biased;
            event = sender.next_event() => sender.handle(event),
            count = records.recv_many(&mut received, RECORDS_PER_TURN), if is_open => match count {
                0 => sender.close(),
                _ => sender.enqueue(received.drain(..)),
            },
        }
        sender.advance();
    }
}

impl<'a> Sender<'a> {
    async fn next_event(&mut self) -> Event {
        poll_fn(|context| {
            for leader in self.leaders.values_mut() {
                if let Poll::Ready(Some(event)) = leader.requests.poll_next_unpin(context) {
                    return Poll::Ready(event);
                }
            }
            ready!(self.tasks.poll_next_unpin(context)).map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Response(attempts) => {
                for (number, attempt) in attempts {
                    self.change(number).queue.on_response(attempt);
                }
            }
            Event::Resume(number, retry, outcome) => self.change(number).queue.resume(retry, outcome),
            Event::Lingered(number) => self.change(number).is_lingering = false,
        }
    }

    fn change(&mut self, number: usize) -> &mut Partition {
        self.changed.insert(number);
        self.partitions.get_mut(&number).expect("partitions are never removed")
    }

    fn enqueue(&mut self, messages: impl Iterator<Item = Message>) {
        let now = Instant::now();
        for (number, partition, queued) in messages {
            let new = || {
                let at = TopicPartition { topic: queued.record.topic.clone(), partition };
                let queue = PartitionQueue::new(at, self.settings, now);
                Partition { queue, sent_to: (None, 0), is_ready: false, is_lingering: false }
            };
            self.partitions.entry(number).or_insert_with(new).queue.push(queued, now);
            self.changed.insert(number);
        }
    }

    fn close(&mut self) {
        self.is_closing = true;
        self.changed.extend(self.partitions.keys());
    }

    /// Starts all requests and tasks that can start now.
    fn advance(&mut self) {
        let now = Instant::now();
        loop {
            while let Some(number) = self.changed.pop_first() {
                if let Some(leader) = self.serve(number, now)
                    && let Some(partition) = self.partitions.get_mut(&number).filter(|it| !it.is_ready)
                {
                    partition.is_ready = true;
                    self.leaders.entry(leader).or_default().ready.push_back(number);
                }
            }
            let can_send =
                |leader: &Leader<'_>| !leader.ready.is_empty() && leader.requests.len() < MAX_UNSETTLED_BATCHES;
            let Some((id, _)) = self.leaders.iter().find(|(_, leader)| can_send(leader)) else { return };
            self.send(*id, now);
        }
    }

    /// Starts the task that a partition needs. If it needs a request instead, returns the leader.
    fn serve(&mut self, number: usize, now: Instant) -> Option<i32> {
        let (client, identities, partition) = (self.client, self.identities, self.partitions.get_mut(&number)?);
        let task: BoxFuture<'a, Event> = match partition.queue.next(self.settings, now, self.is_closing) {
            Need::Nothing => return None,
            Need::Request => {
                let (metadata, at) = (client.metadata(), &partition.queue.at);
                let leader = metadata.leader(&at.topic, at.partition);
                if partition.queue.has_batch_in_flight() {
                    return leader.filter(|_| leader == partition.sent_to.0);
                }
                partition.sent_to = (leader, metadata.version);
                if leader.is_none() {
                    let error = error(at, ErrorCode::LeaderNotAvailable.code(), None);
                    partition.queue.take_batch(self.settings, now);
                    self.change(number).queue.on_response(Attempt::Again { error, immediately: false });
                }
                return leader;
            }
            Need::Linger(_) if std::mem::replace(&mut partition.is_lingering, true) => return None,
            Need::Linger(until) => Box::pin(async move {
                sleep_until(until).await;
                Event::Lingered(number)
            }),
            Need::Identity { is_fresh, mut retry } => Box::pin(async move {
                let identity =
                    if is_fresh { identities.fresh(&mut retry).await } else { identities.shared(&mut retry).await };
                Event::Resume(number, retry, identity.map(Some))
            }),
            Need::Pause { error, mut retry } => {
                let (at, sent_to) = (partition.queue.at.clone(), partition.sent_to);
                Box::pin(async move {
                    let paused = find_leader_or_pause(client, &at, sent_to, &error, &mut retry).await;
                    Event::Resume(number, retry, paused.map(|()| None))
                })
            }
        };
        self.tasks.push(task);
        None
    }

    /// Sends one request with the batches of the partitions that have waited longest for this leader.
    fn send(&mut self, leader: i32, now: Instant) {
        let mut ready = std::mem::take(&mut self.leaders.entry(leader).or_default().ready);
        let max_bytes = MAX_REQUEST_BYTES.min(self.settings.options.max_request_bytes);
        let (mut numbers, mut batches, mut bytes, mut deadlines) = (Vec::new(), Vec::new(), 0, Vec::new());
        while let Some(number) = ready.pop_front() {
            // The partition's leader or need may have changed while it waited.
            if self.serve(number, now) == Some(leader) {
                let settings = self.settings;
                let queue = &mut self.change(number).queue;
                bytes += queue.next_batch_bytes();
                if bytes > max_bytes && !batches.is_empty() {
                    ready.push_front(number);
                    break;
                }
                let (batch, deadline) = queue.take_batch(settings, now);
                batches.push((queue.at.clone(), batch));
                numbers.push(number);
                deadlines.push(deadline);
            }
            self.change(number).is_ready = false;
        }
        let (context, state) = ((self.client, self.settings), self.leaders.entry(leader).or_default());
        state.ready = ready;
        if let Some(deadline) = deadlines.into_iter().min() {
            state.requests.push_back(Box::pin(async move {
                Event::Response(numbers.into_iter().zip(produce(context, leader, batches, deadline).await).collect())
            }));
        }
    }
}

/// After a failed refresh the sender pauses too, and the next attempt refreshes again.
async fn find_leader_or_pause(
    client: &Client,
    at: &TopicPartition,
    (old_leader, seen): (Option<i32>, u64),
    error: &ClientError,
    retry: &mut Retry,
) -> Result<(), ClientError> {
    let leader = client.refresh(seen, &[&at.topic]).await.ok().and_then(|it| it.leader(&at.topic, at.partition));
    // Brokers with different metadata could otherwise send the batch back and forth without end.
    if leader.is_some() && leader != old_leader && !retry.is_over() {
        return Ok(());
    }
    retry.pause(|| format!("records for {at}: {error}")).await
}
