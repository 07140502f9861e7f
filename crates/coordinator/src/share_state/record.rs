use std::sync::Arc;

use bytes::Bytes;
use raftsman_protocol::messages::share_state_records::{
    ShareSnapshotKey, ShareSnapshotValue, StateBatch as BatchValue,
};
use raftsman_protocol::{EncodeError, Message, Reader};

use super::{Key, Stored};
use crate::runtime::{self, RecordError, read_versioned, versioned};
use crate::share_state::StateBatch;

const SNAPSHOT: i16 = 0;
const VALUE: i16 = 0;

/// One record of `__share_group_state`: a partition's whole state. `None` is a tombstone.
#[derive(Debug, Clone, PartialEq)]
pub struct Record {
    pub key: Key,
    pub value: Option<Arc<Stored>>,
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
        let Key { group, topic, partition } = self.key.clone();
        let key = ShareSnapshotKey { group_id: group, topic_id: topic, partition };
        let value = self.value.as_deref().map(|stored| versioned(&to_value(stored), VALUE)).transpose()?;
        Ok((versioned(&key, SNAPSHOT)?, value))
    }

    /// `None` for changes between snapshots, which only Kafka writes.
    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Record>, RecordError> {
        let mut key = Reader::new(key);
        if key.i16()? != SNAPSHOT {
            return Ok(None);
        }
        let ShareSnapshotKey { group_id, topic_id, partition } = ShareSnapshotKey::decode(&mut key, SNAPSHOT)?;
        let value = value.map(|bytes| read_versioned::<ShareSnapshotValue>(bytes, "share group state")).transpose()?;
        let key = Key { group: group_id.detached(), topic: topic_id, partition };
        Ok(Some(Record { key, value: value.map(|value| Arc::new(from_value(value))) }))
    }
}

fn to_value(stored: &Stored) -> ShareSnapshotValue {
    let batch = |batch: &StateBatch| BatchValue {
        first_offset: batch.first,
        last_offset: batch.last,
        delivery_state: batch.state,
        delivery_count: batch.deliveries,
    };
    ShareSnapshotValue {
        snapshot_epoch: stored.snapshot_epoch,
        state_epoch: stored.state_epoch,
        leader_epoch: stored.leader_epoch,
        start_offset: stored.start,
        delivery_complete_count: stored.finished_count,
        create_timestamp: stored.created_ms,
        write_timestamp: stored.written_ms,
        state_batches: stored.batches.iter().map(batch).collect(),
    }
}

fn from_value(value: ShareSnapshotValue) -> Stored {
    let batch = |batch: BatchValue| StateBatch {
        first: batch.first_offset,
        last: batch.last_offset,
        state: batch.delivery_state,
        deliveries: batch.delivery_count,
    };
    Stored {
        snapshot_epoch: value.snapshot_epoch,
        state_epoch: value.state_epoch,
        leader_epoch: value.leader_epoch,
        start: value.start_offset,
        finished_count: value.delivery_complete_count,
        created_ms: value.create_timestamp,
        written_ms: value.write_timestamp,
        batches: value.state_batches.into_iter().map(batch).collect(),
    }
}
