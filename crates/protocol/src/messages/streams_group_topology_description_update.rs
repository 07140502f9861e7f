// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! A member of a streams group sends the description of its topology.

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 93, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsGroupTopologyDescriptionUpdateRequest {
    /// Version 0.
    pub group_id: Str,
    /// Version 0.
    pub member_id: Str,
    /// Version 0.
    pub topology_epoch: i32,
    /// Version 0.
    pub topology_description: TopologyDescription,
}

impl Message for StreamsGroupTopologyDescriptionUpdateRequest {
    const NAME: &'static str = "StreamsGroupTopologyDescriptionUpdateRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            group_id: r.string(true)?,
            member_id: r.string(true)?,
            topology_epoch: r.i32()?,
            topology_description: TopologyDescription::decode(r, version)?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.group_id, true)?;
        w.string(&self.member_id, true)?;
        w.i32(self.topology_epoch);
        self.topology_description.encode(w, version)?;
        w.uvarint(0);
        Ok(())
    }
}

const _: () = assert!(ApiKey::StreamsGroupTopologyDescriptionUpdate as i16 == 93);

impl Request for StreamsGroupTopologyDescriptionUpdateRequest {
    const KEY: ApiKey = ApiKey::StreamsGroupTopologyDescriptionUpdate;
    type Response = StreamsGroupTopologyDescriptionUpdateResponse;
}

/// Part of `StreamsGroupTopologyDescriptionUpdateRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescription {
    /// Version 0.
    pub subtopologies: Vec<TopologyDescriptionSubtopology>,
    /// Version 0.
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

/// Part of `StreamsGroupTopologyDescriptionUpdateRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionSubtopology {
    /// Version 0.
    pub subtopology_id: Str,
    /// Version 0.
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

/// Part of `StreamsGroupTopologyDescriptionUpdateRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionNode {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub node_type: i8,
    /// Version 0.
    pub source_topics: Vec<Str>,
    /// Version 0, nullable, default null.
    pub sink_topic: Option<Str>,
    /// Version 0.
    pub stores: Vec<Str>,
    /// Version 0.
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

/// Part of `StreamsGroupTopologyDescriptionUpdateRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopologyDescriptionGlobalStore {
    /// Version 0.
    pub source: TopologyDescriptionNode,
    /// Version 0.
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

/// API 93, version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsGroupTopologyDescriptionUpdateResponse {
    /// Version 0.
    pub throttle_time_ms: i32,
    /// Version 0.
    pub error_code: i16,
    /// Version 0, nullable, default null.
    pub error_message: Option<Str>,
}

impl Message for StreamsGroupTopologyDescriptionUpdateResponse {
    const NAME: &'static str = "StreamsGroupTopologyDescriptionUpdateResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { throttle_time_ms: r.i32()?, error_code: r.i16()?, error_message: r.nullable_string(true)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.throttle_time_ms);
        w.i16(self.error_code);
        w.nullable_string(self.error_message.as_ref(), true)?;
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
