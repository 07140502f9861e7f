use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use clap::Args;
use raftsman_client::Client;

use super::{ClientProperties, block_on, broker_for_zookeeper, connect, servers, servers_or_variable};
use crate::failure::Failure;

/// How Kafka's tools find the cluster.
#[derive(Debug, Clone, Default, Args)]
pub struct ConnectionArguments {
    /// Brokers to connect to, as a comma-separated list of host:port.
    #[arg(short, long, value_name = "HOST:PORT", value_parser = servers, global = true)]
    pub bootstrap_server: Option<String>,
    /// Client properties file, for example with TLS and authentication settings.
    #[arg(long, value_name = "FILE", global = true)]
    pub command_config: Option<PathBuf>,
    /// Controllers to connect to, as a comma-separated list of host:port. Not supported by all
    /// tools.
    #[arg(long, value_name = "HOST:PORT", value_parser = servers, hide = true, global = true)]
    pub bootstrap_controller: Option<String>,
    /// Legacy flag; use --bootstrap-server.
    #[arg(long, value_name = "HOST:PORT", hide = true, global = true)]
    pub zookeeper: Option<String>,
    /// The address from the environment, or the broker that stands in for `zookeeper`.
    #[arg(skip)]
    pub fallback: OnceLock<String>,
    /// Whether `command_config` is a profile, which also configures the schema registry.
    #[arg(skip)]
    pub is_profile: bool,
}

impl ConnectionArguments {
    /// Whether a flag names the cluster.
    pub fn has_address(&self) -> bool {
        self.bootstrap_server.is_some() || self.bootstrap_controller.is_some() || self.zookeeper.is_some()
    }

    /// The address of the cluster.
    ///
    /// # Errors
    /// There is none, or only an address of controllers or of a ZooKeeper on another machine.
    pub fn bootstrap_server(&self) -> Result<&str, Failure> {
        if let Some(servers) = self.bootstrap_server.as_ref().or(self.fallback.get()) {
            return Ok(servers);
        }
        if self.bootstrap_controller.is_some() {
            let words =
                "--bootstrap-controller: controllers do not support this tool; name a broker with --bootstrap-server";
            return Err(Failure::Usage(words.to_owned()));
        }
        let servers = match &self.zookeeper {
            Some(zookeeper) => broker_for_zookeeper(zookeeper)?,
            // The credentials in a file belong to the address in that file.
            None => servers_or_variable(self.properties()?.get("bootstrap.servers"))?,
        };
        Ok(self.fallback.get_or_init(|| servers))
    }

    /// Reads `command_config`.
    pub fn properties(&self) -> Result<ClientProperties, Failure> {
        let properties = ClientProperties::read(self.command_config.as_deref(), &[])?;
        if self.is_profile {
            properties.ignore_registry_keys();
        }
        Ok(properties)
    }

    /// The addresses for a tool that can also connect to controllers (KIP-919), and whether the addresses belong to
    /// controllers.
    ///
    /// # Errors
    /// No address is given, or addresses of both brokers and controllers are given.
    pub fn servers(&self) -> Result<(&str, bool), Failure> {
        match (&self.bootstrap_server, &self.bootstrap_controller) {
            (Some(_), Some(_)) => {
                let words = "Please don't specify both --bootstrap-server and --bootstrap-controller";
                Err(Failure::Usage(words.to_owned()))
            }
            (None, Some(controllers)) => Ok((controllers, true)),
            _ => Ok((self.bootstrap_server()?, false)),
        }
    }

    /// Connects as `client_id` and does some work.
    ///
    /// # Errors
    /// No broker responds, or the work fails.
    pub fn run<T>(&self, client_id: &str, work: impl AsyncFnOnce(Client) -> Result<T, Failure>) -> Result<T, Failure> {
        self.run_within(None, client_id, work)
    }

    /// As [`run`](ConnectionArguments::run), with a limit for how long each call is tried.
    ///
    /// # Errors
    /// No broker responds, or the work fails.
    pub fn run_within<T>(
        &self,
        limit: Option<Duration>,
        client_id: &str,
        work: impl AsyncFnOnce(Client) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let (servers, at_controllers) = self.servers()?;
        let properties = self.properties()?;
        let mut options = properties.client_options(client_id)?;
        // `add-controller` is given a node's own file, whose settings are not meant for the tool.
        if properties.get("node.id").is_none() {
            properties.warn_of_unused("this tool");
        }
        options.at_controllers = at_controllers;
        if let Some(limit) = limit {
            options.api_timeout = limit;
            options.request_timeout = options.request_timeout.min(limit);
        }
        block_on(async { work(connect(servers, options).await?).await })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_what_is_gone_get_responses() {
        let some = || Some("h:1".to_owned());
        let none = ConnectionArguments::default();
        for (arguments, word) in [
            (none.clone(), "Missing required argument \"[bootstrap-server]\""),
            (ConnectionArguments { bootstrap_controller: some(), ..none.clone() }, "name a broker"),
        ] {
            let error = arguments.bootstrap_server().unwrap_err().to_string();
            assert!(error.contains(word), "{error}");
        }
        let local = ConnectionArguments { zookeeper: Some("127.0.0.1:2181".to_owned()), ..none.clone() };
        assert_eq!(local.servers().unwrap(), ("127.0.0.1:9092", false));
        let both = ConnectionArguments { bootstrap_server: some(), zookeeper: Some("z:2181".to_owned()), ..none };
        assert_eq!(both.servers().unwrap(), ("h:1", false));
        let controller = ConnectionArguments { bootstrap_controller: some(), ..ConnectionArguments::default() };
        assert_eq!(controller.servers().unwrap(), ("h:1", true));
        let both = ConnectionArguments { bootstrap_server: some(), ..controller };
        assert!(both.servers().unwrap_err().to_string().contains("don't specify both"));
    }
}
