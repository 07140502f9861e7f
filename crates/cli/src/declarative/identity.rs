//! Reads how the cluster's authorizer treats the caller.

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::visibility::may_describe_any_topic;
use raftsman_client::Client;
use raftsman_kafka_tools::acls::Authorization;
use raftsman_sasl::Mechanism;

use super::state::Identity;

pub async fn read_identity(client: &Client) -> Result<Identity, Failure> {
    let security = &client.options().security;
    let user = match security.auth() {
        Some(credentials) => credentials.user_name().map(|name| name.to_string()),
        None => security.tls().is_none().then(|| "ANONYMOUS".to_owned()),
    };
    let authorization = Authorization::read(client).await;
    let is_exempt = match may_describe_any_topic(client).await? {
        true => is_exempt(&authorization, user.as_deref()),
        false => Some(false),
    };
    Ok(Identity {
        principal: user.map(|name| format!("User:{name}")),
        may_have_groups: security.auth().is_some_and(|auth| auth.mechanism() == Mechanism::OauthBearer),
        is_exempt,
        allows_everyone: authorization.allows_everyone,
    })
}

fn is_exempt(authorization: &Authorization, user: Option<&str>) -> Option<bool> {
    if authorization.only_logs? {
        return Some(true);
    }
    match authorization.super_users.as_ref()? {
        users if users.is_empty() => Some(false),
        _ if authorization.has_fixed_principal => None,
        users => user.map(|user| users.contains(user)),
    }
}
