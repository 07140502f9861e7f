//! Binds the listening sockets. This comes first at startup, so that a port in use is reported
//! immediately.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};

use raftsman_broker::BoundListener;
use raftsman_config::{ControllerBinding, Endpoint, ListenerMap};
use raftsman_net::listener::ListeningSocket;

/// Why a listener cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    #[error(
        "port {port} of listener {listener} is in use: stop the process that uses it, or change the port in listeners"
    )]
    InUse { listener: Endpoint, port: u16 },
    /// Usually because the host is not a name or address of this machine.
    #[error(
        "listener {listener} cannot be opened: {error}; its host must be a name or address of this machine, or empty for all"
    )]
    Rejected { listener: Endpoint, error: io::Error },
    #[error(
        "listener {listener} cannot be opened: {error}. It is not in listeners, so the node uses the address at which \
         other nodes expect it. If that is not an address of this machine, set listeners={with_wildcard}, and restrict \
         who can reach that port"
    )]
    NotOwnAddress { listener: Endpoint, error: io::Error, with_wildcard: String },
}

/// Binds one of the node's `listeners`.
pub fn bind(listeners: &ListenerMap, listener: &Endpoint) -> Result<ListeningSocket, BindError> {
    let bound = bind_endpoint(listener, listeners.is_ipv4_only);
    let ControllerBinding::Added { fallback } = &listeners.controller_binding else { return bound };
    if listeners.controller.as_ref() != Some(listener) || listener.is_loopback() {
        return bound;
    }
    let with_wildcard = || {
        let all = listeners.broker.iter().cloned().chain([Endpoint { host: String::new(), ..listener.clone() }]);
        all.map(|it| it.to_string()).collect::<Vec<_>>().join(",")
    };
    let (why, fallback) = match (bound, fallback) {
        // Debian maps the machine's own name to 127.0.1.1.
        (Ok(socket), fallback) if socket.local_addr().is_ok_and(|address| address.ip().is_loopback()) => {
            let Some(fallback) = fallback else {
                tracing::warn!(
                    "listener {listener} is on loopback, because its host resolves to that: if other machines must \
                     reach it, set listeners={}",
                    with_wildcard()
                );
                return Ok(socket);
            };
            ("its host resolves to loopback".to_owned(), fallback)
        }
        (Err(BindError::Rejected { error, .. }), Some(fallback)) => (error.to_string(), fallback),
        (Err(BindError::Rejected { listener, error }), None) => {
            return Err(BindError::NotOwnAddress { listener, error, with_wildcard: with_wildcard() });
        }
        (bound, _) => return bound,
    };
    tracing::warn!("listener {listener} is not usable ({why}), so the node opens {fallback} on all interfaces");
    bind_endpoint(fallback, listeners.is_ipv4_only)
}

/// The second sockets of [`ListenerMap::on_ipv6_loopback`]. Like a wildcard listener, such a listener serves only IPv4 if
/// the machine has no IPv6.
pub fn bind_ipv6_loopback(listeners: &ListenerMap, bound: &[BoundListener]) -> Vec<BoundListener> {
    let second = |first: &BoundListener| {
        let port = first.listener.local_addr()?.port();
        let listener = ListeningSocket::bind_address((Ipv6Addr::LOCALHOST, port).into())?;
        io::Result::Ok(BoundListener { name: first.name.clone(), listener })
    };
    let wanted = bound.iter().filter(|it| listeners.on_ipv6_loopback.iter().any(|name| **name == *it.name));
    wanted
        .filter_map(|it| second(it).inspect_err(|error| tracing::debug!("{} is not on ::1: {error}", it.name)).ok())
        .collect()
}

