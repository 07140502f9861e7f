// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! The state of cluster links and their mirror topics. Raftsman's own API.

use raftsman_types::Uuid;

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 32001, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeLinksRequest {
    /// Version 0, nullable, default null.
    pub name: Option<Str>,
    /// Version 0.
    pub is_local: bool,
    /// Version 0.
    pub includes_deleted: bool,
    /// Version 0, tag 0.
    pub starts_check: bool,
}

impl Message for DescribeLinksRequest {
    const NAME: &'static str = "DescribeLinksRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self {
            name: r.nullable_string(true)?,
            is_local: r.bool()?,
            includes_deleted: r.bool()?,
            starts_check: false,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.starts_check = r.bool()?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.nullable_string(self.name.as_ref(), true)?;
        w.bool(self.is_local);
        w.bool(self.includes_deleted);
        let has_starts_check = self.starts_check;
        w.uvarint(u32::from(has_starts_check));
        if has_starts_check {
            w.tagged_field(0, |w| {
                w.bool(self.starts_check);
                Ok(())
            })?;
        }
        Ok(())
    }
}

const _: () = assert!(ApiKey::DescribeLinks as i16 == 32001);

impl Request for DescribeLinksRequest {
    const KEY: ApiKey = ApiKey::DescribeLinks;
    type Response = DescribeLinksResponse;
}

/// API 32001, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeLinksResponse {
    /// Version 0.
    pub throttle_time_ms: i32,
    /// Version 0.
    pub error_code: i16,
    /// Version 0, nullable, default null.
    pub error_message: Option<Str>,
    /// Version 0.
    pub links: Vec<DescribedLink>,
}

impl Message for DescribeLinksResponse {
    const NAME: &'static str = "DescribeLinksResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
            links: r.array(true, 41, |r| DescribedLink::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.throttle_time_ms);
        w.i16(self.error_code);
        w.nullable_string(self.error_message.as_ref(), true)?;
        w.array(&self.links, true, |w, value| value.encode(w, version))?;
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

/// Part of `DescribeLinksResponse`.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribedLink {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub state: Str,
    /// Version 0.
    pub bootstrap_servers: Str,
    /// Version 0.
    pub source_cluster_id: Str,
    /// Version 0.
    pub topic_pattern: Str,
    /// Version 0.
    pub group_pattern: Str,
    /// Version 0.
    pub skips_schemas: bool,
    /// Version 0.
    pub copies_acls: bool,
    /// Version 0.
    pub copies_quotas: bool,
    /// Version 0.
    pub bytes_per_second: i64,
    /// Version 0.
    pub copied_bytes: i64,
    /// Version 0, default -1.
    pub coordinator: i32,
    /// Version 0, default -1.
    pub last_sync_age_ms: i64,
    /// Version 0, nullable, default null.
    pub sync_error: Option<Str>,
    /// Version 0, tag 0.
    pub excluded_topics: Str,
    /// Version 0, tag 1.
    pub excluded_groups: Str,
    /// Version 0, tag 2.
    pub check_age_ms: i64,
    /// Version 0, tag 3.
    pub following_groups: Vec<Str>,
    /// Version 0.
    pub notes: Vec<LinkNote>,
    /// Version 0.
    pub topics: Vec<DescribedMirror>,
}

impl Default for DescribedLink {
    fn default() -> Self {
        Self {
            name: Str::default(),
            state: Str::default(),
            bootstrap_servers: Str::default(),
            source_cluster_id: Str::default(),
            topic_pattern: Str::default(),
            group_pattern: Str::default(),
            skips_schemas: false,
            copies_acls: false,
            copies_quotas: false,
            bytes_per_second: 0,
            copied_bytes: 0,
            coordinator: -1,
            last_sync_age_ms: -1,
            sync_error: None,
            excluded_topics: Str::default(),
            excluded_groups: Str::default(),
            check_age_ms: 0,
            following_groups: Vec::new(),
            notes: Vec::new(),
            topics: Vec::new(),
        }
    }
}

