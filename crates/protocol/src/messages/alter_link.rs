// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Creates or changes a cluster link. Raftsman's own API: ARCHITECTURE.md describes it under "Flow: a cluster link".

use raftsman_types::Uuid;

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 32000, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlterLinkRequest {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub action: Str,
    /// Version 0.
    pub validate_only: bool,
    /// Version 0.
    pub topics: Vec<Str>,
    /// Version 0.
    pub force: bool,
    /// Version 0.
    pub bootstrap_servers: Str,
    /// Version 0.
    pub properties: Vec<LinkProperty>,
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
    /// Version 0, tag 0.
    pub excluded_topics: Str,
    /// Version 0, tag 1.
    pub excluded_groups: Str,
    /// Version 0, tag 2.
    pub groups: Vec<Str>,
    /// Version 0, tag 10.
    pub start_at_ms: i64,
    /// Version 0.
    pub sync: LinkSync,
}

impl Message for AlterLinkRequest {
    const NAME: &'static str = "AlterLinkRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self {
            name: r.string(true)?,
            action: r.string(true)?,
            validate_only: r.bool()?,
            topics: r.array(true, 1, |r| r.string(true))?,
            force: r.bool()?,
            bootstrap_servers: r.string(true)?,
            properties: r.array(true, 3, |r| LinkProperty::decode(r, version))?,
            topic_pattern: r.string(true)?,
            group_pattern: r.string(true)?,
            skips_schemas: r.bool()?,
            copies_acls: r.bool()?,
            copies_quotas: r.bool()?,
            bytes_per_second: r.i64()?,
            excluded_topics: Str::default(),
            excluded_groups: Str::default(),
            groups: Vec::new(),
            start_at_ms: 0,
            sync: LinkSync::decode(r, version)?,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.excluded_topics = r.string(true)?,
                1 => value.excluded_groups = r.string(true)?,
                2 => value.groups = r.array(true, 1, |r| r.string(true))?,
                10 => value.start_at_ms = r.i64()?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.name, true)?;
        w.string(&self.action, true)?;
        w.bool(self.validate_only);
        w.array(&self.topics, true, |w, value| w.string(value, true))?;
        w.bool(self.force);
        w.string(&self.bootstrap_servers, true)?;
        w.array(&self.properties, true, |w, value| value.encode(w, version))?;
        w.string(&self.topic_pattern, true)?;
        w.string(&self.group_pattern, true)?;
        w.bool(self.skips_schemas);
        w.bool(self.copies_acls);
        w.bool(self.copies_quotas);
        w.i64(self.bytes_per_second);
        self.sync.encode(w, version)?;
        let has_excluded_topics = !self.excluded_topics.is_empty();
        let has_excluded_groups = !self.excluded_groups.is_empty();
        let has_groups = !self.groups.is_empty();
        let has_start_at_ms = self.start_at_ms != 0;
        w.uvarint(
            u32::from(has_excluded_topics)
                + u32::from(has_excluded_groups)
                + u32::from(has_groups)
                + u32::from(has_start_at_ms),
        );
        if has_excluded_topics {
            w.tagged_field(0, |w| w.string(&self.excluded_topics, true))?;
        }
        if has_excluded_groups {
            w.tagged_field(1, |w| w.string(&self.excluded_groups, true))?;
        }
        if has_groups {
            w.tagged_field(2, |w| w.array(&self.groups, true, |w, value| w.string(value, true)))?;
        }
        if has_start_at_ms {
            w.tagged_field(10, |w| {
                w.i64(self.start_at_ms);
                Ok(())
            })?;
        }
        Ok(())
    }
}

const _: () = assert!(ApiKey::AlterLink as i16 == 32000);

