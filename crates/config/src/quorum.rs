//! Finds the controllers of the cluster from `controller.quorum.voters` or
//! `controller.quorum.bootstrap.servers` (KIP-853).

use std::io::{self, ErrorKind};
use std::path::Path;

use raftsman_settings::node;

use super::input::{ConfigError, Settings};
use super::listeners::{Endpoint, VoterAddress, parse_host_port};

/// The file of `kafka-storage format` in `metadata.log.dir`, with one `id@host:port` per line.
pub const INITIAL_CONTROLLERS_FILE: &str = "initial-controllers";
/// Kafka's default for the internal topics.
const DEFAULT_REPLICATION_FACTOR: i16 = 3;

/// # Errors
/// The file exists, but is unreadable or malformed.
pub fn read_initial_controllers(metadata_log_dir: &Path) -> io::Result<Vec<VoterAddress>> {
    let parse = |line: &str| VoterAddress::parse(line).ok_or_else(|| io::Error::other("expected id@host:port"));
    match std::fs::read_to_string(metadata_log_dir.join(INITIAL_CONTROLLERS_FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        text => text?.lines().map(parse).collect(),
    }
}

/// The controllers named in a node's configuration.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Quorum {
    pub voters: Vec<VoterAddress>,
    pub bootstrap_servers: Vec<(String, u16)>,
    initial_controllers: Vec<VoterAddress>,
}

impl Quorum {
    /// Reads both keys. A node with the controller role that names no other controller becomes the
    /// only voter. `own` is the node's controller listener and the address advertised for it.
    pub fn derive(
        settings: &Settings,
        node_id: i32,
        is_controller: bool,
        own: Option<(&Endpoint, &Endpoint)>,
        metadata_log_dir: &Path,
    ) -> Result<Quorum, ConfigError> {
        let key = node::CONTROLLER_QUORUM_VOTERS;
        let allowed = "a list of id@host:port, as in 1@c1:9093,2@c2:9093,3@c3:9093";
        let voters: Vec<VoterAddress> = settings
            .list(key)
            .into_iter()
            .map(|text| VoterAddress::parse(text).ok_or_else(|| settings.reject(key, allowed)))
            .collect::<Result<_, _>>()?;
        check_voters(settings, &voters, node_id, is_controller)?;
        let key = node::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS;
        let bootstrap_servers: Vec<(String, u16)> = settings
            .list(key)
            .into_iter()
            .map(|text| {
                let address = parse_host_port(text).filter(|(host, _)| !host.is_empty());
                address.ok_or_else(|| settings.reject(key, "a list of host:port"))
            })
            .collect::<Result<_, _>>()?;
        // Here they only refine defaults. A controller that needs them to form the cluster reports an unreadable file.
        let initial_controllers = read_initial_controllers(metadata_log_dir).unwrap_or_default();
        let mut quorum = Quorum { voters, bootstrap_servers, initial_controllers };
        match own {
            Some(own) if quorum.names_only(own) => {
                quorum.voters = vec![VoterAddress { node_id, host: own.1.host.clone(), port: own.1.port }];
            }
            None if quorum.voters.is_empty() && quorum.bootstrap_servers.is_empty() => {
                return Err(ConfigError::Missing {
                    key: node::CONTROLLER_QUORUM_VOTERS.name(),
                    why: "a broker without the controller role needs the addresses of the controllers; \
                          set it, or controller.quorum.bootstrap.servers"
                        .to_owned(),
                });
            }
            _ => {}
        }
        Ok(quorum)
    }

    /// The default replication factor of internal topics: the number of controllers that the configuration names, up
    /// to 3. If this node is not among them, it is the only known broker. Other nodes' bootstrap servers do not tell
    /// the size of the quorum, so they give 3.
    /// `is_own` recognizes this node among the bootstrap servers.
    pub fn replication_factor(&self, node_id: i32, is_own: impl Fn(&str, u16) -> bool) -> i16 {
        let servers: &[_] = if self.voters.is_empty() { &self.bootstrap_servers } else { &[] };
        let is_named = || {
            self.listed().iter().any(|it| it.node_id == node_id)
                || servers.iter().any(|(host, port)| is_own(host, *port))
        };
        match i16::try_from(self.listed().len().max(servers.len())) {
            Ok(count) if count < DEFAULT_REPLICATION_FACTOR && is_named() => count,
            Ok(count) if count < DEFAULT_REPLICATION_FACTOR && !self.voters.is_empty() => 1,
            _ => DEFAULT_REPLICATION_FACTOR,
        }
    }

    /// The controllers that are known by ID.
    fn listed(&self) -> &[VoterAddress] {
        if self.voters.is_empty() { &self.initial_controllers } else { &self.voters }
    }

    /// The host that the user has listed for a controller. `--standalone` stores a default, which may be outdated.
    pub fn listed_host(&self, node_id: i32) -> Option<&str> {
        let is_standalone = self.voters.is_empty() && self.initial_controllers.len() == 1;
        self.listed().iter().find(|it| it.node_id == node_id && !is_standalone).map(|it| it.host.as_str())
    }

    /// The hosts of the voters, or else of the bootstrap servers.
    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        let servers = self.bootstrap_servers.iter().filter(|_| self.voters.is_empty());
        self.voters.iter().map(|it| it.host.as_str()).chain(servers.map(|(host, _)| host.as_str()))
    }

    /// Whether the configuration names no controller, or only this node's own controller listener.
    fn names_only(&self, (listener, advertised): (&Endpoint, &Endpoint)) -> bool {
        let is_own = |(host, port): &(String, u16)| {
            let names = [advertised.host.as_str(), listener.host.as_str(), "localhost", "127.0.0.1", "::1"];
            (*port == advertised.port || *port == listener.port) && names.contains(&host.as_str())
        };
        self.voters.is_empty() && self.bootstrap_servers.len() <= 1 && self.bootstrap_servers.iter().all(is_own)
    }
}

fn check_voters(
    settings: &Settings,
    voters: &[VoterAddress],
    node_id: i32,
    is_controller: bool,
) -> Result<(), ConfigError> {
    let key = node::CONTROLLER_QUORUM_VOTERS;
    for (i, voter) in voters.iter().enumerate() {
        if voters[..i].iter().any(|earlier| earlier.node_id == voter.node_id) {
            return Err(settings.reject(key, format!("each id once; {} is listed twice", voter.node_id)));
        }
        if voters[..i].iter().any(|earlier| (&earlier.host, earlier.port) == (&voter.host, voter.port)) {
            return Err(
                settings.reject(key, format!("each address once; {}:{} is listed twice", voter.host, voter.port))
            );
        }
    }
    let listed = voters.iter().any(|voter| voter.node_id == node_id);
    if is_controller && !voters.is_empty() && !listed {
        return Err(
            settings.reject(key, format!("node.id {node_id} in the list, because process.roles has controller"))
        );
    }
    if !is_controller && listed {
        return Err(settings.reject(key, format!("no node.id {node_id}, because process.roles has no controller")));
    }
    Ok(())
}
