//! `raftsman cluster --secure`: all nodes start from one file of `raftsman secure`, and so share a
//! certificate. Secrets stay in that file, because everybody can read a process's arguments.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use raftsman_cli_support::kafka::ClientProperties;
use raftsman_client::Security;
use raftsman_settings::node;

use super::layout::NodeLayout;
use crate::secure::{self, JAVA_CLIENT, NODE_KEYSTORE};

/// The distance from a node's port for controllers to its port for brokers.
const TO_BROKER_PORTS: u16 = 20;

/// Where a secured cluster has its certificates and properties.
pub fn security_directory(directory: &Path) -> PathBuf {
    directory.join("secure")
}

/// Rejects starting a secured cluster without `--secure`. Also rejects starting an unsecured cluster with `--secure`,
/// because its metadata has no administrator.
pub fn check_kind(directory: &Path, is_secure: bool) -> Result<(), String> {
    let (kind, how) = match (security_directory(directory).is_dir(), is_secure) {
        (true, false) => ("a secured", "with"),
        (false, true) if directory.join("node-1").is_dir() => ("an unsecured", "without"),
        _ => return Ok(()),
    };
    Err(format!(
        "{} holds {kind} cluster: start it {how} --secure, or give another directory with --dir",
        directory.display()
    ))
}

/// Gives the nodes the listeners of a secured cluster. A user's `--override` stays the last.
pub fn add_listeners(layouts: &mut [NodeLayout]) {
    for layout in layouts {
        let (clients, controller) = (layout.place.clients, layout.place.controller);
        let brokers =
            layout.brokers.unwrap_or_else(|| SocketAddr::new(controller.ip(), controller.port() + TO_BROKER_PORTS));
        let advertised = format!("CLIENTS://{clients},NODES://{brokers}");
        if let Some((_, listeners)) = layout.settings.iter_mut().find(|(key, _)| key == node::LISTENERS.name()) {
            *listeners = format!("{advertised},CONTROLLER://{controller}");
        }
        layout.settings.insert(0, (node::ADVERTISED_LISTENERS.name().to_owned(), advertised));
        layout.brokers = Some(brokers);
    }
}

/// Writes the files at the first start. Returns how the administrator connects.
pub fn prepare(directory: &Path, layouts: &mut [NodeLayout], port: u16) -> Result<Security, String> {
    let security = security_directory(directory);
    let properties = secure::prepare_local(&security, port)?;
    // A properties file from an earlier version configures no keystore for the schema registry and the REST proxy.
    let keys = ["registry", "proxy"].map(|name| node::SSL_KEYSTORE_LOCATION.of_listener(name).to_string());
    let keystore = properties.with_file_name(NODE_KEYSTORE).display().to_string();
    for layout in layouts {
        layout.properties = Some(properties.clone());
        layout.settings.splice(..0, keys.clone().map(|key| (key, keystore.clone())));
    }
    let options =
        ClientProperties::read(Some(&security.join(JAVA_CLIENT)), &[]).and_then(|file| file.client_options(""));
    options.map(|options| options.security).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use std::fs::create_dir;

    use super::*;

    #[test]
    fn a_directory_stays_open_or_closed() {
        let directory = tempfile::tempdir().unwrap();
        let starts = || [false, true].map(|is_secure| check_kind(directory.path(), is_secure).is_ok());
        assert_eq!(starts(), [true, true]);
        create_dir(directory.path().join("node-1")).unwrap();
        assert_eq!(starts(), [true, false]);
        create_dir(security_directory(directory.path())).unwrap();
        assert_eq!(starts(), [false, true]);
    }
}
