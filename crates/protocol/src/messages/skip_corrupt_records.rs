// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Gives up the corrupt records of one broker's replica that have no intact copy. Raftsman's own API.

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 32012, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SkipCorruptRecordsRequest {
    /// Version 0.
    pub topic: Str,
    /// Version 0.
    pub partition: i32,
    /// Version 0.
    pub start_offset: i64,
    /// Version 0.
    pub end_offset: i64,
}

impl Message for SkipCorruptRecordsRequest {
    const NAME: &'static str = "SkipCorruptRecordsRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { topic: r.string(true)?, partition: r.i32()?, start_offset: r.i64()?, end_offset: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.topic, true)?;
        w.i32(self.partition);
        w.i64(self.start_offset);
        w.i64(self.end_offset);
        w.uvarint(0);
        Ok(())
    }
}

const _: () = assert!(ApiKey::SkipCorruptRecords as i16 == 32012);

impl Request for SkipCorruptRecordsRequest {
    const KEY: ApiKey = ApiKey::SkipCorruptRecords;
    type Response = SkipCorruptRecordsResponse;
}

/// API 32012, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SkipCorruptRecordsResponse {
    /// Version 0.
    pub throttle_time_ms: i32,
    /// Version 0.
    pub error_code: i16,
    /// Version 0, nullable, default null.
    pub error_message: Option<Str>,
    /// Version 0.
    pub skipped: Vec<SkippedRange>,
}

impl Message for SkipCorruptRecordsResponse {
    const NAME: &'static str = "SkipCorruptRecordsResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
            skipped: r.array(true, 17, |r| SkippedRange::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.throttle_time_ms);
        w.i16(self.error_code);
        w.nullable_string(self.error_message.as_ref(), true)?;
        w.array(&self.skipped, true, |w, value| value.encode(w, version))?;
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

/// Part of `SkipCorruptRecordsResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SkippedRange {
    /// Version 0.
    pub start_offset: i64,
    /// Version 0.
    pub end_offset: i64,
}

impl SkippedRange {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { start_offset: r.i64()?, end_offset: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i64(self.start_offset);
        w.i64(self.end_offset);
        w.uvarint(0);
        Ok(())
    }
}
