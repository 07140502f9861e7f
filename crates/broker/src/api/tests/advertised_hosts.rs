//! Tests which host is advertised to each client if a listener has no configured advertised host.

use std::net::SocketAddr;

use raftsman_env::time::Instant;
use raftsman_net::Peer;
use raftsman_types::BrokerId;

use super::cluster;
use crate::api::advertised_hosts::AdvertisedHosts;
use crate::config::BrokerConfig;

#[test]
fn each_client_gets_hosts_that_it_can_reach() {
    let image = cluster();
    // No machine is attached to the network of this address.
    let distant = [240, 0, 0, 9];
    for (automatic, client, local, expected) in [
        (None, distant, [192, 0, 2, 2], ["host-1", "host-2"]),
        (Some(None), distant, [192, 0, 2, 2], ["localhost", "localhost"]),
        (Some(Some("kafka")), [127, 0, 0, 1], [127, 0, 0, 1], ["localhost", "host-2"]),
        (Some(Some("kafka")), [127, 0, 0, 1], [127, 0, 0, 2], ["kafka", "host-2"]),
        (Some(None), [127, 0, 0, 1], [127, 0, 0, 2], ["127.0.0.2", "host-2"]),
    ] {
        let mut config = BrokerConfig::default();
        config.automatic_hosts.extend(automatic.map(|name| ("PLAINTEXT".to_owned(), name.map(str::to_owned))));
        let peer = Peer::new("PLAINTEXT".into(), SocketAddr::from((client, 5000)), local.into(), Instant::now());
        let hosts = AdvertisedHosts::new(&config, &peer, &image);
        let brokers = [1, 2].map(|id| image.broker(BrokerId(id)).unwrap());
        let found = brokers.map(|broker| hosts.of(broker, &broker.listeners[0]).to_string());
        assert_eq!(found, expected, "{automatic:?} {client:?} {local:?}");
    }
}
