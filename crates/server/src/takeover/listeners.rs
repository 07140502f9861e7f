//! Checks whether a takeover changes who can connect. The node performs TLS handshakes and SASL exchanges with
//! itself in memory, because Kafka may still hold the ports.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_broker::cluster::{MetadataCache, MetadataCredentials};
use raftsman_broker::config::altered_stores;
use raftsman_config::{ServerConfig, is_generated, sasl_differences, tls_settings, trial_credentials};
use raftsman_env::runtime::current_thread;
use raftsman_metadata::MetadataImage;
use raftsman_net::{ClientAuth, Mechanism, SaslCredentials, SaslServer, SecurityProtocol, TlsSide};
use raftsman_sasl::{salt_password, scram_credential};
use raftsman_settings::node::TAKEOVER_CLIENTS_VERIFIED;
use raftsman_types::BrokerId;

use super::TakeoverError;
use crate::certificates::restart_lockout;
use crate::node_security::NodeSecurity;
use crate::users::token_key;

/// Differences that depend on the clients, which the check cannot see.
const TLS_NOTE: &str = "the check cannot see clients: those that need TLS 1.1 or older, CBC cipher suites, or RSA or \
    DHE key exchange are rejected (see `raftsman docs security/tls`)";
const MTLS_NOTE: &str = "the check cannot see client certificates. Unlike Kafka, Raftsman rejects SHA-1, SHA-224 and \
    ECDSA-SHA512 signatures; DSA, P-521, Ed448 and RSASSA-PSS keys; RSA keys below 2048 bits; \
    more than six intermediate CAs; and name constraints on email \
    addresses or URIs. An intermediate CA must be in the truststore if it has name constraints on directory names, \
    requires an explicit policy, or issues X.509 v1 or CA certificates to clients (see `raftsman docs security/tls`)";
const OAUTH_NOTE: &str = "the check cannot see OAuth tokens. Unlike Kafka, Raftsman rejects ES512 and Ed448 signatures \
    (see `raftsman docs security/logins`)";

/// The result of trying a node's listeners.
#[derive(Debug, Default)]
pub(super) struct ListenerCheck {
    pub obstacles: Vec<String>,
    /// One line for each way in which the node has tried to authenticate to itself.
    pub trials: Vec<String>,
    /// Obstacles that apply only if certain clients exist, which only the operator knows.
    suspected: Vec<String>,
}

/// Tries all listeners, and logs what the check cannot decide.
pub(super) fn check(
    config: &ServerConfig,
    security: &NodeSecurity,
    image: &MetadataImage,
) -> Result<ListenerCheck, TakeoverError> {
    let (map, altered) = (&config.listeners, altered_stores(image, BrokerId(config.node_id)));
    let (mut check, mut notes) = (ListenerCheck::default(), std::collections::BTreeSet::new());
    for name in map.used() {
        let (listener, about) = (security.listeners.get(name), |text: String| format!("listener {name}: {text}"));
        if listener.is_none() && name != map.of_controllers {
            check.obstacles.push(about("it would stay closed (see the warning): correct it, or remove it".to_owned()));
            continue;
        }
        let sasl = listener.and_then(|listener| listener.sasl.as_ref());
        if map.protocols.of(name).is_some_and(SecurityProtocol::has_tls) {
            let tls = tls_settings(&config.settings, map, name, &altered).map_err(TakeoverError::of)?;
            notes.insert(TLS_NOTE);
            check.obstacles.extend(security.certificates.check_replacement(config, name, &altered).err().map(
                |error| {
                    format!("the stores that were set with kafka-configs cannot replace those of the file: {error}")
                },
            ));
            check.obstacles.extend(tls_obstacles(config, security, name, &altered)?.into_iter().map(about));
            if listener.is_some() && tls.client_auth() != ClientAuth::None {
                notes.insert(MTLS_NOTE);
                // `tls_obstacles` has reported unreadable stores.
                check.suspected.extend(tls.suspected_differences().unwrap_or_default().into_iter().map(about));
                check.record(name, "mTLS", tls.check_client_auth(sasl.is_none()).err().map(|it| it.to_string()));
            }
        }
        if let Some(sasl) = sasl {
            notes.extend(sasl.mechanisms().any(|it| it == Mechanism::OauthBearer).then_some(OAUTH_NOTE));
            check.obstacles.extend(sasl_differences(&config.settings, name, sasl).into_iter().map(about));
            check.try_sasl(config, name, sasl, own_credentials(config, security, name), image);
        }
    }
    if notes.contains(TLS_NOTE) {
        check.obstacles.extend(restart_lockout(config, &altered));
        check.obstacles.extend(config.settings.java_options().ignored_restrictions().map(|option| {
            format!(
                "the JVM option {option} may restrict TLS, and is ignored: use ssl.* settings instead, and remove it"
            )
        }));
    }
    for text in &check.suspected {
        if config.settings.flag(TAKEOVER_CLIENTS_VERIFIED) {
            tracing::warn!("{text}");
        } else {
            check.obstacles.push(format!("{text}; if no client is affected, set {TAKEOVER_CLIENTS_VERIFIED}=true"));
        }
    }
    notes.iter().for_each(|note| tracing::warn!("{note}"));
    Ok(check)
}

