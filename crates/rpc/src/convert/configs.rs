use std::sync::Arc;

use raftsman_metadata::{ConfigResource, ConfigResourceType, MetadataRecord};

use super::{ConvertError, text};
use crate::metadata as pb;

pub(super) fn config_to_pb(resource: &ConfigResource, key: &str, value: &Option<Arc<str>>) -> pb::SetConfig {
    pb::SetConfig {
        resource_type: resource.resource_type.code().into(),
        resource_name: resource.name.to_string(),
        key: key.to_owned(),
        value: value.as_deref().map(str::to_owned),
    }
}

pub(super) fn config_from_pb(record: &pb::SetConfig) -> Result<MetadataRecord, ConvertError> {
    let resource_type = i8::try_from(record.resource_type)
        .ok()
        .and_then(ConfigResourceType::from_code)
        .ok_or(ConvertError::OutOfRange { field: "resource_type", value: record.resource_type.into() })?;
    let resource = ConfigResource { resource_type, name: text(&record.resource_name) };
    Ok(MetadataRecord::SetConfig { resource, key: text(&record.key), value: record.value.as_deref().map(text) })
}
