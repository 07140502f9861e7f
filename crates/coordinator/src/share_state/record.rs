use std::sync::Arc;

use bytes::Bytes;
use raftsman_protocol::messages::share_state_records::{
    ShareSnapshotKey, ShareSnapshotValue, ShareUpdateValue, StateBatch as BatchValue,
};
use raftsman_protocol::{EncodeError, Message, Reader, Writer};
use raftsman_types::Offset;

use super::{EpochHistory, Key, Stored};
use crate::runtime::{self, RecordError, read_versioned, versioned};
use crate::share_state::StateBatch;

/// The key types of ShareSnapshot and ShareUpdate records. Both keys have the same fields.
const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
const VALUE: i16 = 0;
const KIND: &str = "share group state";

/// One record of `__share_group_state`.
#[derive(Debug, Clone, PartialEq)]
pub struct Record {
    pub key: Key,
    pub value: Value,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// A ShareSnapshot record: the whole state of a share partition.
    Snapshot(Arc<Stored>),
    /// A ShareUpdate record: changes to apply on top of the last snapshot.
    Update(Update),
    Tombstone,
}

/// The changes to a share partition's state. Raftsman writes all changes since the last snapshot, while Kafka writes
/// only the changes since the previous record.
#[derive(Debug, Clone, PartialEq)]
pub struct Update {
    /// The epoch of the snapshot that this update applies to.
    pub snapshot_epoch: i32,
    /// The new leader epoch, or -1 if unchanged.
    pub leader_epoch: i32,
    /// The new start offset, or -1 if unchanged.
    pub start: Offset,
    /// See [`Stored::finished_count`]. Only Kafka reads this field.
    pub finished_count: i32,
    /// Whether the snapshot's [`Stored::history`] still applies. Kafka and releases before 0.6.0 do not maintain it.
    pub keeps_history: bool,
    pub batches: Vec<StateBatch>,
}

impl runtime::Record for Record {
    type Key = Key;
    type Subject = Key;

    fn key(&self) -> Key {
        self.key.clone()
    }

    fn subject(&self) -> Key {
        self.key.clone()
    }

    fn encode(&self) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        let (kind, value) = match &self.value {
            Value::Snapshot(stored) => (SNAPSHOT, Some(versioned(&snapshot_value(stored), VALUE)?)),
            Value::Update(update) => (UPDATE, Some(versioned(&update_value(update), VALUE)?)),
            Value::Tombstone => (SNAPSHOT, None),
        };
        let Key { group, topic, partition } = self.key.clone();
        let mut key = Writer::new();
        key.i16(kind);
        ShareSnapshotKey { group_id: group, topic_id: topic, partition }.encode(&mut key, SNAPSHOT)?;
        Ok((key.into_bytes(), value))
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Record>, RecordError> {
        let mut key = Reader::new(key);
        let value = match (key.i16()?, value) {
            (SNAPSHOT, Some(bytes)) => Value::Snapshot(Arc::new(snapshot(read_versioned(bytes, KIND)?))),
            (SNAPSHOT, None) => Value::Tombstone,
            (UPDATE, Some(bytes)) => Value::Update(update(read_versioned(bytes, KIND)?)),
            // Ignore a tombstone with a ShareUpdate key. Only a tombstone with a ShareSnapshot key deletes the state.
            (UPDATE, None) => return Ok(None),
            (kind, _) => return Err(RecordError::UnknownType(kind)),
        };
        let ShareSnapshotKey { group_id, topic_id, partition } = ShareSnapshotKey::decode(&mut key, SNAPSHOT)?;
        Ok(Some(Record { key: Key { group: group_id.detached(), topic: topic_id, partition }, value }))
    }
}

fn snapshot_value(stored: &Stored) -> ShareSnapshotValue {
    ShareSnapshotValue {
        snapshot_epoch: stored.snapshot_epoch,
        state_epoch: stored.state_epoch,
        leader_epoch: stored.leader_epoch,
        start_offset: stored.start,
        delivery_complete_count: stored.finished_count,
        create_timestamp: stored.created_ms,
        write_timestamp: stored.written_ms,
        removed_count: stored.removed_count,
        removed_ms: stored.removed_ms,
        epoch_history: stored.history.to_pairs(),
        state_batches: stored.batches.iter().map(batch_value).collect(),
    }
}

fn snapshot(value: ShareSnapshotValue) -> Stored {
    Stored {
        snapshot_epoch: value.snapshot_epoch,
        state_epoch: value.state_epoch,
        leader_epoch: value.leader_epoch,
        history: EpochHistory::from_pairs(&value.epoch_history),
        start: value.start_offset,
        finished_count: value.delivery_complete_count,
        created_ms: value.create_timestamp,
        written_ms: value.write_timestamp,
        removed_count: value.removed_count,
        removed_ms: value.removed_ms,
        batches: value.state_batches.into_iter().map(batch).collect(),
        updates: None,
    }
}

fn update_value(update: &Update) -> ShareUpdateValue {
    ShareUpdateValue {
        snapshot_epoch: update.snapshot_epoch,
        leader_epoch: update.leader_epoch,
        start_offset: update.start,
        state_batches: update.batches.iter().map(batch_value).collect(),
        delivery_complete_count: update.finished_count,
        keeps_epoch_history: update.keeps_history,
    }
}

fn update(value: ShareUpdateValue) -> Update {
    let batches = value.state_batches.into_iter().map(batch).collect();
    Update {
        snapshot_epoch: value.snapshot_epoch,
        leader_epoch: value.leader_epoch,
        start: value.start_offset,
        finished_count: value.delivery_complete_count,
        keeps_history: value.keeps_epoch_history,
        batches,
    }
}

fn batch_value(batch: &StateBatch) -> BatchValue {
    BatchValue {
        first_offset: batch.first,
        last_offset: batch.last,
        delivery_state: batch.state,
        delivery_count: batch.deliveries,
    }
}

fn batch(value: BatchValue) -> StateBatch {
    StateBatch {
        first: value.first_offset,
        last: value.last_offset,
        state: value.delivery_state,
        deliveries: value.delivery_count,
    }
}