impl ListenerCheck {
    fn record(&mut self, listener: &str, method: &str, rejection: Option<String>) {
        let outcome = rejection.map_or_else(|| "accepted".to_owned(), |why| format!("rejected: {why}"));
        self.trials.push(format!("listener {listener}, {method}: {outcome}"));
    }

    /// Tries each mechanism. `own` holds the node's credentials if nodes connect to this listener.
    fn try_sasl(
        &mut self,
        config: &ServerConfig,
        name: &str,
        sasl: &SaslServer,
        own: Option<&SaslCredentials>,
        image: &MetadataImage,
    ) {
        for mechanism in sasl.mechanisms() {
            let (own, mut image) = (own.filter(|own| own.mechanism() == mechanism), image.clone());
            let auth = own.cloned().map_or_else(|| trial_credentials(&config.settings, name, mechanism), Ok);
            let (auth, method) = match (auth, mechanism) {
                (Ok(auth), _) => (auth, mechanism.to_string()),
                // The metadata has only password hashes, so the check authenticates as a temporary user. That user
                // exists only in a copy of the image.
                (Err(_), Mechanism::Scram(variant)) => {
                    let (user, iterations) = ("takeover-check", 4096);
                    let salted = salt_password(variant, user.as_bytes(), b"salt", iterations);
                    let credential = scram_credential(variant, &salted, b"salt", iterations);
                    image.scram_users.insert((user.into(), variant), Arc::new(credential));
                    (SaslCredentials::scram(variant, user, user), format!("{mechanism} with a temporary user"))
                }
                (Err(why), _) => {
                    self.trials.push(format!("listener {name}, {mechanism}: not tried: {why}"));
                    continue;
                }
            };
            let rejection = authenticate(config, sasl, &auth, image).err();
            if let Some(why) = &rejection {
                let text = format!("listener {name}: the node cannot authenticate to itself with {mechanism}: {why}");
                // Kafka rejects a wrong password too, but may accept a token that fails here.
                if own.is_some() {
                    self.obstacles.push(format!("{text}; correct its credentials"));
                } else if mechanism == Mechanism::OauthBearer {
                    self.suspected.push(text);
                }
            }
            self.record(name, &method, rejection);
        }
    }
}

fn authenticate(
    config: &ServerConfig,
    sasl: &SaslServer,
    auth: &SaslCredentials,
    image: MetadataImage,
) -> Result<(), String> {
    let metadata = MetadataCache::default();
    metadata.publish(Arc::new(image));
    let credentials = MetadataCredentials::new(metadata, token_key(&config.settings));
    let runtime = current_thread().build().map_err(|error| error.to_string())?;
    runtime.block_on(sasl.check_authentication(auth, &credentials))
}

fn tls_obstacles(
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

fn own_credentials<'a>(config: &ServerConfig, security: &'a NodeSecurity, name: &str) -> Option<&'a SaslCredentials> {
    let map = &config.listeners;
    let dialed = [(&map.of_controllers, &security.to_controllers), (&map.inter_broker, &security.to_brokers)];
    dialed.into_iter().find(|(listener, _)| *listener == name)?.1.auth()
}

/// Returns an obstacle if a listener would accept a revoked password. A listener always accepts the node's own
/// SCRAM password, even if that password was replaced or deleted in Kafka.
pub(super) fn revived_password(
    config: &ServerConfig,
    security: &NodeSecurity,
    image: &MetadataImage,
) -> Option<String> {
    security.listeners.keys().find_map(|name| {
        let auth = own_credentials(config, security, name).filter(|auth| !is_generated(auth))?;
        let (Mechanism::Scram(variant), (user, password)) = (auth.mechanism(), auth.scram_password()?) else {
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
                auth.mechanism()
            )
        })
    })
}
