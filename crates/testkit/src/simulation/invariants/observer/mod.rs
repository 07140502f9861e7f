mod features;
mod flushes;
mod reading;
mod starts;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raftsman_broker::sim::{SteppedGroups, SteppedShareStates, SteppedTransactions};
use raftsman_log::sim::Feature;
use raftsman_metadata::{Durability, MetadataImage};
use raftsman_records::split_batches;
use raftsman_replica::sim::{LeaderInspection, ReplicaInspection, SteppedReplicas};
use raftsman_tiering::sim::MemoryBucket;
use raftsman_types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicId, TopicIdPartition};

use self::flushes::FlushedOffsets;
use self::reading::ReadBatches;
use super::coordinators::groups::{GroupTruth, OFFSETS_TOPIC};
use super::coordinators::share_states::{SHARE_STATE_TOPIC, ShareStateTruth};
use super::coordinators::transactions::{CoordinatorTruth, TRANSACTIONS_TOPIC};
use super::logs::compaction::records_of;
use super::logs::log_matching::LogMatching;
use super::logs::log_starts::{DeletionEvent, LogStarts};
use super::logs::marker::LoggedMarker;
use super::logs::one_leader::OneLeader;
use super::logs::remote_logs::{self, RemoteLogs};
use super::logs::transactions::TransactionTruth;
use super::logs::truth::{BatchMark, KeyedRecord, Truth};
use super::logs::{
    candidate_completeness, compaction, leader_completeness, offsets_in_order, quorum_superset, truncations,
};
use super::metadata::election_safety::ElectionSafety;
use super::metadata::image_rules;
use super::metadata::metadata_log_matching::MetadataLogMatching;
use super::violation::{Checked, Violation};
use crate::simulation::environment::bucket_event::BucketRequest;
use crate::simulation::environment::time::SimTime;
use crate::simulation::raft::RaftStanding;
use crate::simulation::scenario::topics::{Cleanup, Tiering, TopicPlan};

/// A replica as it was at its last inspection.
#[derive(Debug)]
struct SeenReplica {
    inspection: ReplicaInspection,
    batches: Vec<BatchMark>,
    /// Its records, if its topic is compacted.
    held: BTreeMap<Offset, KeyedRecord>,
    /// The offset after the last batch that could not be read because of an injected corruption.
    readable_from: Offset,
    /// Whether the whole log was checked since its segments or its leader last changed.
    is_checked: bool,
}

/// How the controllers can learn that a broker has returned with old data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rollback {
    /// From its registration. Afterwards, its incomplete replicas must not be eligible.
    Detectable,
    /// Only by comparing logs. Its incomplete replicas may stay eligible, but must not lead.
    Silent,
}

/// Inspects a node after each of its steps, and checks the rules against what has changed.
#[derive(Debug, Default)]
pub(crate) struct Observer {
    pub truth: Truth,
    pub groups: GroupTruth,
    pub transactions: TransactionTruth,
    pub coordinators: CoordinatorTruth,
    pub share_states: ShareStateTruth,
    pub log_starts: LogStarts,
    pub remote_logs: RemoteLogs,
    pub undeletes: usize,
    pub size_deletions: u32,
    pub demotions: usize,
    pub raised_durabilities: usize,
    /// See `Scenario::is_only_slow`.
    pub is_only_slow: bool,
    pub rollbacks: BTreeMap<i32, Rollback>,
    /// The replicas with an injected corruption that may not be repaired yet.
    pub corrupt: BTreeSet<(i32, TopicIdPartition)>,
    /// The broker epoch in which each node last lost the log starts that it had stored.
    lost_starts: BTreeMap<i32, Option<BrokerEpoch>>,
    features: BTreeMap<TopicIdPartition, BTreeSet<Feature>>,
    /// Which records the topics keep, and where: by name, and by id once they exist.
    plans: BTreeMap<String, TopicPlan>,
    kinds: BTreeMap<TopicId, TopicPlan>,
    flushed: BTreeMap<(i32, TopicIdPartition), FlushedOffsets>,
    replicas: BTreeMap<(i32, TopicIdPartition), SeenReplica>,
    /// The version of the image that each running controller has.
    versions: BTreeMap<i32, u64>,
    /// Nodes that have lost power and not registered since.
    without_power: BTreeSet<i32>,
    newest_leader_epochs: BTreeMap<TopicIdPartition, LeaderEpoch>,
    /// The committed ends that could not be read, because the leader's disk failed in the step that
    /// committed them, or because its log is corrupt.
    unread_commits: BTreeMap<TopicIdPartition, Offset>,
    matching: LogMatching,
    metadata: MetadataLogMatching,
    pub elections: ElectionSafety,
    one_leader: OneLeader,
}

