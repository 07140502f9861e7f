// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! A member of a streams group joins, stays alive, leaves, and learns its tasks (KIP-1071).

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 88, versions 0-1.
#[derive(Debug, Clone, PartialEq)]
pub struct StreamsGroupHeartbeatRequest {
    /// Versions 0-1.
    pub group_id: Str,
    /// Versions 0-1.
    pub member_id: Str,
    /// Versions 0-1.
    pub member_epoch: i32,
    /// Versions 0-1.
    pub endpoint_information_epoch: i32,
    /// Versions 0-1, nullable, default null.
    pub instance_id: Option<Str>,
    /// Versions 0-1, nullable, default null.
    pub rack_id: Option<Str>,
    /// Versions 0-1, default -1.
    pub rebalance_timeout_ms: i32,
    /// Versions 0-1, nullable, default null.
    pub topology: Option<Topology>,
    /// Versions 0-1, nullable, default null.
    pub active_tasks: Option<Vec<TaskIds>>,
    /// Versions 0-1, nullable, default null.
    pub standby_tasks: Option<Vec<TaskIds>>,
    /// Versions 0-1, nullable, default null.
    pub warmup_tasks: Option<Vec<TaskIds>>,
    /// Versions 0-1, nullable, default null.
    pub process_id: Option<Str>,
    /// Versions 0-1, nullable, default null.
    pub user_endpoint: Option<Endpoint>,
    /// Versions 0-1, nullable, default null.
    pub client_tags: Option<Vec<KeyValue>>,
    /// Versions 0-1, nullable, default null.
    pub task_offsets: Option<Vec<TaskOffset>>,
    /// Versions 0-1, nullable, default null.
    pub task_end_offsets: Option<Vec<TaskOffset>>,
    /// Versions 0-1.
    pub shutdown_application: bool,
}

impl Default for StreamsGroupHeartbeatRequest {
    fn default() -> Self {
        Self {
            group_id: Str::default(),
            member_id: Str::default(),
            member_epoch: 0,
            endpoint_information_epoch: 0,
            instance_id: None,
            rack_id: None,
            rebalance_timeout_ms: -1,
            topology: None,
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            process_id: None,
            user_endpoint: None,
            client_tags: None,
            task_offsets: None,
            task_end_offsets: None,
            shutdown_application: false,
        }
    }
}

impl Message for StreamsGroupHeartbeatRequest {
    const NAME: &'static str = "StreamsGroupHeartbeatRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=1;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            group_id: r.string(true)?,
            member_id: r.string(true)?,
            member_epoch: r.i32()?,
            endpoint_information_epoch: r.i32()?,
            instance_id: r.nullable_string(true)?,
            rack_id: r.nullable_string(true)?,
            rebalance_timeout_ms: r.i32()?,
            topology: r.nullable_struct(|r| Topology::decode(r, version))?,
            active_tasks: r.nullable_array(true, 3, |r| TaskIds::decode(r, version))?,
            standby_tasks: r.nullable_array(true, 3, |r| TaskIds::decode(r, version))?,
            warmup_tasks: r.nullable_array(true, 3, |r| TaskIds::decode(r, version))?,
            process_id: r.nullable_string(true)?,
            user_endpoint: r.nullable_struct(|r| Endpoint::decode(r, version))?,
            client_tags: r.nullable_array(true, 3, |r| KeyValue::decode(r, version))?,
            task_offsets: r.nullable_array(true, 14, |r| TaskOffset::decode(r, version))?,
            task_end_offsets: r.nullable_array(true, 14, |r| TaskOffset::decode(r, version))?,
            shutdown_application: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.group_id, true)?;
        w.string(&self.member_id, true)?;
        w.i32(self.member_epoch);
        w.i32(self.endpoint_information_epoch);
        w.nullable_string(self.instance_id.as_ref(), true)?;
        w.nullable_string(self.rack_id.as_ref(), true)?;
        w.i32(self.rebalance_timeout_ms);
        w.nullable_struct(self.topology.as_ref(), |w, value| value.encode(w, version))?;
        w.nullable_array(self.active_tasks.as_deref(), true, |w, value| value.encode(w, version))?;
        w.nullable_array(self.standby_tasks.as_deref(), true, |w, value| value.encode(w, version))?;
        w.nullable_array(self.warmup_tasks.as_deref(), true, |w, value| value.encode(w, version))?;
        w.nullable_string(self.process_id.as_ref(), true)?;
        w.nullable_struct(self.user_endpoint.as_ref(), |w, value| value.encode(w, version))?;
        w.nullable_array(self.client_tags.as_deref(), true, |w, value| value.encode(w, version))?;
        w.nullable_array(self.task_offsets.as_deref(), true, |w, value| value.encode(w, version))?;
        w.nullable_array(self.task_end_offsets.as_deref(), true, |w, value| value.encode(w, version))?;
        w.bool(self.shutdown_application);
        w.uvarint(0);
        Ok(())
    }
}

