//! Runs `provider.mjs`, and a node that uses it.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::process::{Command, Stdio};

use raftsman_testkit::{Certificates, ENDS_WITH_PARENT, Need, ProcessCluster, installed_clients, repository, require};
use serde_json::{Value, json};

use super::rig::{Background, CONSOLE, add_acls, address, ask, json_of, many_groups, prepare};
use crate::security::token_issuer::LOGIN_MODULE;

pub const CLIENT_SECRET: &str = "console+secret %/:";

pub struct Company {
    pub cluster: ProcessCluster,
    pub issuer: String,
    pub console_url: String,
    pub ca_file: String,
    pub home: tempfile::TempDir,
    proxy: SocketAddr,
    _provider: Background,
}

impl Company {
    /// Starts only the provider, whose user ann is in 300 groups, including `staff`.
    pub fn prepare() -> Company {
        require(&[Need::OidcProvider]);
        let cluster = prepare(1);
        let home = tempfile::tempdir().expect("a directory can be made");
        let certificates = Certificates::create(&home.path().join("company"));
        let mut command = Command::new(ENDS_WITH_PARENT[0]);
        command.args(&ENDS_WITH_PARENT[1..]).arg("node").arg(repository().join("tests/security/identity/provider.mjs"));
        command.args([
            installed_clients().join("oidc-provider"),
            certificates.issue("provider", &["127.0.0.1", "localhost"]),
        ]);
        command.arg(address(&cluster.nodes[0], CONSOLE).to_string()).env("NODE_EXTRA_CA_CERTS", certificates.trusted());
        let mut provider = Background(command.stdout(Stdio::piped()).spawn().expect("Node.js can be started"));
        let lines = BufReader::new(provider.0.stdout.as_mut().expect("the output is piped")).lines();
        let printed: Value =
            lines.map_while(Result::ok).find_map(|line| serde_json::from_str(&line).ok()).expect("the provider starts");
        let [issuer, console_url, proxy] =
            ["issuer", "consoleUrl", "proxy"].map(|key| printed[key].as_str().expect(key).to_owned());
        let ca_file = certificates.trusted().display().to_string();
        let mut company = Company {
            cluster,
            issuer,
            console_url,
            ca_file,
            home,
            proxy: proxy.parse().expect("an address"),
            _provider: provider,
        };
        company.configure_node();
        company.set(&json!({ "groups": many_groups(&["staff"]) }));
        company
    }

    fn configure_node(&mut self) {
        let module = LOGIN_MODULE.replace(';', &format!(" ssl.truststore.location=\"{}\";", self.ca_file));
        for (key, value) in [
            ("console.url", self.console_url.trim_end_matches('/')),
            ("console.oidc.issuer", &self.issuer),
            ("console.oidc.client.id", "console"),
            ("console.oidc.client.secret", CLIENT_SECRET),
            ("console.oidc.ca.location", &self.ca_file),
            ("sasl.oauthbearer.proxy.url", &self.proxy_url()),
            ("sasl.oauthbearer.jwks.endpoint.url", &format!("{}/jwks", self.issuer)),
            ("sasl.oauthbearer.jwks.endpoint.refresh.ms", "1000"),
            ("sasl.oauthbearer.expected.issuer", &self.issuer),
            ("sasl.oauthbearer.expected.audience", "kafka"),
            ("listener.name.plaintext.oauthbearer.sasl.jaas.config", &module),
        ] {
            self.cluster.node(1).set(key, value);
        }
    }

    /// Also starts the node. The group `staff` may use the topic `orders`, but not `salaries`.
    pub fn start() -> Company {
        let mut company = Company::prepare();
        company.cluster.start_nodes();
        for topic in ["orders", "salaries"] {
            company.cluster.tools().create_topic(topic, 1, 1);
        }
        add_acls(&company.cluster, "--allow-principal Group:staff --topic orders");
        company.wait_for_keys();
        company
    }

    pub fn wait_for_keys(&self) {
        self.cluster.nodes[0].wait_for_line(&["the keys of", "have changed"]);
    }

    pub fn proxy_url(&self) -> String {
        format!("http://user:proxy-secret@{}", self.proxy)
    }

    /// Changes the provider's state, and returns all of it.
    pub fn set(&self, changes: &Value) -> Value {
        json_of(&ask(self.proxy, "/set", "", changes))
    }

    /// Logs in at the provider, and returns the parameters of its redirect.
    pub fn visit(&self, url: &str) -> Value {
        json_of(&ask(self.proxy, "/visit", "", &json!({ "url": url })))
    }
}
