//! The text that a started cluster prints for its user.

use std::fmt::Write;
use std::path::Path;
use std::time::Duration;

use super::supervisor::RESTART_AFTER;
use crate::secure::{ADMIN, CA_CERTIFICATE, JAVA_CLIENT, LIBRDKAFKA_CLIENT, PASSWORD};

/// One node, as the user sees it.
#[derive(Debug)]
pub struct NodeSummary {
    /// Its `node.id`.
    pub id: i32,
    /// Where clients reach it.
    pub address: String,
    /// Its process.
    pub process_id: Option<u32>,
    /// Where clients reach its schema registry, if it has one.
    pub registry: Option<String>,
    /// Where clients reach its REST proxy, if it has one.
    pub proxy: Option<String>,
}

/// How commands run in the user's shell.
#[derive(Clone, Copy)]
pub struct Shell<'a> {
    /// How the user calls this program.
    pub program: &'a str,
    /// Where a command without an address connects.
    pub default_server: Option<&'a str>,
}

/// What to type next. `secure` is the directory with the files of a secured cluster.
pub fn text(
    Shell { program, default_server }: Shell<'_>,
    nodes: &[NodeSummary],
    controller: i32,
    console: Option<&str>,
    took: Duration,
    directory: &Path,
    secure: Option<&Path>,
) -> String {
    let mut text = String::new();
    let width = nodes.iter().map(|node| node.address.len()).max().unwrap_or(0);
    let count = match nodes.len() {
        1 => "1 node is up".to_owned(),
        count => format!("{count} nodes are up"),
    };
    // Writing to a string cannot fail.
    let _ = writeln!(text, "{count} after {:.1} s, with the data in {}\n", took.as_secs_f64(), directory.display());
    for node in nodes {
        let pid = node.process_id.map_or_else(|| "-".to_owned(), |id| id.to_string());
        let role = if node.id == controller { "  (active controller)" } else { "" };
        let _ = writeln!(text, "  node {}  {:width$}  pid {pid}{role}", node.id, node.address);
    }
    if let Some(address) = console {
        let _ = writeln!(text, "\nLook at it in a browser: {}", browser(address, secure));
    }
    text.push_str(&rest_apis(nodes, secure.is_some()));
    let bootstrap = nodes.iter().map(|node| node.address.as_str()).collect::<Vec<_>>().join(",");
    let (auth, others) = match secure {
        Some(dir) => (format!(" --command-config {}", dir.join(JAVA_CLIENT).display()), other_clients(dir, &bootstrap)),
        None => (String::new(), format!("Any Kafka client works as well: bootstrap.servers={bootstrap}")),
    };
    let is_default = secure.is_none() && nodes.iter().any(|node| Some(node.address.as_str()) == default_server);
    let flags = if is_default { String::new() } else { format!(" --bootstrap-server {bootstrap}{auth}") };
    let _ = write!(
        text,
        "\nIn another terminal:\n  \
         {program} topics create orders -p 6{flags}\n  \
         seq 1000 | {program} produce orders{flags}\n  \
         {program} consume orders{flags}\n\
         {others}\n"
    );
    if let Some(node) = nodes.last().filter(|_| nodes.len() >= 3)
        && let Some(pid) = node.process_id
    {
        let _ = write!(
            text,
            "\n\
             Kill a node to see failover:\n  \
             kill -9 {pid}\n  \
             {program} topics describe orders{flags}\n\
             A node that exits is restarted after {} s.\n",
            RESTART_AFTER.as_secs()
        );
    }
    let _ =
        write!(text, "\nEach node's log is node-N/raftsman.log in {}. Ctrl-C stops the cluster.", directory.display());
    text
}

fn rest_apis(nodes: &[NodeSummary], is_secure: bool) -> String {
    let scheme = if is_secure { "https" } else { "http" };
    let url =
        |address: &str| if address.contains("://") { address.to_owned() } else { format!("{scheme}://{address}") };
    let urls: Vec<_> = nodes.iter().filter_map(|node| node.registry.as_deref().map(url)).collect();
    let registry = match urls.is_empty() {
        true => "There is no schema registry: it is turned off, or a port for it is taken.\n".to_owned(),
        false => format!("For serializers: schema.registry.url={}\n", urls.join(",")),
    };
    match nodes.iter().find_map(|node| node.proxy.as_deref().map(url)) {
        Some(proxy) => format!("{registry}For records over HTTP: {proxy}/topics\n"),
        None => registry,
    }
}

fn browser(address: &str, secure: Option<&Path>) -> String {
    let Some(directory) = secure else { return format!("http://{address}") };
    format!(
        "https://{address}\nThe browser warns unless it trusts {}. Log in as {ADMIN}; the password is in {}.",
        directory.join(CA_CERTIFICATE).display(),
        directory.join(PASSWORD).display()
    )
}

fn other_clients(directory: &Path, bootstrap: &str) -> String {
    format!(
        "  kcat -F {} -b {bootstrap} -C -t orders\n\
         The cluster is secured: a client needs TLS, SCRAM-SHA-512 authentication, and ACLs.\n\
         These files authenticate as the super user {ADMIN}.\n\
         Create more users with `raftsman users`, and grant them permissions with `raftsman acls`.",
        directory.join(LIBRDKAFKA_CLIENT).display()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(count: i32) -> Vec<NodeSummary> {
        (1..=count)
            .map(|id| NodeSummary {
                id,
                address: format!("127.0.0.1:{}", 9091 + id),
                process_id: Some(4_710 + id.cast_unsigned()),
                registry: (id > 1).then(|| format!("127.0.0.1:8{}81", id - 1)),
                proxy: (id > 1).then(|| format!("127.0.0.1:8{}82", id - 1)),
            })
            .collect()
    }

    #[test]
    fn says_where_the_nodes_are_and_what_to_type() {
        let text = text(
            Shell { program: "raftsman", default_server: Some("elsewhere:9092") },
            &shown(3),
            2,
            Some("127.0.0.1:7092"),
            Duration::from_millis(810),
            Path::new("./raftsman-data"),
            None,
        );
        for words in [
            "3 nodes are up after 0.8 s",
            "node 2  127.0.0.1:9093  pid 4712  (active controller)",
            "Look at it in a browser: http://127.0.0.1:7092",
            "raftsman topics create orders -p 6 --bootstrap-server 127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094",
            "schema.registry.url=http://127.0.0.1:8181,http://127.0.0.1:8281",
            "http://127.0.0.1:8182/topics",
            "kill -9 4713",
            "restarted after 3 s",
        ] {
            assert!(text.contains(words), "{words:?} is not in\n{text}");
        }
    }

    #[test]
    fn does_not_invite_to_kill_where_nothing_is_replicated() {
        let shell = Shell { program: "raftsman", default_server: Some("127.0.0.1:9092") };
        let text = text(shell, &shown(1), 1, None, Duration::ZERO, Path::new("d"), None);
        assert!(text.contains("raftsman consume orders\n"), "{text}");
        assert!(text.starts_with("1 node is up") && !text.contains("kill -9") && !text.contains("http"), "{text}");
    }
}
