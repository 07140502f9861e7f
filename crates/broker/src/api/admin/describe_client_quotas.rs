//! DescribeClientQuotas (key 48, KIP-546). The metadata has no client quotas yet, so every valid filter matches none.

use std::collections::BTreeSet;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_client_quotas::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
};
use raftsman_types::ErrorCode;

use crate::api::admin::forward::Outcome;
use crate::api::authorize::{CLUSTER_REFUSAL, refusable};
use crate::api::{Close, Context};

const MATCH_EXACT: i8 = 0;
const MATCH_DEFAULT: i8 = 1;
const MATCH_SPECIFIED: i8 = 2;

const USER: &str = "user";
const CLIENT_ID: &str = "client-id";
const IP: &str = "ip";

refusable!(
    DescribeClientQuotasRequest,
    Cluster,
    DescribeClientQuotasResponse { error_message: Some(CLUSTER_REFUSAL.into()), entries: None }
);

/// Checks the filter and returns what it matches.
pub async fn handle(
    _ctx: &Context,
    request: DescribeClientQuotasRequest,
    _version: i16,
) -> Result<DescribeClientQuotasResponse, Close> {
    Ok(match check(&request.components) {
        Ok(()) => DescribeClientQuotasResponse { entries: Some(Vec::new()), ..Default::default() },
        Err(Outcome { code, message }) => DescribeClientQuotasResponse {
            error_code: code.code(),
            error_message: message,
            entries: None,
            ..Default::default()
        },
    })
}

/// Kafka's rules for a filter, with its error messages.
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
        if ![USER, CLIENT_ID, IP].contains(&entity_type) {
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
    if types.contains(IP) && types.len() > 1 {
        let message = "Invalid entity filter component combination. IP filter component should not be used with user or \
                       clientId filter component.";
        return invalid(message.to_owned());
    }
    Ok(())
}
