//! A cluster in which every node serves the schema registry.

use std::io;
use std::net::SocketAddr;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, http, wait_until_some};
use serde_json::{Value, json};

pub const LISTENER: &str = "schema.registry.listener";
pub const JSON: &str = "Content-Type: application/vnd.schemaregistry.v1+json";

pub struct RegistryCluster {
    pub cluster: ProcessCluster,
    addresses: Vec<SocketAddr>,
}

impl RegistryCluster {
    pub fn start(nodes: usize, settings: &[(&str, &str)]) -> RegistryCluster {
        let mut registry = RegistryCluster::prepare(nodes, settings);
        registry.cluster.start_nodes();
        registry
    }

    pub fn prepare(nodes: usize, settings: &[(&str, &str)]) -> RegistryCluster {
        let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(nodes, settings));
        let addresses: Vec<_> = cluster.nodes.iter().map(|node| node.free_address()).collect();
        for (node, address) in cluster.nodes.iter_mut().zip(&addresses) {
            node.set(LISTENER, &address.to_string());
        }
        RegistryCluster { cluster, addresses }
    }

    pub fn address(&self, node: i32) -> SocketAddr {
        self.addresses[node as usize - 1]
    }

    pub fn url(&self, node: i32) -> String {
        format!("http://{}", self.address(node))
    }

    pub fn ask(&self, node: i32, method: &str, path: &str, body: &str) -> (u16, Value) {
        self.ask_with(node, JSON, method, path, body)
    }

    pub fn ask_with(&self, node: i32, headers: &str, method: &str, path: &str, body: &str) -> (u16, Value) {
        wait_until_some("the registry to answer", WAIT_TIMEOUT, || {
            ask(self.address(node), headers, method, path, body).ok()
        })
    }

    /// Returns the schema's id.
    pub fn register(&self, subject: &str, schema_type: &str, text: &str) -> i32 {
        let body = json!({ "schemaType": schema_type, "schema": text }).to_string();
        let (status, response) = self.ask(1, "POST", &format!("/subjects/{subject}/versions"), &body);
        assert_eq!(status, 200, "{response}");
        response["id"].as_i64().and_then(|id| id.try_into().ok()).expect("the answer has an id")
    }
}

/// The status, and the body as JSON or else as a string.
pub fn ask(address: SocketAddr, headers: &str, method: &str, path: &str, body: &str) -> io::Result<(u16, Value)> {
    let http::Response { status, body, .. } = http::Request { method, path, headers, body }.try_send(address)?;
    Ok((status, serde_json::from_str(&body).unwrap_or_else(|_| body.into())))
}

/// The body that registers an Avro record of this name.
pub fn record_named(name: &str) -> String {
    json!({ "schema": json!({ "type": "record", "name": name, "fields": [] }).to_string() }).to_string()
}
