//! Serves the Kafka protocol on the controller listener, for tools that use `--bootstrap-controller`.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::api::controllers::{ControllerApis, ControllerNode};
use raftsman_broker::cluster::{MetadataCache, MetadataCredentials};
use raftsman_broker::config::{ListenerConfig, NetworkConfig};
use raftsman_broker::{BoundListener, BrokerConfig};
use raftsman_conditions::NodeConditions;
use raftsman_config::{ConfigError, ServerConfig};
use raftsman_controller::{KafkaClients, SecondaryListener};
use raftsman_net::{NetworkThreads, ProvisionalAuth};
use raftsman_settings::node;
use raftsman_types::BrokerId;

use crate::network::{Machine, network};
use crate::node_security::NodeSecurity;
use crate::start_error::StartError;
use crate::users::token_key;
use crate::wiring::{in_force, node_services};

/// The same limit as for requests from brokers to a controller.
const MAX_REQUEST_BYTES: usize = 8 << 20;
/// The memory budget for all queued requests.
const MAX_QUEUED_BYTES: usize = 8 * MAX_REQUEST_BYTES;
const FIRST_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Starts the thread that serves Kafka clients on the controller listener. It responds like a broker, but only to
/// cluster-level requests.
///
/// # Errors
/// A setting is out of range, or the system cannot create a thread.
pub(crate) fn start(
    config: &ServerConfig,
    security: &NodeSecurity,
    conditions: &NodeConditions,
    cluster_id: Option<&str>,
    name: &str,
    address: SocketAddr,
    sockets: Vec<BoundListener>,
) -> Result<KafkaClients, StartError> {
    let settings = &config.settings;
    let of_brokers = network(settings, Machine::detect())?;
    let (metadata, current) = (MetadataCache::default(), security.certificates.controller_metadata.clone());
    let mut listeners = vec![listener(config, security, name, &address.ip().to_string(), address.port())?];
    for BoundListener { name, listener: socket } in &sockets {
        let advertised = config.listeners.secondary_controllers.iter().find(|(it, _)| *it.name == **name);
        let port = advertised.map(|(_, it)| it.port).filter(|port| *port != 0).unwrap_or(socket.local_addr()?.port());
        listeners.push(listener(config, security, name, config.host_of(name).unwrap_or_default(), port)?);
    }
    let is_secured = listeners.iter().any(|it| !it.security.is_open()) || security.authorizer.is_configured();
    let provisional = is_secured.then(ProvisionalAuth::default);
    for ListenerConfig { security, .. } in &mut listeners {
        security.provisional.clone_from(&provisional);
        if let Some(sasl) = &security.sasl {
            MetadataCredentials::new(metadata.clone(), token_key(settings)).attach_to(sasl);
        }
    }
    let secondary = sockets.into_iter().zip(&listeners[1..]).map(|(socket, listener)| SecondaryListener {
        name: socket.name,
        security: listener.security.clone(),
        socket: Arc::new(socket.listener),
    });
    let (of_listener, secondary) = (listeners[0].security.clone(), secondary.collect());
    let node = BrokerConfig {
        node_id: BrokerId(config.node_id),
        cluster_id: cluster_id.map(Arc::from),
        listeners,
        controller_endpoints: controllers(config, security, address),
        controller_security: security.to_controllers.clone(),
        delete_topic: settings.flag(node::DELETE_TOPIC_ENABLE),
        in_force: in_force(config, &of_brokers),
        token_key: token_key(settings),
        raw: settings.given(),
        ..BrokerConfig::new(security.authorizer.clone())
    };
    let services = node_services(config, security, conditions);
    let apis = ControllerApis::new(Arc::new(ControllerNode::new(node, services, metadata.clone())));
    let network = NetworkConfig {
        num_network_threads: 1,
        socket_request_max_bytes: MAX_REQUEST_BYTES,
        queued_max_bytes: MAX_QUEUED_BYTES,
        first_request_timeout: FIRST_REQUEST_TIMEOUT,
        connections_max_idle: of_brokers.connections_max_idle,
        ..NetworkConfig::default()
    };
    Ok(KafkaClients {
        listener: Arc::from(name),
        security: of_listener,
        threads: Arc::new(NetworkThreads::start(network, Arc::new(apis))?),
        publish: Arc::new(move |image, is_current| {
            let image = Arc::new(image);
            if is_current {
                current.publish(image.clone());
            }
            metadata.publish(image);
        }),
        secondary,
    })
}

fn listener(
    config: &ServerConfig,
    security: &NodeSecurity,
    name: &str,
    host: &str,
    port: u16,
) -> Result<ListenerConfig, ConfigError> {
    Ok(ListenerConfig {
        name: Arc::from(name),
        advertised_host: Arc::from(host),
        advertised_port: port,
        security_protocol: config.listeners.protocols.require(&config.settings, name)?,
        security: security.of_listener(name)?,
    })
}

/// The controllers to send requests to, this one first.
fn controllers(config: &ServerConfig, security: &NodeSecurity, own: SocketAddr) -> Vec<(String, u16)> {
    // With TLS, use the advertised host, because the certificate names it.
    if let Some(advertised) =
        config.listeners.controller_advertised.as_ref().filter(|_| security.to_controllers.tls().is_some())
    {
        let as_voter = config.voters.iter().find(|voter| voter.node_id == config.node_id);
        let own = as_voter
            .map_or_else(|| (advertised.host.clone(), advertised.port), |voter| (voter.host.clone(), voter.port));
        return std::iter::once(own).chain(config.controller_endpoints()).collect();
    }
    // A wildcard socket accepts IPv4, whereas the machine may lack ::1.
    let host = if own.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { own.ip() }.to_string();
    std::iter::once((host, own.port())).chain(config.controller_endpoints()).collect()
}
