use std::path::Path;

use raftsman_types::{BrokerId, DirectoryId};

use super::{DirectoryError, LogDirectory};
use crate::atomic_file::read_small;
use crate::error::LogError;
use crate::fs::FileSystem;
use crate::meta_file::{NAME, without_mark, write_identity};

/// The key that stores [`MetaProperties::has_joined`]. Kafka does not know this key, but preserves it.
const JOINED: &str = "raftsman.joined";

/// The direction in which `raftsman takeover` hands a log directory over between Kafka and Raftsman. It is stored as a
/// special `version` in `meta.properties`, so that Kafka and older Raftsman releases fail at startup. Their error
/// message quotes the version, so the version includes instructions for the operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Handover {
    /// Raftsman has claimed the directory from Kafka.
    FromKafka,
    /// `raftsman takeover --back` has begun and not finished.
    ToKafka,
}

impl Handover {
    fn version(self) -> &'static str {
        match self {
            Handover::FromKafka => "1+raftsman (for Kafka, run raftsman takeover --back)",
            Handover::ToKafka => "1+returning (finish with raftsman takeover --back)",
        }
    }
}

/// The identity of a log directory: Kafka's `meta.properties`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetaProperties {
    /// The cluster that the directory belongs to. `None` until the node has formed or joined one.
    pub cluster_id: Option<String>,
    /// The node that the directory belongs to.
    pub node_id: BrokerId,
    /// The directory's own id (KIP-858). Files of older Kafka versions have none.
    pub directory_id: Option<DirectoryId>,
    /// Whether the node has been a member of the cluster `cluster_id` (`raftsman.joined`). Having a `cluster.id` does
    /// not prove membership, because formatting a directory also sets that key.
    pub has_joined: bool,
    pub handover: Option<Handover>,
}

impl MetaProperties {
    /// Reads a directory's `meta.properties`. Returns `None` if the directory is not formatted.
    ///
    /// # Errors
    /// An I/O error, or the file is truncated, overwritten or of an unknown version.
    pub fn read(fs: &dyn FileSystem, directory: &Path) -> Result<Option<MetaProperties>, DirectoryError> {
        let path = directory.join(NAME);
        let Some(bytes) = read_small(fs, &path)? else { return Ok(None) };
        let read = std::str::from_utf8(&bytes).map_err(|_| "it is not text".to_owned()).and_then(parse);
        read.map(Some).map_err(|reason| LogError::MalformedFile { path, reason }.into())
    }

    /// Writes `meta.properties` durably and atomically. This process must hold the directory's lock, that is, have it
    /// open as a [`LogDirectory`].
    pub fn write(&self, fs: &dyn FileSystem, directory: &Path) -> Result<(), DirectoryError> {
        Ok(write_identity(fs, directory, &self.to_text())?)
    }

    pub(super) fn to_text(&self) -> String {
        let MetaProperties { cluster_id, node_id, directory_id, has_joined, handover } = self;
        let (version, id_name) = if self.has_no_ids() { ("0", "broker.id") } else { ("1", "node.id") };
        let version = handover.map_or(version, Handover::version);
        let mut text = format!("version={version}\n");
        if let Some(id) = cluster_id {
            text.push_str(&format!("cluster.id={id}\n"));
        }
        text.push_str(&format!("{id_name}={node_id}\n"));
        if let Some(id) = directory_id {
            text.push_str(&format!("directory.id={id}\n"));
        }
        if *has_joined {
            text.push_str(&format!("{JOINED}=true\n"));
        }
        text
    }

    /// Returns whether both the cluster id and the directory id are unknown. Such properties are written as version 0,
    /// the only version that may lack both.
    fn has_no_ids(&self) -> bool {
        self.cluster_id.is_none() && self.directory_id.is_none() && self.handover.is_none()
    }
}

impl LogDirectory {
    /// Reads the directory's `meta.properties`. Returns `None` if it is not formatted.
    ///
    /// # Errors
    /// As [`MetaProperties::read`].
    pub fn read_meta_properties(&self) -> Result<Option<MetaProperties>, DirectoryError> {
        MetaProperties::read(&*self.fs, &self.path)
    }

    /// Formats the directory by writing its `meta.properties`.
    pub fn write_meta_properties(&self, properties: &MetaProperties) -> Result<(), DirectoryError> {
        properties.write(&*self.fs, &self.path)
    }
}

/// Parses `meta.properties`. The node's id must be in `broker.id` in version 0 and in `node.id` in version 1, as in
/// Kafka. Version 0 comes from ZooKeeper-based Kafka, whose oldest releases write no other id. A version 1 file with
/// neither a cluster id nor a directory id is rejected, because the node would wrongly seem not to have joined a
/// cluster yet.
pub(super) fn parse(text: &str) -> Result<MetaProperties, String> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with(['#', '!']));
    let mut fields = Vec::new();
    for line in lines {
        let (key, value) = line.split_once('=').ok_or_else(|| format!("the line {line:?} is not key=value"))?;
        fields.push((key.trim(), value.trim()));
    }
    let field = |name: &str| fields.iter().find(|(key, _)| *key == name).map(|(_, value)| *value);
    let version = field("version").map(without_mark).ok_or("it has no version")?;
    let handover = [Handover::FromKafka, Handover::ToKafka].into_iter().find(|it| it.version() == version);
    let version = if handover.is_some() { "1" } else { version };
    if !["0", "1"].contains(&version) {
        return Err(format!("version {version:?} is unknown, 0 and 1 are known"));
    }
    let id_name = if version == "0" { "broker.id" } else { "node.id" };
    let node_id = field(id_name).ok_or_else(|| format!("it has no {id_name}, which version {version} needs"))?;
    let node_id: i32 = node_id.parse().map_err(|_| format!("{id_name} {node_id:?} is not a number"))?;
    if node_id < 0 {
        return Err(format!("{id_name} is {node_id}, but must not be negative"));
    }
    let directory_id = match field("directory.id") {
        Some(id) => Some(DirectoryId(id.parse().map_err(|error| format!("directory.id: {error}"))?)),
        None => None,
    };
    if directory_id == Some(DirectoryId::ZERO) {
        return Err("its directory.id is zero, which is not a valid id".to_owned());
    }
    let cluster_id = field("cluster.id").filter(|id| !id.is_empty()).map(str::to_owned);
    if version == "1" && cluster_id.is_none() && directory_id.is_none() {
        return Err("it has neither cluster.id nor directory.id".to_owned());
    }
    let has_joined = field(JOINED) == Some("true");
    Ok(MetaProperties { cluster_id, node_id: BrokerId(node_id), directory_id, has_joined, handover })
}
