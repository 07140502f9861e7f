//! What a node's directories contain, and the marker files in them.

use std::fmt;

use super::container::{Access, Container, FileKind, Owner};
use super::step::Step;

/// The image's own data directory, on an anonymous volume by default.
pub const OWN: &str = "/var/lib/raftsman";
/// Where a new node puts its data on a volume of Bitnami's or Confluent's image, beside the directory that Kafka
/// would use.
pub const BESIDE_KAFKA: [&str; 2] = ["/bitnami/kafka/raftsman", "/var/lib/kafka/data/raftsman"];
/// A file in the directories of a node that began under the image's rules.
pub const RULES_MARK: &str = ".image-rules";
/// Like `RULES_MARK`, but marks a node that began with support for the variables of `conventions`.
pub const CONVENTIONS_MARK: &str = ".image-rules-2";

/// The directories on volumes that brokers may share: Confluent's image keeps no data on `/var/lib/kafka` itself, and
/// those of wurstmeister and Debezium have a directory for each broker in `/kafka`.
pub fn shared_directories(node_id: &str) -> [String; 2] {
    [format!("/var/lib/kafka/raftsman-{node_id}"), format!("/kafka/data/raftsman-{node_id}")]
}

/// A directory that cannot be entered may have data.
pub fn has_data(container: &dyn Container, directory: &str) -> bool {
    container.exists(&format!("{directory}/meta.properties"))
        || container
            .status(directory)
            .is_some_and(|status| status.kind == FileKind::Directory && !container.user().may(Access::Enter, status))
}

/// A list of directories with commas, as in `log.dirs`.
pub struct Directories<'a> {
    container: &'a dyn Container,
    list: String,
}

impl<'a> Directories<'a> {
    pub fn new(container: &'a dyn Container, list: &str) -> Directories<'a> {
        Directories { container, list: list.to_owned() }
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.list.split_terminator(',')
    }

    pub fn first(&self) -> &str {
        self.iter().next().unwrap_or_default()
    }

    pub fn contains(&self, directory: &str) -> bool {
        self.iter().any(|listed| listed == directory)
    }

    pub fn first_with_data(&self) -> Option<&str> {
        self.iter().find(|directory| has_data(self.container, directory))
    }

    pub fn have_data(&self) -> bool {
        self.first_with_data().is_some()
    }

    /// The first directory of a node that has joined its cluster.
    pub fn first_joined(&self) -> Option<&str> {
        self.iter().find(|directory| self.has_meta_line(directory, "raftsman.joined=true"))
    }

    /// Whether Kafka has written the data, before or after a migration.
    pub fn come_from_kafka(&self) -> bool {
        self.iter().any(|directory| {
            let metadata = format!("{directory}/__cluster_metadata-0");
            let is_metadata = |name: &String| {
                matches!(name.rsplit_once('.'), Some((_, "log" | "checkpoint")))
                    && self.container.exists(&format!("{metadata}/{name}"))
            };
            self.has_meta_line(directory, "version=1+raftsman")
                || self.container.list(&metadata).iter().any(is_metadata)
        })
    }

    fn has_meta_line(&self, directory: &str, start: &str) -> bool {
        self.container.has_line(&format!("{directory}/meta.properties"), &|line| line.starts_with(start))
    }

    pub fn have_mark(&self, name: &str) -> bool {
        self.iter().any(|directory| self.container.exists(&format!("{directory}/{name}")))
    }

    /// Whether the node has joined its cluster under an image that lacked the rules of this marker file.
    pub fn predate(&self, mark: &str) -> bool {
        self.first_joined().is_some() && !self.have_mark(mark) && !self.come_from_kafka()
    }

    /// Records the rules that the node follows. A node that has joined without the conventions never gets them.
    pub fn mark(&self, steps: &mut Vec<Step>) {
        let follows_conventions = self.first_joined().is_none() || self.have_mark(CONVENTIONS_MARK);
        for directory in self.iter() {
            for name in [RULES_MARK].into_iter().chain(follows_conventions.then_some(CONVENTIONS_MARK)) {
                if !self.container.exists(&format!("{directory}/{name}")) {
                    steps.push(Step::CreateMark { directory: directory.to_owned(), name });
                }
            }
        }
    }

    /// The owner of the node's data, or of the directory in which the data will be.
    pub fn owner(&self) -> Owner {
        let meta = self.first_with_data().map(|directory| format!("{directory}/meta.properties"));
        let status = self.container.nearest_status(meta.as_deref().unwrap_or(self.first()));
        status.map(|status| status.owner).unwrap_or_default()
    }
}

impl fmt::Display for Directories<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.list)
    }
}