impl Observer {
    /// Registers the topics that clients are going to create.
    pub fn expect_topics<'a>(&mut self, plans: impl Iterator<Item = &'a TopicPlan>) {
        self.plans.extend(plans.map(|plan| (plan.name.to_string(), plan.clone())));
    }

    /// Which records the partition's topic keeps.
    pub fn cleanup(&self, at: TopicIdPartition) -> Cleanup {
        self.kinds.get(&at.topic_id).map_or(Cleanup::All, |plan| plan.cleanup)
    }

    fn tiering(&self, at: TopicIdPartition) -> Tiering {
        self.kinds.get(&at.topic_id).map_or(Tiering::Never, |plan| plan.tiering)
    }

    /// The highest start that a partition has had for clients. Lower offsets may be out of range.
    pub fn furthest_start(&self, at: TopicIdPartition) -> Offset {
        let local = if self.tiering(at) == Tiering::Always { 0 } else { self.log_starts.furthest(at) };
        local.max(self.remote_logs.start(at))
    }

    /// Checks a request to the bucket that takes effect now.
    pub fn bucket_asked(&mut self, request: &BucketRequest) -> Checked {
        self.metadata.newest().map_or(Ok(()), |image| self.remote_logs.request_arrived(request, image))
    }

    /// Notes the keys that the bucket has listed for a running broker.
    pub fn bucket_listed(&mut self, node: i32, keys: &[String]) {
        if let Some(image) = self.metadata.newest() {
            self.remote_logs.listed(node, keys, image);
        }
    }

    /// Forgets a node's state, so that its next process is not compared with the last.
    pub fn process_ended(&mut self, node: i32) {
        self.replicas.retain(|(of, _), _| *of != node);
        self.versions.remove(&node);
        self.groups.process_ended(node);
        self.coordinators.process_ended(node);
        self.share_states.process_ended(node);
    }

    /// Records a power cut. The cluster cannot know of it until the node registers again.
    pub fn lost_power(&mut self, node: i32) {
        self.without_power.insert(node);
    }

    /// Up to where a partition is committed.
    pub fn committed_end(&self, at: TopicIdPartition) -> Offset {
        let unread = self.unread_commits.get(&at).copied().unwrap_or_default();
        self.truth.partition(at).end().max(unread)
    }

    /// Whether the observer has read all committed records of a partition. It cannot if the
    /// leader's disk failed in the step that committed them.
    pub fn is_read(&self, at: TopicIdPartition) -> bool {
        self.committed_end(at) == self.truth.partition(at).end()
    }

    /// The newest image that any controller has applied, if there is one.
    pub fn newest_image(&self) -> Option<&MetadataImage> {
        self.metadata.newest()
    }

    /// The newest image that any controller has applied.
    pub fn image(&self) -> MetadataImage {
        self.metadata.newest().cloned().unwrap_or_default()
    }

    /// Checks a controller after a step. Each version of its image is checked once, because it
    /// cannot change while the process runs.
    pub fn controller_stepped(
        &mut self,
        node: i32,
        standing: RaftStanding,
        image: &MetadataImage,
        bucket: &MemoryBucket,
    ) -> Checked {
        self.elections.check(node, standing)?;
        if image.version == 0 || self.versions.insert(node, image.version) == Some(image.version) {
            return Ok(());
        }
        for topic in image.topics.values() {
            if let Some(plan) = self.plans.get(&*topic.name) {
                self.kinds.entry(topic.id).or_insert_with(|| plan.clone());
            }
        }
        if let Some(before) = self.metadata.check(node, image)? {
            self.check_remote_logs(&before, image, bucket)?;
            self.undeletes += before.deleted_topics.keys().filter(|id| image.topic(**id).is_some()).count();
            image_rules::check(&before, image)?;
            self.demotions += image.demotions.keys().filter(|id| !before.is_demoted(**id)).count();
            if self.is_only_slow {
                super::metadata::demotions::check(&before, image)?;
            }
            let ats: Vec<TopicIdPartition> = self.truth.partitions().map(|(at, _)| *at).collect();
            for at in ats {
                self.count_reassignment(at, &before, image);
                self.check_flush_report(at, &before)?;
                self.check_candidates(at)?;
            }
        }
        Ok(())
    }

    fn check_remote_logs(&mut self, before: &MetadataImage, now: &MetadataImage, bucket: &MemoryBucket) -> Checked {
        let pieces = self.remote_logs.metadata_changed((before, now), bucket)?;
        pieces.iter().try_for_each(|piece| piece.check(self))?;
        for (at, log) in now.remote_logs.iter().filter(|(at, log)| before.remote_logs.get(*at) != Some(*log)) {
            remote_logs::check_coverage(*at, log, bucket)?;
            if self.tiering(*at) != Tiering::Switched {
                self.log_starts.check_reason("the bucket", *at, self.cleanup(*at), log.start)?;
            }
        }
        Ok(())
    }

    /// Checks a broker's replicas after a step.
    pub fn broker_stepped(
        &mut self,
        node: i32,
        replicas: &SteppedReplicas,
        published: &MetadataImage,
        time: SimTime,
    ) -> Checked {
        if !self.without_power.is_empty() && replicas.broker_epoch() != BrokerEpoch::NONE {
            self.without_power.remove(&node);
        }
        if self.rollbacks.get(&node) == Some(&Rollback::Detectable) && replicas.broker_epoch() != BrokerEpoch::NONE {
            self.rollbacks.remove(&node);
        }
        let present = replicas.manager().partitions();
        // A replica that moved away may come back, as a new one.
        self.replicas.retain(|(of, at), _| *of != node || present.contains(at));
        for at in present {
            let Some(now) = replicas.inspect(at) else { continue };
            if let Some(LeaderInspection { leader_epoch, .. }) = now.leader {
                let responds = || replicas.manager().offset_for_leader_epoch(at, None, leader_epoch).is_ok();
                self.one_leader.check((node, at), leader_epoch, time, responds)?;
            }
            let before = self.replicas.get(&(node, at));
            if before.is_some_and(|seen| seen.inspection == now) {
                continue;
            }
            offsets_in_order::check(node, at, before.map(|seen| &seen.inspection), &now)?;
            let truncated = before.map_or(Ok(()), |seen| truncations::check(node, at, &seen.inspection, &now));
            let swapped = before.filter(|seen| seen.inspection.swaps < now.swaps && seen.inspection.cuts == now.cuts);
            let mut removed = Vec::from_iter(
                swapped.into_iter().flat_map(|seen| seen.held.range(now.log_start_offset..)).map(|(offset, _)| *offset),
            );
            self.note_flush(node, at, &now);
            self.check_start(node, at, &now, replicas)?;
            self.replica_changed(node, at, now, replicas)?;
            truncated?;
            let seen = self.replicas.get(&(node, at)).filter(|_| !self.corrupt.contains(&(node, at)));
            removed.retain(|offset| seen.is_some_and(|seen| !seen.held.contains_key(offset)));
            if !removed.is_empty() {
                self.count_compaction(at, &removed);
                compaction::check_policy(node, replicas.broker_epoch(), at, published)?;
            }
        }
        truncations::check_reports(node, replicas)
    }

    /// Checks a broker's coordinators after a step.
    pub fn coordinators_stepped(
        &mut self,
        node: i32,
        groups: &SteppedGroups,
        transactions: &SteppedTransactions,
        share_states: &SteppedShareStates,
    ) -> Checked {
        let Some(image) = self.metadata.newest() else { return Ok(()) };
        let (truth, unread) = (&self.truth, &self.unread_commits);
        let is_read = |at| unread.get(&at).copied().unwrap_or_default() <= truth.partition(at).end();
        self.groups.coordinator_stepped(node, groups, image, is_read)?;
        self.coordinators.coordinator_stepped(node, transactions, image, is_read)?;
        self.share_states.coordinator_stepped(node, share_states, image, is_read)
    }

    fn replica_changed(
        &mut self,
        node: i32,
        at: TopicIdPartition,
        now: ReplicaInspection,
        replicas: &SteppedReplicas,
    ) -> Checked {
        if now.is_offline {
            // An offline replica serves nothing until it is opened again.
            self.replicas.remove(&(node, at));
            if now.leader.is_some() && now.high_watermark > self.committed_end(at) {
                self.unread_commits.insert(at, now.high_watermark);
            }
            return Ok(());
        }
        // A replica that was replaced by an empty one counts its cuts and swaps from 0 again.
        let is_continued = |before: &ReplicaInspection| {
            (before.cuts, before.swaps) == (now.cuts, now.swaps) && before.log_end_offset <= now.log_end_offset
        };
        let mut seen = match self.replicas.remove(&(node, at)) {
            Some(seen) if is_continued(&seen.inspection) => seen,
            _ => SeenReplica {
                inspection: now.clone(),
                batches: Vec::new(),
                held: BTreeMap::new(),
                readable_from: 0,
                is_checked: false,
            },
        };
        let cleanup = self.cleanup(at);
        let from = seen.batches.last().map_or(now.log_start_offset, |batch| batch.last + 1);
        let ReadBatches { marks, chunks, readable_from } = self.read((node, at), replicas, from..now.log_end_offset)?;
        seen.readable_from = seen.readable_from.max(readable_from);
        let compacted_upto = if cleanup == Cleanup::Keys { self.committed_end(at) } else { 0 };
        self.matching.check(node, at, &marks, compacted_upto)?;
        seen.batches.extend_from_slice(&marks);
        if cleanup == Cleanup::Keys {
            seen.held.append(&mut records_of(at, &chunks)?);
        }
        let checked_to = if marks.is_empty() { seen.inspection.high_watermark } else { from.min(now.high_watermark) };
        let checked_to = checked_to.min(seen.inspection.high_watermark);
        let new_leader = now.leader.as_ref().is_some_and(|leader| {
            let newest = self.newest_leader_epochs.entry(at).or_insert(LeaderEpoch::NONE);
            std::mem::replace(newest, leader.leader_epoch.max(*newest)) < leader.leader_epoch
        });
        seen.is_checked &= seen.inspection.leader_epoch == now.leader_epoch;
        seen.inspection = now;
        self.committed_by(node, at, &seen, replicas, checked_to, chunks)?;
        if new_leader {
            let (end, committed) = (seen.inspection.log_end_offset, self.committed_end(at));
            leader_completeness::is_long_enough(node, at, end, committed)?;
            self.agree("LeaderCompleteness", (node, at), &seen, (0, self.truth.partition(at).end()))?;
        }
        if let (Some(leader), Some(state)) =
            (&seen.inspection.leader, self.metadata.newest().and_then(|image| image.partition(at)))
        {
            quorum_superset::check(node, at, leader, state)?;
        }
        seen.is_checked = seen.is_checked || self.check_whole_log(node, at, replicas)?;
        self.replicas.insert((node, at), seen);
        self.check_candidates(at)
    }

    /// Checks a replica's committed records against the truth. A leader may extend the truth.
    fn committed_by(
        &mut self,
        node: i32,
        at: TopicIdPartition,
        seen: &SeenReplica,
        replicas: &SteppedReplicas,
        checked_to: Offset,
        mut chunks: Vec<Bytes>,
    ) -> Checked {
        let high_watermark = seen.inspection.high_watermark;
        let end = self.truth.partition(at).end();
        self.agree("NoCommittedRecordLost", (node, at), seen, (checked_to, high_watermark.min(end)))?;
        if high_watermark <= end {
            return Ok(());
        }
        let committed = self.unread_commits.get(&at).copied().unwrap_or_default().max(end);
        if seen.inspection.leader.is_none() && high_watermark > committed {
            let what =
                format!("{at}: follower {node} holds {high_watermark} for committed, and no leader beyond {committed}");
            return Err(Violation::new("followers learn of commits", what));
        }
        let first = seen.batches.partition_point(|batch| batch.last < end);
        let last = seen.batches.partition_point(|batch| batch.last < high_watermark);
        let marks = &seen.batches[first..last];
        if marks.first().is_some_and(|mark| chunks.is_empty() || first_offset(&chunks) > mark.base) {
            chunks = self.read((node, at), replicas, end..high_watermark)?.chunks;
        }
        if self.corrupt.contains(&(node, at)) && (seen.readable_from > end || first_offset(&chunks) > end) {
            self.unread_commits.insert(at, high_watermark.max(committed));
            return Ok(());
        }
        self.truth.extend(at, marks, &chunks, self.cleanup(at) == Cleanup::Keys)?;
        self.check_transactions_flushed(at, &seen.inspection)?;
        self.check_recorded_durability(at)?;
        let topic = self.metadata.newest().and_then(|image| image.topic(at.topic_id));
        let (name, offsets) = (topic.map(|topic| &*topic.name), (end, high_watermark));
        match name {
            Some(OFFSETS_TOPIC) => self.groups.committed(at, offsets, &chunks)?,
            Some(TRANSACTIONS_TOPIC) => return self.coordinators.committed(at, offsets, &chunks),
            Some(SHARE_STATE_TOPIC) => return self.share_states.committed(at, offsets, &chunks),
            _ => {}
        }
        let (coordinators, unread) = (&self.coordinators, &self.unread_commits);
        // The decision may be among the records that a failed disk kept the observer from reading.
        let is_decided = |marker: &LoggedMarker| !unread.is_empty() || coordinators.has_decided(marker);
        self.transactions.committed(at, offsets, &chunks, is_decided)
    }

    /// Checks that a replica has the committed records between two offsets: all from its log start
    /// on, or those that compaction must keep.
    fn agree(
        &self,
        rule: &'static str,
        (node, at): (i32, TopicIdPartition),
        seen: &SeenReplica,
        (from, upto): (Offset, Offset),
    ) -> Checked {
        let truth = self.truth.partition(at);
        // Records below the log start are never served.
        let from = from.max(seen.inspection.log_start_offset).max(seen.readable_from);
        match self.cleanup(at) {
            Cleanup::Keys => {
                compaction::check(format_args!("broker {node}"), at, (&seen.batches, &seen.held), truth, (from, upto))
            }
            _ => leader_completeness::agree(rule, node, at, &seen.batches, truth, from, upto),
        }
    }

    /// Forgets the deletions that a node has confirmed, because it has lost the files that record them.
    pub fn lost_log_starts(&mut self, node: i32) {
        self.log_starts.wiped(node);
        self.lost_starts.insert(node, self.image().broker_epoch(BrokerId(node)));
    }

    /// Allows a log start to move. Must be called before the leader's log is inspected.
    pub fn deletion_begun(&mut self, news: &DeletionEvent) {
        if let DeletionEvent::Begun { at, before } = news {
            self.log_starts.asked(*at, *before);
        }
    }

    /// Checks a leader's response that records are deleted on all live replicas.
    pub fn deletion_done(&mut self, news: &DeletionEvent) -> Checked {
        let DeletionEvent::Done { at, low_watermark, live } = news else { return Ok(()) };
        if *low_watermark > 0 {
            self.count_feature(*at, Feature::DeleteRecords);
        }
        if self.tiering(*at) == Tiering::Always {
            self.remote_logs.check_deleted(*at, *low_watermark)?;
        }
        let seen = |node: &i32| Some((*node, self.replicas.get(&(*node, *at))?.inspection.log_start_offset));
        // A leader cannot know that a follower has lost its disk until the follower registers again.
        let live = live.iter().filter(|(node, epoch)| self.lost_starts.get(node).copied().flatten() < Some(*epoch));
        let starts: Vec<(i32, Offset)> = live.filter_map(|(node, _)| seen(node)).collect();
        self.log_starts.deleted(*at, *low_watermark, &starts)
    }

    fn check_candidates(&self, at: TopicIdPartition) -> Checked {
        let Some(image) = self.metadata.newest() else { return Ok(()) };
        let Some(state) = image.partition(at) else { return Ok(()) };
        let end_of = |node: i32| {
            // A power cut loses unflushed records. The controllers remove the replica from ISR and
            // ELR when the broker registers again; until then it only seems to be a candidate.
            let seems = state.durability == Durability::Written && self.without_power.contains(&node);
            self.replicas
                .get(&(node, at))
                .filter(|_| !seems && !self.rollbacks.contains_key(&node))
                .map(|seen| seen.inspection.log_end_offset)
        };
        candidate_completeness::check(at, state, self.truth.partition(at).end(), end_of)
    }
}

fn first_offset(chunks: &[Bytes]) -> Offset {
    let first = chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)).next();
    first.and_then(Result::ok).map_or(Offset::MAX, |batch| batch.base_offset())
}
