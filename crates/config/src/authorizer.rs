//! The node's authorizer, from Kafka's settings.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::AuthorizerSettings;
use raftsman_settings::node;
use raftsman_types::Principal;

use super::input::{ConfigError, Settings, Warning};

const STANDARD_CLASS: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const ZOOKEEPER_CLASSES: [&str; 2] =
    ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];

pub(super) fn is_authorizer_class(class: &str) -> bool {
    class == STANDARD_CLASS || ZOOKEEPER_CLASSES.contains(&class)
}

/// Returns `None` if the node has no authorizer.
pub(super) fn derive(
    settings: &Settings,
    warnings: &mut Vec<Warning>,
) -> Result<Option<AuthorizerSettings>, ConfigError> {
    reject_per_listener(settings)?;
    let Some(class) = settings.text(node::AUTHORIZER_CLASS_NAME).filter(|class| !class.is_empty()) else {
        reject_without_class(settings)?;
        if settings.is_given(node::SUPER_USERS) {
            warnings.push(Warning::Assumed(format!(
                "super.users has no effect without an authorizer, so every client has all permissions; to enforce \
                 ACLs, set authorizer.class.name={STANDARD_CLASS}"
            )));
        }
        return Ok(None);
    };
    if !is_authorizer_class(class) {
        return Err(
            settings.reject(node::AUTHORIZER_CLASS_NAME, format!("{STANDARD_CLASS}; other Java classes are not run"))
        );
    }
    let authorizer = AuthorizerSettings {
        super_users: super_users(settings, warnings)?,
        own_users: BTreeSet::new(),
        has_anonymous_nodes: false,
        allows_if_no_acl: settings.flag(node::ALLOW_EVERYONE_IF_NO_ACL_FOUND),
        only_logs: settings.flag(node::AUTHORIZER_LOG_ONLY),
    };
    if authorizer.only_logs {
        let key = node::AUTHORIZER_LOG_ONLY;
        warnings.push(Warning::Assumed(format!("{key}=true: ACLs are not enforced, and all operations are allowed")));
    }
    Ok(Some(authorizer))
}

/// Grants the permissions that nodes need to communicate. `own` lists the listeners on which this node serves other
/// nodes, each with the principal that the listener sees when this node connects.
///
/// # Errors
/// The authorizer would lock the nodes out.
pub fn with_own_users(
    mut authorizer: AuthorizerSettings,
    own: Vec<(String, Principal)>,
) -> Result<AuthorizerSettings, ConfigError> {
    for (listener, principal) in own {
        let Principal::User(user) = &principal else { continue };
        if principal != Principal::anonymous() {
            authorizer.own_users.insert(user.clone());
        } else if authorizer.super_users.contains(user) {
            tracing::warn!(
                "{principal} is in super.users, so any client that reaches listener {listener}, or another one \
                 without authentication, has all permissions"
            );
        } else if authorizer.allows_if_no_acl {
            authorizer.has_anonymous_nodes = true;
            tracing::warn!(
                "nodes do not authenticate on listener {listener}, so any client that reaches it may act as a node, \
                 and so bypass all ACLs: give it SASL or client certificates (see `raftsman docs security`)"
            );
        } else if !authorizer.only_logs {
            return Err(ConfigError::Contradiction(format!(
                "nodes do not authenticate on listener {listener}, so the authorizer would deny them as {principal}: \
                 give it SASL or client certificates in listener.security.protocol.map (see `raftsman docs security`), or, if \
                 only nodes can reach the listeners without authentication, add {principal} to super.users"
            )));
        }
    }
    Ok(authorizer)
}

/// Parses `super.users`. The separator is a semicolon, because certificate subjects contain commas.
fn super_users(settings: &Settings, warnings: &mut Vec<Warning>) -> Result<BTreeSet<Arc<str>>, ConfigError> {
    let key = node::SUPER_USERS;
    let mut users = BTreeSet::new();
    let principals = settings.text(key).unwrap_or_default().split(';').map(str::trim);
    for principal in principals.filter(|principal| !principal.is_empty()) {
        let is_list = principal.split(',').skip(1).any(|part| part.trim_start().starts_with("User:"));
        match principal.split_once(':') {
            Some(("User", name)) if !is_list => users.extend([Arc::from(name)]),
            Some(_) => warnings.push(Warning::Assumed(format!(
                "{key}: no client has the principal {principal}; write User:NAME, with ; between principals"
            ))),
            None => return Err(settings.reject(key, "principals with ; between them, as in User:admin;User:CN=node")),
        }
    }
    Ok(users)
}

/// Rejects settings that ask for ACL checks without an authorizer, which would leave the cluster unsecured unnoticed.
fn reject_without_class(settings: &Settings) -> Result<(), ConfigError> {
    let if_no_acl = node::ALLOW_EVERYONE_IF_NO_ACL_FOUND;
    let promises = [
        (if_no_acl.name(), settings.is_given(if_no_acl) && !settings.flag(if_no_acl)),
        (node::AUTHORIZER_LOG_ONLY.name(), settings.flag(node::AUTHORIZER_LOG_ONLY)),
    ];
    let Some((key, _)) = promises.iter().find(|(_, is_set)| *is_set) else { return Ok(()) };
    let why = format!(
        "{key} has no effect without it, and all operations would be allowed; set it to {STANDARD_CLASS}, or \
         remove {key}"
    );
    Err(ConfigError::Missing { key: node::AUTHORIZER_CLASS_NAME.name(), why })
}

fn reject_per_listener(settings: &Settings) -> Result<(), ConfigError> {
    let keys =
        [node::AUTHORIZER_CLASS_NAME.name(), node::SUPER_USERS.name(), node::ALLOW_EVERYONE_IF_NO_ACL_FOUND.name()];
    let given = settings.given();
    let found = given.keys().find_map(|key| Some((key, keys.iter().find(|it| key.ends_with(&format!(".{it}")))?)));
    found.map_or(Ok(()), |(key, general)| {
        Err(ConfigError::Contradiction(format!("{key}: all listeners have the same authorizer; set {general} instead")))
    })
}
