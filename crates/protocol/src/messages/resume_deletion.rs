// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Why deletion is suspended, and the confirmation that resumes it. Raftsman's own API.

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 32003, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ResumeDeletionRequest {
    /// Version 0.
    pub validate_only: bool,
}

impl Message for ResumeDeletionRequest {
    const NAME: &'static str = "ResumeDeletionRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { validate_only: r.bool()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.bool(self.validate_only);
        w.uvarint(0);
        Ok(())
    }
}

const _: () = assert!(ApiKey::ResumeDeletion as i16 == 32003);

impl Request for ResumeDeletionRequest {
    const KEY: ApiKey = ApiKey::ResumeDeletion;
    type Response = ResumeDeletionResponse;
}

/// API 32003, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ResumeDeletionResponse {
    /// Version 0.
    pub throttle_time_ms: i32,
    /// Version 0.
    pub error_code: i16,
    /// Version 0, nullable, default null.
    pub error_message: Option<Str>,
    /// Version 0.
    pub suspensions: Vec<DescribedSuspension>,
}

impl Message for ResumeDeletionResponse {
    const NAME: &'static str = "ResumeDeletionResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
            suspensions: r.array(true, 4, |r| DescribedSuspension::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.throttle_time_ms);
        w.i16(self.error_code);
        w.nullable_string(self.error_message.as_ref(), true)?;
        w.array(&self.suspensions, true, |w, value| value.encode(w, version))?;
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

/// Part of `ResumeDeletionResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedSuspension {
    /// Version 0.
    pub cause: Str,
    /// Version 0.
    pub message: Str,
    /// Version 0.
    pub needs_confirmation: bool,
}

impl DescribedSuspension {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { cause: r.string(true)?, message: r.string(true)?, needs_confirmation: r.bool()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.cause, true)?;
        w.string(&self.message, true)?;
        w.bool(self.needs_confirmation);
        w.uvarint(0);
        Ok(())
    }
}
