//! A client of the REST proxy.

use std::net::{SocketAddr, TcpStream};

use raftsman_testkit::{ProcessCluster, WAIT_TIMEOUT, http, wait_until};
use serde_json::{Value, json};

use crate::cluster::registry::rig::{LISTENER, ask};

#[derive(Clone)]
pub struct ProxyClient {
    address: SocketAddr,
    health: SocketAddr,
    format: &'static str,
    header: String,
}

impl ProxyClient {
    /// Starts all nodes, each with a proxy and a registry.
    pub fn start(cluster: &mut ProcessCluster) -> Vec<ProxyClient> {
        let mut clients = Vec::new();
        for node in &mut cluster.nodes {
            let address = node.free_address();
            node.set("http.proxy.listener", &address.to_string());
            let health = node.free_address();
            node.set("health.listener", &health.to_string());
            node.set(LISTENER, "127.0.0.1:0");
            clients.push(ProxyClient { address, health, format: "json", header: "Accept: */*".to_owned() });
        }
        cluster.start_nodes();
        for client in &clients {
            wait_until("the proxy to serve", WAIT_TIMEOUT, || client.is_serving());
        }
        clients
    }

    pub fn is_serving(&self) -> bool {
        ask(self.address, &self.header, "GET", "/", "").is_ok_and(|response| response.0 != 503)
    }

    pub fn in_format(&self, format: &'static str) -> ProxyClient {
        ProxyClient { format, ..self.clone() }
    }

    pub fn with_header(&self, header: &str) -> ProxyClient {
        ProxyClient { header: header.to_owned(), ..self.clone() }
    }

    fn headers(&self) -> String {
        format!("{}\r\nContent-Type: application/vnd.kafka.{}.v2+json", self.header, self.format)
    }

    pub fn ask(&self, method: &str, path: &str, body: &str) -> (u16, Value) {
        ask(self.address, &self.headers(), method, path, body).expect("the proxy answers")
    }

    /// Sends only the head of a request.
    pub fn begin(&self, method: &str, path: &str) -> TcpStream {
        http::Request { method, path, headers: &self.headers(), body: "" }
            .send_head(self.address)
            .expect("the proxy listens")
    }

    #[track_caller]
    pub fn succeed(&self, method: &str, path: &str, body: &str) -> Value {
        let (status, response) = self.ask(method, path, body);
        assert!(status < 300, "{method} {path}: {status} {response}");
        response
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        self.succeed("GET", path, "")
    }

    #[track_caller]
    pub fn post(&self, path: &str, body: &Value) -> Value {
        self.succeed("POST", path, &body.to_string())
    }

    /// The `error_code` of the response, or else its status.
    pub fn code(&self, method: &str, path: &str, body: &str) -> u64 {
        let (status, response) = self.ask(method, path, body);
        response["error_code"].as_u64().unwrap_or(status.into())
    }

    /// The samples of the proxy's metrics, without the prefix of their names.
    pub fn metrics(&self) -> Vec<String> {
        let text = http::get(self.health, "/metrics");
        text.lines().filter_map(|line| line.strip_prefix("raftsman_http_proxy_")).map(str::to_owned).collect()
    }

    pub fn cluster_id(&self) -> String {
        self.get("/v3/clusters")["data"][0]["cluster_id"].as_str().expect("there is a cluster").to_owned()
    }

    /// Creates an instance that reads from the beginning, and returns its path.
    pub fn instance(&self, group: &str) -> String {
        let settings = json!({ "format": self.format, "auto.offset.reset": "earliest" });
        let created = self.post(&format!("/consumers/{group}"), &settings);
        let path = created["base_uri"].as_str().and_then(|uri| uri.strip_prefix(&format!("http://{}", self.address)));
        path.expect("the instance is at this broker").to_owned()
    }

    pub fn subscriber(&self, group: &str, topic: &str) -> String {
        let instance = self.instance(group);
        self.post(&format!("{instance}/subscription"), &json!({ "topics": [topic] }));
        instance
    }

    /// Reads until there are at least this many records.
    pub fn read(&self, instance: &str, max_bytes: usize, count: usize) -> Vec<Value> {
        let mut records = Vec::new();
        wait_until("the records", WAIT_TIMEOUT, || {
            let response = self.get(&format!("{instance}/records?max_bytes={max_bytes}"));
            records.extend_from_slice(response.as_array().expect("records come as a list"));
            records.len() >= count
        });
        records
    }
}

pub fn records(values: impl IntoIterator<Item = impl Into<Value>>) -> Value {
    json!({ "records": values.into_iter().map(|value| json!({ "value": value.into() })).collect::<Value>() })
}

pub fn values(records: &[Value]) -> Vec<Value> {
    records.iter().map(|record| record["value"].clone()).collect()
}
