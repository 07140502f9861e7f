use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::random::random;
use raftsman_env::task::JoinSet;
use raftsman_env::time::{Instant, sleep_until};
use raftsman_protocol::Str;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData};
use raftsman_protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use raftsman_types::{ErrorCode, TopicPartition};
use tokio::sync::{mpsc, oneshot, watch};

use super::options::{ConsumerOptions, StartAt};
use super::partition::{AssignedPartition, Position};
use super::{at, response};
use crate::{BrokerAddress, Client, ClientError, ConsumerRecord, Lane};

/// The last version with topic names.
const FETCH_VERSION: i16 = 12;
const LIST_OFFSETS_VERSION: i16 = 7;

/// A command from the consumer to its fetcher task.
#[derive(Debug)]
pub(super) enum Command {
    Assign(Vec<(TopicPartition, StartAt)>),
    Change { removed: Vec<TopicPartition>, added: Vec<(TopicPartition, StartAt)> },
    HighWatermarks(oneshot::Sender<Vec<(TopicPartition, i64)>>),
    IsAtEnd(oneshot::Sender<bool>),
}

/// The response of one leader, and the assignment that it belongs to.
struct Fetched {
    leader: i32,
    generation: u64,
    seen: u64,
    asked: BTreeMap<TopicPartition, Position>,
    response: Result<LeaderResponse, ClientError>,
}

enum LeaderResponse {
    Records(FetchResponse),
    Offsets(Vec<(TopicPartition, ErrorCode, i64)>),
}

/// Fetches assigned partitions, with one request in flight per leader. A [`Consumer`](crate::Consumer) runs the
/// fetcher in a task to read ahead. A standalone fetcher sends requests only during [`poll`](Fetcher::poll).
pub struct Fetcher {
    client: Client,
    options: ConsumerOptions,
    pub(super) starts: watch::Sender<BTreeMap<TopicPartition, i64>>,
    assigned: BTreeMap<TopicPartition, AssignedPartition>,
    generation: u64,
    in_flight: JoinSet<Fetched>,
    busy: HashSet<i32>,
    /// The remaining budget for decompressed records from the current response, in bytes.
    space: usize,
}

impl Fetcher {
    pub fn new(client: Client, options: ConsumerOptions) -> Fetcher {
        let (assigned, in_flight, busy) = (BTreeMap::new(), JoinSet::new(), HashSet::new());
        Fetcher {
            client,
            options,
            starts: watch::Sender::default(),
            assigned,
            generation: 0,
            in_flight,
            busy,
            space: 0,
        }
    }

    /// Replaces the assignment.
    pub fn assign(&mut self, partitions: Vec<(TopicPartition, StartAt)>) {
        self.assigned.clear();
        self.add(partitions);
    }

    /// Moves a partition's position, or adds the partition.
    pub fn seek(&mut self, at: TopicPartition, start: StartAt) {
        self.assigned.entry(at.clone()).or_insert_with(|| AssignedPartition::new(at, start)).reset(start);
    }

