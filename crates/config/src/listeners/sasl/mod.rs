//! A listener's SASL settings: the credentials that it accepts, and those that this node presents
//! to other nodes. The command-line tools read their credentials by the same rules.

mod client;
mod modules;
mod oauth;
#[cfg(test)]
mod tests;
mod values;

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use raftsman_net::{SaslCredentials, SaslServer, SaslSettings};
use raftsman_sasl::Mechanism;
use raftsman_settings::node;

pub use self::client::client_credentials;
use self::modules::ModuleOptions;
use self::values::{CredentialValues, ListenerValues};
use crate::input::{ConfigError, Settings};

/// The prefix of options that name a user and hold the password.
const USER_PREFIX: &str = "user_";

/// Generated credentials for a single node that has none configured. Only this process knows them.
static GENERATED: LazyLock<(String, String)> = LazyLock::new(|| {
    (format!("raftsman-node-{:016x}", rand::random::<u64>()), format!("{:032x}", rand::random::<u128>()))
});

/// The kind of listener that a node connects to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeTraffic {
    InterBroker,
    /// The inter-broker listener, from a broker that is also the only controller.
    SingleNode,
    Controller,
}

/// Creates the SASL server of a listener. `own` holds this node's credentials if nodes use that listener. Blocks
/// while the OAuth provider's keys are fetched.
///
/// # Errors
/// The settings are incomplete, or the provider's keys cannot be fetched.
pub fn sasl_server(
    settings: &Settings,
    listener: &str,
    own: Option<&SaslCredentials>,
) -> Result<SaslServer, ConfigError> {
    SaslServer::start(sasl_settings(settings, listener, own)?).map_err(|why| {
        ConfigError::Contradiction(format!(
            "listener {listener} has no keys from {}: {why}",
            node::SASL_OAUTHBEARER_JWKS_ENDPOINT_URL
        ))
    })
}

pub(crate) fn sasl_settings(
    settings: &Settings,
    listener: &str,
    own: Option<&SaslCredentials>,
) -> Result<SaslSettings, ConfigError> {
    let of = |mechanism| ListenerValues { settings, listener, mechanism };
    // Listener-wide settings may also carry the prefix of the PLAIN mechanism.
    let whole = of(Mechanism::Plain);
    let max_receive_bytes = settings.given_number(&whole.key(node::SASL_SERVER_MAX_RECEIVE_SIZE))?;
    let failure_delay = settings.number(&whole.key(node::CONNECTION_FAILED_AUTHENTICATION_DELAY_MS))?;
    let mut sasl = SaslSettings {
        mechanisms: Vec::new(),
        users: BTreeMap::new(),
        own: own.cloned(),
        token_rules: None,
        token_keys: None,
        shares_tokens_with_http: false,
        max_receive_bytes: max_receive_bytes.unwrap_or(SaslSettings::MAX_RECEIVE_BYTES),
        failure_delay: Duration::from_millis(failure_delay),
    };
    let enabled = enabled_mechanisms(whole, own)?;
    for &mechanism in &enabled {
        // The clients of PLAIN do not depend on an identity provider, so its outage does not prevent the start.
        let is_required = mechanism == Mechanism::Plain
            || !enabled.contains(&Mechanism::Plain)
            || own.is_some_and(|own| own.mechanism() == mechanism);
        offer(&mut sasl, of(mechanism), is_required, enabled.len() == 1)?;
    }
    if sasl.token_rules.is_some() && max_receive_bytes.is_none() {
        // Tokens that list a user's groups can be large.
        sasl.max_receive_bytes =
            settings.number(&of(Mechanism::OauthBearer).key(node::SASL_SERVER_MAX_RECEIVE_SIZE))?;
    }
    Ok(sasl)
}

