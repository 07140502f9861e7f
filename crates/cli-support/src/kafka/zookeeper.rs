//! `--zookeeper`, as tutorials from before Kafka 3 write it.

use std::net::ToSocketAddrs;

use raftsman_net::listener::ListeningSocket;

use crate::failure::Failure;
use crate::output::complain;

/// The port of the broker in those tutorials.
const BROKER_PORT: u16 = 9092;
const ZOOKEEPER_PORT: u16 = 2181;

/// Returns the broker address to use in place of a ZooKeeper address on this machine, and reports the substitution on
/// standard error.
///
/// # Errors
/// The address is another machine's, whose brokers may be anywhere.
pub fn broker_for_zookeeper(address: &str) -> Result<String, Failure> {
    let broker = local_broker(address, is_this_machine).ok_or_else(|| {
        Failure::Usage(format!(
            "--zookeeper {address}: there is no ZooKeeper any more, neither in Kafka 4 nor here; \
             name a broker instead: --bootstrap-server localhost:9092"
        ))
    })?;
    complain!("There is no ZooKeeper: using this machine's broker, as --bootstrap-server {broker} does.");
    Ok(broker)
}

/// Reads `host:port,host:port/chroot`. All hosts must be local and the first port the usual one,
/// because a command that deletes must not reach another cluster than was meant.
fn local_broker(address: &str, is_local: impl Fn(&str) -> bool) -> Option<String> {
    let servers = address.split('/').next()?.split(',').map(str::trim);
    let port = servers.clone().next()?.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    if port.is_some_and(|port| port != ZOOKEEPER_PORT) {
        return None;
    }
    let without_port = |server| match str::rsplit_once(server, ':') {
        Some((host, port)) if port.parse::<u16>().is_ok() => host,
        _ => server,
    };
    let hosts: Vec<&str> =
        servers.map(without_port).map(|host| if host.is_empty() { "localhost" } else { host }).collect();
    let first = hosts.first().filter(|_| !address.trim().is_empty())?;
    hosts.iter().all(|host| is_local(host)).then(|| format!("{first}:{BROKER_PORT}"))
}

/// Only this machine's addresses can be bound. Nothing is sent to them.
fn is_this_machine(host: &str) -> bool {
    let addresses = (host.trim_matches(['[', ']']), 0).to_socket_addrs();
    addresses.is_ok_and(|mut addresses| addresses.any(|address| ListeningSocket::bind_address(address).is_ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_local_zookeeper_stands_for_a_broker() {
        for (address, broker) in [
            ("localhost:2181", Some("localhost:9092")),
            ("localhost", Some("localhost:9092")),
            (":2181", Some("localhost:9092")),
            ("[::1]:2181,localhost:2182/kafka", Some("[::1]:9092")),
            ("zk1:2181", None),
            ("localhost:2182/staging", None),
            ("localhost:2181,zk1:2181", None),
            ("", None),
        ] {
            assert_eq!(local_broker(address, |host| host != "zk1").as_deref(), broker, "{address}");
        }
        assert!(is_this_machine("127.0.0.1"));
    }
}