    pub fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.assigned.keys()
    }

    /// The next offset of each partition, except those that still need an offset lookup.
    pub fn positions(&self) -> BTreeMap<TopicPartition, i64> {
        let known = |partition: &AssignedPartition| match partition.position {
            Position::Offset(offset) => Some((partition.at.clone(), offset)),
            Position::Ask(_) => None,
        };
        self.assigned.values().filter_map(known).collect()
    }

    /// Waits for one leader's response, and returns up to about `max_bytes` of its records. If the call fails or is
    /// cancelled, positions may have advanced past records that were not returned, so the caller must
    /// [`seek`](Fetcher::seek) back.
    ///
    /// # Errors
    /// A non-retriable error occurred.
    pub async fn poll(&mut self, until: Instant, max_bytes: usize) -> Result<Vec<ConsumerRecord>, ClientError> {
        (self.space, self.options.max_bytes) = (max_bytes, i32::try_from(max_bytes).unwrap_or(i32::MAX));
        // Rotate the partitions, or the first partition's backlog would fill every response.
        let wake_at = self.send_to_idle_leaders(random::<u32>() as usize).await;
        tokio::select! {
            Some(done) = self.in_flight.join_next() => {
                self.handle_response(done.map_err(|_| ClientError::Closed)?).await
            }
            () = sleep_until(wake_at.map_or(until, |due| due.min(until))) => Ok(Vec::new()),
        }
    }

    /// Runs until the consumer is dropped, or an error ends it.
    pub(super) async fn run(
        mut self,
        mut commands: mpsc::Receiver<Command>,
        records: mpsc::Sender<Result<Vec<ConsumerRecord>, ClientError>>,
    ) {
        loop {
            self.space = usize::MAX;
            let wake_at = self.send_to_idle_leaders(0).await;
            let wake_at = wake_at.unwrap_or_else(|| Instant::now() + Duration::from_secs(3600));
            let step = tokio::select! {
                command = commands.recv() => match command {
                    Some(command) => { self.handle_command(command); Ok(Vec::new()) }
                    None => return,
                },
                Some(done) = self.in_flight.join_next() => match done {
                    Ok(fetched) => self.handle_response(fetched).await,
                    Err(_) => return,
                },
                () = sleep_until(wake_at) => Ok(Vec::new()),
            };
            let is_end = step.is_err();
            if step.as_ref().is_ok_and(Vec::is_empty) {
                continue;
            }
            if records.send(step).await.is_err() || is_end {
                return;
            }
        }
    }

    fn handle_command(&mut self, command: Command) {
        match command {
            Command::Assign(added) => self.assign(added),
            Command::Change { removed, added } => {
                for at in &removed {
                    self.assigned.remove(at);
                }
                self.add(added);
            }
            Command::HighWatermarks(response) => {
                let known = self.assigned.values().filter(|p| p.high_watermark >= 0);
                // The caller may have been cancelled.
                let _ = response.send(known.map(|p| (p.at.clone(), p.high_watermark)).collect());
            }
            Command::IsAtEnd(response) => {
                let is_read = |partition: &AssignedPartition| {
                    let end = match self.options.read_committed {
                        true => partition.last_stable_offset,
                        false => partition.high_watermark,
                    };
                    end >= 0 && matches!(partition.position, Position::Offset(next) if next >= end)
                };
                // The caller may have been cancelled.
                let _ = response.send(self.assigned.values().all(is_read));
            }
        }
    }

    /// Adds partitions, or resets their positions. Responses to requests in flight are discarded and requested again.
    pub fn add(&mut self, added: Vec<(TopicPartition, StartAt)>) {
        self.generation += 1;
        self.assigned.extend(added.into_iter().map(|(at, start)| (at.clone(), AssignedPartition::new(at, start))));
    }

    /// Sends a request to every leader that has none in flight. Returns the time at which the next paused partition
    /// is due. `rotation` selects the first partition of each request.
    async fn send_to_idle_leaders(&mut self, rotation: usize) -> Option<Instant> {
        let now = Instant::now();
        let mut metadata = self.client.metadata();
        let unknown: Vec<&str> = self
            .assigned
            .values()
            .filter(|p| is_due(p, now) && metadata.leader(&p.at.topic, p.at.partition).is_none())
            .map(|p| &*p.at.topic)
            .collect();
        if !unknown.is_empty()
            && let Ok(fresh) = self.client.refresh(metadata.version, &unknown).await
        {
            metadata = fresh;
        }
        let mut by_leader: BTreeMap<i32, Vec<AssignedPartition>> = BTreeMap::new();
        let pause = self.client.options().max_retry_backoff.min(Duration::from_millis(50));
        for partition in self.assigned.values_mut().filter(|p| is_due(p, now)) {
            match metadata.leader(&partition.at.topic, partition.at.partition) {
                Some(leader) => by_leader.entry(leader).or_default().push(partition.clone()),
                None => partition.paused_until = Some(now + pause),
            }
        }
        for (leader, mut partitions) in by_leader {
            if self.busy.insert(leader) {
                let first = rotation % partitions.len();
                partitions.rotate_left(first);
                let ask = ask(self.client.clone(), self.options.clone(), leader, self.generation, partitions);
                self.in_flight.spawn(ask);
            }
        }
        self.assigned.values().filter_map(|p| p.paused_until).filter(|until| *until > now).min()
    }

    async fn handle_response(&mut self, fetched: Fetched) -> Result<Vec<ConsumerRecord>, ClientError> {
        let Fetched { leader, generation, seen, mut asked, response: reply } = fetched;
        self.busy.remove(&leader);
        // Ignore partitions whose position has changed since the request was sent.
        asked.retain(|at, position| self.assigned.get(at).is_some_and(|partition| partition.position == *position));
        if generation != self.generation || asked.is_empty() {
            return Ok(Vec::new());
        }
        match reply {
            Ok(LeaderResponse::Records(response)) => self.handle_records(response, &asked, seen).await,
            Ok(LeaderResponse::Offsets(offsets)) => {
                let mut failed = Vec::new();
                for (at, code, offset) in offsets.into_iter().filter(|(at, ..)| asked.contains_key(at)) {
                    let Some(partition) = self.assigned.get_mut(&at) else { continue };
                    match code {
                        // No record is as recent as the requested time.
                        ErrorCode::None if offset < 0 => partition.reset(StartAt::Latest),
                        ErrorCode::None => {
                            partition.position = Position::Offset(offset);
                            self.starts.send_modify(|starts| {
                                starts.insert(at, offset);
                            });
                        }
                        code => failed.push((at, code)),
                    }
                }
                if let Some((at, code)) = failed.iter().find(|(_, code)| !code.is_retriable()) {
                    return Err(read_error(at, *code));
                }
                let Some(&(_, code)) = failed.first() else { return Ok(Vec::new()) };
                let all: Vec<TopicPartition> = failed.into_iter().map(|(at, _)| at).collect();
                self.refresh_leaders(&all, code, seen).await.map(|()| Vec::new())
            }
            Err(error) if error.is_retriable() => {
                let all: Vec<TopicPartition> = asked.into_keys().collect();
                self.refresh_leaders(&all, ErrorCode::NetworkException, seen).await.map(|()| Vec::new())
            }
            Err(error) => Err(error),
        }
    }

    async fn handle_records(
        &mut self,
        response: FetchResponse,
        asked: &BTreeMap<TopicPartition, Position>,
        seen: u64,
    ) -> Result<Vec<ConsumerRecord>, ClientError> {
        let mut records = Vec::new();
        if response.error_code != 0 {
            let all: Vec<TopicPartition> = asked.keys().cloned().collect();
            self.refresh_leaders(&all, ErrorCode::from_code(response.error_code), seen).await?;
            return Ok(records);
        }
        let endpoints = response.node_endpoints;
        for topic in response.responses {
            let name: Arc<str> = Arc::from(topic.topic.as_str());
            for data in topic.partitions {
                let at = at(&name, data.partition_index);
                if !asked.contains_key(&at) {
                    continue;
                }
                let endpoint = endpoints.iter().find(|node| node.node_id == data.current_leader.leader_id);
                let endpoint = endpoint.and_then(|node| {
                    let (host, port) = (node.host.to_string(), u16::try_from(node.port).ok()?);
                    Some(BrokerAddress { node_id: node.node_id, host, port, rack: None })
                });
                self.handle_partition(at, data, endpoint, seen, &mut records).await?;
            }
        }
        Ok(records)
    }

    async fn handle_partition(
        &mut self,
        at: TopicPartition,
        data: PartitionData,
        endpoint: Option<BrokerAddress>,
        seen: u64,
        records: &mut Vec<ConsumerRecord>,
    ) -> Result<(), ClientError> {
        let Some(partition) = self.assigned.get_mut(&at) else { return Ok(()) };
        let Position::Offset(from) = partition.position else { return Ok(()) };
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::None => {
                partition.high_watermark = data.high_watermark;
                partition.last_stable_offset = data.last_stable_offset;
                if let Some(bytes) = data.records.filter(|bytes| !bytes.is_empty()) {
                    let aborted = data.aborted_transactions.unwrap_or_default();
                    let (read, next) =
                        response::records_within(&at, bytes.into_contiguous(), from, aborted, &mut self.space)?;
                    partition.position = Position::Offset(next);
                    records.extend(read);
                }
                Ok(())
            }
            ErrorCode::OffsetOutOfRange => {
                let what = || format!("offset {from} of {at} is out of range");
                let start = self.options.offset_reset.start();
                partition.reset(start.ok_or_else(|| ClientError::server(data.error_code, None, what))?);
                Ok(())
            }
            code => {
                let leader = (data.current_leader.leader_id, data.current_leader.leader_epoch);
                if self.client.learn_leader(&at.topic, at.partition, leader, endpoint) {
                    return Ok(());
                }
                self.refresh_leaders(&[at], code, seen).await
            }
        }
    }

    /// Refreshes the metadata and pauses the partitions for the retry backoff. Fails if `code` is not retriable.
    async fn refresh_leaders(&mut self, all: &[TopicPartition], code: ErrorCode, seen: u64) -> Result<(), ClientError> {
        if !code.is_retriable() {
            return Err(read_error(&all[0], code));
        }
        let topics: Vec<&str> = all.iter().map(|at| &*at.topic).collect();
        let moved = self.client.refresh(seen, &topics).await;
        tracing::debug!(%code, partitions = all.len(), reached = moved.is_ok(), "fetch failed, looking for the leader");
        let until = Instant::now() + self.client.options().retry_backoff;
        for at in all {
            if let Some(partition) = self.assigned.get_mut(at) {
                partition.paused_until = Some(until);
            }
        }
        Ok(())
    }
}

