//! Parses the addresses in settings: `NAME://host:port` of `listeners` and `advertised.listeners`,
//! `id@host:port` of `controller.quorum.voters`, and `host:port` of
//! `controller.quorum.bootstrap.servers`.

use std::fmt;
use std::net::IpAddr;

/// A listener's name and address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The listener's name, in upper case as in Kafka.
    pub name: String,
    /// Empty to bind all interfaces.
    pub host: String,
    /// 0 for any free port.
    pub port: u16,
}

/// A voter of the metadata quorum, with the address of its controller listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoterAddress {
    pub node_id: i32,
    pub host: String,
    pub port: u16,
}

impl Endpoint {
    /// Parses `NAME://host:port`, with an IPv6 address in brackets.
    pub fn parse(text: &str) -> Option<Endpoint> {
        let (name, address) = text.trim().split_once("://")?;
        let is_name =
            !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-' | b'.'));
        let (host, port) = parse_host_port(address)?;
        is_name.then(|| Endpoint { name: name.to_ascii_uppercase(), host, port })
    }

    /// Whether the host stands for all interfaces. Clients cannot connect to such a host.
    pub fn is_wildcard(&self) -> bool {
        is_wildcard(&self.host)
    }

    /// Whether the host is `localhost` or a loopback address. Other names are not resolved.
    pub fn is_loopback(&self) -> bool {
        is_loopback(&self.host)
    }
}

pub(crate) fn is_wildcard(host: &str) -> bool {
    matches!(host, "" | "0.0.0.0" | "::" | "0:0:0:0:0:0:0:0")
}

pub(crate) fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok_and(|it| it.to_canonical().is_loopback())
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.name, join_host_port(&self.host, self.port))
    }
}

impl VoterAddress {
    /// Parses `id@host:port`.
    pub fn parse(text: &str) -> Option<VoterAddress> {
        let (id, address) = text.trim().split_once('@')?;
        let node_id = id.parse().ok().filter(|id| *id >= 0)?;
        let (host, port) = parse_host_port(address)?;
        (!host.is_empty()).then_some(VoterAddress { node_id, host, port })
    }
}

/// Parses `host:port`. The host may be empty, or an IPv6 address in brackets.
pub fn parse_host_port(text: &str) -> Option<(String, u16)> {
    let (host, port) = text.trim().rsplit_once(':')?;
    let bare = match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']')?,
        None if host.contains(':') => return None,
        None => host,
    };
    let is_host = bare.bytes().all(|b| b.is_ascii_graphic() && !matches!(b, b'/' | b'@' | b',' | b'[' | b']'));
    let port = port.parse().ok()?;
    is_host.then(|| (bare.to_owned(), port))
}

/// Formats `host:port`, with an IPv6 address in brackets.
pub fn join_host_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_parsed_in_every_spelling() {
        for (text, name, host, port) in [
            ("PLAINTEXT://:9092", "PLAINTEXT", "", 9092),
            (" inside://broker-1.local:19092 ", "INSIDE", "broker-1.local", 19092),
            ("A_B-C.D://[::1]:0", "A_B-C.D", "::1", 0),
            ("X://0.0.0.0:1", "X", "0.0.0.0", 1),
        ] {
            let endpoint = Endpoint::parse(text).unwrap();
            assert_eq!((endpoint.name.as_str(), endpoint.host.as_str(), endpoint.port), (name, host, port), "{text}");
            assert_eq!(Endpoint::parse(&endpoint.to_string()), Some(endpoint));
        }
        for bad in [
            "",
            "PLAINTEXT",
            "PLAINTEXT://host",
            "PLAINTEXT://host:port",
            "://h:1",
            "A B://h:1",
            "A://::1:1",
            "A://h:70000",
            "A://[::1:1",
            "A://h/x:1",
        ] {
            assert_eq!(Endpoint::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn voters_need_an_id_and_a_host() {
        assert_eq!(
            VoterAddress::parse("3@c3.example:9093"),
            Some(VoterAddress { node_id: 3, host: "c3.example".to_owned(), port: 9093 })
        );
        for bad in ["3@:9093", "-1@h:1", "h:1", "x@h:1", "3@h"] {
            assert_eq!(VoterAddress::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn wildcards_are_recognized_in_every_spelling() {
        for wildcard in ["A://:1", "A://0.0.0.0:1", "A://[::]:1"] {
            assert!(Endpoint::parse(wildcard).unwrap().is_wildcard(), "{wildcard}");
        }
        assert!(!Endpoint::parse("A://127.0.0.1:1").unwrap().is_wildcard());
    }
}
