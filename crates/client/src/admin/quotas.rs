//! Client quotas (KIP-546).

use std::collections::BTreeMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_client_quotas::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
use raftsman_protocol::messages::describe_client_quotas::{ComponentData, DescribeClientQuotasRequest};

use crate::connection::check;
use crate::{Client, ClientError};

const ALTER_CLIENT_QUOTAS_VERSION: i16 = 1;
const DESCRIBE_CLIENT_QUOTAS_VERSION: i16 = 1;

/// Selects the entities of one type whose quotas are described.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QuotaFilter {
    /// The entity with this name.
    Named(String),
    /// The default entity.
    Default,
    /// All entities of the type.
    Any,
}

/// The clients that a quota applies to: a name for each type (`user`, `client-id`, `ip`). `None` is the default.
pub type QuotaEntity = BTreeMap<String, Option<String>>;

impl Client {
    /// Sets quotas of an entity by their keys, and removes those whose value is `None`.
    ///
    /// # Errors
    /// The controller rejected the request, or no server responded.
    pub async fn alter_quotas(&self, entity: &QuotaEntity, changes: &[(&str, Option<f64>)]) -> Result<(), ClientError> {
        self.request_quotas(entity, changes, false).await
    }

    /// Checks that [`alter_quotas`](Self::alter_quotas) would succeed.
    ///
    /// # Errors
    /// The controller rejected the request, or no server responded.
    pub async fn validate_quotas(
        &self,
        entity: &QuotaEntity,
        changes: &[(&str, Option<f64>)],
    ) -> Result<(), ClientError> {
        self.request_quotas(entity, changes, true).await
    }

    async fn request_quotas(
        &self,
        entity: &QuotaEntity,
        changes: &[(&str, Option<f64>)],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let entity = entity.iter().map(|(entity_type, name)| EntityData {
            entity_type: Str::copy_from(entity_type),
            entity_name: name.as_deref().map(Str::copy_from),
        });
        let ops = changes.iter().map(|(key, value)| OpData {
            key: Str::copy_from(key),
            value: value.unwrap_or_default(),
            remove: value.is_none(),
        });
        let entries = vec![EntryData { entity: entity.collect(), ops: ops.collect() }];
        let request = AlterClientQuotasRequest { entries, validate_only };
        let response = self.send_to_any(&request, ALTER_CLIENT_QUOTAS_VERSION, "changing quotas").await?;
        let result = response.entries.first().ok_or_else(|| self.empty_response("AlterClientQuotas"))?;
        check(result.error_code, result.error_message.as_deref(), || "changing quotas".to_owned())
    }

    /// Describes the quotas set for exactly these entity types, by quota key, in bytes or shares per second.
    /// Without filters, describes all quotas.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn describe_quotas(
        &self,
        filters: &[(&str, QuotaFilter)],
    ) -> Result<Vec<(QuotaEntity, BTreeMap<String, f64>)>, ClientError> {
        let components = filters.iter().map(|(entity_type, filter)| {
            let (match_type, name) = match filter {
                QuotaFilter::Named(name) => (0, Some(Str::copy_from(name))),
                QuotaFilter::Default => (1, None),
                QuotaFilter::Any => (2, None),
            };
            ComponentData { entity_type: Str::copy_from(entity_type), match_type, r#match: name }
        });
        let request = DescribeClientQuotasRequest { components: components.collect(), strict: !filters.is_empty() };
        let response = self.send_to_any(&request, DESCRIBE_CLIENT_QUOTAS_VERSION, "describing quotas").await?;
        check(response.error_code, response.error_message.as_deref(), || "describing quotas".to_owned())?;
        let entries = response.entries.iter().flatten().map(|entry| {
            let names = entry.entity.iter();
            let entity = names.map(|e| (e.entity_type.to_string(), e.entity_name.as_ref().map(ToString::to_string)));
            let values = entry.values.iter().map(|value| (value.key.to_string(), value.value));
            (entity.collect(), values.collect())
        });
        Ok(entries.collect())
    }
}