impl Request for AlterLinkRequest {
    const KEY: ApiKey = ApiKey::AlterLink;
    type Response = AlterLinkResponse;
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct LinkProperty {
    /// Version 0.
    pub key: Str,
    /// Version 0.
    pub value: Str,
}

impl LinkProperty {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { key: r.string(true)?, value: r.string(true)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.key, true)?;
        w.string(&self.value, true)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct LinkSync {
    /// Version 0.
    pub source_cluster_id: Str,
    /// Version 0.
    pub link_epoch: i64,
    /// Version 0.
    pub is_complete: bool,
    /// Version 0.
    pub topics: Vec<SourceTopic>,
    /// Version 0.
    pub updates: Vec<MirrorUpdate>,
    /// Version 0, nullable, default null.
    pub acls: Option<Vec<SourceAcl>>,
    /// Version 0.
    pub quotas: Vec<SourceQuota>,
    /// Version 0, tag 0.
    pub grown_topics: Vec<GrownTopic>,
    /// Version 0, tag 1, nullable, default null.
    pub moved_offsets: Option<Vec<MovedGroupOffset>>,
}

impl LinkSync {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let mut value = Self {
            source_cluster_id: r.string(true)?,
            link_epoch: r.i64()?,
            is_complete: r.bool()?,
            topics: r.array(true, 48, |r| SourceTopic::decode(r, version))?,
            updates: r.array(true, 36, |r| MirrorUpdate::decode(r, version))?,
            acls: r.nullable_array(true, 8, |r| SourceAcl::decode(r, version))?,
            quotas: r.array(true, 11, |r| SourceQuota::decode(r, version))?,
            grown_topics: Vec::new(),
            moved_offsets: None,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.grown_topics = r.array(true, 10, |r| GrownTopic::decode(r, version))?,
                1 => value.moved_offsets = r.nullable_array(true, 31, |r| MovedGroupOffset::decode(r, version))?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.source_cluster_id, true)?;
        w.i64(self.link_epoch);
        w.bool(self.is_complete);
        w.array(&self.topics, true, |w, value| value.encode(w, version))?;
        w.array(&self.updates, true, |w, value| value.encode(w, version))?;
        w.nullable_array(self.acls.as_deref(), true, |w, value| value.encode(w, version))?;
        w.array(&self.quotas, true, |w, value| value.encode(w, version))?;
        let has_grown_topics = !self.grown_topics.is_empty();
        let has_moved_offsets = self.moved_offsets.is_some();
        w.uvarint(u32::from(has_grown_topics) + u32::from(has_moved_offsets));
        if has_grown_topics {
            w.tagged_field(0, |w| w.array(&self.grown_topics, true, |w, value| value.encode(w, version)))?;
        }
        if has_moved_offsets {
            w.tagged_field(1, |w| {
                w.nullable_array(self.moved_offsets.as_deref(), true, |w, value| value.encode(w, version))
            })?;
        }
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SourceTopic {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub topic_id: Uuid,
    /// Version 0.
    pub partitions: i32,
    /// Version 0.
    pub configs: Vec<SourceConfig>,
    /// Version 0.
    pub promoted_from: Uuid,
    /// Version 0.
    pub promoted_ends: Vec<i64>,
    /// Version 0.
    pub promoted_ms: i64,
    /// Version 0, tag 10.
    pub replicas: i16,
    /// Version 0, tag 11.
    pub promoted_starts: Vec<i64>,
    /// Version 0, tag 12.
    pub follows: Uuid,
    /// Version 0, tag 13.
    pub logs: Vec<SourceLog>,
}

impl SourceTopic {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let mut value = Self {
            name: r.string(true)?,
            topic_id: r.uuid()?,
            partitions: r.i32()?,
            configs: r.array(true, 3, |r| SourceConfig::decode(r, version))?,
            promoted_from: r.uuid()?,
            promoted_ends: r.array(true, 8, Reader::i64)?,
            promoted_ms: r.i64()?,
            replicas: 0,
            promoted_starts: Vec::new(),
            follows: Uuid::ZERO,
            logs: Vec::new(),
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                10 => value.replicas = r.i16()?,
                11 => value.promoted_starts = r.array(true, 8, Reader::i64)?,
                12 => value.follows = r.uuid()?,
                13 => value.logs = r.array(true, 25, |r| SourceLog::decode(r, version))?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.uuid(self.topic_id);
        w.i32(self.partitions);
        w.array(&self.configs, true, |w, value| value.encode(w, version))?;
        w.uuid(self.promoted_from);
        w.array(&self.promoted_ends, true, |w, value| {
            w.i64(*value);
            Ok(())
        })?;
        w.i64(self.promoted_ms);
        let has_replicas = self.replicas != 0;
        let has_promoted_starts = !self.promoted_starts.is_empty();
        let has_follows = !self.follows.is_zero();
        let has_logs = !self.logs.is_empty();
        w.uvarint(
            u32::from(has_replicas) + u32::from(has_promoted_starts) + u32::from(has_follows) + u32::from(has_logs),
        );
        if has_replicas {
            w.tagged_field(10, |w| {
                w.i16(self.replicas);
                Ok(())
            })?;
        }
        if has_promoted_starts {
            w.tagged_field(11, |w| {
                w.array(&self.promoted_starts, true, |w, value| {
                    w.i64(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_follows {
            w.tagged_field(12, |w| {
                w.uuid(self.follows);
                Ok(())
            })?;
        }
        if has_logs {
            w.tagged_field(13, |w| w.array(&self.logs, true, |w, value| value.encode(w, version)))?;
        }
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SourceConfig {
    /// Version 0.
    pub key: Str,
    /// Version 0.
    pub value: Str,
}

impl SourceConfig {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { key: r.string(true)?, value: r.string(true)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.key, true)?;
        w.string(&self.value, true)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SourceLog {
    /// Version 0.
    pub start: i64,
    /// Version 0.
    pub first_wanted: i64,
    /// Version 0.
    pub end: i64,
}

impl SourceLog {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { start: r.i64()?, first_wanted: r.i64()?, end: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i64(self.start);
        w.i64(self.first_wanted);
        w.i64(self.end);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct MirrorUpdate {
    /// Version 0.
    pub topic_id: Uuid,
    /// Version 0.
    pub mirror_epoch: i64,
    /// Version 0.
    pub state: i8,
    /// Version 0.
    pub complete_at_ms: i64,
    /// Version 0.
    pub failures: Vec<UpdatedFailure>,
    /// Version 0.
    pub ends: Vec<UpdatedEnd>,
}

impl MirrorUpdate {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            topic_id: r.uuid()?,
            mirror_epoch: r.i64()?,
            state: r.i8()?,
            complete_at_ms: r.i64()?,
            failures: r.array(true, 6, |r| UpdatedFailure::decode(r, version))?,
            ends: r.array(true, 22, |r| UpdatedEnd::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.uuid(self.topic_id);
        w.i64(self.mirror_epoch);
        w.i8(self.state);
        w.i64(self.complete_at_ms);
        w.array(&self.failures, true, |w, value| value.encode(w, version))?;
        w.array(&self.ends, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct UpdatedFailure {
    /// Version 0.
    pub partition: i32,
    /// Version 0.
    pub failure: i8,
}

impl UpdatedFailure {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { partition: r.i32()?, failure: r.i8()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.partition);
        w.i8(self.failure);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct UpdatedEnd {
    /// Version 0.
    pub leader_epoch: i32,
    /// Version 0.
    pub end_offset: i64,
    /// Version 0.
    pub source_end_offset: i64,
    /// Version 0.
    pub open_transactions: Vec<i64>,
}

impl UpdatedEnd {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            leader_epoch: r.i32()?,
            end_offset: r.i64()?,
            source_end_offset: r.i64()?,
            open_transactions: r.array(true, 8, Reader::i64)?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i32(self.leader_epoch);
        w.i64(self.end_offset);
        w.i64(self.source_end_offset);
        w.array(&self.open_transactions, true, |w, value| {
            w.i64(*value);
            Ok(())
        })?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SourceAcl {
    /// Version 0.
    pub resource_type: i8,
    /// Version 0.
    pub resource_name: Str,
    /// Version 0.
    pub pattern_type: i8,
    /// Version 0.
    pub principal: Str,
    /// Version 0.
    pub host: Str,
    /// Version 0.
    pub operation: i8,
    /// Version 0.
    pub permission_type: i8,
}

impl SourceAcl {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            resource_type: r.i8()?,
            resource_name: r.string(true)?,
            pattern_type: r.i8()?,
            principal: r.string(true)?,
            host: r.string(true)?,
            operation: r.i8()?,
            permission_type: r.i8()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i8(self.resource_type);
        w.string(&self.resource_name, true)?;
        w.i8(self.pattern_type);
        w.string(&self.principal, true)?;
        w.string(&self.host, true)?;
        w.i8(self.operation);
        w.i8(self.permission_type);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SourceQuota {
    /// Version 0.
    pub entity: Vec<SourceQuotaEntity>,
    /// Version 0.
    pub key: Str,
    /// Version 0.
    pub value: f64,
}

impl SourceQuota {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            entity: r.array(true, 3, |r| SourceQuotaEntity::decode(r, version))?,
            key: r.string(true)?,
            value: r.f64()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.array(&self.entity, true, |w, value| value.encode(w, version))?;
        w.string(&self.key, true)?;
        w.f64(self.value);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq)]
pub struct SourceQuotaEntity {
    /// Version 0.
    pub entity_type: Str,
    /// Version 0, nullable.
    pub entity_name: Option<Str>,
}

impl Default for SourceQuotaEntity {
    fn default() -> Self {
        Self { entity_type: Str::default(), entity_name: Some(Str::default()) }
    }
}

impl SourceQuotaEntity {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { entity_type: r.string(true)?, entity_name: r.nullable_string(true)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.entity_type, true)?;
        w.nullable_string(self.entity_name.as_ref(), true)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct GrownTopic {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub missing_offsets: i64,
}

impl GrownTopic {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { name: r.string(true)?, missing_offsets: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.i64(self.missing_offsets);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `AlterLinkRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct MovedGroupOffset {
    /// Version 0.
    pub group_id: Str,
    /// Version 0.
    pub topic_id: Uuid,
    /// Version 0.
    pub partition: i32,
    /// Version 0.
    pub source_offset: i64,
    /// Version 0.
    pub is_late: bool,
}

impl MovedGroupOffset {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            group_id: r.string(true)?,
            topic_id: r.uuid()?,
            partition: r.i32()?,
            source_offset: r.i64()?,
            is_late: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.group_id, true)?;
        w.uuid(self.topic_id);
        w.i32(self.partition);
        w.i64(self.source_offset);
        w.bool(self.is_late);
        w.uvarint(0);
        Ok(())
    }
}

/// API 32000, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlterLinkResponse {
    /// Version 0.
    pub throttle_time_ms: i32,
    /// Version 0.
    pub error_code: i16,
    /// Version 0, nullable, default null.
    pub error_message: Option<Str>,
    /// Version 0.
    pub is_changed: bool,
    /// Version 0.
    pub topics: Vec<AlteredTopic>,
    /// Version 0.
    pub notes: Vec<AlterNote>,
}

impl Message for AlterLinkResponse {
    const NAME: &'static str = "AlterLinkResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
            is_changed: r.bool()?,
            topics: r.array(true, 8, |r| AlteredTopic::decode(r, version))?,
            notes: r.array(true, 4, |r| AlterNote::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.throttle_time_ms);
        w.i16(self.error_code);
        w.nullable_string(self.error_message.as_ref(), true)?;
        w.bool(self.is_changed);
        w.array(&self.topics, true, |w, value| value.encode(w, version))?;
        w.array(&self.notes, true, |w, value| value.encode(w, version))?;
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

/// Part of `AlterLinkResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlteredTopic {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub partitions: i32,
    /// Version 0.
    pub state: Str,
    /// Version 0.
    pub is_changed: bool,
    /// Version 0, tag 10.
    pub common_ends: Vec<i64>,
}

impl AlteredTopic {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let mut value = Self {
            name: r.string(true)?,
            partitions: r.i32()?,
            state: r.string(true)?,
            is_changed: r.bool()?,
            common_ends: Vec::new(),
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                10 => value.common_ends = r.array(true, 8, Reader::i64)?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.i32(self.partitions);
        w.string(&self.state, true)?;
        w.bool(self.is_changed);
        let has_common_ends = !self.common_ends.is_empty();
        w.uvarint(u32::from(has_common_ends));
        if has_common_ends {
            w.tagged_field(10, |w| {
                w.array(&self.common_ends, true, |w, value| {
                    w.i64(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        Ok(())
    }
}

/// Part of `AlterLinkResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlterNote {
    /// Version 0.
    pub kind: Str,
    /// Version 0.
    pub subject: Str,
    /// Version 0.
    pub message: Str,
}

impl AlterNote {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { kind: r.string(true)?, subject: r.string(true)?, message: r.string(true)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.kind, true)?;
        w.string(&self.subject, true)?;
        w.string(&self.message, true)?;
        w.uvarint(0);
        Ok(())
    }
}
