// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Adds partitions to a transaction. Since 4 brokers verify with it that partitions belong to one (KIP-890).

use raftsman_types::Uuid;

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 24, versions 0-5.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AddPartitionsToTxnRequest {
    /// Versions 4-5.
    pub transactions: Vec<AddPartitionsToTxnTransaction>,
    /// Versions 0-3.
    pub transactional_id: Str,
    /// Versions 0-3.
    pub producer_id: i64,
    /// Versions 0-3.
    pub producer_epoch: i16,
    /// Versions 0-3.
    pub topics: Vec<AddPartitionsToTxnTopic>,
}

impl Message for AddPartitionsToTxnRequest {
    const NAME: &'static str = "AddPartitionsToTxnRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=5;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let flexible = version >= 3;
        let value = Self {
            transactions: if version >= 4 {
                r.array(true, 14, |r| AddPartitionsToTxnTransaction::decode(r, version))?
            } else {
                Vec::new()
            },
            transactional_id: if version <= 3 { r.string(flexible)? } else { Str::default() },
            producer_id: if version <= 3 { r.i64()? } else { 0 },
            producer_epoch: if version <= 3 { r.i16()? } else { 0 },
            topics: if version <= 3 {
                r.array(flexible, 2, |r| AddPartitionsToTxnTopic::decode(r, version))?
            } else {
                Vec::new()
            },
        };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        let flexible = version >= 3;
        if version >= 4 {
            w.array(&self.transactions, true, |w, value| value.encode(w, version))?;
        } else if !self.transactions.is_empty() {
            return Err(EncodeError::UnsupportedField { field: "AddPartitionsToTxnRequest.transactions", version });
        }
        if version <= 3 {
            w.string(&self.transactional_id, flexible)?;
        } else if !self.transactional_id.is_empty() {
            return Err(EncodeError::UnsupportedField { field: "AddPartitionsToTxnRequest.transactional_id", version });
        }
        if version <= 3 {
            w.i64(self.producer_id);
        } else if self.producer_id != 0 {
            return Err(EncodeError::UnsupportedField { field: "AddPartitionsToTxnRequest.producer_id", version });
        }
        if version <= 3 {
            w.i16(self.producer_epoch);
        } else if self.producer_epoch != 0 {
            return Err(EncodeError::UnsupportedField { field: "AddPartitionsToTxnRequest.producer_epoch", version });
        }
        if version <= 3 {
            w.array(&self.topics, flexible, |w, value| value.encode(w, version))?;
        } else if !self.topics.is_empty() {
            return Err(EncodeError::UnsupportedField { field: "AddPartitionsToTxnRequest.topics", version });
        }
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }
}

const _: () = assert!(ApiKey::AddPartitionsToTxn as i16 == 24);

impl Request for AddPartitionsToTxnRequest {
    const KEY: ApiKey = ApiKey::AddPartitionsToTxn;
    type Response = AddPartitionsToTxnResponse;
}

/// Part of `AddPartitionsToTxnRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AddPartitionsToTxnTransaction {
    /// Versions 4-5.
    pub transactional_id: Str,
    /// Versions 4-5.
    pub producer_id: i64,
    /// Versions 4-5.
    pub producer_epoch: i16,
    /// Versions 4-5.
    pub verify_only: bool,
    /// Versions 4-5.
    pub topics: Vec<AddPartitionsToTxnTopic>,
}