impl DescribedLink {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let mut value = Self {
            name: r.string(true)?,
            state: r.string(true)?,
            bootstrap_servers: r.string(true)?,
            source_cluster_id: r.string(true)?,
            topic_pattern: r.string(true)?,
            group_pattern: r.string(true)?,
            skips_schemas: r.bool()?,
            copies_acls: r.bool()?,
            copies_quotas: r.bool()?,
            bytes_per_second: r.i64()?,
            copied_bytes: r.i64()?,
            coordinator: r.i32()?,
            last_sync_age_ms: r.i64()?,
            sync_error: r.nullable_string(true)?,
            excluded_topics: Str::default(),
            excluded_groups: Str::default(),
            check_age_ms: 0,
            following_groups: Vec::new(),
            notes: r.array(true, 4, |r| LinkNote::decode(r, version))?,
            topics: r.array(true, 28, |r| DescribedMirror::decode(r, version))?,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.excluded_topics = r.string(true)?,
                1 => value.excluded_groups = r.string(true)?,
                2 => value.check_age_ms = r.i64()?,
                3 => value.following_groups = r.array(true, 1, |r| r.string(true))?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.string(&self.state, true)?;
        w.string(&self.bootstrap_servers, true)?;
        w.string(&self.source_cluster_id, true)?;
        w.string(&self.topic_pattern, true)?;
        w.string(&self.group_pattern, true)?;
        w.bool(self.skips_schemas);
        w.bool(self.copies_acls);
        w.bool(self.copies_quotas);
        w.i64(self.bytes_per_second);
        w.i64(self.copied_bytes);
        w.i32(self.coordinator);
        w.i64(self.last_sync_age_ms);
        w.nullable_string(self.sync_error.as_ref(), true)?;
        w.array(&self.notes, true, |w, value| value.encode(w, version))?;
        w.array(&self.topics, true, |w, value| value.encode(w, version))?;
        let has_excluded_topics = !self.excluded_topics.is_empty();
        let has_excluded_groups = !self.excluded_groups.is_empty();
        let has_check_age_ms = self.check_age_ms != 0;
        let has_following_groups = !self.following_groups.is_empty();
        w.uvarint(
            u32::from(has_excluded_topics)
                + u32::from(has_excluded_groups)
                + u32::from(has_check_age_ms)
                + u32::from(has_following_groups),
        );
        if has_excluded_topics {
            w.tagged_field(0, |w| w.string(&self.excluded_topics, true))?;
        }
        if has_excluded_groups {
            w.tagged_field(1, |w| w.string(&self.excluded_groups, true))?;
        }
        if has_check_age_ms {
            w.tagged_field(2, |w| {
                w.i64(self.check_age_ms);
                Ok(())
            })?;
        }
        if has_following_groups {
            w.tagged_field(3, |w| w.array(&self.following_groups, true, |w, value| w.string(value, true)))?;
        }
        Ok(())
    }
}

/// Part of `DescribeLinksResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct LinkNote {
    /// Version 0.
    pub kind: Str,
    /// Version 0.
    pub subject: Str,
    /// Version 0.
    pub message: Str,
    /// Version 0, tag 0.
    pub is_problem: bool,
    /// Version 0, tag 1.
    pub topics: Vec<Str>,
}

impl LinkNote {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let mut value = Self {
            kind: r.string(true)?,
            subject: r.string(true)?,
            message: r.string(true)?,
            is_problem: false,
            topics: Vec::new(),
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.is_problem = r.bool()?,
                1 => value.topics = r.array(true, 1, |r| r.string(true))?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.kind, true)?;
        w.string(&self.subject, true)?;
        w.string(&self.message, true)?;
        let has_is_problem = self.is_problem;
        let has_topics = !self.topics.is_empty();
        w.uvarint(u32::from(has_is_problem) + u32::from(has_topics));
        if has_is_problem {
            w.tagged_field(0, |w| {
                w.bool(self.is_problem);
                Ok(())
            })?;
        }
        if has_topics {
            w.tagged_field(1, |w| w.array(&self.topics, true, |w, value| w.string(value, true)))?;
        }
        Ok(())
    }
}

/// Part of `DescribeLinksResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedMirror {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub state: Str,
    /// Version 0.
    pub source_topic_id: Uuid,
    /// Version 0.
    pub mirror_epoch: i64,
    /// Version 0.
    pub partitions: Vec<DescribedMirrorPartition>,
}

