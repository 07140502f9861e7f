//! Checks whether the advertised addresses can be reached. Wrong ones are the most common problem
//! of new Kafka users.

use std::time::Duration;

use raftsman_config::join_host_port;
use raftsman_env::time::timeout;
use raftsman_net::{Security, connect};

/// Longer than connecting takes in any network that is suitable for a node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The address that clients of a listener are told to connect to.
#[derive(Debug, Clone)]
pub(crate) struct AdvertisedAddress {
    pub listener: String,
    pub host: String,
    pub port: u16,
}

/// Connects to each address once and warns of those that this node cannot reach. It is only a
/// warning, because behind a port mapping or NAT such an address can still be right for clients.
pub(crate) async fn warn_of_unreachable(addresses: Vec<AdvertisedAddress>) {
    for address in addresses {
        if let Some(warning) = check(&address).await {
            tracing::warn!("{warning}");
        }
    }
}

async fn check(address: &AdvertisedAddress) -> Option<String> {
    let AdvertisedAddress { listener, host, port } = address;
    let cause = why_unreachable(host, *port).await?;
    Some(format!(
        "clients of listener {listener} are told to connect to {}, which this node itself cannot reach ({cause}): correct \
         advertised.listeners, unless a port mapping or NAT explains it",
        join_host_port(host, *port)
    ))
}

pub(crate) async fn why_unreachable(host: &str, port: u16) -> Option<String> {
    match timeout(CONNECT_TIMEOUT, connect(host, port, &Security::Plaintext)).await {
        Ok(Ok(_)) => None,
        Ok(Err(error)) => Some(error.to_string()),
        Err(_) => Some(format!("no response within {} s", CONNECT_TIMEOUT.as_secs())),
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn only_unreachable_addresses_are_reported() {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = socket.local_addr().unwrap().port();
        let address = AdvertisedAddress { listener: "OUT".to_owned(), host: "127.0.0.1".to_owned(), port };
        assert_eq!(check(&address).await, None);
        drop(socket);
        let line = check(&address).await.unwrap();
        assert!(line.contains("OUT") && line.contains(&format!("127.0.0.1:{port}")), "{line}");
    }
}
