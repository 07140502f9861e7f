//! What a connection, or all connections of a client, have done. No I/O, and no clock.

use std::net::IpAddr;
use std::sync::Arc;

use raftsman_metadata::ResourceType;
use raftsman_protocol::ApiKey;
use raftsman_types::{ErrorCode, MonotonicTime, TopicId, truncated};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::meter::Meter;
use super::reading::{FetchPosition, ReadProgress};
use super::{Identity, RETENTION};
use crate::steering::Software;

const MAX_TOPICS: usize = 32;
/// The maximum number of topics that a connection tracks, unless it holds one of the broker's permits to track more.
const FEW_TOPICS: usize = 4;
const MAX_GROUPS: usize = 4;
const MAX_FAILURES: usize = 4;
/// The maximum length of a recorded name. The limit is needed because clients choose most names. Every topic name fits.
pub(crate) const MAX_NAME_BYTES: usize = 255;
const MAX_MESSAGE_BYTES: usize = 400;

#[derive(Debug, Clone, Default)]
pub struct Activity {
    pub(crate) identity: Option<Identity>,
    pub(crate) software: Option<Software>,
    /// The time of the last request that was not a lookup, or else of the connection's start.
    pub(crate) last_used: MonotonicTime,
    pub(crate) requests: Meter,
    pub(crate) written: Meter,
    pub(crate) read: Meter,
    pub(crate) oldest_produce_version: Option<i16>,
    pub(crate) oldest_fetch_version: Option<i16>,
    /// `None` unless the client has used `acks` 0 or 1.
    pub(crate) lowest_acks: Option<i16>,
    /// The busiest topics.
    pub(crate) topics: Vec<TopicUse>,
    pub(crate) has_untracked_topics: bool,
    /// The broker's permits for tracking more than `FEW_TOPICS` topics. `None` if this activity is the sum of several
    /// connections, which needs no permit.
    pub(super) permits: Option<Arc<Semaphore>>,
    pub(super) permit: Option<Arc<OwnedSemaphorePermit>>,
    /// The latest group comes last, as does the latest failure.
    pub(crate) groups: Vec<Arc<str>>,
    pub(crate) failures: Vec<Failure>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    Write,
    Read,
}

#[derive(Debug, Clone)]
pub(crate) struct TopicUse {
    pub id: TopicId,
    pub direction: Direction,
    pub bytes: Meter,
    pub last_used: MonotonicTime,
    pub reading: ReadProgress,
}

#[derive(Debug, Clone)]
pub struct Failure {
    /// `None` if the broker has closed the connection.
    pub api: Option<ApiKey>,
    pub code: ErrorCode,
    pub subject: Subject,
    pub message: Arc<str>,
    pub count: u64,
    pub at: MonotonicTime,
}

/// What a failure's message reveals, and so who may see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    None,
    Resource(ResourceType, Arc<str>),
    /// The message may name any resource.
    Any,
}

/// Whether clients get this error in normal operation or during a failover, and handle it by themselves.
pub(crate) fn is_routine(code: ErrorCode) -> bool {
    use ErrorCode::*;
    matches!(
        code,
        None | MemberIdRequired
            | RebalanceInProgress
            | StaleMemberEpoch
            | ConcurrentTransactions
            | UnstableOffsetCommit
            | CoordinatorLoadInProgress
            | CoordinatorNotAvailable
            | NotCoordinator
            | NotController
            | LeaderNotAvailable
            | NotLeaderOrFollower
            | FencedLeaderEpoch
            | UnknownLeaderEpoch
            | OffsetNotAvailable
            | FetchSessionIdNotFound
            | InvalidFetchSessionEpoch
            | ShareSessionNotFound
            | InvalidShareSessionEpoch
            | UnknownSubscriptionId
    )
}

impl Failure {
    pub(crate) fn new(
        api: Option<ApiKey>,
        code: ErrorCode,
        subject: Subject,
        message: &str,
        at: MonotonicTime,
    ) -> Failure {
        Failure { api, code, subject, message: truncated(message, MAX_MESSAGE_BYTES).into(), count: 1, at }
    }
}

impl Subject {
    pub(crate) fn resource(resource_type: ResourceType, name: &str) -> Subject {
        // A name that is too long is not truncated, because the truncated name could match other ACLs than the full
        // name.
        if name.len() > MAX_NAME_BYTES { Subject::Any } else { Subject::Resource(resource_type, name.into()) }
    }
}

impl Activity {
    pub(crate) fn identity_at(&self, host: IpAddr) -> Identity {
        self.identity.clone().unwrap_or_else(|| Identity { host, user: None, client_id: Arc::default() })
    }

    pub(crate) fn on_request(&mut self, api: ApiKey, version: i16, now: MonotonicTime) {
        self.requests.count(1, now);
        match api {
            ApiKey::Produce => self.oldest_produce_version = lowest(self.oldest_produce_version, Some(version)),
            ApiKey::Fetch => self.oldest_fetch_version = lowest(self.oldest_fetch_version, Some(version)),
            ApiKey::Metadata | ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry => return,
            _ => {}
        }
        self.last_used = now;
    }

