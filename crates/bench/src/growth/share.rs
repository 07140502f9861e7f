//! Scenarios of share groups at the leaders of their partitions.

use raftsman_protocol::Str;
use raftsman_protocol::messages::share_fetch::{AcknowledgementBatch, FetchPartition, FetchTopic, ShareFetchRequest};
use raftsman_types::Uuid;

use super::member::{Kind, Member};
use super::requests::{GROUP, PRODUCE, TIMEOUT_MS, batch, new_topic, produce};
use super::trial::Needs::{Same, Tenfold};
use super::trial::Trial;
use crate::report::Result;

const BUSY: &str = "busy";
const WORKERS: &str = "workers";
const VERSION: i16 = 2;
const ACCEPT: i8 = 1;
/// The partitions on which members wait.
const EMPTY_PARTITIONS: usize = 10;

/// Members wait on an empty topic, half of them in the group that works on another one.
pub fn waiting_members(size: usize) -> Result<Trial> {
    let (trial, mut worker) = with_worker()?;
    let topic_id = trial.create(new_topic("empty", EMPTY_PARTITIONS))?;
    for number in 1..=size {
        let group = if number % 2 == 0 { WORKERS } else { "others" };
        let mut session = ShareSession::new(group.into(), number, topic_id).open(&trial, EMPTY_PARTITIONS)?;
        // The task keeps the connection until the trial ends.
        drop(trial.send(&trial.connect()?, ShareFetchRequest { max_wait_ms: TIMEOUT_MS, ..session.next() }, VERSION));
    }
    produce_and_fetch(&trial, &mut worker, BUSY)?;
    trial.repeat("a member opens and closes a session", Same, |_| {
        ShareSession::new(WORKERS.into(), size + 1, topic_id).open(&trial, 1)?.close(&trial)
    })?;
    trial.idle()?;
    Ok(trial)
}

/// The backlog has `size` records more than are fetched.
pub fn backlog(size: usize) -> Result<Trial> {
    const FETCHES: usize = 200;
    let (trial, mut worker) = with_worker()?;
    trial.ask_all((0..FETCHES + size / 10).map(|_| produce(BUSY, 1, batch(10))), PRODUCE)?;
    trial.times(FETCHES, "ShareFetch of ten records, which accepts the last ten", Same, |_| worker.fetch(&trial))?;
    Ok(trial)
}

/// A member that fetches from all partitions of a topic.
pub fn partitions(trial: &Trial, group: &'static str, (topic, topic_id): (&'static str, Uuid), size: usize) -> Result {
    let open = || ShareSession::new(group.into(), 0, topic_id).open(trial, size);
    trial.times(1, "the first ShareFetch of all partitions", Tenfold, |_| open())?;
    produce_and_fetch(trial, &mut open()?, topic)
}

fn with_worker() -> Result<(Trial, ShareSession)> {
    let trial = Trial::on_one_node()?;
    let topic_id = trial.create(new_topic(BUSY, 1))?;
    trial.find_coordinators()?;
    trial.set((GROUP, WORKERS), "share.auto.offset.reset", "earliest")?;
    Member::new(Kind::Share, WORKERS, 0, BUSY).settle(&trial)?;
    let session = ShareSession::new(WORKERS.into(), 0, topic_id).open(&trial, 1)?;
    Ok((trial, session))
}

fn produce_and_fetch(trial: &Trial, session: &mut ShareSession, topic: &'static str) -> Result {
    let record = produce(topic, 1, batch(1));
    trial.repeat("a record is produced, fetched and accepted", Same, |_| {
        trial.ask(&record, PRODUCE)?;
        session.fetch(trial)
    })
}

/// A member's session with the leader of one topic.
pub struct ShareSession {
    group: Str,
    member: Str,
    topic_id: Uuid,
    epoch: i32,
    /// What the next request adds or acknowledges.
    partitions: Vec<FetchPartition>,
}

impl ShareSession {
    pub fn new(group: Str, number: usize, topic_id: Uuid) -> ShareSession {
        ShareSession { group, member: format!("member-{number}").into(), topic_id, epoch: 0, partitions: Vec::new() }
    }

    /// Starts the session with the topic's first partitions, which must be empty.
    pub fn open(mut self, trial: &Trial, partitions: usize) -> Result<ShareSession> {
        let added =
            (0..partitions as i32).map(|partition_index| FetchPartition { partition_index, ..Default::default() });
        self.partitions = added.collect();
        trial.ask(&self.next(), VERSION)?;
        Ok(self)
    }

    pub fn close(mut self, trial: &Trial) -> Result {
        trial.ask(&ShareFetchRequest { share_session_epoch: -1, ..self.next() }, VERSION).map(drop)
    }

    /// Accepts the records of the last fetch, and gets up to ten others.
    fn fetch(&mut self, trial: &Trial) -> Result {
        let response = trial.ask(&ShareFetchRequest { max_wait_ms: 10_000, ..self.next() }, VERSION)?;
        for partition in response.responses.into_iter().flat_map(|topic| topic.partitions) {
            for held in partition.acquired_records {
                let (first_offset, last_offset) = (held.first_offset, held.last_offset);
                let acknowledgement_batches =
                    vec![AcknowledgementBatch { first_offset, last_offset, acknowledge_types: vec![ACCEPT] }];
                self.partitions
                    .push(FetchPartition { partition_index: partition.partition_index, acknowledgement_batches });
            }
        }
        if self.partitions.is_empty() { Err("a share fetch got no records".into()) } else { Ok(()) }
    }

    fn next(&mut self) -> ShareFetchRequest {
        self.epoch += 1;
        ShareFetchRequest {
            group_id: Some(self.group.clone()),
            member_id: Some(self.member.clone()),
            share_session_epoch: self.epoch - 1,
            max_bytes: 50 << 20,
            max_records: 10,
            batch_size: 10,
            topics: vec![FetchTopic { topic_id: self.topic_id, partitions: std::mem::take(&mut self.partitions) }],
            ..Default::default()
        }
    }
}
