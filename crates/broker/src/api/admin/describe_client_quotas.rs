//! DescribeClientQuotas (key 48, KIP-546). Returns the quotas that match a filter.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{MetadataImage, QuotaEntity, QuotaKind};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_client_quotas::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse, EntityData, EntryData, ValueData,
};
use raftsman_types::ErrorCode;

use crate::api::admin::forward::Outcome;
use crate::api::authorize::{CLUSTER_REJECTION, rejectable};
use crate::api::{CloseReason, Context};

const MATCH_EXACT: i8 = 0;
const MATCH_DEFAULT: i8 = 1;
const MATCH_SPECIFIED: i8 = 2;

rejectable!(
    DescribeClientQuotasRequest,
    Cluster,
    DescribeClientQuotasResponse { error_message: Some(CLUSTER_REJECTION.into()), entries: None }
);

/// Validates the filter and returns the quotas that match it.
pub async fn handle(
    ctx: &Context,
    request: DescribeClientQuotasRequest,
    _version: i16,
) -> Result<DescribeClientQuotasResponse, CloseReason> {
    Ok(match check(&request.components) {
        Ok(()) => {
            let entries = Some(matching(&ctx.state.metadata.load(), &request));
            DescribeClientQuotasResponse { entries, ..Default::default() }
        }
        Err(Outcome { code, message }) => DescribeClientQuotasResponse {
            error_code: code.code(),
            error_message: message,
            entries: None,
            ..Default::default()
        },
    })
}

/// The protocol defines no order, but clients' tests expect Kafka's: the client ID before the user, and the producer's
/// quota last.
fn matching(image: &MetadataImage, filter: &DescribeClientQuotasRequest) -> Vec<EntryData> {
    let mut found: BTreeMap<&QuotaEntity, Vec<ValueData>> = BTreeMap::new();
    for ((entity, kind), value) in image.quotas.iter().filter(|((entity, _), _)| matches(filter, entity)) {
        found.entry(entity).or_default().push(ValueData { key: kind.key().into(), value: *value });
    }
    for values in found.values_mut() {
        values.sort_by_key(|value| value.key.as_str() == QuotaKind::Produce.key());
    }
    let part = |(entity_type, name): (&'static str, Option<String>)| EntityData {
        entity_type: entity_type.into(),
        entity_name: name.map(Str::from),
    };
    let entry = |(entity, values): (&QuotaEntity, _)| EntryData {
        entity: entity.parts().into_iter().rev().map(part).collect(),
        values,
    };
    found.into_iter().map(entry).collect()
}

/// Whether the entity matches every component of the filter. A strict filter also requires that the entity has no other
/// entity types. As in Kafka, MATCH_SPECIFIED also matches the default entity.
fn matches(filter: &DescribeClientQuotasRequest, entity: &QuotaEntity) -> bool {
    let parts = entity.parts();
    let has = |component: &ComponentData| {
        let Some((_, name)) = parts.iter().find(|(entity_type, _)| *entity_type == &*component.entity_type) else {
            return false;
        };
        match (entity, component.r#match.as_deref()) {
            _ if component.match_type == MATCH_SPECIFIED => true,
            (QuotaEntity::Address(Some(address)), Some(text)) => QuotaEntity::parse_address(text) == Some(*address),
            (_, wanted) => name.as_deref() == wanted,
        }
    };
    filter.components.iter().all(has) && (!filter.strict || parts.len() == filter.components.len())
}

/// Validates a filter, with the same rules and error messages as Kafka.
fn check(components: &[ComponentData]) -> Result<(), Outcome> {
    let invalid = |message: String| Err(Outcome::of(ErrorCode::InvalidRequest, message));
    let mut types: BTreeSet<&str> = BTreeSet::new();
    for component in components {
        let entity_type: &str = &component.entity_type;
        if entity_type.is_empty() {
            return invalid("Invalid empty entity type.".to_owned());
        }
        if !types.insert(entity_type) {
            return invalid(format!("Entity type {entity_type} cannot appear more than once in the filter."));
        }
        if ![QuotaEntity::USER, QuotaEntity::CLIENT_ID, QuotaEntity::IP].contains(&entity_type) {
            return Err(Outcome::of(ErrorCode::UnsupportedVersion, format!("Unsupported entity type {entity_type}")));
        }
        let with_string = |name: &str| format!("Request specified {name}, but also specified a match string.");
        match (component.match_type, component.r#match.as_ref().map(Str::as_str)) {
            (MATCH_EXACT, Some(_)) | (MATCH_DEFAULT | MATCH_SPECIFIED, None) => {}
            (MATCH_EXACT, None) => {
                return invalid("Request specified MATCH_TYPE_EXACT, but set match string to null.".to_owned());
            }
            (MATCH_DEFAULT, Some(_)) => return invalid(with_string("MATCH_TYPE_DEFAULT")),
            (MATCH_SPECIFIED, Some(_)) => return invalid(with_string("MATCH_TYPE_SPECIFIED")),
            (other, _) => return invalid(format!("Unknown match type {other}")),
        }
    }
    if types.contains(QuotaEntity::IP) && types.len() > 1 {
        let message = "Invalid entity filter component combination. IP filter component should not be used with user or \
                       clientId filter component.";
        return invalid(message.to_owned());
    }
    Ok(())
}
