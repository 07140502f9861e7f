// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! State, topology and members of streams groups (KIP-1071).

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 89, versions 0-1.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsGroupDescribeRequest {
    /// Versions 0-1.
    pub group_ids: Vec<Str>,
    /// Versions 0-1.
    pub include_authorized_operations: bool,
    /// Version 1.
    pub include_topology_description: bool,
}

impl Message for StreamsGroupDescribeRequest {
    const NAME: &'static str = "StreamsGroupDescribeRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=1;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            group_ids: r.array(true, 1, |r| r.string(true))?,
            include_authorized_operations: r.bool()?,
            include_topology_description: if version >= 1 { r.bool()? } else { false },
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.array(&self.group_ids, true, |w, value| w.string(value, true))?;
        w.bool(self.include_authorized_operations);
        if version >= 1 {
            w.bool(self.include_topology_description);
        } else if self.include_topology_description {
            return Err(EncodeError::UnsupportedField {
                field: "StreamsGroupDescribeRequest.include_topology_description",
                version,
            });
        }
        w.uvarint(0);
        Ok(())
    }
}

const _: () = assert!(ApiKey::StreamsGroupDescribe as i16 == 89);

impl Request for StreamsGroupDescribeRequest {
    const KEY: ApiKey = ApiKey::StreamsGroupDescribe;
    type Response = StreamsGroupDescribeResponse;
}

/// API 89, versions 0-1.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsGroupDescribeResponse {
    /// Versions 0-1.
    pub throttle_time_ms: i32,
    /// Versions 0-1.
    pub groups: Vec<DescribedGroup>,
}

impl Message for StreamsGroupDescribeResponse {
    const NAME: &'static str = "StreamsGroupDescribeResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=1;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value =
            Self { throttle_time_ms: r.i32()?, groups: r.array(true, 20, |r| DescribedGroup::decode(r, version))? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.throttle_time_ms);
        w.array(&self.groups, true, |w, value| value.encode(w, version))?;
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
        for part in &self.groups {
            part.visit_errors(visit);
        }
    }
}

/// Part of `StreamsGroupDescribeResponse`.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribedGroup {
    /// Versions 0-1.
    pub error_code: i16,
    /// Versions 0-1, nullable, default null.
    pub error_message: Option<Str>,
    /// Versions 0-1.
    pub group_id: Str,
    /// Versions 0-1.
    pub group_state: Str,
    /// Versions 0-1.
    pub group_epoch: i32,
    /// Versions 0-1.
    pub assignment_epoch: i32,
    /// Versions 0-1, nullable, default null.
    pub topology: Option<Topology>,
    /// Versions 0-1.
    pub members: Vec<Member>,
    /// Versions 0-1, default -2147483648.
    pub authorized_operations: i32,
    /// Version 1, nullable, default null.
    pub topology_description: Option<TopologyDescription>,
    /// Version 1.
    pub topology_description_status: i8,
    /// Version 1, nullable, default null, dropped in others.
    pub assignor_name: Option<Str>,
}

impl Default for DescribedGroup {
    fn default() -> Self {
        Self {
            error_code: 0,
            error_message: None,
            group_id: Str::default(),
            group_state: Str::default(),
            group_epoch: 0,
            assignment_epoch: 0,
            topology: None,
            members: Vec::new(),
            authorized_operations: i32::MIN,
            topology_description: None,
            topology_description_status: 0,
            assignor_name: None,
        }
    }
}

impl DescribedGroup {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            error_code: r.i16()?,
            error_message: r.nullable_string(true)?,
            group_id: r.string(true)?,
            group_state: r.string(true)?,
            group_epoch: r.i32()?,
            assignment_epoch: r.i32()?,
            topology: r.nullable_struct(|r| Topology::decode(r, version))?,
            members: r.array(true, 28, |r| Member::decode(r, version))?,
            authorized_operations: r.i32()?,
            topology_description: if version >= 1 {
                r.nullable_struct(|r| TopologyDescription::decode(r, version))?
            } else {
                None
            },
            topology_description_status: if version >= 1 { r.i8()? } else { 0 },
            assignor_name: if version >= 1 { r.nullable_string(true)? } else { None },
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i16(self.error_code);
        w.nullable_string(self.error_message.as_ref(), true)?;
        w.string(&self.group_id, true)?;
        w.string(&self.group_state, true)?;
        w.i32(self.group_epoch);
        w.i32(self.assignment_epoch);
        w.nullable_struct(self.topology.as_ref(), |w, value| value.encode(w, version))?;
        w.array(&self.members, true, |w, value| value.encode(w, version))?;
        w.i32(self.authorized_operations);
        if version >= 1 {
            w.nullable_struct(self.topology_description.as_ref(), |w, value| value.encode(w, version))?;
        } else if self.topology_description.is_some() {
            return Err(EncodeError::UnsupportedField { field: "DescribedGroup.topology_description", version });
        }
        if version >= 1 {
            w.i8(self.topology_description_status);
        } else if self.topology_description_status != 0 {
            return Err(EncodeError::UnsupportedField { field: "DescribedGroup.topology_description_status", version });
        }
        if version >= 1 {
            w.nullable_string(self.assignor_name.as_ref(), true)?;
        }
        w.uvarint(0);
        Ok(())
    }

    fn visit_errors(&self, visit: &mut dyn FnMut(i16)) {
        visit(self.error_code);
    }
}

