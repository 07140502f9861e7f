use bytes::Bytes;
use prost::Message;
use raftsman_metadata::{MetadataEntry, MetadataRecord};

use super::ConvertError;
use crate::metadata as pb;

impl From<&MetadataEntry> for pb::Batch {
    fn from(entry: &MetadataEntry) -> pb::Batch {
        pb::Batch { base_version: entry.base_version, records: entry.records.iter().map(pb::Record::from).collect() }
    }
}

impl TryFrom<&pb::Batch> for MetadataEntry {
    type Error = ConvertError;

    fn try_from(batch: &pb::Batch) -> Result<MetadataEntry, ConvertError> {
        let records = batch.records.iter().map(MetadataRecord::try_from).collect::<Result<_, _>>()?;
        Ok(MetadataEntry { base_version: batch.base_version, records })
    }
}

impl crate::controller::SnapshotPart {
    pub fn to_bytes(&self) -> Bytes {
        Bytes::from(self.encode_to_vec())
    }

    /// # Errors
    /// [`ConvertError::Undecodable`] if the bytes are not a part of a snapshot.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, ConvertError> {
        Self::decode(bytes).map_err(|e| ConvertError::Undecodable { what: "snapshot part", reason: e.to_string() })
    }
}

impl pb::Batch {
    /// Encodes the entry for the metadata log.
    pub fn to_bytes(&self) -> Bytes {
        Bytes::from(self.encode_to_vec())
    }

    /// Decodes an entry of the metadata log.
    ///
    /// # Errors
    /// [`ConvertError::Undecodable`] if the bytes are not a batch.
    pub fn from_bytes(bytes: Bytes) -> Result<pb::Batch, ConvertError> {
        pb::Batch::decode(bytes)
            .map_err(|e| ConvertError::Undecodable { what: "metadata batch", reason: e.to_string() })
    }
}
