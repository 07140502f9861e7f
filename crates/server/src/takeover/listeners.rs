//! Finds out whether a takeover changes who can connect. The node performs TLS handshakes and SASL
//! exchanges with itself in memory, because Kafka may still have the ports.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_broker::cluster::{MetadataCache, MetadataCredentials};
use raftsman_broker::config::altered_stores;
use raftsman_config::{ServerConfig, is_generated, sasl_differences, tls_settings};
use raftsman_metadata::MetadataImage;
use raftsman_net::runtime::{block_on, current_thread};
use raftsman_net::{ClientAuth, Login, Mechanism, SecurityProtocol, TlsSide};
use raftsman_sasl::{salt_password, scram_credential};
use raftsman_types::BrokerId;

use super::TakeoverError;
use crate::node_security::NodeSecurity;
use crate::users::token_key;

/// Differences that depend on the clients, which the check cannot see.
const OF_TLS: &str = "the check cannot see clients: those that need TLS 1.1 or older, CBC cipher suites, or RSA or DHE \
    key exchange are rejected (docs/security/tls.md)";
const OF_MTLS: &str = "the check cannot see client certificates. Unlike Kafka, Raftsman rejects SHA-1 and ECDSA-SHA512 \
    signatures; DSA, P-521, Ed448 and RSASSA-PSS keys; RSA keys below 2048 bits; and name constraints on email \
    addresses or URIs. An intermediate CA must be in the truststore if it has name constraints on directory names, \
    requires an explicit policy, or issues X.509 v1 or CA certificates to clients (docs/security/tls.md)";
const OF_OAUTH: &str = "the check cannot see OAuth tokens. Unlike Kafka, Raftsman rejects ES512 and Ed448 signatures, \
    and accepts signed tokens without an iat claim (docs/security/logins.md)";

/// Returns the obstacles, and logs what the check cannot decide.
pub(super) fn obstacles(
    config: &ServerConfig,
    security: &NodeSecurity,
    image: &MetadataImage,
) -> Result<Vec<String>, TakeoverError> {
    let (map, altered) = (&config.listeners, altered_stores(image, BrokerId(config.node_id)));
    let metadata = MetadataCache::default();
    metadata.publish(Arc::new(image.clone()));
    let credentials = MetadataCredentials::new(metadata, token_key(&config.settings));
    let runtime = current_thread().build().map_err(TakeoverError::of)?;
    let (mut obstacles, mut notes) = (Vec::new(), std::collections::BTreeSet::new());
    for name in map.used() {
        let mut found = Vec::new();
        if map.protocols.of(name).is_some_and(SecurityProtocol::has_tls) {
            let tls = tls_settings(&config.settings, map, name, &altered).map_err(TakeoverError::of)?;
            notes.extend([OF_TLS].into_iter().chain((tls.client_auth() != ClientAuth::None).then_some(OF_MTLS)));
            obstacles.extend(security.certificates.check_replacement(config, name, &altered).err().map(|error| {
                format!("the stores that were set with kafka-configs cannot replace those of the file: {error}")
            }));
            found.extend(of_tls(config, security, name, &altered)?);
        }
        if let Some(sasl) = security.listeners.get(name).and_then(|listener| listener.sasl.as_ref()) {
            notes.extend(sasl.mechanisms().any(|it| it == Mechanism::OauthBearer).then_some(OF_OAUTH));
            found.extend(sasl_differences(&config.settings, name, sasl));
            if let Some(login) = own_login(config, security, name)
                && let Err(why) = block_on(&runtime, sasl.check_login(login, &credentials))
            {
                found.push(format!(
                    "the node cannot authenticate to itself with {}: {why}; correct its credentials",
                    login.mechanism()
                ));
            }
        }
        obstacles.extend(found.iter().map(|text| format!("listener {name}: {text}")));
    }
    if notes.contains(OF_TLS) {
        obstacles.extend(config.settings.java_options().ignored_restrictions().map(|option| {
            format!(
                "the JVM option {option} may restrict TLS, and is ignored: use ssl.* settings instead, and remove it"
            )
        }));
    }
    notes.iter().for_each(|note| tracing::warn!("{note}"));
    Ok(obstacles)
}

fn of_tls(
    config: &ServerConfig,
    security: &NodeSecurity,
    name: &str,
    altered: &BTreeMap<String, String>,
) -> Result<Vec<String>, TakeoverError> {
    let with = |altered| tls_settings(&config.settings, &config.listeners, name, altered).map_err(TakeoverError::of);
    let none = BTreeMap::new();
    let (in_force, of_file, listener) = (with(altered)?, with(&none)?, security.listeners.get(name));
    let side = if listener.is_some() { TlsSide::Server } else { TlsSide::Client };
    let mut found = in_force.differences_from_java(side).unwrap_or_else(|error| vec![error.to_string()]);
    if let Some((listener, host)) = listener.zip(config.host_of(name)) {
        found.extend(in_force.check_handshake(host, listener.sasl.is_none()).err().map(|error| error.to_string()));
        if name == config.listeners.of_controllers && of_file != in_force {
            let failed = of_file.check_handshake(host, listener.sasl.is_none()).err();
            found.extend(failed.map(|error| format!("the quorum starts with the stores of the file, and {error}")));
        }
    }
    found.dedup();
    Ok(found)
}

fn own_login<'a>(config: &ServerConfig, security: &'a NodeSecurity, name: &str) -> Option<&'a Login> {
    let map = &config.listeners;
    let dialed = [(&map.of_controllers, &security.to_controllers), (&map.inter_broker, &security.to_brokers)];
    dialed.into_iter().find(|(listener, _)| *listener == name)?.1.login()
}

/// A listener accepts the node's own SCRAM password, even if Kafka has replaced or deleted that password.
pub(super) fn revived_password(
    config: &ServerConfig,
    security: &NodeSecurity,
    image: &MetadataImage,
) -> Option<String> {
    security.listeners.keys().find_map(|name| {
        let login = own_login(config, security, name).filter(|login| !is_generated(login))?;
        let (Mechanism::Scram(variant), (user, password)) = (login.mechanism(), login.scram_password()?) else {
            return None;
        };
        let is_current = image.scram_users.get(&(user.into(), variant)).is_some_and(|stored| {
            let salted = salt_password(variant, password.as_bytes(), &stored.salt, stored.iterations);
            scram_credential(variant, &salted, &stored.salt, stored.iterations).stored_key == stored.stored_key
        });
        (!is_current).then(|| {
            format!(
                "listener {name} would accept the {} password of user {user} in the node's JAAS configuration, which \
                 Kafka rejects: write the current password there, or set the user's password with kafka-configs",
                login.mechanism()
            )
        })
    })
}
