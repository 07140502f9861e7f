//! `raftsman queues redrive`. The position is stored after the jobs are written, so an interruption loses none.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;

use clap::Args;
use raftsman_client::dead_letter::Origin;
use raftsman_client::scan::{Cursor, ScanOptions, read_record};
use raftsman_client::{Client, ConsumerRecord, Offsets, Producer, ProducerOptions, ProducerRecord};
use raftsman_types::TopicPartition;
use serde_json::json;

use super::queue::Queue;
use crate::dialog::Format;
use crate::failure::Failure;
use crate::output::{complain, count, say};
use crate::short::progress::Progress;

/// Bounds the memory for recognizing dead letters that a failover has duplicated.
const MAX_REMEMBERED: usize = 100_000;

#[derive(Debug, Args)]
#[command(
    after_help = "Each job returns to the end of its partition, with all attempts. Every group that reads the topic
gets it again. The dead letters stay in their topic, and the group QUEUE.redrive records which were
redriven. An interrupted redrive, or two at the same time, can add a job twice."
)]
pub struct Redrive {
    queue: String,
    /// Redrive at most this many jobs.
    #[arg(short = 'n', long, value_name = "COUNT")]
    max_jobs: Option<usize>,
    /// Only count the jobs.
    #[arg(long)]
    dry_run: bool,
}

struct Run<'a> {
    client: &'a Client,
    arguments: &'a Redrive,
    queue: &'a Queue,
    producer: Producer,
    /// Each job's original position, and a hash of its content, because a recreated topic reuses offsets.
    seen: HashSet<(i32, Option<i64>, u64)>,
    hasher: RandomState,
    redriven: usize,
    skipped: usize,
}

pub async fn redrive(client: &Client, arguments: &Redrive, format: Format) -> Result<(), Failure> {
    let name = &arguments.queue;
    let queue = &Queue::find(client, name).await?;
    if queue.topics().is_empty() {
        return Err(Failure::Message(format!("queue {name} reads no topic; see `raftsman queues describe`")));
    }
    let pending = queue.dead_letters(client).await?;
    let producer = Producer::new(client.clone(), ProducerOptions::default());
    let hasher = RandomState::new();
    let mut run = Run { client, arguments, queue, producer, seen: HashSet::new(), hasher, redriven: 0, skipped: 0 };
    let mut outcome = Ok(());
    for (at, offsets) in pending.into_iter().filter(|(_, offsets)| !offsets.is_empty()) {
        outcome = run.redrive_partition(at, offsets).await;
        if outcome.is_err() {
            break;
        }
    }
    let Run { redriven, skipped, .. } = run;
    if format.json {
        say!("{}", json!({ "queue": name, "jobs": redriven, "skipped": skipped, "dry_run": arguments.dry_run }));
    } else {
        say!("{} {} to {name}.", if arguments.dry_run { "Would redrive" } else { "Redrove" }, count(redriven, "job"));
    }
    outcome?;
    match skipped {
        0 => Ok(()),
        _ => Err(Failure::Message(format!("{} cannot be redriven", count(skipped, "dead letter")))),
    }
}

impl Run<'_> {
    async fn redrive_partition(&mut self, at: TopicPartition, offsets: Range<i64>) -> Result<(), Failure> {
        let options = ScanOptions { read_committed: true, ..ScanOptions::default() };
        let limit = self.arguments.max_jobs.unwrap_or(usize::MAX);
        let mut progress = Progress::new(true);
        let mut cursor = Cursor::new(at, offsets.start, offsets.end);
        // A missing permission has to show before a job is written.
        self.store(&cursor).await?;
        while !cursor.is_done(options.direction) && self.redriven < limit {
            let piece = cursor.peek(&options, self.client).await?;
            let mut jobs = Vec::new();
            let mut examined = 0;
            while let Some((letter, _)) = piece.records.get(examined).filter(|_| self.redriven + jobs.len() < limit) {
                jobs.extend(self.job_of(letter).await?.map(|job| (examined, job)));
                examined += 1;
            }
            let failure = self.send(jobs).await;
            cursor.advance(&piece, failure.as_ref().map_or(examined, |(index, _)| *index), options.direction);
            self.store(&cursor).await?;
            if let Some((_, why)) = failure {
                return Err(Failure::Message(format!("stopped at offset {} of {}: {why}", cursor.position, cursor.at)));
            }
            progress.show(|| count(self.redriven, "job"));
        }
        if cursor.is_held_back {
            return Err(Failure::Message(format!("an open transaction holds back the rest of {}", cursor.at)));
        }
        Ok(())
    }

    /// Writes one job at a time, so that none follows a failed one. Returns the index of that job, and the cause.
    async fn send(&mut self, jobs: Vec<(usize, ProducerRecord)>) -> Option<(usize, Failure)> {
        for (index, job) in jobs {
            let written = async { self.producer.send(job).await?.await };
            if !self.arguments.dry_run
                && let Err(error) = written.await
            {
                return Some((index, error.into()));
            }
            self.redriven += 1;
        }
        None
    }

    async fn store(&self, cursor: &Cursor) -> Result<(), Failure> {
        if !self.arguments.dry_run {
            let offsets = Offsets::from([(cursor.at.clone(), cursor.position)]);
            self.client.alter_share_offsets(&self.queue.redrive_group(), &offsets).await?;
        }
        Ok(())
    }

    async fn job_of(&mut self, letter: &ConsumerRecord) -> Result<Option<ProducerRecord>, Failure> {
        let is_own = |origin: &Origin| origin.share_group.as_ref() == Some(&self.queue.name);
        let Some(origin) = Origin::of(letter).filter(is_own) else { return Ok(None) };
        if self.seen.len() >= MAX_REMEMBERED {
            self.seen.clear();
        }
        let content = self.hasher.hash_one((&origin.topic, &letter.key, &letter.value));
        if !self.seen.insert((origin.partition, origin.offset, content)) {
            return Ok(None);
        }
        let at = TopicPartition { topic: origin.topic.as_str().into(), partition: origin.partition };
        let why = if !self.queue.group.as_ref().is_some_and(|group| group.committed.contains_key(&at)) {
            format!("the queue does not read {at}")
        } else if !origin.is_reference {
            return Ok(Some(origin.retry(letter.clone())));
        } else if let Some(offset) = origin.offset
            && let Some((record, status)) = read_record(self.client, &at, offset).await?
            && Origin::may_have_failed(&record, status, letter.timestamp_ms)
        {
            return Ok(Some(origin.retry(record)));
        } else {
            format!("it has no copy of the job, which is no longer in {at}")
        };
        complain!("WARN skipped offset {} of {}-{}: {why}", letter.offset, letter.topic, letter.partition);
        self.skipped += 1;
        Ok(None)
    }
}
