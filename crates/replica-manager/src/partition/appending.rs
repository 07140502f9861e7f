use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::{AppendInfo, Log, TransactionMarker};
use raftsman_records::BatchHeader;
use raftsman_replication::{Durability, LeaderEvent};
use raftsman_types::{LeaderEpoch, ProducerEpoch, ProducerId, WallTime};

use super::serving::Certainty;
use super::{Partition, ReplicaState, Role};
use crate::activity::CheckedGuard;
use crate::disk::flush_queue::FlushUrgency;
use crate::requests::transactions::{TransactionGuard, TransactionStatus, TransactionalBatch};
use crate::{Acks, AppendError, AppendOrigin, Appended};

/// The leader epoch for an append, and how certain this broker is that it is still the leader.
type Leadership = (LeaderEpoch, Certainty);

impl Partition {
    /// Appends a coordinator's batch, or a validated batch from a client.
    pub(super) fn append(
        self: &Arc<Self>,
        records: Bytes,
        acks: Acks,
        origin: AppendOrigin,
    ) -> Result<Appended, AppendError> {
        if matches!(origin, AppendOrigin::Coordinator(_)) && !self.directory().has_space(records.len(), false) {
            return Err(self.directory().disk_full_error());
        }
        let now = self.core.wall_time();
        let state = self.state.lock();
        self.check_not_mirrored(&self.settings.read())?;
        let leadership = self.writable_epoch(&state, acks)?;
        if self.repair().awaits_producer_state(&state, || records.clone()) {
            return Err(AppendError::NotLeaderOrFollower);
        }
        check_origin(&state.log, leadership.0, origin, &records)?;
        self.write(state, acks, leadership, now, |log, epoch| {
            log.allow_sequence_restart(&records, epoch, || self.core.image().is_undeleted(self.at))?;
            log.append_as_leader(records, epoch, now)
        })
    }

    /// Appends the marker that ends a producer's transaction. If the coordinator runs on this broker, it may pass as
    /// `known` the leader epoch in which it loaded its state. The append then fails if the leader epoch has changed.
    pub fn append_marker(
        self: &Arc<Self>,
        marker: &TransactionMarker,
        known: Option<LeaderEpoch>,
    ) -> Result<Appended, AppendError> {
        // Markers may use the reserved disk space, because a full disk must not keep transactions open.
        if !self.directory().has_space(raftsman_records::BATCH_HEADER_BYTES, false) {
            return Err(self.directory().disk_full_error());
        }
        let now = self.core.wall_time();
        let state = self.state.lock();
        let leadership = self.writable_epoch(&state, Acks::All)?;
        if known.is_some_and(|known| known != leadership.0)
            || self.repair().awaits_producer_state(&state, || marker.batch(now))
        {
            return Err(AppendError::NotLeaderOrFollower);
        }
        if let Some(skipped) = self.skip_marker_in_mirror(&state, marker, leadership.0)? {
            return Ok(skipped);
        }
        self.write(state, Acks::All, leadership, now, |log, epoch| log.append_marker(marker, epoch, now))
    }

    /// Returns whether the producer has an open transaction in this log. If it has none, the result contains a guard.
    /// The caller then verifies the transaction with its coordinator, and passes the guard to the append.
    pub fn transaction_status(&self, id: ProducerId, epoch: ProducerEpoch) -> Result<TransactionStatus, AppendError> {
        let state = self.state.lock();
        let (leader_epoch, _) = self.writable_epoch(&state, Acks::Leader)?;
        // A transaction that ends while its topic is deleted gets no marker in this log. If the topic is then restored
        // (undeleted), the transaction still looks open here. The producer's next batch belongs to a later transaction,
        // so the batch must wait until the old transaction's marker is written.
        let is_inherited = |start| state.log.epoch_of(start) != Some(leader_epoch);
        let may_have_ended =
            state.log.transaction_start(id).is_some_and(is_inherited) && self.core.image().is_undeleted(self.at);
        Ok(match state.log.has_open_transaction(id, epoch) && !may_have_ended {
            true => TransactionStatus::Open,
            false => {
                TransactionStatus::Unknown(TransactionGuard { leader_epoch, asked_at: state.log.log_end_offset() })
            }
        })
    }

