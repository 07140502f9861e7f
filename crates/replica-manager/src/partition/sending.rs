//! The replica operations that replication streams call.

use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::{ColdRead, Log, ReadData};
use raftsman_metadata::ThrottledSide;
use raftsman_records::{Chunks, split_batches};
use raftsman_replication::{Durability, LeaderEvent, SubscriptionKey};
use raftsman_rpc::replica as pb;
use raftsman_types::{BrokerId, ErrorCode, MonotonicTime, Offset, TopicIdPartition};

use super::core::SendStream;
use super::leading::producers_for;
use super::{LeaderRole, Partition, Role};
use crate::conditions::events::Event;
use crate::subscriptions::replica::{FollowerRead, FollowerRecords, SendDelay, StreamedReplica};

/// How much may be sent to a follower now.
struct SendLimit {
    max_bytes: usize,
    /// Whether the bytes count against this broker's `leader.replication.throttled.rate`.
    counts: bool,
    can_wait: bool,
}

impl StreamedReplica for Partition {
    fn at(&self) -> TopicIdPartition {
        self.at
    }

    fn is_throttled_follower(&self) -> bool {
        let me = self.core.me();
        if self.core.catch_up.is_paused(|| self.core.now()) {
            let image = self.core.image();
            let known = image.topic(self.at.topic_id).zip(image.partition(self.at));
            // Catching up is paused (see `CatchUpPause`). The pause does not apply to a partition that is below
            // `min.insync.replicas`, because that partition rejects writes until this replica has caught up.
            if known.is_some_and(|(topic, it)| {
                !it.isr.contains(&me) && it.isr.len() >= image.min_insync_replicas(topic, it)
            }) {
                return true;
            }
        }
        self.core.throttle.is_set(ThrottledSide::Follower)
            && self.settings.read().throttled_followers.contains(self.at.partition, me)
            && self.core.image().partition(self.at).is_some_and(|state| !state.isr.contains(&me))
    }

    fn load_for_follower(&self, cold: &ColdRead) -> bool {
        self.load_cold(cold)
    }

    fn acked(self: &Arc<Self>, key: SubscriptionKey, ack: &pb::Ack) -> Offset {
        let &pb::Ack { written_offset, flushed_offset, log_start_offset, .. } = ack;
        let mut state = self.state.lock();
        if matches!(state.role, Role::Leader(_)) {
            self.step_leader(&mut state, LeaderEvent::Acked { key, written_offset, flushed_offset, log_start_offset });
        }
        match state.durability() {
            Durability::Written => written_offset,
            Durability::Flushed => flushed_offset,
        }
    }

    fn on_stream_broken(self: &Arc<Self>, key: SubscriptionKey, probed: Option<MonotonicTime>) {
        let mut state = self.state.lock();
        self.lose_stream(&mut state, key, probed);
    }

    fn read_for_follower(self: &Arc<Self>, read: &FollowerRead) -> Result<Option<FollowerRecords>, SendDelay> {
        let &FollowerRead { key, from, may_wait, .. } = read;
        let state = self.state.lock();
        let Role::Leader(leader) = &state.role else { return Ok(None) };
        let Some(send_stream) = leader.subscriber(key) else { return Ok(None) };
        let end = state.log.log_end_offset();
        if from >= end {
            return Ok(None);
        }
        let limit = self.limit(leader, read)?;
        let max_bytes = read.max_bytes.min(limit.max_bytes);
        let read = match may_wait {
            true => state.log.read(from, max_bytes, end, true),
            false => match state.log.read_without_waiting(from, max_bytes, end, true) {
                Ok(Err(cold)) => return Err(SendDelay::Cold(cold)),
                Ok(Ok(read)) => Ok(read),
                Err(error) => Err(error),
            },
        };
        match read {
            Ok(mut read) => {
                limit_offset_range(&mut read, from);
                let records = join(read.chunks);
                if leader.machine.may_need_expired_deletions(key, from)
                    && state.log.may_lack_deletions(from, &records, leader.machine.epoch_start_offset())
                {
                    self.request_recopy(&state.log, send_stream, key, read.next_offset);
                    return Ok(None);
                }
                self.core.metrics.replicated_out.add(records.len() as u64);
                if limit.counts {
                    self.core.throttle.spend(ThrottledSide::Leader, records.len(), self.core.now());
                }
                Ok(Some(FollowerRecords {
                    previous_offset: from,
                    previous_epoch: state.epoch_before(from),
                    next_offset: read.next_offset,
                    high_watermark: state.high_watermark,
                    log_start_offset: state.log.log_start_offset(),
                    replicated_offset: leader.machine.replicated_offset(),
                    flush_target: state.flush_target(),
                    more: read.next_offset < end,
                    can_wait: limit.can_wait,
                    records,
                }))
            }
            Err(error) => {
                let send_stream = Arc::clone(send_stream);
                let code = error.error_code();
                let log_start_offset = state.log.log_start_offset();
                let producers = producers_for(&state.log, code, log_start_offset);
                drop(state);
                self.on_read_error(&error);
                // The read failed, so reject the subscription, which makes the follower subscribe again. If the follower
                // asked for an offset below the log start offset, the rejection tells it where the log starts.
                send_stream.reject_with_producers(key.subscription, code, log_start_offset, producers, None);
                Ok(None)
            }
        }
    }

