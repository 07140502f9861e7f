//! Settings for a single listener: `listener.name.NAME.KEY`, or for one SASL mechanism on it,
//! `listener.name.NAME.MECHANISM.KEY`. Only this module builds or splits such names.

use std::fmt;
use std::marker::PhantomData;

use crate::row::{ConfigKey, Setting};
use crate::table::node;

const PREFIX: &str = "listener.name.";
/// The prefixes of the SASL mechanisms that are served.
const MECHANISMS: [&str; 4] = ["plain.", "scram-sha-256.", "scram-sha-512.", "oauthbearer."];

/// The limits that a listener can have for itself. They can be altered while brokers run.
pub const LIMITS: [&str; 2] = [node::MAX_CONNECTIONS.name(), node::MAX_CONNECTION_CREATION_RATE.name()];

/// The settings of logins that a listener can have for itself, also for one mechanism, besides
/// those of OAuth.
const AUTHENTICATIONS: [&str; 9] = [
    node::SASL_JAAS_CONFIG.name(),
    node::SASL_SERVER_CALLBACK_HANDLER_CLASS.name(),
    node::SASL_CLIENT_CALLBACK_HANDLER_CLASS.name(),
    node::SASL_LOGIN_CALLBACK_HANDLER_CLASS.name(),
    node::SASL_LOGIN_CLASS.name(),
    node::SASL_ENABLED_MECHANISMS.name(),
    node::SASL_SERVER_MAX_RECEIVE_SIZE.name(),
    node::CONNECTIONS_MAX_REAUTH_MS.name(),
    node::CONNECTION_FAILED_AUTHENTICATION_DELAY_MS.name(),
];

/// Name prefixes of keystore and truststore settings, which are dynamic per listener.
pub const STORES: [&str; 3] = ["ssl.keystore.", "ssl.key.", "ssl.truststore."];

/// A name under which a node may have a value of type `T`: a setting's own, or a [`Prefixed`] one.
pub trait NodeKey<T>: Copy {
    fn as_str(&self) -> &str;
}

/// A setting of nodes under its name for one listener or mechanism.
#[derive(Debug)]
pub struct Prefixed<T> {
    name: String,
    value: PhantomData<fn() -> T>,
}

impl<T> NodeKey<T> for Setting<T> {
    fn as_str(&self) -> &str {
        self.name()
    }
}

impl<T> NodeKey<T> for &Prefixed<T> {
    fn as_str(&self) -> &str {
        &self.name
    }
}

impl<T> fmt::Display for Prefixed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl<T> Setting<T> {
    /// `listener.name.NAME.KEY`.
    pub fn of_listener(self, listener: &str) -> Prefixed<T> {
        self.behind(&prefix(listener))
    }

    /// The names of a setting of logins with a mechanism on a listener:
    /// `listener.name.NAME.MECHANISM.KEY`, `MECHANISM.KEY`, `listener.name.NAME.KEY` and `KEY`.
    pub fn authentication_names(self, listener: &str, mechanism: &str) -> [Prefixed<T>; 4] {
        let (listener, mechanism) = (prefix(listener), mechanism.to_ascii_lowercase() + ".");
        [format!("{listener}{mechanism}"), mechanism, listener, String::new()].map(|prefix| self.behind(&prefix))
    }

    /// The name whose value is in force for logins with a mechanism on a listener: the most specific
    /// one of that listener that is set, else the general one.
    pub fn of_authentication(
        self,
        listener: &str,
        mechanism: &str,
        is_set: impl Fn(&Prefixed<T>) -> bool,
    ) -> Prefixed<T> {
        let [of_mechanism, _, of_listener, general] = self.authentication_names(listener, mechanism);
        [of_mechanism, of_listener].into_iter().find(is_set).unwrap_or(general)
    }

    /// The listener, as it is written, if `name` is this setting for a single listener.
    pub fn listener_in(self, name: &str) -> Option<(&str, Prefixed<T>)> {
        let listener = name.strip_prefix(PREFIX)?.strip_suffix(self.name())?.strip_suffix('.')?;
        Some((listener, Prefixed { name: name.to_owned(), value: PhantomData }))
    }