impl AddPartitionsToTxnTransaction {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            transactional_id: r.string(true)?,
            producer_id: r.i64()?,
            producer_epoch: r.i16()?,
            verify_only: r.bool()?,
            topics: r.array(true, 2, |r| AddPartitionsToTxnTopic::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.transactional_id, true)?;
        w.i64(self.producer_id);
        w.i16(self.producer_epoch);
        w.bool(self.verify_only);
        w.array(&self.topics, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AddPartitionsToTxnRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AddPartitionsToTxnTopic {
    /// Versions 0-5.
    pub name: Str,
    /// Versions 0-5.
    pub partitions: Vec<i32>,
    /// Version 5, tag 10000, dropped in others.
    pub topic_id: Uuid,
}

impl AddPartitionsToTxnTopic {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let mut value =
            Self { name: r.string(flexible)?, partitions: r.array(flexible, 4, Reader::i32)?, topic_id: Uuid::ZERO };
        if flexible {
            for _ in 0..r.tagged_field_count()? {
                let (tag, end) = r.tagged_field()?;
                match tag {
                    10000 if version >= 5 => value.topic_id = r.uuid()?,
                    _ => r.skip_tagged_field(end)?,
                }
                r.end_tagged_field(tag, end)?;
            }
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        w.string(&self.name, flexible)?;
        w.array(&self.partitions, flexible, |w, value| {
            w.i32(*value);
            Ok(())
        })?;
        if flexible {
            let has_topic_id = version >= 5 && !self.topic_id.is_zero();
            w.uvarint(u32::from(has_topic_id));
            if has_topic_id {
                w.tagged_field(10000, |w| {
                    w.uuid(self.topic_id);
                    Ok(())
                })?;
            }
        }
        Ok(())
    }
}

/// API 24, versions 0-5.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AddPartitionsToTxnResponse {
    /// Versions 0-5.
    pub throttle_time_ms: i32,
    /// Versions 4-5, dropped in others.
    pub error_code: i16,
    /// Versions 4-5.
    pub results_by_transaction: Vec<AddPartitionsToTxnResult>,
    /// Versions 0-3.
    pub results_by_topic: Vec<AddPartitionsToTxnTopicResult>,
}

impl Message for AddPartitionsToTxnResponse {
    const NAME: &'static str = "AddPartitionsToTxnResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=5;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let flexible = version >= 3;
        let value = Self {
            throttle_time_ms: r.i32()?,
            error_code: if version >= 4 { r.i16()? } else { 0 },
            results_by_transaction: if version >= 4 {
                r.array(true, 3, |r| AddPartitionsToTxnResult::decode(r, version))?
            } else {
                Vec::new()
            },
            results_by_topic: if version <= 3 {
                r.array(flexible, 2, |r| AddPartitionsToTxnTopicResult::decode(r, version))?
            } else {
                Vec::new()
            },
        };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        let flexible = version >= 3;
        w.i32(self.throttle_time_ms);
        if version >= 4 {
            w.i16(self.error_code);
        }
        if version >= 4 {
            w.array(&self.results_by_transaction, true, |w, value| value.encode(w, version))?;
        } else if !self.results_by_transaction.is_empty() {
            return Err(EncodeError::UnsupportedField {
                field: "AddPartitionsToTxnResponse.results_by_transaction",
                version,
            });
        }
        if version <= 3 {
            w.array(&self.results_by_topic, flexible, |w, value| value.encode(w, version))?;
        } else if !self.results_by_topic.is_empty() {
            return Err(EncodeError::UnsupportedField {
                field: "AddPartitionsToTxnResponse.results_by_topic",
                version,
            });
        }
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }

    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, throttle_time_ms: i32) {
        self.throttle_time_ms = throttle_time_ms;
    }

    fn visit_errors(&self, visit: &mut dyn FnMut(i16)) {
        visit(self.error_code);
    }
}

/// Part of `AddPartitionsToTxnResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AddPartitionsToTxnResult {
    /// Versions 4-5.
    pub transactional_id: Str,
    /// Versions 4-5.
    pub topic_results: Vec<AddPartitionsToTxnTopicResult>,
}

impl AddPartitionsToTxnResult {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            transactional_id: r.string(true)?,
            topic_results: r.array(true, 2, |r| AddPartitionsToTxnTopicResult::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.transactional_id, true)?;
        w.array(&self.topic_results, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AddPartitionsToTxnResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AddPartitionsToTxnTopicResult {
    /// Versions 0-5.
    pub name: Str,
    /// Versions 0-5.
    pub results_by_partition: Vec<AddPartitionsToTxnPartitionResult>,
}

impl AddPartitionsToTxnTopicResult {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let value = Self {
            name: r.string(flexible)?,
            results_by_partition: r.array(flexible, 6, |r| AddPartitionsToTxnPartitionResult::decode(r, version))?,
        };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        w.string(&self.name, flexible)?;
        w.array(&self.results_by_partition, flexible, |w, value| value.encode(w, version))?;
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }
}

/// Part of `AddPartitionsToTxnResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AddPartitionsToTxnPartitionResult {
    /// Versions 0-5.
    pub partition_index: i32,
    /// Versions 0-5.
    pub partition_error_code: i16,
}

impl AddPartitionsToTxnPartitionResult {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let value = Self { partition_index: r.i32()?, partition_error_code: r.i16()? };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        w.i32(self.partition_index);
        w.i16(self.partition_error_code);
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }
}
