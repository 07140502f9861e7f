//! Validates dynamic changes to the keystores and truststores of this broker's listeners (KIP-226).

use raftsman_metadata::ConfigResourceType;
use raftsman_settings::{BrokerConfigScope, DynamicBrokerConfig, listener};
use raftsman_types::ErrorCode;

use super::forward::Outcome;
use crate::api::authorize::{Operation, Resource};
use crate::api::{Context, Node};
use crate::config::altered_stores;

/// The config changes that a request makes to one resource. A value of `None` deletes the setting.
pub(super) struct Changes<'a> {
    pub resource_type: i8,
    pub resource: &'a str,
    pub values: Vec<(&'a str, Option<&'a str>)>,
    /// Whether the request also deletes every setting that it omits, as the non-incremental AlterConfigs does.
    pub replaces_all: bool,
}

/// Returns an error if this broker cannot use the requested keystores or truststores. The controller cannot check this,
/// because only the broker can read the files. Blocks while reading the files, at most once per request.
pub(super) fn rejected<'a>(ctx: &Context<impl Node>, mut all: impl Iterator<Item = Changes<'a>>) -> Option<Outcome> {
    let config = ctx.state.config();
    let stores = ctx.state.services().stores.as_ref()?;
    let own_id = config.node_id.to_string();
    let changes = all.find(|c| c.resource_type == ConfigResourceType::Broker.code() && c.resource == own_id)?;
    let named: Vec<_> = changes.values.into_iter().filter(|(key, _)| listener::is_store(key)).collect();
    let image = ctx.state.metadata().load();
    // Do not open any keystore or truststore for an unauthorized or invalid request. The controller will reject it.
    let is_allowed = ctx.authorizer().permits(&image, &ctx.caller, Operation::AlterConfigs, Resource::Cluster);
    let is_valid = |(key, value): &(&str, Option<&str>)| {
        value.is_none_or(|value| DynamicBrokerConfig::validate(key, value, BrokerConfigScope::Broker).is_ok())
    };
    if named.is_empty() || !is_allowed || !named.iter().all(is_valid) {
        return None;
    }
    let mut altered = altered_stores(&image, config.node_id);
    altered.retain(|key, _| !changes.replaces_all && named.iter().all(|(named, _)| named != key));
    let keys: Vec<&str> = named.iter().map(|(key, _)| *key).collect();
    altered.extend(named.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?.to_owned()))));
    stores.check(&altered, &keys).err().map(|why| Outcome::of(ErrorCode::InvalidRequest, why))
}
