//! An emulator of Azure Blob Storage on a loopback address, with one empty container.

use std::net::Ipv4Addr;
use std::process::{Child, Command, Stdio};

use base64::prelude::{BASE64_STANDARD, Engine};
use raftsman_testkit::{Need, WAIT_TIMEOUT, free_ports, installed_clients, require, wait_until};
use ring::hmac;

const ACCOUNT: &str = "tester";
const KEY: &[u8] = b"test-key";
const CONTAINER: &str = "tier";

pub struct Azurite {
    endpoint: String,
    process: Child,
}

impl Azurite {
    pub fn start() -> Azurite {
        require(&[Need::Azurite]);
        let [address] = free_ports(Ipv4Addr::LOCALHOST);
        let mut command = Command::new(installed_clients().join("azurite/node_modules/.bin/azurite-blob"));
        command.args(["--disableTelemetry", "--inMemoryPersistence", "--silent", "--skipApiVersionCheck"]);
        command.args(["--blobHost", "127.0.0.1", "--blobPort", &address.port().to_string()]);
        command.env("AZURITE_ACCOUNTS", format!("{ACCOUNT}:{}", BASE64_STANDARD.encode(KEY)));
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).spawn().expect("Azurite can be started");
        let azurite = Azurite { endpoint: format!("http://{address}/{ACCOUNT}"), process };
        wait_until("Azurite to listen", WAIT_TIMEOUT, || std::net::TcpStream::connect(address).is_ok());
        azurite.create_container();
        azurite
    }

    pub fn settings(&self) -> Vec<(String, String)> {
        let settings = [
            ("remote.log.storage.system.enable", "true".to_owned()),
            ("remote.storage.url", format!("az://{CONTAINER}/cluster")),
            ("remote.storage.endpoint", self.endpoint.clone()),
            ("remote.storage.credentials", "static".to_owned()),
            ("remote.storage.account", ACCOUNT.to_owned()),
            ("remote.storage.secret.key", BASE64_STANDARD.encode(KEY)),
        ];
        settings.map(|(key, value)| (key.to_owned(), value)).into()
    }

    /// A Shared Key signature covers the method, eleven standard headers, Azure's headers and the resource.
    fn create_container(&self) {
        let (version, headers) = ("x-ms-version:2023-11-03", "\n".repeat(11));
        let signed = format!("PUT\n{headers}{version}\n/{ACCOUNT}/{ACCOUNT}/{CONTAINER}\nrestype:container");
        let signature = BASE64_STANDARD.encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, KEY), signed.as_bytes()));
        let mut curl = Command::new("curl");
        curl.args(["--fail", "--noproxy", "*", "--max-time", "60", "--request", "PUT", "-H", version]);
        curl.args(["-H", &format!("Authorization: SharedKey {ACCOUNT}:{signature}")]);
        let output = curl.arg(format!("{}/{CONTAINER}?restype=container", self.endpoint)).output().expect("it starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}

impl Drop for Azurite {
    fn drop(&mut self) {
        // These fail if it has ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
