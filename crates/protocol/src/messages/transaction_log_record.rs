// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Records of __transaction_state: a transactional id and where its transaction is. The key's version is its record type.

use raftsman_types::Uuid;

use crate::message::{check_decode_version, check_encode_version};
use crate::{Data, DecodeError, EncodeError, Message, Reader, Str, Value, Writer};

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TransactionLogKey {
    /// Version 0.
    pub transactional_id: Str,
}

impl Message for TransactionLogKey {
    const NAME: &'static str = "TransactionLogKey";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        Ok(Self { transactional_id: r.string(false)? })
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.transactional_id, false)?;
        Ok(())
    }
}

impl Data for TransactionLogKey {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("transactionalId", Value::from(&self.transactional_id)))])
    }
}

/// Versions 0-1.
#[derive(Debug, Clone, PartialEq)]
pub struct TransactionLogValue {
    /// Versions 0-1.
    pub producer_id: i64,
    /// Version 1, tag 0, default -1.
    pub previous_producer_id: i64,
    /// Version 1, tag 1, default -1.
    pub next_producer_id: i64,
    /// Versions 0-1.
    pub producer_epoch: i16,
    /// Version 1, tag 3, default -1.
    pub next_producer_epoch: i16,
    /// Versions 0-1.
    pub transaction_timeout_ms: i32,
    /// Versions 0-1.
    pub transaction_status: i8,
    /// Versions 0-1, nullable.
    pub transaction_partitions: Option<Vec<PartitionsSchema>>,
    /// Versions 0-1.
    pub transaction_last_update_timestamp_ms: i64,
    /// Versions 0-1.
    pub transaction_start_timestamp_ms: i64,
    /// Version 1, tag 2, default 0.
    pub client_transaction_version: i16,
    /// Version 1, tag 4, default -1.
    pub last_producer_epoch: i16,
    /// Version 1, tag 10000.
    pub topic_ids: Vec<TopicIdSchema>,
    /// Version 1, tag 10001.
    pub deferred_markers: Vec<DeferredMarkersSchema>,
}

impl Default for TransactionLogValue {
    fn default() -> Self {
        Self {
            producer_id: 0,
            previous_producer_id: -1,
            next_producer_id: -1,
            producer_epoch: 0,
            next_producer_epoch: -1,
            transaction_timeout_ms: 0,
            transaction_status: 0,
            transaction_partitions: Some(Vec::new()),
            transaction_last_update_timestamp_ms: 0,
            transaction_start_timestamp_ms: 0,
            client_transaction_version: 0,
            last_producer_epoch: -1,
            topic_ids: Vec::new(),
            deferred_markers: Vec::new(),
        }
    }
}

impl Message for TransactionLogValue {
    const NAME: &'static str = "TransactionLogValue";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=1;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let flexible = version >= 1;
        let mut value = Self {
            producer_id: r.i64()?,
            previous_producer_id: -1,
            next_producer_id: -1,
            producer_epoch: r.i16()?,
            next_producer_epoch: -1,
            transaction_timeout_ms: r.i32()?,
            transaction_status: r.i8()?,
            transaction_partitions: r.nullable_array(flexible, 2, |r| PartitionsSchema::decode(r, version))?,
            transaction_last_update_timestamp_ms: r.i64()?,
            transaction_start_timestamp_ms: r.i64()?,
            client_transaction_version: 0,
            last_producer_epoch: -1,
            topic_ids: Vec::new(),
            deferred_markers: Vec::new(),
        };
        if flexible {
            for _ in 0..r.tagged_field_count()? {
                let (tag, end) = r.tagged_field()?;
                match tag {
                    0 => value.previous_producer_id = r.i64()?,
                    1 => value.next_producer_id = r.i64()?,
                    3 => value.next_producer_epoch = r.i16()?,
                    2 => value.client_transaction_version = r.i16()?,
                    4 => value.last_producer_epoch = r.i16()?,
                    10000 => value.topic_ids = r.array(true, 18, |r| TopicIdSchema::decode(r, version))?,
                    10001 => {
                        value.deferred_markers = r.array(true, 30, |r| DeferredMarkersSchema::decode(r, version))?
                    }
                    _ => r.skip_tagged_field(end)?,
                }
                r.end_tagged_field(tag, end)?;
            }
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        let flexible = version >= 1;
        w.i64(self.producer_id);
        if version < 1 && self.previous_producer_id != -1 {
            return Err(EncodeError::UnsupportedField { field: "TransactionLogValue.previous_producer_id", version });
        }
        if version < 1 && self.next_producer_id != -1 {
            return Err(EncodeError::UnsupportedField { field: "TransactionLogValue.next_producer_id", version });
        }
        w.i16(self.producer_epoch);
        if version < 1 && self.next_producer_epoch != -1 {
            return Err(EncodeError::UnsupportedField { field: "TransactionLogValue.next_producer_epoch", version });
        }
        w.i32(self.transaction_timeout_ms);
        w.i8(self.transaction_status);
        w.nullable_array(self.transaction_partitions.as_deref(), flexible, |w, value| value.encode(w, version))?;
        w.i64(self.transaction_last_update_timestamp_ms);
        w.i64(self.transaction_start_timestamp_ms);
        if version < 1 && self.client_transaction_version != 0 {
            return Err(EncodeError::UnsupportedField {
                field: "TransactionLogValue.client_transaction_version",
                version,
            });
        }
        if version < 1 && self.last_producer_epoch != -1 {
            return Err(EncodeError::UnsupportedField { field: "TransactionLogValue.last_producer_epoch", version });
        }
        if version < 1 && !self.topic_ids.is_empty() {
            return Err(EncodeError::UnsupportedField { field: "TransactionLogValue.topic_ids", version });
        }
        if version < 1 && !self.deferred_markers.is_empty() {
            return Err(EncodeError::UnsupportedField { field: "TransactionLogValue.deferred_markers", version });
        }
        if flexible {
            let has_previous_producer_id = self.previous_producer_id != -1;
            let has_next_producer_id = self.next_producer_id != -1;
            let has_client_transaction_version = self.client_transaction_version != 0;
            let has_next_producer_epoch = self.next_producer_epoch != -1;
            let has_last_producer_epoch = self.last_producer_epoch != -1;
            let has_topic_ids = !self.topic_ids.is_empty();
            let has_deferred_markers = !self.deferred_markers.is_empty();
            w.uvarint(
                u32::from(has_previous_producer_id)
                    + u32::from(has_next_producer_id)
                    + u32::from(has_client_transaction_version)
                    + u32::from(has_next_producer_epoch)
                    + u32::from(has_last_producer_epoch)
                    + u32::from(has_topic_ids)
                    + u32::from(has_deferred_markers),
            );
            if has_previous_producer_id {
                w.tagged_field(0, |w| {
                    w.i64(self.previous_producer_id);
                    Ok(())
                })?;
            }
            if has_next_producer_id {
                w.tagged_field(1, |w| {
                    w.i64(self.next_producer_id);
                    Ok(())
                })?;
            }
            if has_client_transaction_version {
                w.tagged_field(2, |w| {
                    w.i16(self.client_transaction_version);
                    Ok(())
                })?;
            }
            if has_next_producer_epoch {
                w.tagged_field(3, |w| {
                    w.i16(self.next_producer_epoch);
                    Ok(())
                })?;
            }
            if has_last_producer_epoch {
                w.tagged_field(4, |w| {
                    w.i16(self.last_producer_epoch);
                    Ok(())
                })?;
            }
            if has_topic_ids {
                w.tagged_field(10000, |w| w.array(&self.topic_ids, true, |w, value| value.encode(w, version)))?;
            }
            if has_deferred_markers {
                w.tagged_field(10001, |w| w.array(&self.deferred_markers, true, |w, value| value.encode(w, version)))?;
            }
        }
        Ok(())
    }
}

