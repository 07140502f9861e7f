use raftsman_metadata::{MetadataRecord, QuotaEntity, QuotaKind};

use super::ConvertError;
use crate::metadata as pb;

pub(super) fn quota_to_pb(entity: &QuotaEntity, kind: QuotaKind, value: Option<f64>) -> pb::SetQuota {
    let part = |(entity_type, name): (&str, _)| pb::QuotaEntityPart { entity_type: entity_type.to_owned(), name };
    pb::SetQuota { entity: entity.parts().into_iter().map(part).collect(), key: kind.key().to_owned(), value }
}

pub(super) fn quota_from_pb(quota: &pb::SetQuota) -> Result<MetadataRecord, ConvertError> {
    let parts = quota.entity.iter().map(|part| (part.entity_type.as_str(), part.name.as_deref()));
    let entity = QuotaEntity::from_parts(parts)
        .map_err(|reason| ConvertError::Malformed { field: "set_quota.entity", reason })?;
    let kind = QuotaKind::from_key(&quota.key).ok_or_else(|| ConvertError::Malformed {
        field: "set_quota.key",
        reason: format!("{:?} is not understood", quota.key),
    })?;
    Ok(MetadataRecord::SetQuota { entity, kind, value: quota.value })
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    #[test]
    fn every_entity_and_kind_survives_the_way_through_bytes() {
        for parts in [
            vec![("user", Some("CN=a,O=b")), ("client-id", None)],
            vec![("user", None)],
            vec![("client-id", Some("<default>"))],
            vec![("ip", None)],
            vec![("ip", Some("::1"))],
        ] {
            let entity = QuotaEntity::from_parts(parts).unwrap();
            for (kind, value) in QuotaKind::ALL.into_iter().zip([Some(1.0), None, Some(0.25), Some(1e18), None]) {
                let record = MetadataRecord::SetQuota { entity: entity.clone(), kind, value };
                let bytes = pb::Record::from(&record).encode_to_vec();
                assert!(bytes.len() <= record.size_bound());
                assert_eq!(MetadataRecord::try_from(pb::Record::decode(&*bytes).unwrap()), Ok(record));
            }
        }
    }
}
