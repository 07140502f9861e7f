//! Reads how the cluster's authorizer treats the caller and other principals.

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::visibility::may_describe_any_topic;
use raftsman_client::{Client, ConfigEntry, ConfigResource, ResourceKind};
use raftsman_sasl::Mechanism;
use raftsman_settings::node;

use super::read::is_denied;
use super::state::Identity;
use super::values::boolean;

/// The authorizer's settings, as far as the user may read them.
#[derive(Debug, Default)]
pub struct Authorization {
    /// `allow.everyone.if.no.acl.found`.
    pub allows_everyone: Option<bool>,
    pub super_users: Vec<String>,
}

impl Authorization {
    pub async fn read(client: &Client) -> Authorization {
        let Some(settings) = broker_settings(client).await else { return Authorization::default() };
        let super_users = value_or(&settings, node::SUPER_USERS.name(), "").unwrap_or_default().split(';');
        Authorization {
            allows_everyone: allows_everyone(&settings),
            super_users: super_users.map(|user| user.trim().to_owned()).collect(),
        }
    }

    pub fn is_super_user(&self, principal: &str) -> bool {
        self.super_users.iter().any(|user| user == principal)
    }
}

pub async fn read_identity(client: &Client) -> Result<Identity, Failure> {
    let security = &client.options().security;
    let principal = match security.auth() {
        Some(credentials) => credentials.user_name().map(|name| format!("User:{name}")),
        None => security.tls().is_none().then(|| "User:ANONYMOUS".to_owned()),
    };
    let settings = broker_settings(client).await;
    let is_exempt = match may_describe_any_topic(client).await? {
        true => settings.as_deref().and_then(|settings| is_exempt(settings, principal.as_deref())),
        false => Some(false),
    };
    let may_have_groups = security.auth().is_some_and(|auth| auth.mechanism() == Mechanism::OauthBearer);
    Ok(Identity {
        principal,
        may_have_groups,
        is_exempt,
        allows_everyone: settings.as_deref().and_then(allows_everyone),
    })
}

/// `None` if the broker hides the value, as Kafka does with the authorizer's settings.
fn value_or<'a>(settings: &'a [ConfigEntry], name: &str, default: &'a str) -> Option<&'a str> {
    let entry = settings.iter().find(|entry| entry.name == name && (entry.is_sensitive || entry.value.is_some()));
    entry.map_or(Some(default), |entry| entry.value.as_deref().map(str::trim))
}

fn allows_everyone(settings: &[ConfigEntry]) -> Option<bool> {
    boolean(value_or(settings, node::ALLOW_EVERYONE_IF_NO_ACL_FOUND.name(), "false")?)
}

fn is_exempt(settings: &[ConfigEntry], principal: Option<&str>) -> Option<bool> {
    if boolean(value_or(settings, node::AUTHORIZER_LOG_ONLY.name(), "false")?)? {
        return Some(true);
    }
    match value_or(settings, node::SUPER_USERS.name(), "")? {
        "" => Some(false),
        // A listener without authentication can give its clients another principal.
        _ if settings.iter().any(|entry| entry.name.ends_with(node::FIXED_PRINCIPAL.name())) => None,
        users => principal.map(|principal| users.split(';').any(|user| user.trim() == principal)),
    }
}

/// The settings of the first broker that responds, if the user may read them.
async fn broker_settings(client: &Client) -> Option<Vec<ConfigEntry>> {
    for node_id in client.metadata().brokers.keys() {
        let resource = ConfigResource { kind: ResourceKind::Broker, name: node_id.to_string() };
        match client.describe_configs(&resource).await {
            Ok(entries) => return Some(entries),
            Err(error) if is_denied(&error) => return None,
            Err(_) => {}
        }
    }
    None
}
