//! A node in this process, with a client that is connected to it.

use std::path::Path;
use std::time::Duration;

use raftsman_client::{Client, ClientOptions};
use raftsman_server::{Server, ServerConfig, ServerHandle};

pub const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

pub struct Node {
    pub client: Client,
    handle: ServerHandle,
}

impl Node {
    /// Starts a node with its data in `data` and these further settings.
    pub async fn start(data: &Path, settings: &[(&str, &str)]) -> Node {
        let overrides = [
            ("listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
            ("log.dirs", data.to_str().unwrap()),
            ("num.network.threads", "1"),
        ];
        let overrides = overrides.iter().chain(settings);
        let overrides: Vec<_> = overrides.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let config = ServerConfig::load(None, &overrides, std::iter::empty()).unwrap().0;
        let handle = Server::start(config, None).unwrap();
        raftsman_env::time::timeout(WAIT_TIMEOUT, handle.wait_ready()).await.unwrap().unwrap();
        let bootstrap = handle.client_address("PLAINTEXT").unwrap().to_string();
        let client = Client::connect(&bootstrap, ClientOptions::default()).await.unwrap();
        Node { client, handle }
    }

    /// Where clients reach the node.
    #[allow(dead_code, reason = "not every test needs it")]
    pub fn address(&self) -> String {
        self.handle.client_address("PLAINTEXT").unwrap().to_string()
    }

    /// Stops the node with a controlled shutdown, as an operator does.
    pub async fn stop(self) {
        raftsman_env::task::spawn_blocking(move || self.handle.shutdown(true)).await.unwrap();
    }
}