/// Describes where a listener accepts different clients than Kafka does with the same settings.
pub fn sasl_differences(settings: &Settings, listener: &str, server: &SaslServer) -> Vec<String> {
    let of = |mechanism| ListenerValues { settings, listener, mechanism };
    let offers = |mechanism| server.mechanisms().any(|offered| offered == mechanism);
    let key = of(Mechanism::Plain).key(node::SASL_ENABLED_MECHANISMS);
    let lost = settings.list(&key).into_iter().filter(|name| !Mechanism::from_name(name).is_some_and(offers));
    let mut found = Vec::from_iter(lost.map(|name| {
        format!("{name} would not be offered (see the warning), so its clients cannot connect: if it has none, remove it from {key}")
    }));
    let handler = of(Mechanism::OauthBearer).key(node::SASL_SERVER_CALLBACK_HANDLER_CLASS);
    let of_oauth = [
        (server.awaits_keys(), "OAUTHBEARER clients cannot connect without the provider's keys: check the JWKS URL"),
        (
            server.lacks_some_keys(),
            "OAUTHBEARER tokens signed with the provider's P-521 or Ed448 keys are rejected: remove those keys from the JWKS",
        ),
        (
            offers(Mechanism::OauthBearer) && !settings.is_given(&handler),
            "for OAUTHBEARER, Kafka accepts only unsigned tokens by default, and Raftsman only signed ones: choose with \
             listener.name.NAME.oauthbearer.sasl.server.callback.handler.class",
        ),
    ];
    found.extend(of_oauth.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned()));
    found
}

/// Credentials from a listener's settings that the listener should accept. Blocks while an OAuth token
/// is fetched.
///
/// # Errors
/// The settings provide no usable credentials.
pub fn trial_credentials(settings: &Settings, listener: &str, mechanism: Mechanism) -> Result<SaslCredentials, String> {
    let values = ListenerValues { settings, listener, mechanism };
    let module = ModuleOptions::of_listener(values).map_err(|error| error.to_string())?;
    if mechanism == Mechanism::Plain {
        let user = plain_users(listener, module).ok().and_then(|mut users| users.pop_first());
        return user
            .map(|(name, password)| SaslCredentials::plain(&name, &password))
            .ok_or_else(|| "it has no users".to_owned());
    }
    // Kafka's examples give brokers an unsigned token as a placeholder, even beside a validator of signed tokens.
    if mechanism == Mechanism::OauthBearer && oauth::lacks_signed_token(&values) {
        return Err(format!("the node gets no token without {}", node::SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL));
    }
    let auth = client::auth(&values, mechanism, module)?;
    auth.prepare().map(|()| auth)
}

/// Whether [`auth`] has generated these credentials.
pub fn is_generated(auth: &SaslCredentials) -> bool {
    auth.user_name().is_some_and(|name| *name == GENERATED.0)
}

/// Adds a mechanism to `sasl`.
fn offer(
    sasl: &mut SaslSettings,
    values: ListenerValues<'_>,
    is_required: bool,
    is_only: bool,
) -> Result<(), ConfigError> {
    let ListenerValues { settings, listener, mechanism } = values;
    let module = ModuleOptions::of_listener(values)?;
    let lifetime = Duration::from_millis(settings.number(&values.key(node::CONNECTIONS_MAX_REAUTH_MS))?);
    match mechanism {
        Mechanism::Plain => {
            let own = sasl.own.as_ref().filter(|own| own.mechanism() == mechanism);
            let generated = own.is_some_and(is_generated).then(|| GENERATED.clone());
            match plain_users(listener, module) {
                Err(why) if !is_only && (own.is_none() || generated.is_some()) => {
                    tracing::warn!("{why}")
                }
                users => sasl.users = users?,
            }
            sasl.users.extend(generated);
        }
        Mechanism::Scram(_) => {}
        Mechanism::OauthBearer => {
            let checks = oauth::token_checks(&values, &module.options.unwrap_or_default(), is_required);
            let (rules, keys) = checks.map_err(|why| of_listener(listener, &why))?;
            if keys.is_none() {
                tracing::warn!(
                    "listener {listener} accepts unsecured OAuth tokens: any client can authenticate as any user"
                );
            }
            let is_shared = values.flag(node::SASL_OAUTHBEARER_HTTP_ENABLE);
            sasl.shares_tokens_with_http = is_shared.map_err(|why| of_listener(listener, &why))?;
            (sasl.token_rules, sasl.token_keys) = (Some(rules), keys);
        }
    }
    sasl.mechanisms.push((mechanism, (!lifetime.is_zero()).then_some(lifetime)));
    Ok(())
}

