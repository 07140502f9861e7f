// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! The corruption that a broker knows of, its quarantine and its last scrub. Raftsman's own API.

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 32010, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeIntegrityRequest {
    /// Version 0.
    pub counts_hidden_topics: bool,
}

impl Message for DescribeIntegrityRequest {
    const NAME: &'static str = "DescribeIntegrityRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { counts_hidden_topics: r.bool()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.bool(self.counts_hidden_topics);
        w.uvarint(0);
        Ok(())
    }
}

const _: () = assert!(ApiKey::DescribeIntegrity as i16 == 32010);

impl Request for DescribeIntegrityRequest {
    const KEY: ApiKey = ApiKey::DescribeIntegrity;
    type Response = DescribeIntegrityResponse;
}

/// API 32010, version 0.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeIntegrityResponse {
    /// Version 0.
    pub throttle_time_ms: i32,
    /// Version 0.
    pub error_code: i16,
    /// Version 0.
    pub node_id: i32,
    /// Version 0.
    pub hidden_topics: i32,
    /// Version 0, default -1.
    pub scrub_interval_ms: i64,
    /// Version 0, default -1.
    pub last_scrub_age_ms: i64,
    /// Version 0.
    pub is_scrub_overdue: bool,
    /// Version 0.
    pub found_count: i64,
    /// Version 0.
    pub repaired_count: i64,
    /// Version 0.
    pub corrupt_count: i32,
    /// Version 0.
    pub corrupt_ranges: Vec<DescribedCorruption>,
    /// Version 0.
    pub quarantined_count: i32,
    /// Version 0.
    pub quarantined_bytes: i64,
    /// Version 0.
    pub quarantined_paths: Vec<Str>,
}

impl Default for DescribeIntegrityResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: 0,
            node_id: 0,
            hidden_topics: 0,
            scrub_interval_ms: -1,
            last_scrub_age_ms: -1,
            is_scrub_overdue: false,
            found_count: 0,
            repaired_count: 0,
            corrupt_count: 0,
            corrupt_ranges: Vec::new(),
            quarantined_count: 0,
            quarantined_bytes: 0,
            quarantined_paths: Vec::new(),
        }
    }
}

impl Message for DescribeIntegrityResponse {
    const NAME: &'static str = "DescribeIntegrityResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            node_id: r.i32()?,
            hidden_topics: r.i32()?,
            scrub_interval_ms: r.i64()?,
            last_scrub_age_ms: r.i64()?,
            is_scrub_overdue: r.bool()?,
            found_count: r.i64()?,
            repaired_count: r.i64()?,
            corrupt_count: r.i32()?,
            corrupt_ranges: r.array(true, 24, |r| DescribedCorruption::decode(r, version))?,
            quarantined_count: r.i32()?,
            quarantined_bytes: r.i64()?,
            quarantined_paths: r.array(true, 1, |r| r.string(true))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.throttle_time_ms);
        w.i16(self.error_code);
        w.i32(self.node_id);
        w.i32(self.hidden_topics);
        w.i64(self.scrub_interval_ms);
        w.i64(self.last_scrub_age_ms);
        w.bool(self.is_scrub_overdue);
        w.i64(self.found_count);
        w.i64(self.repaired_count);
        w.i32(self.corrupt_count);
        w.array(&self.corrupt_ranges, true, |w, value| value.encode(w, version))?;
        w.i32(self.quarantined_count);
        w.i64(self.quarantined_bytes);
        w.array(&self.quarantined_paths, true, |w, value| w.string(value, true))?;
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

/// Part of `DescribeIntegrityResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedCorruption {
    /// Version 0.
    pub topic: Str,
    /// Version 0.
    pub partition: i32,
    /// Version 0.
    pub start_offset: i64,
    /// Version 0.
    pub end_offset: i64,
    /// Version 0.
    pub is_unrecoverable: bool,
    /// Version 0.
    pub message: Str,
}

impl DescribedCorruption {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            topic: r.string(true)?,
            partition: r.i32()?,
            start_offset: r.i64()?,
            end_offset: r.i64()?,
            is_unrecoverable: r.bool()?,
            message: r.string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.topic, true)?;
        w.i32(self.partition);
        w.i64(self.start_offset);
        w.i64(self.end_offset);
        w.bool(self.is_unrecoverable);
        w.string(&self.message, true)?;
        w.uvarint(0);
        Ok(())
    }
}
