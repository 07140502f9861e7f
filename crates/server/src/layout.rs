//! Names in a node's data directories.

/// The directory of the metadata log in `metadata.log.dir`, named as in Kafka.
pub(crate) const METADATA_DIRECTORY: &str = "__cluster_metadata-0";
