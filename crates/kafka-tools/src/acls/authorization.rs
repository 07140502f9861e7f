//! Reads the authorizer's settings, which decide what effect an ACL has.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_client::{Client, ConfigEntry, ConfigResource, ResourceKind};
use raftsman_settings::node;
use raftsman_types::ErrorCode;

/// `None` stands for a setting that the user may not read, or that the broker hides, as Kafka does.
#[derive(Debug, Default)]
pub struct Authorization {
    /// Whether the user may read the brokers' settings, as every super user may.
    pub is_readable: bool,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_everyone: Option<bool>,
    /// `authorizer.log.only`.
    pub only_logs: Option<bool>,
    /// `super.users`, without `User:`.
    pub super_users: Option<BTreeSet<Arc<str>>>,
    /// Whether a listener without authentication gives its clients a principal.
    pub has_fixed_principal: bool,
}

impl Authorization {
    pub async fn read(client: &Client) -> Authorization {
        let Some(settings) = broker_settings(client).await else { return Authorization::default() };
        let is_on = |name| value_or(&settings, name, "false").map(|value| value.eq_ignore_ascii_case("true"));
        let names =
            |users: &str| users.split(';').filter_map(|it| Some(it.trim().strip_prefix("User:")?.into())).collect();
        Authorization {
            is_readable: true,
            allows_everyone: is_on(node::ALLOW_EVERYONE_IF_NO_ACL_FOUND.name()),
            only_logs: is_on(node::AUTHORIZER_LOG_ONLY.name()),
            super_users: value_or(&settings, node::SUPER_USERS.name(), "").map(names),
            has_fixed_principal: settings.iter().any(|entry| entry.name.ends_with(node::FIXED_PRINCIPAL.name())),
        }
    }

    pub fn known_super_users(&self) -> BTreeSet<Arc<str>> {
        self.super_users.clone().unwrap_or_default()
    }

    /// Whether somebody may be able to change ACLs without having one.
    pub fn may_have_super_user(&self) -> bool {
        self.is_readable && (self.only_logs == Some(true) || self.super_users.as_ref().is_none_or(|it| !it.is_empty()))
    }
}

fn value_or<'a>(settings: &'a [ConfigEntry], name: &str, default: &'a str) -> Option<&'a str> {
    let entry = settings.iter().find(|entry| entry.name == name && (entry.is_sensitive || entry.value.is_some()));
    entry.map_or(Some(default), |entry| entry.value.as_deref().map(str::trim))
}

/// The settings of the first broker that responds, if the user may read them.
async fn broker_settings(client: &Client) -> Option<Vec<ConfigEntry>> {
    for node_id in client.metadata().brokers.keys() {
        let resource = ConfigResource { kind: ResourceKind::Broker, name: node_id.to_string() };
        match client.describe_configs(&resource).await {
            Ok(entries) => return Some(entries),
            Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => return None,
            Err(_) => {}
        }
    }
    None
}
