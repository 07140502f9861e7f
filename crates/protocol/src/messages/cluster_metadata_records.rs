// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Records of Kafka's __cluster_metadata (KIP-631).

use bytes::Bytes;
use raftsman_types::Uuid;

use crate::message::{check_decode_version, check_encode_version};
use crate::{Data, DecodeError, EncodeError, Message, Reader, Str, Value, Writer};

/// Versions 0-4.
#[derive(Debug, Clone, PartialEq)]
pub struct RegisterBrokerRecord {
    /// Versions 0-4.
    pub broker_id: i32,
    /// Versions 2-4.
    pub is_migrating_zk_broker: bool,
    /// Versions 0-4.
    pub incarnation_id: Uuid,
    /// Versions 0-4.
    pub broker_epoch: i64,
    /// Versions 0-4.
    pub end_points: Vec<BrokerEndpoint>,
    /// Versions 0-4.
    pub features: Vec<BrokerFeature>,
    /// Versions 0-4, nullable.
    pub rack: Option<Str>,
    /// Versions 0-4.
    pub fenced: bool,
    /// Versions 1-4.
    pub in_controlled_shutdown: bool,
    /// Versions 3-4, tag 0.
    pub log_dirs: Vec<Uuid>,
    /// Version 4, tag 1, nullable, default null.
    pub cordoned_log_dirs: Option<Vec<Uuid>>,
}

impl Default for RegisterBrokerRecord {
    fn default() -> Self {
        Self {
            broker_id: 0,
            is_migrating_zk_broker: false,
            incarnation_id: Uuid::ZERO,
            broker_epoch: 0,
            end_points: Vec::new(),
            features: Vec::new(),
            rack: Some(Str::default()),
            fenced: false,
            in_controlled_shutdown: false,
            log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        }
    }
}