    /// Runs `append` on the log, notifies the followers' streams, and schedules a flush.
    pub(super) fn write(
        self: &Arc<Self>,
        mut state: CheckedGuard<'_, ReplicaState>,
        acks: Acks,
        (epoch, certainty): Leadership,
        now: WallTime,
        append: impl FnOnce(&mut Log, LeaderEpoch) -> Result<AppendInfo, raftsman_log::AppendError>,
    ) -> Result<Appended, AppendError> {
        // The write to the file can be deferred until the next flush only if the producer's ack
        // waits for that flush too.
        let defers = acks == Acks::All && state.durability() == Durability::Flushed;
        state.log.defer_writes(defers);
        let write = self.directory().disk.begin_write(self.core.now());
        let written = append(&mut state.log, epoch);
        drop(write);
        let info = match written {
            Ok(info) => info,
            Err(error) => return Err(self.append_failed(error, certainty)),
        };
        let (first, last) = info.duplicate_of.unwrap_or((info.first_offset, info.last_offset));
        let needs_flush = info.duplicate_of.is_none() && self.needs_flush(&state, &info);
        if needs_flush {
            state.raise_flush_target(last + 1);
        }
        let appended = Appended {
            base_offset: first,
            last_offset: last,
            log_append_time_ms: info.log_append_time.unwrap_or(-1),
            log_start_offset: state.start(),
            leader_epoch: epoch,
            duplicate: info.duplicate_of.is_some(),
            awaits_flush: last < state.flush_target(),
        };
        if !appended.duplicate {
            let log_end_offset = state.log.log_end_offset();
            if acks != Acks::All {
                state.acked_end = log_end_offset;
            }
            self.step_leader(&mut state, LeaderEvent::Appended { log_end_offset, needs_flush });
            if let Role::Leader(leader) = &state.role {
                for (key, send_stream) in &leader.subscribers {
                    send_stream.on_append(key.subscription, info.appended_bytes);
                }
            }
            // The flush is urgent if the producer's response may depend on it.
            let urgency = if acks == Acks::All || needs_flush { FlushUrgency::Urgent } else { FlushUrgency::Delayed };
            self.flush_in_time(state, now, urgency);
        }
        Ok(appended)
    }

    fn append_failed(&self, error: raftsman_log::AppendError, certainty: Certainty) -> AppendError {
        use raftsman_log::AppendError as Log;
        let message = error.to_string();
        match error {
            // These errors come from the log's producer state, and producers treat them as fatal. If another broker may
            // have become the leader, that state may be stale, so return a retriable error instead.
            Log::OutOfOrderSequence { .. }
            | Log::ReusedSequence { .. }
            | Log::InvalidProducerEpoch { .. }
            | Log::OutsideOfTransaction { .. }
            | Log::CoordinatorFenced { .. }
                if certainty != Certainty::Sure =>
            {
                AppendError::NotLeaderOrFollower
            }
            Log::OutOfOrderSequence { .. } => AppendError::OutOfOrderSequence(message),
            Log::InvalidProducerEpoch { .. } => AppendError::InvalidProducerEpoch(message),
            Log::Storage(error) if error.is_out_of_space() => {
                self.directory().out_of_space();
                self.directory().disk_full_error()
            }
            Log::Storage(error) if error.is_out_of_files() => {
                self.core.ran_out_of_files(&error);
                AppendError::TooManyOpenFiles
            }
            Log::Storage(_) => {
                self.directory().fail(&self.core, &message);
                AppendError::Storage
            }
            other => AppendError::Invalid { code: other.error_code(), message, records: Vec::new() },
        }
    }

    /// Checks that this replica accepts appends. Returns its leader epoch, and how certain it is
    /// that it still leads.
    pub(super) fn writable_epoch(&self, state: &ReplicaState, acks: Acks) -> Result<Leadership, AppendError> {
        let Some((leader, certainty)) = self.serving(state) else { return Err(state.unavailable().into()) };
        if acks == Acks::All {
            let not_enough = |too_few: raftsman_replication::NotEnoughReplicas| AppendError::NotEnoughReplicas {
                in_sync: too_few.in_sync,
                required: too_few.required,
            };
            leader.machine.check_append().map_err(not_enough)?;
        }
        Ok((leader.machine.leader_epoch(), certainty))
    }
}

/// Runs the checks that depend on the origin of the records.
fn check_origin(log: &Log, epoch: LeaderEpoch, origin: AppendOrigin, records: &Bytes) -> Result<(), AppendError> {
    let gap = || AppendError::OutOfOrderSequence("the log has no earlier batch of the producer".to_owned());
    match origin {
        // The coordinator loaded its state in a different leader epoch (`known`). Another leader may have written
        // records since then, so the state may be stale.
        AppendOrigin::Coordinator(known) if known != epoch => Err(AppendError::NotLeaderOrFollower),
        AppendOrigin::ClientAfterRejection if !log.knows_producer_of(records) => Err(gap()),
        AppendOrigin::Transaction(batch) => check_transaction(log, epoch, batch, records, gap),
        _ => Ok(()),
    }
}

/// Allows a transactional batch only if the transaction coordinator has added this partition to the transaction.
/// Otherwise the coordinator would never write a marker here, and the transaction would hang.
fn check_transaction(
    log: &Log,
    epoch: LeaderEpoch,
    batch: TransactionalBatch,
    records: &Bytes,
    gap: impl Fn() -> AppendError,
) -> Result<(), AppendError> {
    let Ok(header) = BatchHeader::parse(records) else { return Ok(()) };
    let id = header.producer_id;
    if batch.follows_rejection && !log.knows_producer_of(records) {
        return Err(gap());
    }
    if log.has_open_transaction(id, header.producer_epoch) {
        return Ok(());
    }
    match batch.status {
        TransactionStatus::Unchecked => Ok(()),
        TransactionStatus::Unknown(guard)
            if guard.leader_epoch == epoch && !log.may_have_ended(id, guard.asked_at, batch.bumps_epoch) =>
        {
            // If the producer bumps its epoch for each transaction, the first batch of an epoch must have sequence
            // number 0. Any other number means that an earlier batch is missing.
            let is_gap = batch.bumps_epoch && header.base_sequence != 0 && log.is_first_of_epoch(&header);
            if is_gap { Err(gap()) } else { Ok(()) }
        }
        _ => Err(AppendError::TransactionEnded),
    }
}
