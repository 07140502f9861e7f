// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Passes the group offsets of a link's source cluster to their group coordinator. Raftsman's own API, between brokers.

use raftsman_types::Uuid;

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 32002, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CommitLinkOffsetsRequest {
    /// Version 0.
    pub sender: i32,
    /// Version 0.
    pub groups: Vec<LinkedGroup>,
}

impl Message for CommitLinkOffsetsRequest {
    const NAME: &'static str = "CommitLinkOffsetsRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { sender: r.i32()?, groups: r.array(true, 4, |r| LinkedGroup::decode(r, version))? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.sender);
        w.array(&self.groups, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

const _: () = assert!(ApiKey::CommitLinkOffsets as i16 == 32002);

impl Request for CommitLinkOffsetsRequest {
    const KEY: ApiKey = ApiKey::CommitLinkOffsets;
    type Response = CommitLinkOffsetsResponse;
}

/// Part of `CommitLinkOffsetsRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct LinkedGroup {
    /// Version 0.
    pub group_id: Str,
    /// Version 0.
    pub is_share: bool,
    /// Version 0.
    pub offsets: Vec<LinkedOffset>,
}

impl LinkedGroup {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            group_id: r.string(true)?,
            is_share: r.bool()?,
            offsets: r.array(true, 38, |r| LinkedOffset::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.group_id, true)?;
        w.bool(self.is_share);
        w.array(&self.offsets, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `CommitLinkOffsetsRequest`.
#[derive(Debug, Clone, PartialEq)]
pub struct LinkedOffset {
    /// Version 0.
    pub topic_id: Uuid,
    /// Version 0.
    pub mirror_epoch: i64,
    /// Version 0.
    pub partition: i32,
    /// Version 0.
    pub offset: i64,
    /// Version 0, nullable.
    pub metadata: Option<Str>,
}

impl Default for LinkedOffset {
    fn default() -> Self {
        Self { topic_id: Uuid::ZERO, mirror_epoch: 0, partition: 0, offset: 0, metadata: Some(Str::default()) }
    }
}

impl LinkedOffset {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            topic_id: r.uuid()?,
            mirror_epoch: r.i64()?,
            partition: r.i32()?,
            offset: r.i64()?,
            metadata: r.nullable_string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.i64(self.mirror_epoch);
        w.i32(self.partition);
        w.i64(self.offset);
        w.nullable_string(self.metadata.as_ref(), true)?;
        w.uvarint(0);
        Ok(())
    }
}

/// API 32002, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CommitLinkOffsetsResponse {
    /// Version 0.
    pub error_code: i16,
    /// Version 0.
    pub group_errors: Vec<i16>,
}

impl Message for CommitLinkOffsetsResponse {
    const NAME: &'static str = "CommitLinkOffsetsResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { error_code: r.i16()?, group_errors: r.array(true, 2, Reader::i16)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i16(self.error_code);
        w.array(&self.group_errors, true, |w, value| {
            w.i16(*value);
            Ok(())
        })?;
        w.uvarint(0);
        Ok(())
    }

    fn visit_errors(&self, visit: &mut dyn FnMut(i16)) {
        visit(self.error_code);
    }
}