fn read_error(at: &TopicPartition, code: ErrorCode) -> ClientError {
    ClientError::server(code.code(), None, || format!("reading {at}"))
}

fn is_due(partition: &AssignedPartition, now: Instant) -> bool {
    partition.paused_until.is_none_or(|until| until <= now)
}

/// Sends one request to one leader: for offsets if some are missing, otherwise for records.
async fn ask(
    client: Client,
    options: ConsumerOptions,
    leader: i32,
    generation: u64,
    partitions: Vec<AssignedPartition>,
) -> Fetched {
    let seen = client.metadata().version;
    let asked: BTreeMap<_, _> = partitions.iter().map(|p| (p.at.clone(), p.position)).collect();
    let response = match partitions.iter().any(|p| matches!(p.position, Position::Ask(_))) {
        true => request_offsets(&client, &options, leader, &partitions).await.map(LeaderResponse::Offsets),
        false => fetch(&client, &options, leader, &partitions).await.map(LeaderResponse::Records),
    };
    Fetched { leader, generation, seen, asked, response }
}

async fn request_offsets(
    client: &Client,
    options: &ConsumerOptions,
    leader: i32,
    partitions: &[AssignedPartition],
) -> Result<Vec<(TopicPartition, ErrorCode, i64)>, ClientError> {
    let mut topics: BTreeMap<&Arc<str>, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for partition in partitions {
        let Position::Ask(timestamp) = partition.position else { continue };
        topics.entry(&partition.at.topic).or_default().push(ListOffsetsPartition {
            partition_index: partition.at.partition,
            current_leader_epoch: -1,
            timestamp,
            ..ListOffsetsPartition::default()
        });
    }
    let topics = topics.into_iter();
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: i8::from(options.read_committed),
        topics: topics
            .map(|(name, partitions)| ListOffsetsTopic { name: Str::from(name.clone()), partitions })
            .collect(),
        ..ListOffsetsRequest::default()
    };
    let response = client.connection(leader, Lane::Fetch).await?.request(&request, LIST_OFFSETS_VERSION).await?;
    let mut offsets = Vec::new();
    for topic in response.topics {
        let name: Arc<str> = Arc::from(topic.name.as_str());
        offsets.extend(
            topic
                .partitions
                .iter()
                .map(|p| (at(&name, p.partition_index), ErrorCode::from_code(p.error_code), p.offset)),
        );
    }
    Ok(offsets)
}

