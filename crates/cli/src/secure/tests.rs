use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::SystemTime;

use clap::Parser;
use raftsman_cli_support::kafka::ClientProperties;
use raftsman_config::ServerConfig;
use raftsman_tls::{ServerTls, TlsSettings};

use super::*;

#[derive(Parser)]
struct Words {
    #[command(flatten)]
    arguments: SecureArguments,
}

fn secure(dir: &Path, words: &str) -> Result<String, String> {
    let words = ["secure", "--dir", dir.to_str().unwrap()].into_iter().chain(words.split_whitespace());
    execute(&Words::try_parse_from(words).map_err(|error| error.to_string())?.arguments, "raftsman")
}

fn read(dir: &Path, name: &str) -> String {
    fs::read_to_string(dir.join(name)).unwrap()
}

fn keystore(dir: &Path, id: usize) -> TlsSettings {
    let path = dir.join(format!("node-{id}/node.pem")).display().to_string();
    TlsSettings::read(|key| (key == "ssl.keystore.location").then(|| path.clone())).unwrap()
}

#[test]
fn nodes_and_tools_accept_the_files_without_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let said = secure(dir, "a,b+10.0.0.2 [fd00::3] d").unwrap() + &secure(dir, "--add e").unwrap();
    let password = read(dir, PASSWORD).trim().to_owned();
    assert!(said.contains("node-5/server.properties    # on e") && !said.contains(&password), "{said}");
    for (id, host) in (1..).zip(["a", "10.0.0.2", "fd00::3", "d", "e"]) {
        let path = dir.join(format!("node-{id}/server.properties"));
        let (config, warnings) = ServerConfig::load(Some(&path), &[], std::iter::empty()).unwrap();
        assert_eq!((config.roles.controller, warnings), (id <= 3, Vec::new()));
        assert!(!fs::read_to_string(path).unwrap().contains(&password));
        let tls = ServerTls::new("", keystore(dir, id)).unwrap();
        assert_eq!(tls.warnings(&[host, "localhost"], SystemTime::now()), [""; 0]);
        assert!(read(dir, "node-1/server.properties").contains(&format!(";User:{}\n", tls.own_principal().unwrap())));
    }
    ClientProperties::read(Some(&dir.join(JAVA_CLIENT)), &[]).unwrap();
    for secret in ["ca.key", PASSWORD, JAVA_CLIENT, LIBRDKAFKA_CLIENT, "node-5/node.pem", "node-1/server.properties"] {
        assert_eq!(fs::metadata(dir.join(secret)).unwrap().permissions().mode() & 0o777, 0o600, "{secret}");
    }
}

#[test]
fn nothing_is_overwritten() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fs::write(dir.join(JAVA_CLIENT), "mine").unwrap();
    assert!(secure(dir, "a").unwrap_err().contains("admin.properties exists"));
    assert_eq!(fs::read_dir(dir).unwrap().count(), 1);
    fs::remove_file(dir.join(JAVA_CLIENT)).unwrap();

    secure(dir, "a").unwrap();
    let files = || ["ca.key", "node-1/node.pem", "cluster.properties"].map(|name| read(dir, name));
    let before = files();
    assert!(secure(dir, "a").unwrap().contains("nothing was changed"));
    for (words, why) in [
        ("a b", "add a node with --add"),
        ("a --port 9000", "not overwritten"),
        ("--add a", "a is node 1 already"),
        ("--add b:9092", "without a port"),
        ("--add b..c", "neither a host name nor an address"),
        ("--renew b", "b is not a node of this cluster"),
        ("--renew a+b", "add +b to its line"),
    ] {
        let error = secure(dir, words).unwrap_err();
        assert!(error.contains(why), "{words}: {error}");
    }
    assert_eq!(files(), before);
}

#[test]
fn the_nodes_after_a_removed_one_are_renewed_and_keep_their_ids() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    secure(dir, "a b c d e").unwrap();
    fs::write(dir.join("cluster.properties"), read(dir, "cluster.properties").replace("node.4=d\n", "")).unwrap();
    let before = read(dir, "node-5/node.pem");
    secure(dir, "--renew").unwrap();
    assert_ne!(read(dir, "node-5/node.pem"), before);
    assert!(secure(dir, "--add f").unwrap().contains("node-6/"));
}

#[test]
fn a_running_node_takes_a_renewed_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    secure(dir, "a b --days 2").unwrap();
    let nodes = [1, 2].map(|id| ServerTls::new("", keystore(dir, id)).unwrap());
    let (authority, expiry) = (read(dir, "ca.crt"), nodes[1].expires_at());
    fs::set_permissions(dir.join("node-2/node.pem"), fs::Permissions::from_mode(0o640)).unwrap();

    secure(dir, "--renew b").unwrap();
    assert!(!nodes[0].reload_if_changed(&keystore(dir, 1)));
    assert!(nodes[1].reload_if_changed(&keystore(dir, 2)) && nodes[1].expires_at() > expiry);
    assert_eq!(read(dir, "ca.crt"), authority);
    assert_eq!(fs::metadata(dir.join("node-2/node.pem")).unwrap().permissions().mode() & 0o777, 0o640);
}
