//! Handles AlterClientQuotas, which sets and removes quotas (KIP-546). The changes of one entity are atomic.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{MetadataImage, MetadataRecord, Operation, QuotaEntity, QuotaKind, Resource};
use raftsman_protocol::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, EntityResult, EntryData, EntryResult, OpData,
};
use raftsman_types::ErrorCode;
use rand::Rng;

use super::call::Call;
use crate::decide::context::{Decision, Draft, RequestError, rejection};

pub(super) fn alter_client_quotas(
    call: &Call<'_>,
    request: &AlterClientQuotasRequest,
    _rng: &mut impl Rng,
) -> Decision<AlterClientQuotasResponse> {
    let is_authorized = call.is_authorized(Operation::AlterConfigs, Resource::Cluster);
    let mut times: BTreeMap<QuotaEntity, u32> = BTreeMap::new();
    for entity in request.entries.iter().flat_map(entity_of) {
        *times.entry(entity).or_default() += 1;
    }
    let mut draft = Draft::new(call.context.image);
    let mut entries = Vec::with_capacity(request.entries.len());
    for entry in &request.entries {
        let planned = match entity_of(entry) {
            _ if !is_authorized => {
                Err(rejection(ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed."))
            }
            Ok(entity) if times.get(&entity) > Some(&1) => Err(invalid(format!("Ignoring duplicate entity {entity}"))),
            Ok(entity) => plan(draft.image(), &entity, &entry.ops),
            Err(message) => Err(invalid(message)),
        };
        let (code, error_message) = match planned {
            Ok(records) => {
                records.into_iter().for_each(|record| draft.push(record));
                draft.may_split();
                (ErrorCode::None, None)
            }
            Err(error) => (error.code, Some(error.message.into())),
        };
        // Kafka returns the client ID before the user.
        let mut parts = entry.entity.clone();
        parts.sort_by_key(|part| part.entity_type.as_str() == QuotaEntity::USER);
        let entity =
            parts.into_iter().map(|part| EntityResult { entity_type: part.entity_type, entity_name: part.entity_name });
        entries.push(EntryResult { error_code: code.code(), error_message, entity: entity.collect() });
    }
    draft.with_response(AlterClientQuotasResponse { entries, ..Default::default() }, request.validate_only)
}

fn invalid(message: String) -> RequestError {
    rejection(ErrorCode::InvalidRequest, message)
}

fn entity_of(entry: &EntryData) -> Result<QuotaEntity, String> {
    QuotaEntity::from_parts(entry.entity.iter().map(|part| (&*part.entity_type, part.entity_name.as_deref())))
}

/// Validates one entity's quota operations, and returns a record for each value that changes.
pub(super) fn plan(
    image: &MetadataImage,
    entity: &QuotaEntity,
    ops: &[OpData],
) -> Result<Vec<MetadataRecord>, RequestError> {
    let mut keys = BTreeSet::new();
    let mut records = Vec::new();
    for OpData { key, value, remove } in ops {
        if !keys.insert(key) {
            return Err(invalid(format!("Duplicate quota key {key} not updating quota for this entity {entity}")));
        }
        let (kind, value) = match QuotaKind::from_key(key).filter(|kind| entity.takes(*kind)) {
            Some(kind) if *remove => (kind, None),
            Some(kind) => (kind, Some(validate_quota(kind, *value).map_err(invalid)?)),
            // As in Kafka, removing an unknown quota key is not an error.
            None if *remove => continue,
            None => return Err(invalid(format!("Invalid configuration key {key}"))),
        };
        if image.quotas.get(&(entity.clone(), kind)).copied() != value {
            let record = MetadataRecord::SetQuota { entity: entity.clone(), kind, value };
            check_level(image, &record)?;
            records.push(record);
        }
    }
    Ok(records)
}

fn check_level(image: &MetadataImage, record: &MetadataRecord) -> Result<(), RequestError> {
    let message = "Quotas need a newer format of the metadata. When all nodes are upgraded, run: kafka-features \
                   --bootstrap-server HOST:PORT upgrade --feature raftsman.metadata.version=1";
    image.check_writable(record).map_err(|_| rejection(ErrorCode::UnsupportedVersion, message))
}

fn validate_quota(kind: QuotaKind, value: f64) -> Result<f64, String> {
    let key = kind.key();
    let whole = match kind {
        QuotaKind::Produce | QuotaKind::Fetch => Some((i64::MAX as f64, "a LONG")),
        QuotaKind::Connections => Some((f64::from(i32::MAX), "an INT")),
        QuotaKind::RequestTime | QuotaKind::Mutations => None,
    };
    let (largest, type_name) = whole.unwrap_or((f64::MAX, "a DOUBLE"));
    if value.is_nan() || value <= 0.0 {
        Err(format!("Quota {key} must be greater than 0"))
    } else if value > largest {
        Err(format!("Proposed value for {key} is too large for {type_name}."))
    } else if whole.is_some() && value.fract() > 1e-6 {
        Err(format!("{key} cannot be a fractional value."))
    } else {
        Ok(value)
    }
}