async fn fetch(
    client: &Client,
    options: &ConsumerOptions,
    leader: i32,
    partitions: &[AssignedPartition],
) -> Result<FetchResponse, ClientError> {
    let metadata = client.metadata();
    let mut topics: Vec<(&Arc<str>, Vec<FetchPartition>)> = Vec::new();
    for partition in partitions {
        let Position::Offset(fetch_offset) = partition.position else { continue };
        let known = metadata.partition(&partition.at.topic, partition.at.partition);
        let wanted = FetchPartition {
            partition: partition.at.partition,
            current_leader_epoch: known.map_or(-1, |p| p.leader_epoch),
            fetch_offset,
            last_fetched_epoch: -1,
            log_start_offset: -1,
            partition_max_bytes: options.partition_max_bytes,
            ..FetchPartition::default()
        };
        match topics.last_mut() {
            Some((topic, listed)) if **topic == partition.at.topic => listed.push(wanted),
            _ => topics.push((&partition.at.topic, vec![wanted])),
        }
    }
    let request = FetchRequest {
        replica_id: -1,
        max_wait_ms: i32::try_from(options.max_wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: options.min_bytes,
        max_bytes: options.max_bytes,
        isolation_level: i8::from(options.read_committed),
        session_epoch: -1,
        ignores_delay: options.ignores_delay,
        topics: topics
            .into_iter()
            .map(|(topic, partitions)| FetchTopic {
                topic: Str::from(topic.clone()),
                partitions,
                ..FetchTopic::default()
            })
            .collect(),
        ..FetchRequest::default()
    };
    let max_wait = options.max_wait + client.options().request_timeout;
    client.connection(leader, Lane::Fetch).await?.request_slow(&request, FETCH_VERSION, max_wait).await
}
