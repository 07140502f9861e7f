//! Each listener's security protocol, and the protocol that it used before the cluster was secured.

use std::collections::BTreeMap;

use raftsman_net::PreviousProtocol;
use raftsman_net::SecurityProtocol;
use raftsman_settings::syntax::elements;
use raftsman_settings::{Setting, node};

use crate::input::{ConfigError, Settings};

/// The security protocols of a cluster's listeners, by upper-case listener name. Includes listeners that this node
/// only connects to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Protocols {
    /// Unparsed, because entries that no node uses may have any value.
    current: BTreeMap<String, String>,
    previous: BTreeMap<String, PreviousProtocol>,
    /// Whether this node connects to other nodes with their previous protocol.
    pub dials_previous: bool,
}

impl Protocols {
    pub(super) fn derive(settings: &Settings, controller_names: &[String]) -> Result<Protocols, ConfigError> {
        let key = node::LISTENER_SECURITY_PROTOCOL_MAP;
        let mut current = entries(settings, key)?;
        // A controller listener needs no entry while the map has its default (KIP-901), or while
        // controllers are not configured.
        if !settings.is_given(key) || !settings.is_given(node::CONTROLLER_LISTENER_NAMES) {
            for name in controller_names {
                current.entry(name.clone()).or_insert_with(|| "PLAINTEXT".to_owned());
            }
        }
        let dials_previous = settings.flag(node::PREVIOUS_SECURITY_PROTOCOL_DIAL_ENABLE);
        let mut protocols = Protocols { current, previous: BTreeMap::new(), dials_previous };
        let key = node::PREVIOUS_SECURITY_PROTOCOL_MAP;
        for (name, previous) in entries(settings, key)? {
            let previous = match (SecurityProtocol::from_name(&previous), protocols.require(settings, &name)?) {
                (Some(previous), now) if previous == now => continue,
                (Some(SecurityProtocol::Plaintext), _) => PreviousProtocol::Plaintext,
                (Some(SecurityProtocol::SaslPlaintext), SecurityProtocol::SaslSsl) => PreviousProtocol::SaslPlaintext,
                _ => {
                    let allowed = "NAME:PLAINTEXT, or NAME:SASL_PLAINTEXT for a listener that has SASL_SSL now";
                    return Err(settings.reject(key, allowed));
                }
            };
            protocols.previous.insert(name, previous);
        }
        Ok(protocols)
    }

    /// Returns `None` if the map has no valid entry for the listener.
    pub fn of(&self, listener: &str) -> Option<SecurityProtocol> {
        SecurityProtocol::from_name(self.current.get(listener)?)
    }

    /// The protocol that a listener accepts in addition to its current one.
    pub fn previous(&self, listener: &str) -> Option<PreviousProtocol> {
        self.previous.get(listener).copied()
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.current.keys().map(String::as_str)
    }

    /// The protocol of a listener that this node uses.
    pub fn require(&self, settings: &Settings, name: &str) -> Result<SecurityProtocol, ConfigError> {
        let key = node::LISTENER_SECURITY_PROTOCOL_MAP;
        self.of(name).ok_or_else(|| match self.current.contains_key(name) {
            true => settings.reject(key, "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL for each listener"),
            false => ConfigError::Contradiction(format!(
                "no security protocol is set for listener {name}: add {name}:PLAINTEXT to {key}"
            )),
        })
    }

    /// Validates the protocol with which a broker reaches controllers. It defaults to PLAINTEXT.
    pub(super) fn require_or_assume(&mut self, settings: &Settings, name: &str) -> Result<(), ConfigError> {
        self.current.entry(name.to_owned()).or_insert_with(|| "PLAINTEXT".to_owned());
        self.require(settings, name).map(drop)
    }

    /// Warns that the cluster is not secured while a previous protocol is still accepted.
    pub(super) fn warning(&self) -> Option<String> {
        let (map, dial) = (node::PREVIOUS_SECURITY_PROTOCOL_MAP, node::PREVIOUS_SECURITY_PROTOCOL_DIAL_ENABLE);
        if self.previous.is_empty() {
            return self.dials_previous.then(|| format!("{dial} is ignored, because {map} changes no listener"));
        }
        let names = self.previous.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
        let next = match self.dials_previous {
            true => format!("when all nodes run with these settings, remove {dial} on each"),
            false => format!("when no connection uses it any more, remove {map} on each node"),
        };
        Some(format!("the cluster is not secured yet, the previous protocol is still accepted on {names}: {next}"))
    }
}

fn entries(settings: &Settings, key: Setting<String>) -> Result<BTreeMap<String, String>, ConfigError> {
    let entry = |text: &str| {
        let (name, protocol) = text.split_once(':').ok_or_else(|| settings.reject(key, "a list of NAME:PROTOCOL"))?;
        Ok((name.trim().to_ascii_uppercase(), protocol.trim().to_ascii_uppercase()))
    };
    elements(settings.text(key).unwrap_or_default()).map(entry).collect()
}
