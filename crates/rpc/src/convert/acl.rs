use std::sync::Arc;

use raftsman_metadata::{Acl, MetadataRecord, Operation, PatternType, Permission, ResourceType};
use raftsman_types::Uuid;

use super::{ConvertError, id_bytes, id_from_bytes, known, text};
use crate::metadata as pb;

pub(super) fn acl_to_pb(id: Uuid, acl: &Acl) -> pb::Acl {
    pb::Acl {
        id: id_bytes(id),
        resource_type: acl.resource_type.code().into(),
        resource_name: acl.name.to_string(),
        pattern_type: acl.pattern_type.code().into(),
        principal: acl.principal.to_string(),
        host: acl.host.to_string(),
        operation: acl.operation.code().into(),
        permission: acl.permission.code().into(),
    }
}

pub(super) fn acl_from_pb(record: &pb::Acl) -> Result<MetadataRecord, ConvertError> {
    let acl = Acl {
        principal: text(&record.principal),
        resource_type: known("acl.resource_type", record.resource_type, ResourceType::from_code)?,
        name: text(&record.resource_name),
        pattern_type: known("acl.pattern_type", record.pattern_type, PatternType::from_code)?,
        host: text(&record.host),
        operation: known("acl.operation", record.operation, Operation::from_code)?,
        permission: known("acl.permission", record.permission, Permission::from_code)?,
    };
    Ok(MetadataRecord::CreateAcl { id: id_from_bytes("acl.id", &record.id)?, acl: Arc::new(acl) })
}