    pub(crate) fn on_acks(&mut self, acks: i16) {
        self.lowest_acks = lowest(self.lowest_acks, Some(acks).filter(|acks| (0..=1).contains(acks)));
    }

    pub(crate) fn on_records(&mut self, id: TopicId, direction: Direction, bytes: usize, now: MonotonicTime) {
        self.count_records(id, direction, bytes, now);
    }

    /// Counts the response for one partition. A share fetch has no position.
    pub(crate) fn on_fetch(&mut self, id: TopicId, bytes: usize, at: Option<FetchPosition>, now: MonotonicTime) {
        if let Some((topic, at)) = self.count_records(id, Direction::Read, bytes, now).zip(at) {
            topic.reading.on_fetch(at, bytes > 0, now);
        }
    }

    fn count_records(
        &mut self,
        id: TopicId,
        direction: Direction,
        bytes: usize,
        now: MonotonicTime,
    ) -> Option<&mut TopicUse> {
        let mut meter = Meter::default();
        meter.count(bytes as u64, now);
        if direction == Direction::Write { &mut self.written } else { &mut self.read }.add(meter);
        let new = TopicUse { id, direction, bytes: meter, last_used: now, reading: ReadProgress::default() };
        self.add_topic(new)
    }

    pub(crate) fn on_group(&mut self, group: &str) {
        if group.len() <= MAX_NAME_BYTES && self.groups.iter().all(|known| **known != *group) {
            if self.groups.len() == MAX_GROUPS {
                self.groups.remove(0);
            }
            self.groups.push(group.into());
        }
    }

    pub(crate) fn on_failure(&mut self, mut failure: Failure) {
        let is_same = |it: &Failure| (it.api, it.code, &it.subject) == (failure.api, failure.code, &failure.subject);
        if let Some(index) = self.failures.iter().position(is_same) {
            let mut other = self.failures.remove(index);
            if other.at > failure.at {
                std::mem::swap(&mut other, &mut failure);
            }
            failure.count += if failure.at.since(other.at) < RETENTION { other.count } else { 0 };
        }
        self.failures.reserve_exact(1);
        self.failures.insert(self.failures.partition_point(|it| it.at <= failure.at), failure);
        if self.failures.len() > MAX_FAILURES {
            self.failures.remove(0);
        }
    }

    /// Adds the activity of another connection of the same client.
    pub(super) fn add(&mut self, other: &Activity) {
        self.software = other.software.clone().or(self.software.take());
        self.last_used = self.last_used.max(other.last_used);
        self.requests.add(other.requests);
        self.written.add(other.written);
        self.read.add(other.read);
        self.oldest_produce_version = lowest(self.oldest_produce_version, other.oldest_produce_version);
        self.oldest_fetch_version = lowest(self.oldest_fetch_version, other.oldest_fetch_version);
        self.lowest_acks = lowest(self.lowest_acks, other.lowest_acks);
        self.has_untracked_topics |= other.has_untracked_topics;
        for topic in &other.topics {
            if let Some(sum) = self.add_topic(TopicUse { reading: topic.reading.summary(), ..*topic }) {
                sum.reading.add(&topic.reading);
            }
        }
        other.groups.iter().for_each(|group| self.on_group(group));
        other.failures.iter().for_each(|failure| self.on_failure(failure.clone()));
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let texts = self.groups.len() * MAX_NAME_BYTES + self.failures.len() * (MAX_NAME_BYTES + MAX_MESSAGE_BYTES);
        let software = self.software.as_ref().map_or(0, |it| it.name.len() + it.version.len());
        texts
            + software
            + self.topics.capacity() * size_of::<TopicUse>()
            + self.failures.capacity() * size_of::<Failure>()
    }

    fn may_add_topic(&mut self) -> bool {
        let Some(permits) = self.permits.as_ref().filter(|_| self.topics.len() >= FEW_TOPICS && self.permit.is_none())
        else {
            return self.topics.len() < MAX_TOPICS;
        };
        self.permit = permits.clone().try_acquire_owned().ok().map(Arc::new);
        self.permit.is_some()
    }

    /// Returns the topic's entry.
    fn add_topic(&mut self, new: TopicUse) -> Option<&mut TopicUse> {
        if let Some(index) = self.topics.iter().position(|it| (it.id, it.direction) == (new.id, new.direction)) {
            let known = &mut self.topics[index];
            known.bytes.add(new.bytes);
            known.last_used = known.last_used.max(new.last_used);
            return Some(known);
        }
        if self.may_add_topic() {
            self.topics.reserve_exact(1);
            return Some(self.topics.push_mut(new));
        }
        self.has_untracked_topics = true;
        // The new topic replaces the topic with the least traffic, even if the new topic has fewer bytes. Otherwise a
        // topic that gets many small requests would never be tracked.
        let quietest = self.topics.iter_mut().min_by_key(|it| it.bytes.recent(new.last_used))?;
        *quietest = new;
        Some(quietest)
    }
}

fn lowest(first: Option<i16>, second: Option<i16>) -> Option<i16> {
    first.into_iter().chain(second).min()
}
