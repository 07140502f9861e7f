//! Client quotas (KIP-546): the entities that quotas apply to, and the rates that they limit. The `quota` crate
//! enforces them.

use core::net::IpAddr;
use std::fmt;
use std::sync::Arc;

/// The quantity that a quota limits. All limits are rates per second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum QuotaKind {
    /// Bytes of Produce requests (KIP-13).
    Produce,
    /// Bytes of records in Fetch and ShareFetch responses (KIP-13).
    Fetch,
    /// Request handling time, in percent of one thread's time (KIP-124).
    RequestTime,
    /// Partitions that are created or deleted (KIP-599).
    Mutations,
    /// New connections from one IP address (KIP-612).
    Connections,
}

impl QuotaKind {
    pub const ALL: [QuotaKind; 5] =
        [QuotaKind::Produce, QuotaKind::Fetch, QuotaKind::RequestTime, QuotaKind::Mutations, QuotaKind::Connections];

    /// Returns the name of this quota in requests, tools and the metadata log.
    pub fn key(self) -> &'static str {
        match self {
            QuotaKind::Produce => "producer_byte_rate",
            QuotaKind::Fetch => "consumer_byte_rate",
            QuotaKind::RequestTime => "request_percentage",
            QuotaKind::Mutations => "controller_mutation_rate",
            QuotaKind::Connections => "connection_creation_rate",
        }
    }

    pub fn from_key(key: &str) -> Option<QuotaKind> {
        QuotaKind::ALL.into_iter().find(|kind| kind.key() == key)
    }
}

/// A user or a client id in a [`QuotaEntity`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum QuotaName {
    /// Matches every user or client ID that has no quota of its own.
    Default,
    Named(Arc<str>),
}

/// The clients to which a quota applies.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum QuotaEntity {
    /// A user, a client ID, or a combination of both. At least one of the fields is set.
    Client { user: Option<QuotaName>, client_id: Option<QuotaName> },
    /// A client IP address. `None` stands for the default quota of all addresses.
    Address(Option<IpAddr>),
}

impl QuotaEntity {
    pub const USER: &str = "user";
    pub const CLIENT_ID: &str = "client-id";
    pub const IP: &str = "ip";

    /// Parses Kafka's (entity type, name) pairs. A name of `None` means the default entity.
    ///
    /// # Errors
    /// The pairs do not form a valid entity. The error is the message for an INVALID_REQUEST response.
    pub fn from_parts<'a>(parts: impl IntoIterator<Item = (&'a str, Option<&'a str>)>) -> Result<QuotaEntity, String> {
        let mut user = None;
        let mut client_id = None;
        let mut ip = None;
        for (entity_type, name) in parts {
            let field = match entity_type {
                QuotaEntity::USER => &mut user,
                QuotaEntity::CLIENT_ID => &mut client_id,
                QuotaEntity::IP => &mut ip,
                _ => return Err(format!("Unhandled client quota entity type: {entity_type}")),
            };
            if field.replace(name).is_some() {
                return Err(format!("Invalid client quota entity, duplicate entity entry {entity_type}"));
            }
            if name == Some("") {
                return Err(format!("Empty {entity_type} not supported"));
            }
        }
        let name = |name: Option<&str>| name.map_or(QuotaName::Default, |name| QuotaName::Named(name.into()));
        match (user.map(name), client_id.map(name), ip) {
            (None, None, None) => Err("Invalid empty client quota entity".to_owned()),
            (user, client_id, None) => Ok(QuotaEntity::Client { user, client_id }),
            (None, None, Some(None)) => Ok(QuotaEntity::Address(None)),
            (None, None, Some(Some(text))) => match QuotaEntity::parse_address(text) {
                Some(address) => Ok(QuotaEntity::Address(Some(address))),
                None => Err(format!(
                    "{text} is not a valid IP or resolvable host. Controllers resolve no names: give the address."
                )),
            },
            _ => Err("Invalid quota entity combination, IP entity should not be combined with User or ClientId".into()),
        }
    }

    /// Parses an IP address, with or without brackets. An IPv4-mapped IPv6 address is converted to IPv4.
    pub fn parse_address(text: &str) -> Option<IpAddr> {
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        bare.parse().ok().map(|address: IpAddr| address.to_canonical())
    }

    /// The inverse of [`QuotaEntity::from_parts`].
    pub fn parts(&self) -> Vec<(&'static str, Option<String>)> {
        let part = |entity_type, name: &Option<QuotaName>| match name.as_ref()? {
            QuotaName::Default => Some((entity_type, None)),
            QuotaName::Named(name) => Some((entity_type, Some(name.to_string()))),
        };
        match self {
            QuotaEntity::Client { user, client_id } => {
                part(QuotaEntity::USER, user).into_iter().chain(part(QuotaEntity::CLIENT_ID, client_id)).collect()
            }
            QuotaEntity::Address(address) => vec![(QuotaEntity::IP, address.map(|address| address.to_string()))],
        }
    }

    /// Whether `kind` is valid for this entity. IP addresses can only have a connection rate quota, and users and
    /// client IDs can have all other kinds.
    pub fn takes(&self, kind: QuotaKind) -> bool {
        matches!(self, QuotaEntity::Address(_)) == (kind == QuotaKind::Connections)
    }
}

/// Formats the entity for log messages, with names quoted and escaped.
impl fmt::Display for QuotaEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.parts().into_iter().map(|(entity_type, name)| match name {
            Some(name) => format!("{entity_type} {name:?}"),
            None => format!("the default {entity_type}"),
        });
        f.write_str(&parts.collect::<Vec<_>>().join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entities_are_checked_with_kafkas_messages() {
        for (parts, message) in [
            (vec![], "Invalid empty client quota entity"),
            (vec![("group", None)], "Unhandled client quota entity type: group"),
            (vec![("user", Some(""))], "Empty user not supported"),
            (vec![("user", None), ("user", Some("a"))], "duplicate entity entry user"),
            (vec![("ip", None), ("client-id", None)], "Invalid quota entity combination"),
            (vec![("ip", Some("abc-123"))], "abc-123 is not a valid IP"),
        ] {
            let rejection = QuotaEntity::from_parts(parts).unwrap_err();
            assert!(rejection.contains(message), "{rejection}");
        }
    }

    #[test]
    fn an_address_is_one_entity_in_all_spellings() {
        let parts = |text| QuotaEntity::from_parts([("ip", Some(text))]).unwrap().parts();
        assert_eq!(parts("::ffff:192.0.2.1"), [("ip", Some("192.0.2.1".to_owned()))]);
        assert_eq!(parts("[0:0:0:0:0:0:0:1]"), [("ip", Some("::1".to_owned()))]);
    }
}
