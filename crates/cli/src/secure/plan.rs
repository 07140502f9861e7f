//! The layout of a secured cluster. It is stored next to the CA for later runs.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use raftsman_net::join_host_port;
use raftsman_settings::syntax::properties;

/// The names under which a node is reached. The first is the one that it advertises.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hosts(Vec<String>);

impl FromStr for Hosts {
    type Err = String;

    fn from_str(text: &str) -> Result<Hosts, String> {
        let host = |name: &str| {
            let name = name.trim().trim_matches(['[', ']']).to_ascii_lowercase();
            let is_name = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
            match name.parse::<IpAddr>() {
                Ok(address) if address.is_unspecified() => Err("expected the address that others connect to"),
                Err(_) if name.is_empty() || !name.chars().all(is_name) => {
                    Err("expected a host name or an address, without a port; --port chooses the ports")
                }
                _ => Ok(name),
            }
        };
        Ok(Hosts(text.split('+').map(host).collect::<Result<_, _>>()?))
    }
}

impl Hosts {
    pub fn advertised(&self) -> &str {
        &self.0[0]
    }

    pub fn is_loopback(&self) -> bool {
        self.advertised() == "localhost" || self.advertised().parse::<IpAddr>().is_ok_and(|host| host.is_loopback())
    }

    /// The names for its certificate. The console, and tools on the node, use the loopback address.
    pub fn certified(&self) -> Vec<&str> {
        let mut names: Vec<&str> = self.0.iter().map(String::as_str).collect();
        names.extend(["localhost", "127.0.0.1"].into_iter().filter(|name| !self.0.iter().any(|own| own == name)));
        names
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    /// By node ID. IDs count from 1, and those of removed nodes are missing.
    pub nodes: BTreeMap<usize, Hosts>,
    /// How many of the first nodes are controllers, too. Also the replication factor.
    pub controllers: usize,
    /// The port for clients. Controllers have the next, and brokers the one after that.
    pub port: u16,
    pub admin: String,
    /// Where the nodes' directories are on their machines.
    pub install_dir: PathBuf,
}

impl Plan {
    pub fn new(nodes: Vec<Hosts>, port: u16, admin: &str, install_dir: &Path) -> Plan {
        // Two controllers would be no safer than one.
        let controllers = if nodes.len() >= 3 { 3 } else { 1 };
        let nodes = (1..).zip(nodes).collect();
        Plan { nodes, controllers, port, admin: admin.to_owned(), install_dir: install_dir.to_owned() }
    }

    pub fn check(&self) -> Result<(), String> {
        for (id, node) in &self.nodes {
            if let Some((same, _)) = self.nodes.range(..id).find(|(_, other)| other.advertised() == node.advertised()) {
                return Err(format!(
                    "{} is node {same} already; `raftsman cluster --secure` runs several nodes on one machine",
                    node.advertised()
                ));
            }
        }
        Ok(())
    }

    pub fn node(&self, id: usize) -> &Hosts {
        &self.nodes[&id]
    }

    /// Adds brokers after the highest ID, and returns their IDs.
    pub fn add(&mut self, hosts: &[Hosts]) -> RangeInclusive<usize> {
        let last = self.nodes.keys().copied().fold(self.controllers, usize::max);
        self.nodes.extend((last + 1..).zip(hosts.iter().cloned()));
        last + 1..=last + hosts.len()
    }

    pub fn bootstrap_servers(&self) -> String {
        let addresses: Vec<String> =
            self.nodes.values().map(|node| join_host_port(node.advertised(), self.port)).collect();
        addresses.join(",")
    }

    pub fn to_text(&self) -> String {
        let Plan { nodes, controllers, port, admin, install_dir } = self;
        let nodes: String = nodes.iter().map(|(id, node)| format!("node.{id}={}\n", node.0.join("+"))).collect();
        format!(
            "# What `raftsman secure` knows of this cluster. To give a node another name, add +NAME to its line and run\n\
             # `raftsman secure --renew`.\n\
             {nodes}controllers={controllers}\nport={port}\nadmin={admin}\ninstall.dir={}\n",
            escaped(install_dir)
        )
    }

    pub fn parse(text: &str) -> Result<Plan, String> {
        let all = properties::parse(text).map_err(|error| error.to_string())?;
        let values: BTreeMap<String, String> = all.into_iter().map(|line| (line.key, line.value)).collect();
        let node = |(key, id): (&String, &str)| {
            let id = id.parse().ok().filter(|id| (1..=usize::from(u16::MAX)).contains(id));
            Ok((id.ok_or_else(|| format!("{key} does not end with a node ID"))?, value(&values, key)?))
        };
        let nodes = values.keys().filter_map(|key| Some((key, key.strip_prefix("node.")?))).map(node);
        let plan = Plan {
            nodes: nodes.collect::<Result<_, String>>()?,
            controllers: value(&values, "controllers")?,
            port: value(&values, "port")?,
            admin: value(&values, "admin")?,
            install_dir: value(&values, "install.dir")?,
        };
        if plan.nodes.range(..=plan.controllers).next().is_none() || plan.port > LAST_PORT {
            return Err("controllers or port is out of range".to_owned());
        }
        Ok(plan)
    }
}

/// The highest port for clients that leaves space for the other two.
pub const LAST_PORT: u16 = u16::MAX - 2;

fn value<T: FromStr>(values: &BTreeMap<String, String>, key: &str) -> Result<T, String> {
    values.get(key).and_then(|text| text.trim().parse().ok()).ok_or_else(|| format!("{key} is missing or not valid"))
}

/// A path as a value in a properties file.
pub fn escaped(path: &Path) -> String {
    path.display().to_string().replace('\\', "\\\\").replace('\n', "\\n").replace('\r', "\\r")
}
