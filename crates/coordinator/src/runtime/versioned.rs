use bytes::Bytes;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::{EncodeError, Message, Reader, Writer};

use super::RecordError;

/// The feature level of Kafka's `metadata.version` 3.5-IV0. Older Kafka releases may be unable to read record values
/// with tagged fields (KIP-915).
const TAGS_READABLE_FROM: i16 = 9;

/// Whether record values may have tagged fields. False if the cluster was migrated from a Kafka version that may be
/// unable to read them, because a rollback to that version must remain possible.
pub(crate) fn may_write_tags(image: &MetadataImage) -> bool {
    image.origin.is_none_or(|kafka| kafka.metadata_version >= TAGS_READABLE_FROM)
}

/// Encodes a key or value of a coordinator's topic as the version followed by the message.
pub(crate) fn versioned(message: &impl Message, version: i16) -> Result<Bytes, EncodeError> {
    let mut w = Writer::new();
    w.i16(version);
    message.encode(&mut w, version)?;
    Ok(w.into_bytes())
}

/// Decodes a record value that starts with its version. `kind` describes the record type in error messages.
pub(crate) fn read_versioned<M: Message>(bytes: Bytes, kind: &'static str) -> Result<M, RecordError> {
    let mut r = Reader::new(bytes);
    let version = r.i16()?;
    if !M::VERSIONS.contains(&version) {
        return Err(RecordError::UnknownVersion { kind, version });
    }
    Ok(M::decode(&mut r, version)?)
}