impl Message for RegisterBrokerRecord {
    const NAME: &'static str = "RegisterBrokerRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=4;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self {
            broker_id: r.i32()?,
            is_migrating_zk_broker: if version >= 2 { r.bool()? } else { false },
            incarnation_id: r.uuid()?,
            broker_epoch: r.i64()?,
            end_points: r.array(true, 7, |r| BrokerEndpoint::decode(r, version))?,
            features: r.array(true, 6, |r| BrokerFeature::decode(r, version))?,
            rack: r.nullable_string(true)?,
            fenced: r.bool()?,
            in_controlled_shutdown: if version >= 1 { r.bool()? } else { false },
            log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 if version >= 3 => value.log_dirs = r.array(true, 16, Reader::uuid)?,
                1 if version >= 4 => value.cordoned_log_dirs = r.nullable_array(true, 16, Reader::uuid)?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.broker_id);
        if version >= 2 {
            w.bool(self.is_migrating_zk_broker);
        } else if self.is_migrating_zk_broker {
            return Err(EncodeError::UnsupportedField {
                field: "RegisterBrokerRecord.is_migrating_zk_broker",
                version,
            });
        }
        w.uuid(self.incarnation_id);
        w.i64(self.broker_epoch);
        w.array(&self.end_points, true, |w, value| value.encode(w, version))?;
        w.array(&self.features, true, |w, value| value.encode(w, version))?;
        w.nullable_string(self.rack.as_ref(), true)?;
        w.bool(self.fenced);
        if version >= 1 {
            w.bool(self.in_controlled_shutdown);
        } else if self.in_controlled_shutdown {
            return Err(EncodeError::UnsupportedField {
                field: "RegisterBrokerRecord.in_controlled_shutdown",
                version,
            });
        }
        if version < 3 && !self.log_dirs.is_empty() {
            return Err(EncodeError::UnsupportedField { field: "RegisterBrokerRecord.log_dirs", version });
        }
        if version < 4 && self.cordoned_log_dirs.is_some() {
            return Err(EncodeError::UnsupportedField { field: "RegisterBrokerRecord.cordoned_log_dirs", version });
        }
        let has_log_dirs = version >= 3 && !self.log_dirs.is_empty();
        let has_cordoned_log_dirs = version >= 4 && self.cordoned_log_dirs.is_some();
        w.uvarint(u32::from(has_log_dirs) + u32::from(has_cordoned_log_dirs));
        if has_log_dirs {
            w.tagged_field(0, |w| {
                w.array(&self.log_dirs, true, |w, value| {
                    w.uuid(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_cordoned_log_dirs {
            w.tagged_field(1, |w| {
                w.nullable_array(self.cordoned_log_dirs.as_deref(), true, |w, value| {
                    w.uuid(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        Ok(())
    }
}

impl Data for RegisterBrokerRecord {
    fn to_value(&self, version: i16) -> Value {
        Value::of_fields([
            Some(("brokerId", Value::from(&self.broker_id))),
            (version >= 2).then(|| ("isMigratingZkBroker", Value::from(&self.is_migrating_zk_broker))),
            Some(("incarnationId", Value::from(&self.incarnation_id))),
            Some(("brokerEpoch", Value::from(&self.broker_epoch))),
            Some(("endPoints", Value::List(self.end_points.iter().map(|part| part.to_value(version)).collect()))),
            Some(("features", Value::List(self.features.iter().map(|part| part.to_value(version)).collect()))),
            Some(("rack", self.rack.as_ref().map_or(Value::Null, Value::from))),
            Some(("fenced", Value::from(&self.fenced))),
            (version >= 1).then(|| ("inControlledShutdown", Value::from(&self.in_controlled_shutdown))),
            (version >= 3 && !self.log_dirs.is_empty())
                .then(|| ("logDirs", Value::List(self.log_dirs.iter().map(Value::from).collect()))),
            (version >= 4 && self.cordoned_log_dirs.is_some()).then(|| {
                (
                    "cordonedLogDirs",
                    self.cordoned_log_dirs
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
        ])
    }
}

/// Part of `RegisterBrokerRecord`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct BrokerEndpoint {
    /// Versions 0-4.
    pub name: Str,
    /// Versions 0-4.
    pub host: Str,
    /// Versions 0-4.
    pub port: u16,
    /// Versions 0-4.
    pub security_protocol: i16,
}

impl BrokerEndpoint {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { name: r.string(true)?, host: r.string(true)?, port: r.u16()?, security_protocol: r.i16()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.string(&self.host, true)?;
        w.u16(self.port);
        w.i16(self.security_protocol);
        w.uvarint(0);
        Ok(())
    }
}

impl BrokerEndpoint {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("name", Value::from(&self.name))),
            Some(("host", Value::from(&self.host))),
            Some(("port", Value::from(&self.port))),
            Some(("securityProtocol", Value::from(&self.security_protocol))),
        ])
    }
}

/// Part of `RegisterBrokerRecord`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct BrokerFeature {
    /// Versions 0-4.
    pub name: Str,
    /// Versions 0-4.
    pub min_supported_version: i16,
    /// Versions 0-4.
    pub max_supported_version: i16,
}

impl BrokerFeature {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { name: r.string(true)?, min_supported_version: r.i16()?, max_supported_version: r.i16()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.i16(self.min_supported_version);
        w.i16(self.max_supported_version);
        w.uvarint(0);
        Ok(())
    }
}

impl BrokerFeature {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("name", Value::from(&self.name))),
            Some(("minSupportedVersion", Value::from(&self.min_supported_version))),
            Some(("maxSupportedVersion", Value::from(&self.max_supported_version))),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct UnregisterBrokerRecord {
    /// Version 0.
    pub broker_id: i32,
    /// Version 0.
    pub broker_epoch: i64,
}

impl Message for UnregisterBrokerRecord {
    const NAME: &'static str = "UnregisterBrokerRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { broker_id: r.i32()?, broker_epoch: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.broker_id);
        w.i64(self.broker_epoch);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for UnregisterBrokerRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("brokerId", Value::from(&self.broker_id))),
            Some(("brokerEpoch", Value::from(&self.broker_epoch))),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicRecord {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub topic_id: Uuid,
}

impl Message for TopicRecord {
    const NAME: &'static str = "TopicRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { name: r.string(true)?, topic_id: r.uuid()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.name, true)?;
        w.uuid(self.topic_id);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for TopicRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("name", Value::from(&self.name))), Some(("topicId", Value::from(&self.topic_id)))])
    }
}

/// Versions 0-2.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PartitionRecord {
    /// Versions 0-2.
    pub partition_id: i32,
    /// Versions 0-2.
    pub topic_id: Uuid,
    /// Versions 0-2.
    pub replicas: Vec<i32>,
    /// Versions 0-2.
    pub isr: Vec<i32>,
    /// Versions 0-2.
    pub removing_replicas: Vec<i32>,
    /// Versions 0-2.
    pub adding_replicas: Vec<i32>,
    /// Versions 0-2.
    pub leader: i32,
    /// Versions 0-2, tag 0, default 0.
    pub leader_recovery_state: i8,
    /// Versions 0-2.
    pub leader_epoch: i32,
    /// Versions 0-2.
    pub partition_epoch: i32,
    /// Versions 1-2.
    pub directories: Vec<Uuid>,
    /// Version 2, tag 1, nullable, default null.
    pub eligible_leader_replicas: Option<Vec<i32>>,
    /// Version 2, tag 2, nullable, default null.
    pub last_known_elr: Option<Vec<i32>>,
}

impl Message for PartitionRecord {
    const NAME: &'static str = "PartitionRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=2;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self {
            partition_id: r.i32()?,
            topic_id: r.uuid()?,
            replicas: r.array(true, 4, Reader::i32)?,
            isr: r.array(true, 4, Reader::i32)?,
            removing_replicas: r.array(true, 4, Reader::i32)?,
            adding_replicas: r.array(true, 4, Reader::i32)?,
            leader: r.i32()?,
            leader_recovery_state: 0,
            leader_epoch: r.i32()?,
            partition_epoch: r.i32()?,
            directories: if version >= 1 { r.array(true, 16, Reader::uuid)? } else { Vec::new() },
            eligible_leader_replicas: None,
            last_known_elr: None,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.leader_recovery_state = r.i8()?,
                1 if version >= 2 => value.eligible_leader_replicas = r.nullable_array(true, 4, Reader::i32)?,
                2 if version >= 2 => value.last_known_elr = r.nullable_array(true, 4, Reader::i32)?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.partition_id);
        w.uuid(self.topic_id);
        w.array(&self.replicas, true, |w, value| {
            w.i32(*value);
            Ok(())
        })?;
        w.array(&self.isr, true, |w, value| {
            w.i32(*value);
            Ok(())
        })?;
        w.array(&self.removing_replicas, true, |w, value| {
            w.i32(*value);
            Ok(())
        })?;
        w.array(&self.adding_replicas, true, |w, value| {
            w.i32(*value);
            Ok(())
        })?;
        w.i32(self.leader);
        w.i32(self.leader_epoch);
        w.i32(self.partition_epoch);
        if version >= 1 {
            w.array(&self.directories, true, |w, value| {
                w.uuid(*value);
                Ok(())
            })?;
        } else if !self.directories.is_empty() {
            return Err(EncodeError::UnsupportedField { field: "PartitionRecord.directories", version });
        }
        if version < 2 && self.eligible_leader_replicas.is_some() {
            return Err(EncodeError::UnsupportedField { field: "PartitionRecord.eligible_leader_replicas", version });
        }
        if version < 2 && self.last_known_elr.is_some() {
            return Err(EncodeError::UnsupportedField { field: "PartitionRecord.last_known_elr", version });
        }
        let has_leader_recovery_state = self.leader_recovery_state != 0;
        let has_eligible_leader_replicas = version >= 2 && self.eligible_leader_replicas.is_some();
        let has_last_known_elr = version >= 2 && self.last_known_elr.is_some();
        w.uvarint(
            u32::from(has_leader_recovery_state)
                + u32::from(has_eligible_leader_replicas)
                + u32::from(has_last_known_elr),
        );
        if has_leader_recovery_state {
            w.tagged_field(0, |w| {
                w.i8(self.leader_recovery_state);
                Ok(())
            })?;
        }
        if has_eligible_leader_replicas {
            w.tagged_field(1, |w| {
                w.nullable_array(self.eligible_leader_replicas.as_deref(), true, |w, value| {
                    w.i32(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_last_known_elr {
            w.tagged_field(2, |w| {
                w.nullable_array(self.last_known_elr.as_deref(), true, |w, value| {
                    w.i32(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        Ok(())
    }
}

impl Data for PartitionRecord {
    fn to_value(&self, version: i16) -> Value {
        Value::of_fields([
            Some(("partitionId", Value::from(&self.partition_id))),
            Some(("topicId", Value::from(&self.topic_id))),
            Some(("replicas", Value::List(self.replicas.iter().map(Value::from).collect()))),
            Some(("isr", Value::List(self.isr.iter().map(Value::from).collect()))),
            Some(("removingReplicas", Value::List(self.removing_replicas.iter().map(Value::from).collect()))),
            Some(("addingReplicas", Value::List(self.adding_replicas.iter().map(Value::from).collect()))),
            Some(("leader", Value::from(&self.leader))),
            (self.leader_recovery_state != 0)
                .then(|| ("leaderRecoveryState", Value::from(&self.leader_recovery_state))),
            Some(("leaderEpoch", Value::from(&self.leader_epoch))),
            Some(("partitionEpoch", Value::from(&self.partition_epoch))),
            (version >= 1).then(|| ("directories", Value::List(self.directories.iter().map(Value::from).collect()))),
            (version >= 2 && self.eligible_leader_replicas.is_some()).then(|| {
                (
                    "eligibleLeaderReplicas",
                    self.eligible_leader_replicas
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
            (version >= 2 && self.last_known_elr.is_some()).then(|| {
                (
                    "lastKnownElr",
                    self.last_known_elr
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq)]
pub struct ConfigRecord {
    /// Version 0.
    pub resource_type: i8,
    /// Version 0.
    pub resource_name: Str,
    /// Version 0.
    pub name: Str,
    /// Version 0, nullable.
    pub value: Option<Str>,
}

impl Default for ConfigRecord {
    fn default() -> Self {
        Self { resource_type: 0, resource_name: Str::default(), name: Str::default(), value: Some(Str::default()) }
    }
}

impl Message for ConfigRecord {
    const NAME: &'static str = "ConfigRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            resource_type: r.i8()?,
            resource_name: r.string(true)?,
            name: r.string(true)?,
            value: r.nullable_string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i8(self.resource_type);
        w.string(&self.resource_name, true)?;
        w.string(&self.name, true)?;
        w.nullable_string(self.value.as_ref(), true)?;
        w.uvarint(0);
        Ok(())
    }
}

impl Data for ConfigRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("resourceType", Value::from(&self.resource_type))),
            Some(("resourceName", Value::from(&self.resource_name))),
            Some(("name", Value::from(&self.name))),
            Some(("value", self.value.as_ref().map_or(Value::Null, Value::from))),
        ])
    }
}

/// Versions 0-2.
#[derive(Debug, Clone, PartialEq)]
pub struct PartitionChangeRecord {
    /// Versions 0-2.
    pub partition_id: i32,
    /// Versions 0-2.
    pub topic_id: Uuid,
    /// Versions 0-2, tag 0, nullable, default null.
    pub isr: Option<Vec<i32>>,
    /// Versions 0-2, tag 1, default -2.
    pub leader: i32,
    /// Versions 0-2, tag 2, nullable, default null.
    pub replicas: Option<Vec<i32>>,
    /// Versions 0-2, tag 3, nullable, default null.
    pub removing_replicas: Option<Vec<i32>>,
    /// Versions 0-2, tag 4, nullable, default null.
    pub adding_replicas: Option<Vec<i32>>,
    /// Versions 0-2, tag 5, default -1.
    pub leader_recovery_state: i8,
    /// Versions 1-2, tag 8, nullable, default null.
    pub directories: Option<Vec<Uuid>>,
    /// Version 2, tag 6, nullable, default null.
    pub eligible_leader_replicas: Option<Vec<i32>>,
    /// Version 2, tag 7, nullable, default null.
    pub last_known_elr: Option<Vec<i32>>,
}

impl Default for PartitionChangeRecord {
    fn default() -> Self {
        Self {
            partition_id: 0,
            topic_id: Uuid::ZERO,
            isr: None,
            leader: -2,
            replicas: None,
            removing_replicas: None,
            adding_replicas: None,
            leader_recovery_state: -1,
            directories: None,
            eligible_leader_replicas: None,
            last_known_elr: None,
        }
    }
}

impl Message for PartitionChangeRecord {
    const NAME: &'static str = "PartitionChangeRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=2;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self {
            partition_id: r.i32()?,
            topic_id: r.uuid()?,
            isr: None,
            leader: -2,
            replicas: None,
            removing_replicas: None,
            adding_replicas: None,
            leader_recovery_state: -1,
            directories: None,
            eligible_leader_replicas: None,
            last_known_elr: None,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.isr = r.nullable_array(true, 4, Reader::i32)?,
                1 => value.leader = r.i32()?,
                2 => value.replicas = r.nullable_array(true, 4, Reader::i32)?,
                3 => value.removing_replicas = r.nullable_array(true, 4, Reader::i32)?,
                4 => value.adding_replicas = r.nullable_array(true, 4, Reader::i32)?,
                5 => value.leader_recovery_state = r.i8()?,
                8 if version >= 1 => value.directories = r.nullable_array(true, 16, Reader::uuid)?,
                6 if version >= 2 => value.eligible_leader_replicas = r.nullable_array(true, 4, Reader::i32)?,
                7 if version >= 2 => value.last_known_elr = r.nullable_array(true, 4, Reader::i32)?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.partition_id);
        w.uuid(self.topic_id);
        if version < 1 && self.directories.is_some() {
            return Err(EncodeError::UnsupportedField { field: "PartitionChangeRecord.directories", version });
        }
        if version < 2 && self.eligible_leader_replicas.is_some() {
            return Err(EncodeError::UnsupportedField {
                field: "PartitionChangeRecord.eligible_leader_replicas",
                version,
            });
        }
        if version < 2 && self.last_known_elr.is_some() {
            return Err(EncodeError::UnsupportedField { field: "PartitionChangeRecord.last_known_elr", version });
        }
        let has_isr = self.isr.is_some();
        let has_leader = self.leader != -2;
        let has_replicas = self.replicas.is_some();
        let has_removing_replicas = self.removing_replicas.is_some();
        let has_adding_replicas = self.adding_replicas.is_some();
        let has_leader_recovery_state = self.leader_recovery_state != -1;
        let has_eligible_leader_replicas = version >= 2 && self.eligible_leader_replicas.is_some();
        let has_last_known_elr = version >= 2 && self.last_known_elr.is_some();
        let has_directories = version >= 1 && self.directories.is_some();
        w.uvarint(
            u32::from(has_isr)
                + u32::from(has_leader)
                + u32::from(has_replicas)
                + u32::from(has_removing_replicas)
                + u32::from(has_adding_replicas)
                + u32::from(has_leader_recovery_state)
                + u32::from(has_eligible_leader_replicas)
                + u32::from(has_last_known_elr)
                + u32::from(has_directories),
        );
        if has_isr {
            w.tagged_field(0, |w| {
                w.nullable_array(self.isr.as_deref(), true, |w, value| {
                    w.i32(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_leader {
            w.tagged_field(1, |w| {
                w.i32(self.leader);
                Ok(())
            })?;
        }
        if has_replicas {
            w.tagged_field(2, |w| {
                w.nullable_array(self.replicas.as_deref(), true, |w, value| {
                    w.i32(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_removing_replicas {
            w.tagged_field(3, |w| {
                w.nullable_array(self.removing_replicas.as_deref(), true, |w, value| {
                    w.i32(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_adding_replicas {
            w.tagged_field(4, |w| {
                w.nullable_array(self.adding_replicas.as_deref(), true, |w, value| {
                    w.i32(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_leader_recovery_state {
            w.tagged_field(5, |w| {
                w.i8(self.leader_recovery_state);
                Ok(())
            })?;
        }
        if has_eligible_leader_replicas {
            w.tagged_field(6, |w| {
                w.nullable_array(self.eligible_leader_replicas.as_deref(), true, |w, value| {
                    w.i32(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_last_known_elr {
            w.tagged_field(7, |w| {
                w.nullable_array(self.last_known_elr.as_deref(), true, |w, value| {
                    w.i32(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_directories {
            w.tagged_field(8, |w| {
                w.nullable_array(self.directories.as_deref(), true, |w, value| {
                    w.uuid(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        Ok(())
    }
}

impl Data for PartitionChangeRecord {
    fn to_value(&self, version: i16) -> Value {
        Value::of_fields([
            Some(("partitionId", Value::from(&self.partition_id))),
            Some(("topicId", Value::from(&self.topic_id))),
            (self.isr.is_some()).then(|| {
                (
                    "isr",
                    self.isr.as_ref().map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
            (self.leader != -2).then(|| ("leader", Value::from(&self.leader))),
            (self.replicas.is_some()).then(|| {
                (
                    "replicas",
                    self.replicas
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
            (self.removing_replicas.is_some()).then(|| {
                (
                    "removingReplicas",
                    self.removing_replicas
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
            (self.adding_replicas.is_some()).then(|| {
                (
                    "addingReplicas",
                    self.adding_replicas
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
            (self.leader_recovery_state != -1)
                .then(|| ("leaderRecoveryState", Value::from(&self.leader_recovery_state))),
            (version >= 1 && self.directories.is_some()).then(|| {
                (
                    "directories",
                    self.directories
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
            (version >= 2 && self.eligible_leader_replicas.is_some()).then(|| {
                (
                    "eligibleLeaderReplicas",
                    self.eligible_leader_replicas
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
            (version >= 2 && self.last_known_elr.is_some()).then(|| {
                (
                    "lastKnownElr",
                    self.last_known_elr
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct FenceBrokerRecord {
    /// Version 0.
    pub id: i32,
    /// Version 0.
    pub epoch: i64,
}

impl Message for FenceBrokerRecord {
    const NAME: &'static str = "FenceBrokerRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { id: r.i32()?, epoch: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.id);
        w.i64(self.epoch);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for FenceBrokerRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("id", Value::from(&self.id))), Some(("epoch", Value::from(&self.epoch)))])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct UnfenceBrokerRecord {
    /// Version 0.
    pub id: i32,
    /// Version 0.
    pub epoch: i64,
}

impl Message for UnfenceBrokerRecord {
    const NAME: &'static str = "UnfenceBrokerRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { id: r.i32()?, epoch: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.id);
        w.i64(self.epoch);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for UnfenceBrokerRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("id", Value::from(&self.id))), Some(("epoch", Value::from(&self.epoch)))])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct RemoveTopicRecord {
    /// Version 0.
    pub topic_id: Uuid,
}

impl Message for RemoveTopicRecord {
    const NAME: &'static str = "RemoveTopicRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { topic_id: r.uuid()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.uuid(self.topic_id);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for RemoveTopicRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("topicId", Value::from(&self.topic_id)))])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DelegationTokenRecord {
    /// Version 0.
    pub owner: Str,
    /// Version 0.
    pub requester: Str,
    /// Version 0.
    pub renewers: Vec<Str>,
    /// Version 0.
    pub issue_timestamp: i64,
    /// Version 0.
    pub max_timestamp: i64,
    /// Version 0.
    pub expiration_timestamp: i64,
    /// Version 0.
    pub token_id: Str,
}

impl Message for DelegationTokenRecord {
    const NAME: &'static str = "DelegationTokenRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            owner: r.string(true)?,
            requester: r.string(true)?,
            renewers: r.array(true, 1, |r| r.string(true))?,
            issue_timestamp: r.i64()?,
            max_timestamp: r.i64()?,
            expiration_timestamp: r.i64()?,
            token_id: r.string(true)?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.owner, true)?;
        w.string(&self.requester, true)?;
        w.array(&self.renewers, true, |w, value| w.string(value, true))?;
        w.i64(self.issue_timestamp);
        w.i64(self.max_timestamp);
        w.i64(self.expiration_timestamp);
        w.string(&self.token_id, true)?;
        w.uvarint(0);
        Ok(())
    }
}

impl Data for DelegationTokenRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("owner", Value::from(&self.owner))),
            Some(("requester", Value::from(&self.requester))),
            Some(("renewers", Value::List(self.renewers.iter().map(Value::from).collect()))),
            Some(("issueTimestamp", Value::from(&self.issue_timestamp))),
            Some(("maxTimestamp", Value::from(&self.max_timestamp))),
            Some(("expirationTimestamp", Value::from(&self.expiration_timestamp))),
            Some(("tokenId", Value::from(&self.token_id))),
        ])
    }
}

/// Version 0.
#[derive(Clone, PartialEq, Default)]
pub struct UserScramCredentialRecord {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub mechanism: i8,
    /// Version 0.
    pub salt: Bytes,
    /// Version 0.
    pub stored_key: Bytes,
    /// Version 0.
    pub server_key: Bytes,
    /// Version 0.
    pub iterations: i32,
}

impl std::fmt::Debug for UserScramCredentialRecord {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("UserScramCredentialRecord")
            .field("name", &self.name)
            .field("mechanism", &self.mechanism)
            .field("salt", &self.salt)
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

impl Message for UserScramCredentialRecord {
    const NAME: &'static str = "UserScramCredentialRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            name: r.string(true)?,
            mechanism: r.i8()?,
            salt: r.bytes(true)?,
            stored_key: r.bytes(true)?,
            server_key: r.bytes(true)?,
            iterations: r.i32()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.name, true)?;
        w.i8(self.mechanism);
        w.bytes(&self.salt, true)?;
        w.bytes(&self.stored_key, true)?;
        w.bytes(&self.server_key, true)?;
        w.i32(self.iterations);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for UserScramCredentialRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("name", Value::from(&self.name))),
            Some(("mechanism", Value::from(&self.mechanism))),
            Some(("salt", Value::from(&self.salt))),
            Some(("storedKey", Value::from(&self.stored_key))),
            Some(("serverKey", Value::from(&self.server_key))),
            Some(("iterations", Value::from(&self.iterations))),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct FeatureLevelRecord {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub feature_level: i16,
}

impl Message for FeatureLevelRecord {
    const NAME: &'static str = "FeatureLevelRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { name: r.string(true)?, feature_level: r.i16()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.name, true)?;
        w.i16(self.feature_level);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for FeatureLevelRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("name", Value::from(&self.name))),
            Some(("featureLevel", Value::from(&self.feature_level))),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ClientQuotaRecord {
    /// Version 0.
    pub entity: Vec<EntityData>,
    /// Version 0.
    pub key: Str,
    /// Version 0.
    pub value: f64,
    /// Version 0.
    pub remove: bool,
}

impl Message for ClientQuotaRecord {
    const NAME: &'static str = "ClientQuotaRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            entity: r.array(true, 3, |r| EntityData::decode(r, version))?,
            key: r.string(true)?,
            value: r.f64()?,
            remove: r.bool()?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.array(&self.entity, true, |w, value| value.encode(w, version))?;
        w.string(&self.key, true)?;
        w.f64(self.value);
        w.bool(self.remove);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for ClientQuotaRecord {
    fn to_value(&self, version: i16) -> Value {
        Value::of_fields([
            Some(("entity", Value::List(self.entity.iter().map(|part| part.to_value(version)).collect()))),
            Some(("key", Value::from(&self.key))),
            Some(("value", Value::from(&self.value))),
            Some(("remove", Value::from(&self.remove))),
        ])
    }
}

/// Part of `ClientQuotaRecord`.
#[derive(Debug, Clone, PartialEq)]
pub struct EntityData {
    /// Version 0.
    pub entity_type: Str,
    /// Version 0, nullable.
    pub entity_name: Option<Str>,
}

impl Default for EntityData {
    fn default() -> Self {
        Self { entity_type: Str::default(), entity_name: Some(Str::default()) }
    }
}

impl EntityData {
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

impl EntityData {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("entityType", Value::from(&self.entity_type))),
            Some(("entityName", self.entity_name.as_ref().map_or(Value::Null, Value::from))),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ProducerIdsRecord {
    /// Version 0.
    pub broker_id: i32,
    /// Version 0.
    pub broker_epoch: i64,
    /// Version 0.
    pub next_producer_id: i64,
}

impl Message for ProducerIdsRecord {
    const NAME: &'static str = "ProducerIdsRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { broker_id: r.i32()?, broker_epoch: r.i64()?, next_producer_id: r.i64()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.broker_id);
        w.i64(self.broker_epoch);
        w.i64(self.next_producer_id);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for ProducerIdsRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("brokerId", Value::from(&self.broker_id))),
            Some(("brokerEpoch", Value::from(&self.broker_epoch))),
            Some(("nextProducerId", Value::from(&self.next_producer_id))),
        ])
    }
}

/// Versions 0-3.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct BrokerRegistrationChangeRecord {
    /// Versions 0-3.
    pub broker_id: i32,
    /// Versions 0-3.
    pub broker_epoch: i64,
    /// Versions 0-3, tag 0.
    pub fenced: i8,
    /// Versions 1-3, tag 1.
    pub in_controlled_shutdown: i8,
    /// Versions 2-3, tag 2.
    pub log_dirs: Vec<Uuid>,
    /// Version 3, tag 3, nullable, default null.
    pub cordoned_log_dirs: Option<Vec<Uuid>>,
}

impl Message for BrokerRegistrationChangeRecord {
    const NAME: &'static str = "BrokerRegistrationChangeRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=3;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self {
            broker_id: r.i32()?,
            broker_epoch: r.i64()?,
            fenced: 0,
            in_controlled_shutdown: 0,
            log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.fenced = r.i8()?,
                1 if version >= 1 => value.in_controlled_shutdown = r.i8()?,
                2 if version >= 2 => value.log_dirs = r.array(true, 16, Reader::uuid)?,
                3 if version >= 3 => value.cordoned_log_dirs = r.nullable_array(true, 16, Reader::uuid)?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.broker_id);
        w.i64(self.broker_epoch);
        if version < 1 && self.in_controlled_shutdown != 0 {
            return Err(EncodeError::UnsupportedField {
                field: "BrokerRegistrationChangeRecord.in_controlled_shutdown",
                version,
            });
        }
        if version < 2 && !self.log_dirs.is_empty() {
            return Err(EncodeError::UnsupportedField { field: "BrokerRegistrationChangeRecord.log_dirs", version });
        }
        if version < 3 && self.cordoned_log_dirs.is_some() {
            return Err(EncodeError::UnsupportedField {
                field: "BrokerRegistrationChangeRecord.cordoned_log_dirs",
                version,
            });
        }
        let has_fenced = self.fenced != 0;
        let has_in_controlled_shutdown = version >= 1 && self.in_controlled_shutdown != 0;
        let has_log_dirs = version >= 2 && !self.log_dirs.is_empty();
        let has_cordoned_log_dirs = version >= 3 && self.cordoned_log_dirs.is_some();
        w.uvarint(
            u32::from(has_fenced)
                + u32::from(has_in_controlled_shutdown)
                + u32::from(has_log_dirs)
                + u32::from(has_cordoned_log_dirs),
        );
        if has_fenced {
            w.tagged_field(0, |w| {
                w.i8(self.fenced);
                Ok(())
            })?;
        }
        if has_in_controlled_shutdown {
            w.tagged_field(1, |w| {
                w.i8(self.in_controlled_shutdown);
                Ok(())
            })?;
        }
        if has_log_dirs {
            w.tagged_field(2, |w| {
                w.array(&self.log_dirs, true, |w, value| {
                    w.uuid(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        if has_cordoned_log_dirs {
            w.tagged_field(3, |w| {
                w.nullable_array(self.cordoned_log_dirs.as_deref(), true, |w, value| {
                    w.uuid(*value);
                    Ok(())
                })?;
                Ok(())
            })?;
        }
        Ok(())
    }
}

impl Data for BrokerRegistrationChangeRecord {
    fn to_value(&self, version: i16) -> Value {
        Value::of_fields([
            Some(("brokerId", Value::from(&self.broker_id))),
            Some(("brokerEpoch", Value::from(&self.broker_epoch))),
            (self.fenced != 0).then(|| ("fenced", Value::from(&self.fenced))),
            (version >= 1 && self.in_controlled_shutdown != 0)
                .then(|| ("inControlledShutdown", Value::from(&self.in_controlled_shutdown))),
            (version >= 2 && !self.log_dirs.is_empty())
                .then(|| ("logDirs", Value::List(self.log_dirs.iter().map(Value::from).collect()))),
            (version >= 3 && self.cordoned_log_dirs.is_some()).then(|| {
                (
                    "cordonedLogDirs",
                    self.cordoned_log_dirs
                        .as_ref()
                        .map_or(Value::Null, |value| Value::List(value.iter().map(Value::from).collect())),
                )
            }),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AccessControlEntryRecord {
    /// Version 0.
    pub id: Uuid,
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

impl Message for AccessControlEntryRecord {
    const NAME: &'static str = "AccessControlEntryRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            id: r.uuid()?,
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

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.uuid(self.id);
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

impl Data for AccessControlEntryRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("id", Value::from(&self.id))),
            Some(("resourceType", Value::from(&self.resource_type))),
            Some(("resourceName", Value::from(&self.resource_name))),
            Some(("patternType", Value::from(&self.pattern_type))),
            Some(("principal", Value::from(&self.principal))),
            Some(("host", Value::from(&self.host))),
            Some(("operation", Value::from(&self.operation))),
            Some(("permissionType", Value::from(&self.permission_type))),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct RemoveAccessControlEntryRecord {
    /// Version 0.
    pub id: Uuid,
}

impl Message for RemoveAccessControlEntryRecord {
    const NAME: &'static str = "RemoveAccessControlEntryRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { id: r.uuid()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.uuid(self.id);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for RemoveAccessControlEntryRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("id", Value::from(&self.id)))])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct NoOpRecord {}

impl Message for NoOpRecord {
    const NAME: &'static str = "NoOpRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {};
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.uvarint(0);
        Ok(())
    }
}

impl Data for NoOpRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ZkMigrationStateRecord {
    /// Version 0.
    pub zk_migration_state: i8,
}

impl Message for ZkMigrationStateRecord {
    const NAME: &'static str = "ZkMigrationStateRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { zk_migration_state: r.i8()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i8(self.zk_migration_state);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for ZkMigrationStateRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("zkMigrationState", Value::from(&self.zk_migration_state)))])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct RemoveUserScramCredentialRecord {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub mechanism: i8,
}

impl Message for RemoveUserScramCredentialRecord {
    const NAME: &'static str = "RemoveUserScramCredentialRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { name: r.string(true)?, mechanism: r.i8()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.name, true)?;
        w.i8(self.mechanism);
        w.uvarint(0);
        Ok(())
    }
}

impl Data for RemoveUserScramCredentialRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("name", Value::from(&self.name))), Some(("mechanism", Value::from(&self.mechanism)))])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct BeginTransactionRecord {
    /// Version 0, tag 0, nullable, default null.
    pub name: Option<Str>,
}

impl Message for BeginTransactionRecord {
    const NAME: &'static str = "BeginTransactionRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self { name: None };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.name = r.nullable_string(true)?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        let has_name = self.name.is_some();
        w.uvarint(u32::from(has_name));
        if has_name {
            w.tagged_field(0, |w| w.nullable_string(self.name.as_ref(), true))?;
        }
        Ok(())
    }
}

impl Data for BeginTransactionRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([(self.name.is_some()).then(|| ("name", self.name.as_ref().map_or(Value::Null, Value::from)))])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct EndTransactionRecord {}

impl Message for EndTransactionRecord {
    const NAME: &'static str = "EndTransactionRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {};
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.uvarint(0);
        Ok(())
    }
}

impl Data for EndTransactionRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct AbortTransactionRecord {
    /// Version 0, tag 0, nullable, default null.
    pub reason: Option<Str>,
}

impl Message for AbortTransactionRecord {
    const NAME: &'static str = "AbortTransactionRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let mut value = Self { reason: None };
        for _ in 0..r.tagged_field_count()? {
            let (tag, end) = r.tagged_field()?;
            match tag {
                0 => value.reason = r.nullable_string(true)?,
                _ => r.skip_tagged_field(end)?,
            }
            r.end_tagged_field(tag, end)?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        let has_reason = self.reason.is_some();
        w.uvarint(u32::from(has_reason));
        if has_reason {
            w.tagged_field(0, |w| w.nullable_string(self.reason.as_ref(), true))?;
        }
        Ok(())
    }
}

impl Data for AbortTransactionRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            (self.reason.is_some()).then(|| ("reason", self.reason.as_ref().map_or(Value::Null, Value::from)))
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct RemoveDelegationTokenRecord {
    /// Version 0.
    pub token_id: Str,
}

impl Message for RemoveDelegationTokenRecord {
    const NAME: &'static str = "RemoveDelegationTokenRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { token_id: r.string(true)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.token_id, true)?;
        w.uvarint(0);
        Ok(())
    }
}

impl Data for RemoveDelegationTokenRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("tokenId", Value::from(&self.token_id)))])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct RegisterControllerRecord {
    /// Version 0.
    pub controller_id: i32,
    /// Version 0.
    pub incarnation_id: Uuid,
    /// Version 0.
    pub zk_migration_ready: bool,
    /// Version 0.
    pub end_points: Vec<ControllerEndpoint>,
    /// Version 0.
    pub features: Vec<ControllerFeature>,
}

impl Message for RegisterControllerRecord {
    const NAME: &'static str = "RegisterControllerRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self {
            controller_id: r.i32()?,
            incarnation_id: r.uuid()?,
            zk_migration_ready: r.bool()?,
            end_points: r.array(true, 7, |r| ControllerEndpoint::decode(r, version))?,
            features: r.array(true, 6, |r| ControllerFeature::decode(r, version))?,
        };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.i32(self.controller_id);
        w.uuid(self.incarnation_id);
        w.bool(self.zk_migration_ready);
        w.array(&self.end_points, true, |w, value| value.encode(w, version))?;
        w.array(&self.features, true, |w, value| value.encode(w, version))?;
        w.uvarint(0);
        Ok(())
    }
}

impl Data for RegisterControllerRecord {
    fn to_value(&self, version: i16) -> Value {
        Value::of_fields([
            Some(("controllerId", Value::from(&self.controller_id))),
            Some(("incarnationId", Value::from(&self.incarnation_id))),
            Some(("zkMigrationReady", Value::from(&self.zk_migration_ready))),
            Some(("endPoints", Value::List(self.end_points.iter().map(|part| part.to_value(version)).collect()))),
            Some(("features", Value::List(self.features.iter().map(|part| part.to_value(version)).collect()))),
        ])
    }
}

/// Part of `RegisterControllerRecord`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ControllerEndpoint {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub host: Str,
    /// Version 0.
    pub port: u16,
    /// Version 0.
    pub security_protocol: i16,
}

impl ControllerEndpoint {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { name: r.string(true)?, host: r.string(true)?, port: r.u16()?, security_protocol: r.i16()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.string(&self.host, true)?;
        w.u16(self.port);
        w.i16(self.security_protocol);
        w.uvarint(0);
        Ok(())
    }
}

impl ControllerEndpoint {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("name", Value::from(&self.name))),
            Some(("host", Value::from(&self.host))),
            Some(("port", Value::from(&self.port))),
            Some(("securityProtocol", Value::from(&self.security_protocol))),
        ])
    }
}

/// Part of `RegisterControllerRecord`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ControllerFeature {
    /// Version 0.
    pub name: Str,
    /// Version 0.
    pub min_supported_version: i16,
    /// Version 0.
    pub max_supported_version: i16,
}

impl ControllerFeature {
    fn decode(r: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let value = Self { name: r.string(true)?, min_supported_version: r.i16()?, max_supported_version: r.i16()? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, _version: i16) -> Result<(), EncodeError> {
        w.string(&self.name, true)?;
        w.i16(self.min_supported_version);
        w.i16(self.max_supported_version);
        w.uvarint(0);
        Ok(())
    }
}

impl ControllerFeature {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([
            Some(("name", Value::from(&self.name))),
            Some(("minSupportedVersion", Value::from(&self.min_supported_version))),
            Some(("maxSupportedVersion", Value::from(&self.max_supported_version))),
        ])
    }
}

/// Version 0.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ClearElrRecord {
    /// Version 0.
    pub topic_name: Str,
}

impl Message for ClearElrRecord {
    const NAME: &'static str = "ClearElrRecord";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let value = Self { topic_name: r.string(true)? };
        r.skip_tagged_fields()?;
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        w.string(&self.topic_name, true)?;
        w.uvarint(0);
        Ok(())
    }
}

impl Data for ClearElrRecord {
    fn to_value(&self, _version: i16) -> Value {
        Value::of_fields([Some(("topicName", Value::from(&self.topic_name)))])
    }
}
