use std::sync::Arc;

use raftsman_metadata::{MetadataRecord, RemoteLog, RemoteLogChange, RemoteLogRequest, RemoteLogUse};
use raftsman_types::{LeaderEpoch, TopicIdPartition};

use super::{ConvertError, at_from_pb, text};
use crate::controller::remote_log_change::Change;
use crate::metadata::record::Record as Kind;
use crate::{controller, metadata as pb};

pub(super) fn remote_log_to_pb(at: TopicIdPartition, log: Option<&RemoteLog>) -> Kind {
    Kind::SetRemoteLog(pb::SetRemoteLog { at: Some(at.into()), log: log.map(Into::into) })
}

pub(super) fn remote_log_from_pb(record: &pb::SetRemoteLog) -> Result<MetadataRecord, ConvertError> {
    Ok(MetadataRecord::SetRemoteLog {
        at: at_from_pb("set_remote_log.at", record.at.as_ref())?,
        log: record.log.as_ref().map(RemoteLog::try_from).transpose()?.map(Arc::new),
    })
}

impl From<&RemoteLog> for pb::RemoteLog {
    fn from(log: &RemoteLog) -> pb::RemoteLog {
        pb::RemoteLog {
            version: log.version,
            usage: match log.usage {
                RemoteLogUse::Backup => 0,
                RemoteLogUse::Tiered => 1,
                RemoteLogUse::Restoring => 2,
            },
            start: log.start,
            end: log.end,
            last_epoch: log.last_epoch.0,
            bytes: log.bytes,
            max_timestamp: log.max_timestamp,
            manifest: log.manifest.as_deref().map(str::to_owned),
        }
    }
}

impl TryFrom<&pb::RemoteLog> for RemoteLog {
    type Error = ConvertError;

    fn try_from(log: &pb::RemoteLog) -> Result<RemoteLog, ConvertError> {
        Ok(RemoteLog {
            version: log.version,
            usage: match log.usage {
                0 => RemoteLogUse::Backup,
                1 => RemoteLogUse::Tiered,
                2 => RemoteLogUse::Restoring,
                other => return Err(ConvertError::OutOfRange { field: "usage", value: other.into() }),
            },
            start: log.start,
            end: log.end,
            last_epoch: LeaderEpoch(log.last_epoch),
            bytes: log.bytes,
            max_timestamp: log.max_timestamp,
            manifest: log.manifest.as_deref().map(text),
        })
    }
}

impl From<&RemoteLogRequest> for controller::RemoteLogChange {
    fn from(request: &RemoteLogRequest) -> controller::RemoteLogChange {
        let change = match &request.change {
            RemoteLogChange::Replace { based_on, log } => {
                Change::Replace(controller::ReplaceRemoteLog { based_on: *based_on, log: log.as_ref().map(Into::into) })
            }
            RemoteLogChange::AdvanceStart(start) => Change::AdvanceStart(*start),
        };
        controller::RemoteLogChange {
            at: Some(request.at.into()),
            leader_epoch: request.leader_epoch.0,
            change: Some(change),
        }
    }
}

impl TryFrom<&controller::RemoteLogChange> for RemoteLogRequest {
    type Error = ConvertError;

    fn try_from(request: &controller::RemoteLogChange) -> Result<RemoteLogRequest, ConvertError> {
        let change = match request.change.as_ref().ok_or(ConvertError::Missing("changes.change"))? {
            Change::Replace(replace) => RemoteLogChange::Replace {
                based_on: replace.based_on,
                log: replace.log.as_ref().map(RemoteLog::try_from).transpose()?,
            },
            Change::AdvanceStart(start) => RemoteLogChange::AdvanceStart(*start),
        };
        let at = at_from_pb("changes.at", request.at.as_ref())?;
        Ok(RemoteLogRequest { at, leader_epoch: LeaderEpoch(request.leader_epoch), change })
    }
}
