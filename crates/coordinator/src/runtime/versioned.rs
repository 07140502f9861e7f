use bytes::Bytes;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::{EncodeError, Message, Reader, Writer};

use super::RecordError;

/// Kafka's `metadata.version` 3.5-IV0. Releases before it may not read the value versions that have
/// tagged fields (KIP-915).
const TAGS_READABLE_FROM: i16 = 9;

/// Whether values may have tagged fields. After a takeover, the original Kafka version must be able to read the values
/// in case of a rollback.
pub(crate) fn may_write_tags(image: &MetadataImage) -> bool {
    image.origin.is_none_or(|kafka| kafka.metadata_version >= TAGS_READABLE_FROM)
}

/// A key or value of a coordinator's topic: its version, then the message.
pub(crate) fn versioned(message: &impl Message, version: i16) -> Result<Bytes, EncodeError> {
    let mut w = Writer::new();
    w.i16(version);
    message.encode(&mut w, version)?;
    Ok(w.into_bytes())
}

/// Reads a value. `kind` names it in errors.
pub(crate) fn read_versioned<M: Message>(bytes: Bytes, kind: &'static str) -> Result<M, RecordError> {
    let mut r = Reader::new(bytes);
    let version = r.i16()?;
    if !M::VERSIONS.contains(&version) {
        return Err(RecordError::UnknownVersion { kind, version });
    }
    Ok(M::decode(&mut r, version)?)
}
