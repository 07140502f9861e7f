// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Scrubs the next segments of some replicas on one broker, and returns digests of their batches. The response

use raftsman_types::Uuid;

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 32011, version 0.
#[derive(Debug, Clone, PartialEq)]
pub struct VerifyReplicasRequest {
    /// Version 0, default -1.
    pub bytes_per_second: i64,
    /// Version 0.
    pub describe_only: bool,
    /// Version 0.
    pub replicas: Vec<VerifiableReplica>,
}

impl Default for VerifyReplicasRequest {
    fn default() -> Self {
        Self { bytes_per_second: -1, describe_only: false, replicas: Vec::new() }
    }
}

impl Message for VerifyReplicasRequest {
    const NAME: &'static str = "VerifyReplicasRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            bytes_per_second: r.i64()?,
            describe_only: r.bool()?,
            replicas: r.array(true, 53, |r| VerifiableReplica::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i64(self.bytes_per_second);
        w.bool(self.describe_only);
        w.array(&self.replicas, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

const _: () = assert!(ApiKey::VerifyReplicas as i16 == 32011);

impl Request for VerifyReplicasRequest {
    const KEY: ApiKey = ApiKey::VerifyReplicas;
    type Response = VerifyReplicasResponse;
}

/// Part of `VerifyReplicasRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct VerifiableReplica {
    /// Version 0.
    pub topic_id: Uuid,
    /// Version 0.
    pub partition: i32,
    /// Version 0.
    pub next_offset: i64,
    /// Version 0.
    pub compare_from: i64,
    /// Version 0.
    pub end_offset: i64,
    /// Version 0.
    pub offsets_per_digest: i64,
}

impl VerifiableReplica {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            topic_id: r.uuid()?,
            partition: r.i32()?,
            next_offset: r.i64()?,
            compare_from: r.i64()?,
            end_offset: r.i64()?,
            offsets_per_digest: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.i32(self.partition);
        w.i64(self.next_offset);
        w.i64(self.compare_from);
        w.i64(self.end_offset);
        w.i64(self.offsets_per_digest);
        w.uvarint(0);
        Ok(())
    }
}

/// API 32011, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct VerifyReplicasResponse {
    /// Version 0.
    pub throttle_time_ms: i32,
    /// Version 0.
    pub error_code: i16,
    /// Version 0.
    pub replicas: Vec<VerifiedReplica>,
}

impl Message for VerifyReplicasResponse {
    const NAME: &'static str = "VerifyReplicasResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            replicas: r.array(true, 68, |r| VerifiedReplica::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.throttle_time_ms);
        w.i16(self.error_code);
        w.array(&self.replicas, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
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

/// Part of `VerifyReplicasResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct VerifiedReplica {
    /// Version 0, nullable, default null.
    pub unavailable: Option<Str>,
    /// Version 0, nullable, default null.
    pub corruption: Option<Str>,
    /// Version 0.
    pub is_unrecoverable: bool,
    /// Version 0.
    pub log_start_offset: i64,
    /// Version 0.
    pub high_watermark: i64,
    /// Version 0.
    pub compacted_offset: i64,
    /// Version 0.
    pub is_compacted: bool,
    /// Version 0.
    pub is_tiered: bool,
    /// Version 0.
    pub size_bytes: i64,
    /// Version 0.
    pub next_offset: i64,
    /// Version 0.
    pub is_complete: bool,
    /// Version 0.
    pub read_bytes: i64,
    /// Version 0.
    pub rebuilt_files: i32,
    /// Version 0.
    pub rewritten_offset: i64,
    /// Version 0.
    pub digests: Vec<i64>,
}

impl VerifiedReplica {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            unavailable: r.nullable_string(true)?,
            corruption: r.nullable_string(true)?,
            is_unrecoverable: r.bool()?,
            log_start_offset: r.i64()?,
            high_watermark: r.i64()?,
            compacted_offset: r.i64()?,
            is_compacted: r.bool()?,
            is_tiered: r.bool()?,
            size_bytes: r.i64()?,
            next_offset: r.i64()?,
            is_complete: r.bool()?,
            read_bytes: r.i64()?,
            rebuilt_files: r.i32()?,
            rewritten_offset: r.i64()?,
            digests: r.array(true, 8, Reader::i64)?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.nullable_string(self.unavailable.as_ref(), true)?;
        w.nullable_string(self.corruption.as_ref(), true)?;
        w.bool(self.is_unrecoverable);
        w.i64(self.log_start_offset);
        w.i64(self.high_watermark);
        w.i64(self.compacted_offset);
        w.bool(self.is_compacted);
        w.bool(self.is_tiered);
        w.i64(self.size_bytes);
        w.i64(self.next_offset);
        w.bool(self.is_complete);
        w.i64(self.read_bytes);
        w.i32(self.rebuilt_files);
        w.i64(self.rewritten_offset);
        w.array(&self.digests, true, |w, value| {
            w.i64(*value);
            Ok(())
        })?;
        w.uvarint(0);
        Ok(())
    }
}
