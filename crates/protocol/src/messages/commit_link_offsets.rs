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
    /// Version 0, tag 10.
    pub rewound: Vec<RewoundTopic>,
}

impl Message for CommitLinkOffsetsRequest {
    const NAME: &'static str = "CommitLinkOffsetsRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self {
            sender: r.i32()?,
            groups: r.array(true, 4, |r| LinkedGroup::decode(r, version))?,
            rewound: Vec::new(),
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                10 => value.rewound = r.array(true, 25, |r| RewoundTopic::decode(r, version))?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.sender);
        w.array(&self.groups, true, |w, value| value.encode(w, version))?;
        let has_rewound = !self.rewound.is_empty();
        w.uvarint(u32::from(has_rewound));
        if has_rewound {
            w.tagged_field(10, |w| w.array(&self.rewound, true, |w, value| value.encode(w, version)))?;
        }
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
    /// Version 0, tag 0.
    pub skips_unchanged: bool,
    /// Version 0.
    pub offsets: Vec<LinkedOffset>,
}

impl LinkedGroup {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let mut value = Self {
            group_id: r.string(true)?,
            is_share: r.bool()?,
            skips_unchanged: false,
            offsets: r.array(true, 38, |r| LinkedOffset::decode(r, version))?,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.skips_unchanged = r.bool()?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.group_id, true)?;
        w.bool(self.is_share);
        w.array(&self.offsets, true, |w, value| value.encode(w, version))?;
        let has_skips_unchanged = self.skips_unchanged;
        w.uvarint(u32::from(has_skips_unchanged));
        if has_skips_unchanged {
            w.tagged_field(0, |w| {
                w.bool(self.skips_unchanged);
                Ok(())
            })?;
        }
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
    /// Version 0, tag 0, default 9223372036854775807.
    pub replaces_up_to: i64,
}

impl Default for LinkedOffset {
    fn default() -> Self {
        Self {
            topic_id: Uuid::ZERO,
            mirror_epoch: 0,
            partition: 0,
            offset: 0,
            metadata: Some(Str::default()),
            replaces_up_to: i64::MAX,
        }
    }
}

impl LinkedOffset {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let mut value = Self {
            topic_id: r.uuid()?,
            mirror_epoch: r.i64()?,
            partition: r.i32()?,
            offset: r.i64()?,
            metadata: r.nullable_string(true)?,
            replaces_up_to: i64::MAX,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.replaces_up_to = r.i64()?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.i64(self.mirror_epoch);
        w.i32(self.partition);
        w.i64(self.offset);
        w.nullable_string(self.metadata.as_ref(), true)?;
        let has_replaces_up_to = self.replaces_up_to != i64::MAX;
        w.uvarint(u32::from(has_replaces_up_to));
        if has_replaces_up_to {
            w.tagged_field(0, |w| {
                w.i64(self.replaces_up_to);
                Ok(())
            })?;
        }
        Ok(())
    }
}

/// Part of `CommitLinkOffsetsRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct RewoundTopic {
    /// Version 0.
    pub topic_id: Uuid,
    /// Version 0.
    pub mirror_epoch: i64,
}

impl RewoundTopic {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { topic_id: r.uuid()?, mirror_epoch: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.i64(self.mirror_epoch);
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
    /// Version 0, tag 0.
    pub kept: Vec<KeptOffset>,
    /// Version 0, tag 10.
    pub waiting_groups: Vec<Str>,
}

impl Message for CommitLinkOffsetsResponse {
    const NAME: &'static str = "CommitLinkOffsetsResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self {
            error_code: r.i16()?,
            group_errors: r.array(true, 2, Reader::i16)?,
            kept: Vec::new(),
            waiting_groups: Vec::new(),
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.kept = r.array(true, 31, |r| KeptOffset::decode(r, version))?,
                10 => value.waiting_groups = r.array(true, 1, |r| r.string(true))?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i16(self.error_code);
        w.array(&self.group_errors, true, |w, value| {
            w.i16(*value);
            Ok(())
        })?;
        let has_kept = !self.kept.is_empty();
        let has_waiting_groups = !self.waiting_groups.is_empty();
        w.uvarint(u32::from(has_kept) + u32::from(has_waiting_groups));
        if has_kept {
            w.tagged_field(0, |w| w.array(&self.kept, true, |w, value| value.encode(w, version)))?;
        }
        if has_waiting_groups {
            w.tagged_field(10, |w| w.array(&self.waiting_groups, true, |w, value| w.string(value, true)))?;
        }
        Ok(())
    }

    fn visit_errors(&self, visit: &mut dyn FnMut(i16)) {
        visit(self.error_code);
    }
}

/// Part of `CommitLinkOffsetsResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct KeptOffset {
    /// Version 0.
    pub group_id: Str,
    /// Version 0.
    pub has_members: bool,
    /// Version 0.
    pub topic_id: Uuid,
    /// Version 0.
    pub partition: i32,
    /// Version 0.
    pub offset: i64,
}

impl KeptOffset {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            group_id: r.string(true)?,
            has_members: r.bool()?,
            topic_id: r.uuid()?,
            partition: r.i32()?,
            offset: r.i64()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.group_id, true)?;
        w.bool(self.has_members);
        w.uuid(self.topic_id);
        w.i32(self.partition);
        w.i64(self.offset);
        w.uvarint(0);
        Ok(())
    }
}