/// Part of `StreamsGroupDescribeResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Topology {
    /// Versions 0-1.
    pub epoch: i32,
    /// Versions 0-1, nullable, default null.
    pub subtopologies: Option<Vec<Subtopology>>,
}

impl Topology {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value =
            Self { epoch: r.i32()?, subtopologies: r.nullable_array(true, 6, |r| Subtopology::decode(r, version))? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.i32(self.epoch);
        w.nullable_array(self.subtopologies.as_deref(), true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupDescribeResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Subtopology {
    /// Versions 0-1.
    pub subtopology_id: Str,
    /// Versions 0-1.
    pub source_topics: Vec<Str>,
    /// Versions 0-1.
    pub repartition_sink_topics: Vec<Str>,
    /// Versions 0-1.
    pub state_changelog_topics: Vec<TopicInfo>,
    /// Versions 0-1.
    pub repartition_source_topics: Vec<TopicInfo>,
}

impl Subtopology {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            subtopology_id: r.string(true)?,
            source_topics: r.array(true, 1, |r| r.string(true))?,
            repartition_sink_topics: r.array(true, 1, |r| r.string(true))?,
            state_changelog_topics: r.array(true, 9, |r| TopicInfo::decode(r, version))?,
            repartition_source_topics: r.array(true, 9, |r| TopicInfo::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.subtopology_id, true)?;
        w.array(&self.source_topics, true, |w, value| w.string(value, true))?;
        w.array(&self.repartition_sink_topics, true, |w, value| w.string(value, true))?;
        w.array(&self.state_changelog_topics, true, |w, value| value.encode(w, version))?;
        w.array(&self.repartition_source_topics, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupDescribeResponse`.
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

/// Part of `StreamsGroupDescribeResponse`.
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

/// Part of `StreamsGroupDescribeResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Member {
    /// Versions 0-1.
    pub member_id: Str,
    /// Versions 0-1.
    pub member_epoch: i32,
    /// Versions 0-1, nullable, default null.
    pub instance_id: Option<Str>,
    /// Versions 0-1, nullable, default null.
    pub rack_id: Option<Str>,
    /// Versions 0-1.
    pub client_id: Str,
    /// Versions 0-1.
    pub client_host: Str,
    /// Versions 0-1.
    pub topology_epoch: i32,
    /// Versions 0-1.
    pub process_id: Str,
    /// Versions 0-1, nullable, default null.
    pub user_endpoint: Option<Endpoint>,
    /// Versions 0-1.
    pub client_tags: Vec<KeyValue>,
    /// Versions 0-1.
    pub task_offsets: Vec<TaskOffset>,
    /// Versions 0-1.
    pub task_end_offsets: Vec<TaskOffset>,
    /// Versions 0-1.
    pub assignment: Assignment,
    /// Versions 0-1.
    pub target_assignment: Assignment,
    /// Versions 0-1.
    pub is_classic: bool,
}

impl Member {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            member_id: r.string(true)?,
            member_epoch: r.i32()?,
            instance_id: r.nullable_string(true)?,
            rack_id: r.nullable_string(true)?,
            client_id: r.string(true)?,
            client_host: r.string(true)?,
            topology_epoch: r.i32()?,
            process_id: r.string(true)?,
            user_endpoint: r.nullable_struct(|r| Endpoint::decode(r, version))?,
            client_tags: r.array(true, 3, |r| KeyValue::decode(r, version))?,
            task_offsets: r.array(true, 14, |r| TaskOffset::decode(r, version))?,
            task_end_offsets: r.array(true, 14, |r| TaskOffset::decode(r, version))?,
            assignment: Assignment::decode(r, version)?,
            target_assignment: Assignment::decode(r, version)?,
            is_classic: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.member_id, true)?;
        w.i32(self.member_epoch);
        w.nullable_string(self.instance_id.as_ref(), true)?;
        w.nullable_string(self.rack_id.as_ref(), true)?;
        w.string(&self.client_id, true)?;
        w.string(&self.client_host, true)?;
        w.i32(self.topology_epoch);
        w.string(&self.process_id, true)?;
        w.nullable_struct(self.user_endpoint.as_ref(), |w, value| value.encode(w, version))?;
        w.array(&self.client_tags, true, |w, value| value.encode(w, version))?;
        w.array(&self.task_offsets, true, |w, value| value.encode(w, version))?;
        w.array(&self.task_end_offsets, true, |w, value| value.encode(w, version))?;
        self.assignment.encode(w, version)?;
        self.target_assignment.encode(w, version)?;
        w.bool(self.is_classic);
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupDescribeResponse`.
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

/// Part of `StreamsGroupDescribeResponse`.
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

/// Part of `StreamsGroupDescribeResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Assignment {
    /// Versions 0-1.
    pub active_tasks: Vec<TaskIds>,
    /// Versions 0-1.
    pub standby_tasks: Vec<TaskIds>,
    /// Versions 0-1.
    pub warmup_tasks: Vec<TaskIds>,
}

impl Assignment {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            active_tasks: r.array(true, 3, |r| TaskIds::decode(r, version))?,
            standby_tasks: r.array(true, 3, |r| TaskIds::decode(r, version))?,
            warmup_tasks: r.array(true, 3, |r| TaskIds::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.array(&self.active_tasks, true, |w, value| value.encode(w, version))?;
        w.array(&self.standby_tasks, true, |w, value| value.encode(w, version))?;
        w.array(&self.warmup_tasks, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupDescribeResponse`.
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

/// Part of `StreamsGroupDescribeResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescription {
    /// Version 1.
    pub subtopologies: Vec<TopologyDescriptionSubtopology>,
    /// Version 1.
    pub global_stores: Vec<TopologyDescriptionGlobalStore>,
}

impl TopologyDescription {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            subtopologies: r.array(true, 3, |r| TopologyDescriptionSubtopology::decode(r, version))?,
            global_stores: r.array(true, 15, |r| TopologyDescriptionGlobalStore::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.array(&self.subtopologies, true, |w, value| value.encode(w, version))?;
        w.array(&self.global_stores, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupDescribeResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionSubtopology {
    /// Version 1.
    pub subtopology_id: Str,
    /// Version 1.
    pub nodes: Vec<TopologyDescriptionNode>,
}

impl TopologyDescriptionSubtopology {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            subtopology_id: r.string(true)?,
            nodes: r.array(true, 7, |r| TopologyDescriptionNode::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        w.string(&self.subtopology_id, true)?;
        w.array(&self.nodes, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupDescribeResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionNode {
    /// Version 1.
    pub name: Str,
    /// Version 1.
    pub node_type: i8,
    /// Version 1.
    pub source_topics: Vec<Str>,
    /// Version 1, nullable, default null.
    pub sink_topic: Option<Str>,
    /// Version 1.
    pub stores: Vec<Str>,
    /// Version 1.
    pub successors: Vec<Str>,
}

impl TopologyDescriptionNode {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            name: r.string(true)?,
            node_type: r.i8()?,
            source_topics: r.array(true, 1, |r| r.string(true))?,
            sink_topic: r.nullable_string(true)?,
            stores: r.array(true, 1, |r| r.string(true))?,
            successors: r.array(true, 1, |r| r.string(true))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.i8(self.node_type);
        w.array(&self.source_topics, true, |w, value| w.string(value, true))?;
        w.nullable_string(self.sink_topic.as_ref(), true)?;
        w.array(&self.stores, true, |w, value| w.string(value, true))?;
        w.array(&self.successors, true, |w, value| w.string(value, true))?;
        w.uvarint(0);
        Ok(())
    }
}

/// Part of `StreamsGroupDescribeResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionGlobalStore {
    /// Version 1.
    pub source: TopologyDescriptionNode,
    /// Version 1.
    pub processor: TopologyDescriptionNode,
}

impl TopologyDescriptionGlobalStore {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let value = Self {
            source: TopologyDescriptionNode::decode(r, version)?,
            processor: TopologyDescriptionNode::decode(r, version)?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        self.source.encode(w, version)?;
        self.processor.encode(w, version)?;
        w.uvarint(0);
        Ok(())
    }
}
