//! The JSON that describes the cluster. The packages for Python, Node.js and JUnit depend on its fields.

use raftsman_settings::node;
use raftsman_settings::syntax::properties;
use serde_json::{Value, json};

use super::cluster::{Cluster, State};
use crate::cluster::closed;
use crate::secure::{JAVA_CLIENT, LIBRDKAFKA_CLIENT};

pub fn of_cluster(cluster: &Cluster<'_>) -> Result<Value, String> {
    let servers: Vec<String> = cluster.nodes.iter().map(|node| node.layout().place.clients.to_string()).collect();
    let servers = servers.join(",");
    let nodes: Vec<Value> = (0..cluster.nodes.len()).map(|index| of_node(cluster, index)).collect();
    let mut description = json!({ "ok": true, "bootstrap_servers": servers });
    description["directory"] = cluster.directory().display().to_string().into();
    description["schema_registry_url"] =
        cluster.registry().map(|address| format!("{}://{address}", scheme(cluster))).into();
    for url in ["http_proxy_url", "console_url"] {
        description[url] = nodes[0][url].clone();
    }
    for (field, file) in [("client_properties", LIBRDKAFKA_CLIENT), ("java_client_properties", JAVA_CLIENT)] {
        if cluster.is_secure() {
            let text = std::fs::read_to_string(closed::security_directory(cluster.directory()).join(file));
            let text = text.map_err(|error| format!("cannot read {file}: {error}"))?;
            for line in properties::parse(&text).map_err(|error| format!("{file}: {error}"))? {
                description[field][line.key] = line.value.into();
            }
        }
        description[field]["bootstrap.servers"] = servers.as_str().into();
    }
    description["nodes"] = nodes.into();
    Ok(description)
}

pub fn of_node(cluster: &Cluster<'_>, index: usize) -> Value {
    let layout = cluster.nodes[index].layout();
    let scheme = scheme(cluster);
    let url = |address: Option<&str>| address.map(|address| format!("{scheme}://{address}"));
    let state = match cluster.state(index) {
        State::Running => "running",
        State::Paused => "paused",
        State::Stopped => "stopped",
    };
    json!({
        "id": layout.id,
        "state": state,
        "pid": cluster.nodes[index].process_id(),
        "address": layout.place.clients.to_string(),
        "log": layout.log_file().display().to_string(),
        "schema_registry_url": url(layout.registry()),
        "http_proxy_url": url(layout.proxy()),
        "console_url": url(layout.console()),
        "health_url": layout.address_in(node::HEALTH_LISTENER).map(|address| format!("http://{address}")),
    })
}

fn scheme(cluster: &Cluster<'_>) -> &'static str {
    if cluster.is_secure() { "https" } else { "http" }
}