    fn behind(self, prefix: &str) -> Prefixed<T> {
        Prefixed { name: format!("{prefix}{self}"), value: PhantomData }
    }
}

fn prefix(listener: &str) -> String {
    format!("{PREFIX}{}.", listener.to_ascii_lowercase())
}

/// `listener.name.NAME.KEY`, for a key that is given as text.
pub fn name_of(listener: &str, key: &str) -> String {
    prefix(listener) + key
}

/// Whether the name is that of a setting of a single listener's keystore or truststore.
pub fn is_store(name: &str) -> bool {
    strip_any(name).is_some_and(|rest| STORES.iter().any(|stores| rest.starts_with(stores)))
}

/// Removes the prefix `listener.name.LISTENER.` from a setting's name. Returns `None` if the name does not have the
/// prefix of this listener.
pub fn strip<'a>(name: &'a str, listener: &str) -> Option<&'a str> {
    name.strip_prefix(&prefix(listener))
}

/// The rest of the name, if it is that of a setting for any single listener.
pub(crate) fn strip_any(name: &str) -> Option<&str> {
    Some(name.strip_prefix(PREFIX)?.split_once('.')?.1)
}

/// The name without the prefix of a SASL mechanism that is served.
pub fn without_mechanism(name: &str) -> &str {
    MECHANISMS.iter().find_map(|mechanism| name.strip_prefix(mechanism)).unwrap_or(name)
}

/// Whether a setting of logins has an effect under a listener's name.
fn is_authentication_setting(name: &str) -> bool {
    let is_of_oauth = name.starts_with("sasl.oauthbearer.") || name.starts_with("sasl.login.");
    AUTHENTICATIONS.contains(&name) || is_of_oauth && ConfigKey::of_node(name).is_some_and(|key| key.has_effect)
}

/// Whether a broker's listener acts on a setting of its own. `rest` is what [`strip`] returns.
pub fn is_served(rest: &str) -> bool {
    LIMITS.contains(&rest) || rest == node::FIXED_PRINCIPAL.name() || is_authentication_setting(without_mechanism(rest))
}

impl ConfigKey {
    /// Whether the name is that of a setting for a single listener, such as
    /// `listener.name.outside.ssl.keystore.location`.
    pub fn is_of_listener(name: &str) -> bool {
        name.starts_with(PREFIX)
    }

    /// The general setting that a setting for a single listener overrides, for any mechanism.
    pub fn overridden(name: &str) -> Option<&'static ConfigKey> {
        let rest = strip_any(name)?;
        ConfigKey::of_node(rest).or_else(|| ConfigKey::of_node(rest.split_once('.')?.1))
    }

    /// The row for a setting of nodes or of a single listener.
    pub fn of_node_or_listener(name: &str) -> Option<&'static ConfigKey> {
        ConfigKey::of_node(name).or_else(|| ConfigKey::overridden(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_name_that_is_set_is_in_force() {
        let in_force = |set: &[&str]| {
            node::CONNECTIONS_MAX_REAUTH_MS
                .of_authentication("OUT", "PLAIN", |name| set.contains(&name.as_str()))
                .to_string()
        };
        let of_mechanism = "listener.name.out.plain.connections.max.reauth.ms";
        let of_listener = "listener.name.out.connections.max.reauth.ms";
        assert_eq!(in_force(&[of_listener, of_mechanism]), of_mechanism);
        assert_eq!(in_force(&[of_listener]), of_listener);
        let others = ["listener.name.in.connections.max.reauth.ms", "plain.connections.max.reauth.ms"];
        assert_eq!(in_force(&others), "connections.max.reauth.ms");
    }

    #[test]
    fn a_name_tells_its_listener() {
        let listener = |name| node::MAX_CONNECTIONS.listener_in(name).map(|(listener, _)| listener);
        let own = node::MAX_CONNECTIONS.of_listener("OUT").to_string();
        assert_eq!(listener(&own), Some("out"));
        assert_eq!((strip(&own, "OUT"), strip(&own, "OU")), (Some("max.connections"), None));
        for other in ["max.connections", "listener.name.max.connections", "listener.name.out.max.connections.per.ip"] {
            assert_eq!(listener(other), None, "{other}");
        }
    }
}
