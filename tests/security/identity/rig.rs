use std::net::SocketAddr;
use std::process::Child;

use raftsman_testkit::{ClusterOptions, ProcessCluster, ProcessNode, Protection, Tools, http};
use serde_json::Value;

pub const CONSOLE: &str = "console.listener";
pub const REGISTRY: &str = "schema.registry.listener";
pub const PROXY: &str = "http.proxy.listener";

/// A process that ends with its test.
pub struct Background(pub Child);

impl Drop for Background {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("the process can be killed");
    }
}

/// A cluster with ACLs, SCRAM, OAUTHBEARER and all HTTP services, which still needs a provider's keys.
pub fn prepare(nodes: usize) -> ProcessCluster {
    let settings = [
        ("sasl.oauthbearer.groups.claim.name", "groups"),
        ("sasl.oauthbearer.clock.skew.seconds", "0"),
        ("listener.name.plaintext.sasl.enabled.mechanisms", "SCRAM-SHA-512,OAUTHBEARER"),
        ("delegation.token.secret.key", "a key for delegation tokens"),
    ];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(nodes, &settings));
    cluster.close(Protection::Scram);
    cluster.administrator.trusted = None;
    for node in &mut cluster.nodes {
        node.set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_SSL");
        for key in [CONSOLE, REGISTRY, PROXY] {
            node.set(key, &node.free_address().to_string());
        }
    }
    cluster
}

pub fn address(node: &ProcessNode, key: &str) -> SocketAddr {
    node.setting(key).and_then(|text| text.parse().ok()).expect("the node has this listener")
}

/// Returns when all brokers have the ACLs.
pub fn add_acls(cluster: &ProcessCluster, flags: &str) {
    let arguments = Vec::from_iter(["--add"].into_iter().chain(flags.split(' ')));
    for node in &cluster.nodes {
        Tools::at(cluster.access().at(node.client_address)).run("kafka-acls", &arguments).expect("the ACLs are added");
    }
}

/// 300 groups, which include these.
pub fn many_groups(named: &[&str]) -> Vec<String> {
    let others = (named.len()..300).map(|number| format!("00000000-0000-0000-0000-{number:012}"));
    others.chain(named.iter().map(|name| (*name).to_owned())).collect()
}

/// A GET if the body is null, and otherwise a POST.
pub fn ask(address: SocketAddr, path: &str, header: &str, body: &Value) -> http::Response {
    let (method, body) = if body.is_null() { ("GET", String::new()) } else { ("POST", body.to_string()) };
    let headers = &format!("X-Raftsman-Console: 1\nContent-Type: application/json\n{header}");
    http::Request { method, path, headers, body: &body }.send(address)
}

pub fn json_of(response: &http::Response) -> Value {
    serde_json::from_str(&response.body).unwrap_or_else(|_| panic!("no JSON in {response:?}"))
}

pub fn cookie_of(response: &http::Response) -> String {
    let cookie = response.head.lines().find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next());
    format!("Cookie: {}", cookie.unwrap_or_else(|| panic!("no cookie in {response:?}")))
}
