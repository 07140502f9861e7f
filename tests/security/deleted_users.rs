//! Deleting a user ends everything that the user has open, on every node.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::SocketAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use raftsman_net::{SaslCredentials, Security, connect};
use raftsman_testkit::{
    Access, ClusterOptions, Identity, Password, ProcessCluster, Protection, WAIT_TIMEOUT, http, wait_until,
};
use raftsman_types::ScramMechanism::Sha512;
use serde_json::{Value, json};
use tokio::io::AsyncReadExt;

use super::matrix::create_delegation_token;

const HTTP_LISTENERS: [&str; 3] = ["console.listener", "schema.registry.listener", "http.proxy.listener"];

/// Two nodes with SCRAM but without TLS, and a topic that the user may use.
fn start() -> (ProcessCluster, Password) {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(2, &[("delegation.token.secret.key", "a key")]));
    cluster.close(Protection::Scram);
    cluster.administrator.trusted = None;
    for node in &mut cluster.nodes {
        node.set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT");
        for key in HTTP_LISTENERS {
            node.set(key, &node.free_address().to_string());
        }
    }
    cluster.start_nodes();
    cluster.tools().create_topic("orders", 1, 2);
    cluster.allow(Protection::USER, &["--operation", "All", "--topic", "orders", "--group", "readers"]);
    (cluster, Password::of(Protection::USER, Some(Sha512)))
}

fn delete_user(cluster: &ProcessCluster) {
    cluster.tools().run("users", &["delete", Protection::USER, "--yes"]).expect("the administrator may delete users");
}

#[test]
fn connections_and_delegation_tokens_end_on_brokers_and_controllers() {
    let (cluster, password) = start();
    let identity = Identity { password: Some(password.clone()), ..Identity::default() };
    let token = create_delegation_token(&Access { identity, ..cluster.access() });
    let of_token = SaslCredentials::delegation_token(Sha512, &token.user, &token.secret);
    let runtime = raftsman_env::runtime::current_thread().build().unwrap();
    let authenticate = |address: SocketAddr, credentials: &SaslCredentials| {
        let security = Security::SaslPlaintext(credentials.clone());
        runtime.block_on(connect(&address.ip().to_string(), address.port(), &security))
    };
    let mut streams = Vec::new();
    let voters = cluster.nodes[0].setting("controller.quorum.voters").unwrap().split(',');
    let controllers = voters.map(|voter| voter.split_once('@').unwrap().1.parse().unwrap());
    for address in cluster.nodes.iter().map(|node| node.client_address).chain(controllers) {
        wait_until("the node to know the token", WAIT_TIMEOUT, || authenticate(address, &of_token).is_ok());
        for credentials in [&of_token, &SaslCredentials::scram(Sha512, &password.user, &password.secret)] {
            streams.push(authenticate(address, credentials).unwrap());
        }
    }
    delete_user(&cluster);
    for mut stream in streams {
        let closed = runtime.block_on(async { raftsman_env::time::timeout(WAIT_TIMEOUT, stream.read_u8()).await });
        closed.expect("the connection is closed").unwrap_err();
    }
    for node in &cluster.nodes {
        node.wait_for_line(&["closed a connection", "revoked"]);
        assert!(authenticate(node.client_address, &of_token).is_err());
    }
}

#[test]
fn sessions_and_running_requests_end_on_the_http_listeners() {
    let (cluster, password) = start();
    let [console, registry, proxy]: [SocketAddr; 3] =
        HTTP_LISTENERS.map(|key| cluster.nodes[0].setting(key).unwrap().parse().unwrap());
    let encoded = BASE64_STANDARD.encode(format!("{}:{}", password.user, password.secret));
    let basic = &format!("Authorization: Basic {encoded}\nContent-Type: application/json");
    let post = |address, path, headers, body: Value| {
        http::Request { method: "POST", path, headers, body: &body.to_string() }.send(address)
    };
    let get = |address, path, headers| http::Request { headers, ..http::Request::get(path) }.send(address);
    let credentials = json!({ "name": password.user, "password": password.secret });
    let response = post(console, "/api/login", "X-Raftsman-Console: 1", credentials);
    let cookie = response.head.lines().find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next()).unwrap();
    let session = &format!("X-Raftsman-Console: 1\nCookie: {cookie}");
    let statuses = || [get(console, "/api/topics", session).status, get(registry, "/subjects", basic).status];
    wait_until("the user to be served", WAIT_TIMEOUT, || statuses() == [200; 2]);

    let clusters: Value = serde_json::from_str(&get(proxy, "/v3/clusters", basic).body).unwrap();
    let path = &format!("/v3/clusters/{}/topics/orders/records", clusters["data"][0]["cluster_id"].as_str().unwrap());
    let headers = &format!("{basic}\nTransfer-Encoding: chunked");
    let mut stream = http::Request { method: "POST", path, headers, body: "" }.send_head(proxy).unwrap();
    stream.write_all(b"2\r\n{}\r\n").unwrap();
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    assert!(lines.any(|line| line.contains("offset")));

    assert_eq!(post(proxy, "/consumers/readers", basic, json!({ "name": "i" })).status, 200);
    let partitions = json!({ "partitions": [{ "topic": "orders", "partition": 0 }] });
    assert!(post(proxy, "/consumers/readers/instances/i/assignments", basic, partitions).status < 300);
    let path = "/consumers/readers/instances/i/records?timeout=60000";
    let mut read = http::Request { headers: basic, ..http::Request::get(path) }.send_head(proxy).unwrap();
    assert_eq!(get(proxy, "/topics", basic).status, 200);

    delete_user(&cluster);
    assert!(lines.any(|line| line.contains("the user has been deleted")));
    let mut status = [0; 12];
    read.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 401");
    assert_eq!(statuses(), [401; 2]);
}