impl DescribedMirror {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            name: r.string(true)?,
            state: r.string(true)?,
            source_topic_id: r.uuid()?,
            mirror_epoch: r.i64()?,
            partitions: r.array(true, 59, |r| DescribedMirrorPartition::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.string(&self.state, true)?;
        w.uuid(self.source_topic_id);
        w.i64(self.mirror_epoch);
        w.array(&self.partitions, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `DescribeLinksResponse`.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribedMirrorPartition {
    /// Version 0.
    pub index: i32,
    /// Version 0, default -1.
    pub leader: i32,
    /// Version 0, default -1.
    pub leader_epoch: i32,
    /// Version 0.
    pub state: Str,
    /// Version 0.
    pub is_failed: bool,
    /// Version 0, nullable, default null.
    pub message: Option<Str>,
    /// Version 0, default -1.
    pub end_offset: i64,
    /// Version 0, default -1.
    pub source_end_offset: i64,
    /// Version 0, default -1.
    pub lag: i64,
    /// Version 0, default -1.
    pub last_response_age_ms: i64,
    /// Version 0.
    pub open_transactions: Vec<i64>,
    /// Version 0.
    pub is_verified: bool,
    /// Version 0.
    pub is_ready: bool,
    /// Version 0.
    pub complete_at_ms: i64,
    /// Version 0, tag 10.
    pub start_offset: i64,
    /// Version 0, tag 11.
    pub common_end_offset: i64,
    /// Version 0, tag 12.
    pub old_end_offset: i64,
    /// Version 0, tag 13.
    pub new_end_offset: i64,
}

impl Default for DescribedMirrorPartition {
    fn default() -> Self {
        Self {
            index: 0,
            leader: -1,
            leader_epoch: -1,
            state: Str::default(),
            is_failed: false,
            message: None,
            end_offset: -1,
            source_end_offset: -1,
            lag: -1,
            last_response_age_ms: -1,
            open_transactions: Vec::new(),
            is_verified: false,
            is_ready: false,
            complete_at_ms: 0,
            start_offset: 0,
            common_end_offset: 0,
            old_end_offset: 0,
            new_end_offset: 0,
        }
    }
}

impl DescribedMirrorPartition {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let mut value = Self {
            index: r.i32()?,
            leader: r.i32()?,
            leader_epoch: r.i32()?,
            state: r.string(true)?,
            is_failed: r.bool()?,
            message: r.nullable_string(true)?,
            end_offset: r.i64()?,
            source_end_offset: r.i64()?,
            lag: r.i64()?,
            last_response_age_ms: r.i64()?,
            open_transactions: r.array(true, 8, Reader::i64)?,
            is_verified: r.bool()?,
            is_ready: r.bool()?,
            complete_at_ms: r.i64()?,
            start_offset: 0,
            common_end_offset: 0,
            old_end_offset: 0,
            new_end_offset: 0,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                10 => value.start_offset = r.i64()?,
                11 => value.common_end_offset = r.i64()?,
                12 => value.old_end_offset = r.i64()?,
                13 => value.new_end_offset = r.i64()?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.index);
        w.i32(self.leader);
        w.i32(self.leader_epoch);
        w.string(&self.state, true)?;
        w.bool(self.is_failed);
        w.nullable_string(self.message.as_ref(), true)?;
        w.i64(self.end_offset);
        w.i64(self.source_end_offset);
        w.i64(self.lag);
        w.i64(self.last_response_age_ms);
        w.array(&self.open_transactions, true, |w, value| {
            w.i64(*value);
            Ok(())
        })?;
        w.bool(self.is_verified);
        w.bool(self.is_ready);
        w.i64(self.complete_at_ms);
        let has_start_offset = self.start_offset != 0;
        let has_common_end_offset = self.common_end_offset != 0;
        let has_old_end_offset = self.old_end_offset != 0;
        let has_new_end_offset = self.new_end_offset != 0;
        w.uvarint(
            u32::from(has_start_offset)
                + u32::from(has_common_end_offset)
                + u32::from(has_old_end_offset)
                + u32::from(has_new_end_offset),
        );
        if has_start_offset {
            w.tagged_field(10, |w| {
                w.i64(self.start_offset);
                Ok(())
            })?;
        }
        if has_common_end_offset {
            w.tagged_field(11, |w| {
                w.i64(self.common_end_offset);
                Ok(())
            })?;
        }
        if has_old_end_offset {
            w.tagged_field(12, |w| {
                w.i64(self.old_end_offset);
                Ok(())
            })?;
        }
        if has_new_end_offset {
            w.tagged_field(13, |w| {
                w.i64(self.new_end_offset);
                Ok(())
            })?;
        }
        Ok(())
    }
}