const _: () = assert!(ApiKey::StreamsGroupHeartbeat as i16 == 88);

impl Request for StreamsGroupHeartbeatRequest {
    const KEY: ApiKey = ApiKey::StreamsGroupHeartbeat;
    type Response = StreamsGroupHeartbeatResponse;
}

/// Part of `StreamsGroupHeartbeatRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Topology {
    /// Versions 0-1.
    pub epoch: i32,
    /// Versions 0-1.
    pub subtopologies: Vec<Subtopology>,
}

impl Topology {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self { epoch: r.i32()?, subtopologies: r.array(true, 8, |r| Subtopology::decode(r, version))? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.epoch);
        w.array(&self.subtopologies, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupHeartbeatRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Subtopology {
    /// Versions 0-1.
    pub subtopology_id: Str,
    /// Versions 0-1.
    pub source_topics: Vec<Str>,
    /// Versions 0-1.
    pub source_topic_regex: Vec<Str>,
    /// Versions 0-1.
    pub state_changelog_topics: Vec<TopicInfo>,
    /// Versions 0-1.
    pub repartition_sink_topics: Vec<Str>,
    /// Versions 0-1.
    pub repartition_source_topics: Vec<TopicInfo>,
    /// Versions 0-1.
    pub copartition_groups: Vec<CopartitionGroup>,
}

impl Subtopology {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            subtopology_id: r.string(true)?,
            source_topics: r.array(true, 1, |r| r.string(true))?,
            source_topic_regex: r.array(true, 1, |r| r.string(true))?,
            state_changelog_topics: r.array(true, 9, |r| TopicInfo::decode(r, version))?,
            repartition_sink_topics: r.array(true, 1, |r| r.string(true))?,
            repartition_source_topics: r.array(true, 9, |r| TopicInfo::decode(r, version))?,
            copartition_groups: r.array(true, 4, |r| CopartitionGroup::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.subtopology_id, true)?;
        w.array(&self.source_topics, true, |w, value| w.string(value, true))?;
        w.array(&self.source_topic_regex, true, |w, value| w.string(value, true))?;
        w.array(&self.state_changelog_topics, true, |w, value| value.encode(w, version))?;
        w.array(&self.repartition_sink_topics, true, |w, value| w.string(value, true))?;
        w.array(&self.repartition_source_topics, true, |w, value| value.encode(w, version))?;
        w.array(&self.copartition_groups, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupHeartbeatRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicInfo {
    /// Versions 0-1.
    pub name: Str,
    /// Versions 0-1.
    pub partitions: i32,
    /// Versions 0-1.
    pub replication_factor: i16,
    /// Versions 0-1.
    pub topic_configs: Vec<KeyValue>,
}

impl TopicInfo {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            name: r.string(true)?,
            partitions: r.i32()?,
            replication_factor: r.i16()?,
            topic_configs: r.array(true, 3, |r| KeyValue::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.i32(self.partitions);
        w.i16(self.replication_factor);
        w.array(&self.topic_configs, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupHeartbeatRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct KeyValue {
    /// Versions 0-1.
    pub key: Str,
    /// Versions 0-1.
    pub value: Str,
}

impl KeyValue {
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

/// Part of `StreamsGroupHeartbeatRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CopartitionGroup {
    /// Versions 0-1.
    pub source_topics: Vec<i16>,
    /// Versions 0-1.
    pub source_topic_regex: Vec<i16>,
    /// Versions 0-1.
    pub repartition_source_topics: Vec<i16>,
}

impl CopartitionGroup {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            source_topics: r.array(true, 2, Reader::i16)?,
            source_topic_regex: r.array(true, 2, Reader::i16)?,
            repartition_source_topics: r.array(true, 2, Reader::i16)?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.array(&self.source_topics, true, |w, value| {
            w.i16(*value);
            Ok(())
        })?;
        w.array(&self.source_topic_regex, true, |w, value| {
            w.i16(*value);
            Ok(())
        })?;
        w.array(&self.repartition_source_topics, true, |w, value| {
            w.i16(*value);
            Ok(())
        })?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupHeartbeatRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TaskIds {
    /// Versions 0-1.
    pub subtopology_id: Str,
    /// Versions 0-1.
    pub partitions: Vec<i32>,
}

impl TaskIds {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { subtopology_id: r.string(true)?, partitions: r.array(true, 4, Reader::i32)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.subtopology_id, true)?;
        w.array(&self.partitions, true, |w, value| {
            w.i32(*value);
            Ok(())
        })?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupHeartbeatRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Endpoint {
    /// Versions 0-1.
    pub host: Str,
    /// Versions 0-1.
    pub port: u16,
}

impl Endpoint {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { host: r.string(true)?, port: r.u16()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.host, true)?;
        w.u16(self.port);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupHeartbeatRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TaskOffset {
    /// Versions 0-1.
    pub subtopology_id: Str,
    /// Versions 0-1.
    pub partition: i32,
    /// Versions 0-1.
    pub offset: i64,
}

impl TaskOffset {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { subtopology_id: r.string(true)?, partition: r.i32()?, offset: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.subtopology_id, true)?;
        w.i32(self.partition);
        w.i64(self.offset);
        w.uvarint(0);
        Ok(())
    }
}

/// API 88, versions 0-1.
#[derive(Debug, Clone, PartialEq)]
pub struct StreamsGroupHeartbeatResponse {
    /// Versions 0-1.
    pub throttle_time_ms: i32,
    /// Versions 0-1.
    pub error_code: i16,
    /// Versions 0-1, nullable, default null.
    pub error_message: Option<Str>,
    /// Versions 0-1.
    pub member_id: Str,
    /// Versions 0-1.
    pub member_epoch: i32,
    /// Versions 0-1.
    pub heartbeat_interval_ms: i32,
    /// Version 0.
    pub acceptable_recovery_lag_legacy: i32,
    /// Versions 0-1.
    pub task_offset_interval_ms: i32,
    /// Version 1, default -1, dropped in others.
    pub acceptable_recovery_lag: i64,
    /// Versions 0-1, nullable.
    pub status: Option<Vec<Status>>,
    /// Versions 0-1, nullable, default null.
    pub active_tasks: Option<Vec<TaskIds>>,
    /// Versions 0-1, nullable, default null.
    pub standby_tasks: Option<Vec<TaskIds>>,
    /// Versions 0-1, nullable, default null.
    pub warmup_tasks: Option<Vec<TaskIds>>,
    /// Version 1.
    pub topology_description_required: bool,
    /// Versions 0-1.
    pub endpoint_information_epoch: i32,
    /// Versions 0-1, nullable, default null.
    pub partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>,
}

impl Default for StreamsGroupHeartbeatResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: 0,
            error_message: None,
            member_id: Str::default(),
            member_epoch: 0,
            heartbeat_interval_ms: 0,
            acceptable_recovery_lag_legacy: 0,
            task_offset_interval_ms: 0,
            acceptable_recovery_lag: -1,
            status: Some(Vec::new()),
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            topology_description_required: false,
            endpoint_information_epoch: 0,
            partitions_by_user_endpoint: None,
        }
    }
}

impl Message for StreamsGroupHeartbeatResponse {
    const NAME: &'static str = "StreamsGroupHeartbeatResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=1;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            throttle_time_ms: r.i32()?,
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
            member_id: r.string(true)?,
            member_epoch: r.i32()?,
            heartbeat_interval_ms: r.i32()?,
            acceptable_recovery_lag_legacy: if version <= 0 { r.i32()? } else { 0 },
            task_offset_interval_ms: r.i32()?,
            acceptable_recovery_lag: if version >= 1 { r.i64()? } else { -1 },
            status: r.nullable_array(true, 3, |r| Status::decode(r, version))?,
            active_tasks: r.nullable_array(true, 3, |r| TaskIds::decode(r, version))?,
            standby_tasks: r.nullable_array(true, 3, |r| TaskIds::decode(r, version))?,
            warmup_tasks: r.nullable_array(true, 3, |r| TaskIds::decode(r, version))?,
            topology_description_required: if version >= 1 { r.bool()? } else { false },
            endpoint_information_epoch: r.i32()?,
            partitions_by_user_endpoint: r.nullable_array(true, 7, |r| EndpointToPartitions::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.throttle_time_ms);
        w.i16(self.error_code);
        w.nullable_string(self.error_message.as_ref(), true)?;
        w.string(&self.member_id, true)?;
        w.i32(self.member_epoch);
        w.i32(self.heartbeat_interval_ms);
        if version <= 0 {
            w.i32(self.acceptable_recovery_lag_legacy);
        } else if self.acceptable_recovery_lag_legacy != 0 {
            return Err(EncodeError::UnsupportedField {
                field: "StreamsGroupHeartbeatResponse.acceptable_recovery_lag_legacy",
                version,
            });
        }
        w.i32(self.task_offset_interval_ms);
        if version >= 1 {
            w.i64(self.acceptable_recovery_lag);
        }
        w.nullable_array(self.status.as_deref(), true, |w, value| value.encode(w, version))?;
        w.nullable_array(self.active_tasks.as_deref(), true, |w, value| value.encode(w, version))?;
        w.nullable_array(self.standby_tasks.as_deref(), true, |w, value| value.encode(w, version))?;
        w.nullable_array(self.warmup_tasks.as_deref(), true, |w, value| value.encode(w, version))?;
        if version >= 1 {
            w.bool(self.topology_description_required);
        } else if self.topology_description_required {
            return Err(EncodeError::UnsupportedField {
                field: "StreamsGroupHeartbeatResponse.topology_description_required",
                version,
            });
        }
        w.i32(self.endpoint_information_epoch);
        w.nullable_array(self.partitions_by_user_endpoint.as_deref(), true, |w, value| value.encode(w, version))?;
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

/// Part of `StreamsGroupHeartbeatResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Status {
    /// Versions 0-1.
    pub status_code: i8,
    /// Versions 0-1.
    pub status_detail: Str,
}

impl Status {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { status_code: r.i8()?, status_detail: r.string(true)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.i8(self.status_code);
        w.string(&self.status_detail, true)?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupHeartbeatResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct EndpointToPartitions {
    /// Versions 0-1.
    pub user_endpoint: Endpoint,
    /// Versions 0-1.
    pub active_partitions: Vec<TopicPartition>,
    /// Versions 0-1.
    pub standby_partitions: Vec<TopicPartition>,
}

impl EndpointToPartitions {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            user_endpoint: Endpoint::decode(r, version)?,
            active_partitions: r.array(true, 3, |r| TopicPartition::decode(r, version))?,
            standby_partitions: r.array(true, 3, |r| TopicPartition::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        self.user_endpoint.encode(w, version)?;
        w.array(&self.active_partitions, true, |w, value| value.encode(w, version))?;
        w.array(&self.standby_partitions, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupHeartbeatResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicPartition {
    /// Versions 0-1.
    pub topic: Str,
    /// Versions 0-1.
    pub partitions: Vec<i32>,
}

impl TopicPartition {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { topic: r.string(true)?, partitions: r.array(true, 4, Reader::i32)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.topic, true)?;
        w.array(&self.partitions, true, |w, value| {
            w.i32(*value);
            Ok(())
        })?;
        w.uvarint(0);
        Ok(())
    }
}