/// The listener's enabled mechanisms. Unsupported ones are skipped, because Kafka's default (GSSAPI) is one of them.
fn enabled_mechanisms(
    values: ListenerValues<'_>,
    own: Option<&SaslCredentials>,
) -> Result<Vec<Mechanism>, ConfigError> {
    let ListenerValues { settings, listener, .. } = values;
    let key = values.key(node::SASL_ENABLED_MECHANISMS);
    let (mut enabled, mut unsupported) = (Vec::new(), Vec::new());
    for name in settings.list(&key) {
        match Mechanism::from_name(name) {
            Some(mechanism) if enabled.contains(&mechanism) => {}
            Some(mechanism) => enabled.push(mechanism),
            None => unsupported.push(client::unsupported_message(name)),
        }
    }
    if enabled.is_empty() {
        let why = format!("{}: set {key} to one or more of {}", unsupported.join(", "), client::served());
        return Err(of_listener(listener, &why));
    }
    if let Some(own) = own.map(SaslCredentials::mechanism).filter(|own| !enabled.contains(own)) {
        return Err(of_listener(listener, &format!("nodes authenticate there with {own}, so add it to {key}")));
    }
    for why in unsupported {
        tracing::warn!("listener {listener}: {why}, although {key} has it");
    }
    Ok(enabled)
}

fn plain_users(listener: &str, module: ModuleOptions) -> Result<BTreeMap<String, String>, ConfigError> {
    let place = module.place.clone();
    let options =
        module.require(Mechanism::Plain).map_err(|why| of_listener(listener, &format!("it needs users: {why}")))?;
    let user = |(option, password): (String, String)| Some((option.strip_prefix(USER_PREFIX)?.to_owned(), password));
    let users: BTreeMap<String, String> = options.into_iter().filter_map(user).collect();
    if users.is_empty() {
        return Err(ConfigError::Contradiction(format!(
            "{place} has no users, so nobody could connect to listener {listener} with PLAIN: add \
             user_NAME=\"PASSWORD\" for each"
        )));
    }
    Ok(users)
}

/// Returns the credentials that this node presents to the named listener of other nodes. Blocks while an OAuth
/// token is fetched, so that the node's user name is known.
///
/// # Errors
/// The settings are incomplete, or the provider issues no token.
pub fn auth(settings: &Settings, listener: &str, traffic: NodeTraffic) -> Result<SaslCredentials, ConfigError> {
    let key = match traffic {
        NodeTraffic::InterBroker | NodeTraffic::SingleNode => node::SASL_MECHANISM_INTER_BROKER_PROTOCOL,
        NodeTraffic::Controller => node::SASL_MECHANISM_CONTROLLER_PROTOCOL,
    };
    let name = settings.text(key).unwrap_or_default();
    let allowed =
        || settings.reject(key, format!("one of {}, because {}", client::served(), client::unsupported_message(name)));
    let values = ListenerValues { settings, listener, mechanism: Mechanism::from_name(name).ok_or_else(allowed)? };
    let mut module = ModuleOptions::of_listener(values)?;
    if traffic == NodeTraffic::SingleNode && values.mechanism != Mechanism::OauthBearer && module.lacks_credentials() {
        tracing::warn!("{} has no username and password: set them before you add a broker", module.place);
        let (name, password) = GENERATED.clone();
        module.options = Some([("username".to_owned(), name), ("password".to_owned(), password)].into());
    }
    let auth = client::auth(&values, values.mechanism, module);
    let prepared = auth.and_then(|auth| match auth.prepare() {
        Ok(()) => Ok(auth),
        Err(why) => Err(format!("no OAuth token from {why}")),
    });
    prepared.map_err(|why| {
        ConfigError::Contradiction(format!(
            "this node cannot authenticate to listener {listener} of other nodes: {why}"
        ))
    })
}

fn of_listener(listener: &str, why: &str) -> ConfigError {
    ConfigError::Contradiction(format!("listener {listener}: {why}"))
}
