use std::collections::BTreeSet;

use raftsman_env::time::Instant;
use raftsman_protocol::Str;
use raftsman_protocol::messages::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch, ShareAcknowledgeRequest,
};
use raftsman_protocol::messages::share_fetch::{self, FetchPartition, FetchTopic, ForgottenTopic, ShareFetchRequest};
use raftsman_types::{TopicId, TopicIdPartition};

use super::ShareOptions;
use super::acknowledgements::{Acknowledgement, Acknowledgements};

/// The session epoch that opens a session.
const FIRST: i32 = 0;
/// The session epoch that closes a session.
const FINAL: i32 = -1;
const MAX_BYTES: i32 = 50 << 20;
/// The acquire mode in which `max_records` is exact (KIP-1206).
const RECORD_LIMIT: i8 = 1;

/// A member's session with a broker, which remembers the partitions that the member fetches from.
#[derive(Debug)]
pub(super) struct Session {
    id: u64,
    /// The epoch of the next request.
    epoch: i32,
    partitions: BTreeSet<TopicIdPartition>,
    waiting: Acknowledgements,
    /// The acknowledgements in the request in flight.
    sent: Acknowledgements,
    /// Whether a request is in flight. A session has at most one.
    pub is_in_flight: bool,
    /// No request is sent before this time.
    pub backoff_until: Instant,
}

impl Session {
    pub fn new(now: Instant) -> Session {
        Session {
            id: 0,
            epoch: FIRST,
            partitions: BTreeSet::new(),
            waiting: Acknowledgements::default(),
            sent: Acknowledgements::default(),
            is_in_flight: false,
            backoff_until: now,
        }
    }

    /// Distinguishes this session from earlier ones with the same broker.
    pub fn id(&self) -> u64 {
        self.id
    }

