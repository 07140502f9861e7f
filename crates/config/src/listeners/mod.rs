//! A node's listeners: addresses, roles, TLS and SASL authentication.

mod authentication;
mod defaults;
mod derive;
mod endpoint;
mod legacy;
mod map;
mod protocols;
mod sasl;
mod tls;
mod warnings;

pub(super) use authentication::{is_secured, unauthenticated};
pub(super) use defaults::own_voter;
pub use endpoint::{Endpoint, VoterAddress, join_host_port, parse_host_port};
pub(super) use endpoint::{is_loopback, is_wildcard};
pub(super) use map::ListenerRoles;
pub use map::{ControllerBinding, ListenerMap};
pub use sasl::client_credentials;
#[cfg(test)]
pub(super) use sasl::sasl_settings;
pub use sasl::{NodeTraffic, auth, is_generated, sasl_differences, sasl_server, trial_credentials};
pub(super) use tls::check_effect;
pub use tls::{CONSOLE, HEALTH, PROXY, REGISTRY, is_https, tls_settings};
pub(super) use warnings::{is_of_known_listener, warnings};