    fn waits_for(&self, follower: BrokerId) -> bool {
        matches!(&self.state.lock().role, Role::Leader(leader) if leader.machine.waits_for(follower, self.core.now()))
    }

    fn watermarks(&self) -> pb::Watermarks {
        let state = self.state.lock();
        pb::Watermarks {
            high_watermark: state.high_watermark,
            log_start_offset: state.log.log_start_offset(),
            replicated_offset: state.replicated_offset(),
        }
    }
}

impl Partition {
    fn limit(&self, leader: &LeaderRole, read: &FollowerRead) -> Result<SendLimit, SendDelay> {
        let now = self.core.now();
        if leader.machine.waits_for(read.key.broker, now) {
            // The high watermark waits for this follower. Do not throttle it, because that would delay acks=all writes.
            return Ok(SendLimit { max_bytes: usize::MAX, counts: false, can_wait: false });
        }
        // This follower is catching up. Its traffic may be delayed only while the ISR meets `min.insync.replicas`.
        // Otherwise the catch-up is urgent, because acks=all writes are rejected until the follower has joined the ISR.
        let can_wait = leader.machine.check_append().is_ok();
        if can_wait && !read.may_catch_up {
            return Err(SendDelay::WindowFull);
        }
        let of_follower = read.allowance.map_or(usize::MAX, |bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
        let counts = self.core.throttle.is_set(ThrottledSide::Leader)
            && self.settings.read().throttled_leaders.contains(self.at.partition, self.core.me());
        let own = match counts && of_follower > 0 {
            true => self.core.throttle.allowance(ThrottledSide::Leader, now),
            false => usize::MAX,
        };
        match own.min(of_follower) {
            0 => {
                self.core.events.record(now, Event::Throttled(read.key.broker), self.at, String::new());
                Err(SendDelay::Throttled)
            }
            max_bytes => Ok(SendLimit { max_bytes, counts, can_wait }),
        }
    }

    /// Ends a subscription, and tells the follower to copy the log again because of gaps below `compacted_upto`.
    pub(super) fn request_recopy(&self, log: &Log, stream: &SendStream, key: SubscriptionKey, compacted_upto: Offset) {
        let start = log.log_start_offset();
        if self.core.findings.has_any(self.at) {
            // This leader's log has corruption, so do not request a new copy. The follower would be unable to complete
            // the copy, and the repair may need the follower's records.
            return stream.reject(key.subscription, ErrorCode::KafkaStorageError, start);
        }
        let error = ErrorCode::OffsetOutOfRange;
        stream.reject_with_producers(key.subscription, error, start, log.producers_below(start), Some(compacted_upto));
    }
}

/// Drops the batches that end 2³¹ or more offsets after `from`, except for the first batch. A follower appends each
/// read to one segment, and a segment spans fewer than 2³¹ offsets. In a compacted log, even a read of a few bytes can
/// span more.
fn limit_offset_range(read: &mut ReadData, from: Offset) {
    let limit = from.saturating_add(i32::MAX.into());
    if read.next_offset > limit {
        for batch in split_batches(join(std::mem::take(&mut read.chunks)), false).map_while(Result::ok) {
            if batch.last_offset() >= limit && !read.chunks.is_empty() {
                break;
            }
            read.next_offset = batch.last_offset() + 1;
            read.chunks.push(batch.into_bytes());
        }
    }
}

/// Joins chunks into one. A single chunk is not copied.
fn join(mut chunks: Chunks) -> Bytes {
    match chunks.len() {
        0 => Bytes::new(),
        1 => chunks.swap_remove(0),
        _ => {
            let mut joined = Vec::with_capacity(chunks.iter().map(Bytes::len).sum());
            for chunk in &chunks {
                joined.extend_from_slice(chunk);
            }
            joined.into()
        }
    }
}