    pub fn has_acknowledgements(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub fn acknowledge(&mut self, at: TopicIdPartition, offset: i64, acknowledgement: Acknowledgement) {
        self.waiting.add(at, offset, Some(acknowledgement));
    }

    /// Notes that there is no record at an offset that was acquired.
    pub fn skip(&mut self, at: TopicIdPartition, offset: i64) {
        self.waiting.add(at, offset, None);
    }

    /// Builds the next fetch request, which carries all pending acknowledgements.
    pub fn fetch(
        &mut self,
        options: &ShareOptions,
        member: &Str,
        wanted: &BTreeSet<TopicIdPartition>,
    ) -> ShareFetchRequest {
        self.is_in_flight = true;
        self.sent = std::mem::take(&mut self.waiting);
        let acknowledged: BTreeSet<TopicIdPartition> = self.sent.partitions().copied().collect();
        let mut named: BTreeSet<TopicIdPartition> = wanted.difference(&self.partitions).copied().collect();
        named.extend(&acknowledged);
        let needed: BTreeSet<TopicIdPartition> = wanted.union(&acknowledged).copied().collect();
        let forgotten: Vec<TopicIdPartition> = self.partitions.difference(&needed).copied().collect();
        self.partitions = needed;
        let mut topics: Vec<FetchTopic> = Vec::new();
        for at in &named {
            let batch = |run: super::acknowledgements::Run| share_fetch::AcknowledgementBatch {
                first_offset: run.first,
                last_offset: run.last,
                acknowledge_types: vec![run.kind],
            };
            let acknowledgement_batches = self.sent.runs(at).into_iter().map(batch).collect();
            let partition = FetchPartition { partition_index: at.partition, acknowledgement_batches };
            match topics.last_mut().filter(|topic| topic.topic_id == at.topic_id.0) {
                Some(topic) => topic.partitions.push(partition),
                None => topics.push(FetchTopic { topic_id: at.topic_id.0, partitions: vec![partition] }),
            }
        }
        // A request that only acknowledges gets an immediate response.
        let max_wait = if wanted.is_empty() { 0 } else { options.max_wait.as_millis() };
        ShareFetchRequest {
            group_id: Some(Str::copy_from(&options.group_id)),
            member_id: Some(member.clone()),
            share_session_epoch: self.epoch,
            max_wait_ms: i32::try_from(max_wait).unwrap_or(i32::MAX),
            min_bytes: 1,
            max_bytes: MAX_BYTES,
            max_records: options.max_records,
            batch_size: options.max_records,
            share_acquire_mode: if options.is_strict { RECORD_LIMIT } else { 0 },
            is_renew_ack: false,
            topics,
            forgotten_topics_data: forgotten
                .into_iter()
                .map(|at| ForgottenTopic { topic_id: at.topic_id.0, partitions: vec![at.partition] })
                .collect(),
        }
    }

    /// The request that ends the session, if there is one.
    pub fn close(&mut self, group: &str, member: &Str) -> Option<ShareAcknowledgeRequest> {
        if self.epoch == FIRST {
            return None;
        }
        self.is_in_flight = true;
        self.sent = std::mem::take(&mut self.waiting);
        let mut topics: Vec<AcknowledgeTopic> = Vec::new();
        for at in self.sent.partitions() {
            let batch = |run: super::acknowledgements::Run| AcknowledgementBatch {
                first_offset: run.first,
                last_offset: run.last,
                acknowledge_types: vec![run.kind],
            };
            let acknowledgement_batches = self.sent.runs(at).into_iter().map(batch).collect();
            let partition = AcknowledgePartition { partition_index: at.partition, acknowledgement_batches };
            match topics.last_mut().filter(|topic| TopicId(topic.topic_id) == at.topic_id) {
                Some(topic) => topic.partitions.push(partition),
                None => topics.push(AcknowledgeTopic { topic_id: at.topic_id.0, partitions: vec![partition] }),
            }
        }
        Some(ShareAcknowledgeRequest {
            group_id: Some(Str::copy_from(group)),
            member_id: Some(member.clone()),
            share_session_epoch: FINAL,
            is_renew_ack: false,
            topics,
        })
    }

    /// Advances the session after a successful request. Returns the acknowledgements that the request carried.
    pub fn on_response(&mut self) -> Acknowledgements {
        self.is_in_flight = false;
        self.epoch = if self.epoch == i32::MAX { FIRST + 1 } else { self.epoch + 1 };
        std::mem::take(&mut self.sent)
    }

    /// Drops the session; other members will get its records. Returns the acknowledgements without
    /// a response: those sent and those still waiting.
    pub fn lose(&mut self, backoff_until: Instant) -> [Acknowledgements; 2] {
        let (sent, waiting) = (std::mem::take(&mut self.sent), std::mem::take(&mut self.waiting));
        *self = Session { id: self.id + 1, backoff_until, ..Session::new(backoff_until) };
        [sent, waiting]
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::Uuid;

    use super::*;

    #[test]
    fn a_session_names_what_has_changed() {
        let at = |partition| TopicIdPartition { topic_id: TopicId(Uuid([1; 16])), partition };
        let mut session = Session::new(Instant::now());
        let options = ShareOptions { group_id: "g".to_owned(), ..ShareOptions::default() };
        let ask = |session: &mut Session, wanted: &[i32]| {
            let wanted = wanted.iter().map(|partition| at(*partition)).collect();
            let request = session.fetch(&options, &"m".into(), &wanted);
            let topics = request.topics.into_iter().flat_map(|topic| topic.partitions);
            let named: Vec<_> =
                topics.map(|asked| (asked.partition_index, asked.acknowledgement_batches.len())).collect();
            let gone: Vec<i32> = request.forgotten_topics_data.into_iter().flat_map(|topic| topic.partitions).collect();
            (request.share_session_epoch, named, gone)
        };
        assert_eq!(ask(&mut session, &[0, 1]), (0, vec![(0, 0), (1, 0)], vec![]));
        assert!(session.on_response().is_empty());
        session.acknowledge(at(1), 5, Acknowledgement::Accept);
        session.skip(at(1), 6);
        assert_eq!(ask(&mut session, &[0, 2]), (1, vec![(1, 2), (2, 0)], vec![]), "1 is forgotten later");
        assert_eq!(session.on_response().into_records().count(), 1);
        assert_eq!(ask(&mut session, &[0, 2]), (2, vec![], vec![1]));
        session.acknowledge(at(0), 7, Acknowledgement::Release);
        let lost = session.lose(Instant::now());
        assert_eq!(lost.into_iter().flat_map(Acknowledgements::into_records).count(), 1);
        assert_eq!((session.id(), session.close("g", &"m".into())), (1, None));
        assert_eq!(ask(&mut session, &[0]), (0, vec![(0, 0)], vec![]));
    }
}