impl Data for TransactionLogValue {
    fn to_value(&self, version: i16) -> Value {
        Value::of_fields([
            Some(("producerId", Value::from(&self.producer_id))),
            (version >= 1 && self.previous_producer_id != -1)
                .then(|| ("previousProducerId", Value::from(&self.previous_producer_id))),
            (version >= 1 && self.next_producer_id != -1)
                .then(|| ("nextProducerId", Value::from(&self.next_producer_id))),
            Some(("producerEpoch", Value::from(&self.producer_epoch))),
            (version >= 1 && self.next_producer_epoch != -1)
                .then(|| ("nextProducerEpoch", Value::from(&self.next_producer_epoch))),
            Some(("transactionTimeoutMs", Value::from(&self.transaction_timeout_ms))),
            Some(("transactionStatus", Value::from(&self.transaction_status))),
            Some((
                "transactionPartitions",
                self.transaction_partitions.as_ref().map_or(Value::Null, |value| {
                    Value::List(value.iter().map(|part| part.to_value(version)).collect())
                }),
            )),
            Some(("transactionLastUpdateTimestampMs", Value::from(&self.transaction_last_update_timestamp_ms))),
            Some(("transactionStartTimestampMs", Value::from(&self.transaction_start_timestamp_ms))),
            (version >= 1 && self.client_transaction_version != 0)
                .then(|| ("clientTransactionVersion", Value::from(&self.client_transaction_version))),
            (version >= 1 && self.last_producer_epoch != -1)
                .then(|| ("lastProducerEpoch", Value::from(&self.last_producer_epoch))),
        ])
    }
}

/// Part of `TransactionLogValue`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PartitionsSchema {
    /// Versions 0-1.
    pub topic: Str,
    /// Versions 0-1.
    pub partition_ids: Vec<i32>,
}

impl PartitionsSchema {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let value = Self { topic: r.string(flexible)?, partition_ids: r.array(flexible, 4, Reader::i32)? };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        w.string(&self.topic, flexible)?;
        w.array(&self.partition_ids, flexible, |w, value| {
            w.i32(*value);
            Ok(())
        })?;
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }
}

impl PartitionsSchema {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("topic", Value::from(&self.topic))),
            Some(("partitionIds", Value::List(self.partition_ids.iter().map(Value::from).collect()))),
        ])
    }
}

/// Part of `TransactionLogValue`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicIdSchema {
    /// Version 1.
    pub topic: Str,
    /// Version 1.
    pub topic_id: Uuid,
}

impl TopicIdSchema {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { topic: r.string(true)?, topic_id: r.uuid()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.topic, true)?;
        w.uuid(self.topic_id);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `TransactionLogValue`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeferredMarkersSchema {
    /// Version 1.
    pub topic_id: Uuid,
    /// Version 1.
    pub partition_ids: Vec<i32>,
    /// Version 1.
    pub producer_id: i64,
    /// Version 1.
    pub producer_epoch: i16,
    /// Version 1.
    pub committed: bool,
    /// Version 1.
    pub bumps_epoch: bool,
}

impl DeferredMarkersSchema {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            topic_id: r.uuid()?,
            partition_ids: r.array(true, 4, Reader::i32)?,
            producer_id: r.i64()?,
            producer_epoch: r.i16()?,
            committed: r.bool()?,
            bumps_epoch: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.array(&self.partition_ids, true, |w, value| {
            w.i32(*value);
            Ok(())
        })?;
        w.i64(self.producer_id);
        w.i16(self.producer_epoch);
        w.bool(self.committed);
        w.bool(self.bumps_epoch);
        w.uvarint(0);
        Ok(())
    }
}