fn bind_endpoint(listener: &Endpoint, is_ipv4_only: bool) -> Result<ListeningSocket, BindError> {
    let bound = match listener.host.as_str() {
        "" | "0.0.0.0" if is_ipv4_only => ListeningSocket::bind_address((Ipv4Addr::UNSPECIFIED, listener.port).into()),
        host => ListeningSocket::bind(host, listener.port),
    };
    bound.map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => BindError::InUse { listener: listener.clone(), port: listener.port },
        _ => BindError::Rejected { listener: listener.clone(), error },
    })
}

#[cfg(test)]
mod tests {
    use raftsman_config::ServerConfig;

    use super::*;

    fn bind_text(text: &str) -> Result<ListeningSocket, BindError> {
        bind_endpoint(&Endpoint::parse(text).unwrap(), false)
    }

    fn listeners(variables: &[(&str, &str)]) -> ListenerMap {
        let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        ServerConfig::load(None, &[], variables).unwrap().0.listeners
    }

    #[test]
    fn an_added_controller_listener_falls_back_only_if_it_may() {
        let mut map = listeners(&[("KAFKA_NODE_ID", "1"), ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@192.0.2.1:9093")]);
        let controller = map.controller.clone().unwrap();
        map.controller_binding = ControllerBinding::Added { fallback: Endpoint::parse("CONTROLLER://127.0.0.1:0") };
        assert!(bind(&map, &controller).unwrap().local_addr().unwrap().ip().is_loopback());
        map.controller_binding = ControllerBinding::Added { fallback: None };
        let error = bind(&map, &controller).unwrap_err().to_string();
        assert!(error.contains("set listeners=PLAINTEXT://:9092,CONTROLLER://:9093"), "{error}");
    }

    #[test]
    fn the_default_listener_is_on_both_loopback_addresses() {
        let map = listeners(&[("KAFKA_PORT", "0")]);
        let first = BoundListener { name: "PLAINTEXT".into(), listener: bind(&map, &map.broker[0]).unwrap() };
        let address = first.listener.local_addr().unwrap();
        assert_eq!(address.ip(), Ipv4Addr::LOCALHOST);
        let _second = bind_ipv6_loopback(&map, std::slice::from_ref(&first));
        let has_ipv6 = std::net::TcpListener::bind("[::1]:0").is_ok();
        assert_eq!(std::net::TcpStream::connect(("::1", address.port())).is_ok(), has_ipv6);
    }

    #[test]
    fn the_jvm_option_for_ipv4_keeps_ipv6_closed() {
        let ipv4_only = ("KAFKA_OPTS", "-Djava.net.preferIPv4Stack=true");
        assert!(listeners(&[ipv4_only]).on_ipv6_loopback.is_empty());
        let map = listeners(&[("KAFKA_LISTENERS", "PLAINTEXT://:0"), ipv4_only]);
        assert!(bind(&map, &map.broker[0]).unwrap().local_addr().unwrap().is_ipv4());
    }

    #[test]
    fn the_error_for_a_port_in_use_names_the_port() {
        let first = bind_text("PLAINTEXT://127.0.0.1:0").unwrap();
        let port = first.local_addr().unwrap().port();
        for host in ["127.0.0.1", ""] {
            let error = bind_text(&format!("PLAINTEXT://{host}:{port}")).unwrap_err().to_string();
            assert!(error.contains(&format!("port {port}")) && error.contains("in use"), "{error}");
        }
    }

    #[test]
    fn a_host_of_another_machine_is_rejected() {
        let error = bind_text("PLAINTEXT://192.0.2.1:0").unwrap_err();
        assert!(matches!(error, BindError::Rejected { .. }), "{error}");
    }

    #[test]
    fn a_wildcard_takes_ipv4_and_ipv6() {
        let has_ipv6 = std::net::TcpListener::bind("[::1]:0").is_ok();
        for wildcard in ["A://:0", "A://0.0.0.0:0"] {
            let bound = bind_text(wildcard).unwrap();
            let port = bound.local_addr().unwrap().port();
            std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
            assert_eq!(std::net::TcpStream::connect(("::1", port)).is_ok(), has_ipv6, "{wildcard}");
        }
    }
}
