//! The snapshot format: a four-byte magic number, a CRC-32C of the rest, and a `Batch` of `proto/metadata.proto`.
//! [`SnapshotName`] provides the object key.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_metadata::{
    ConfigResource, ConfigResourceType, MetadataEntry, MetadataImage, MetadataRecord, StaticSettings,
};
use raftsman_net::SecurityProtocol;
use raftsman_records::crc32c;
use raftsman_rpc::metadata::Batch;
use raftsman_settings::{ConfigKey, TopicConfig};
use raftsman_tiering::{Bucket, BucketError, SnapshotName};
use raftsman_types::{BrokerId, ScramCredential};

const FORMAT: [u8; 4] = *b"RSB1";
/// A key that is stored beside the static topic defaults if a listener requires authentication.
const REQUIRES_AUTHENTICATION: &str = "raftsman.requires.authentication";

/// A cluster's metadata without its secrets.
#[derive(Debug)]
pub struct Snapshot {
    /// SCRAM users keep their names, but their keys are zeroed.
    pub image: MetadataImage,
    /// The topic defaults from the static configuration of the broker that took the snapshot.
    pub topic_defaults: StaticSettings,
    /// Whether any broker listener required authentication.
    pub requires_authentication: bool,
}

impl Snapshot {
    /// # Errors
    /// An object storage error, or `Corrupt` if the snapshot cannot be decoded.
    pub async fn load(bucket: &dyn Bucket, cluster_id: &str, name: SnapshotName) -> Result<Snapshot, BucketError> {
        let key = name.key(cluster_id);
        let bytes = bucket.get(&key, None).await?;
        decode(&bytes).map_err(|reason| BucketError::Corrupt { key, reason })
    }
}

/// The resource that stores the static topic defaults: a broker ID that cannot exist.
fn file_resource() -> ConfigResource {
    ConfigResource::broker(BrokerId::NONE)
}

pub(super) fn encode(image: &MetadataImage, file: &StaticSettings, requires_authentication: bool) -> Bytes {
    let mut image = image.clone();
    image.deleted_topics.clear();
    let store = |key: &str, value: &str| MetadataRecord::SetConfig {
        resource: file_resource(),
        key: key.into(),
        value: Some(value.into()),
    };
    let defaults = file.iter().filter(|(key, _)| TopicConfig::defaulted_by(key).is_some());
    let defaults = defaults.map(|(key, value)| store(key, value));
    let authentication = requires_authentication.then(|| store(REQUIRES_AUTHENTICATION, "true"));
    let records = image.to_records().filter_map(without_secret).chain(defaults).chain(authentication).collect();
    let body = Batch::from(&MetadataEntry { base_version: image.version, records }).to_bytes();
    [&FORMAT[..], &crc32c(&body).to_be_bytes(), &body].concat().into()
}

fn without_secret(record: MetadataRecord) -> Option<MetadataRecord> {
    match record {
        // Links have credentials. Without its link, a mirror topic is restored as an ordinary topic.
        MetadataRecord::SetDelegationToken(_)
        | MetadataRecord::SetLink { .. }
        | MetadataRecord::SetMirror { .. }
        | MetadataRecord::SetDeletedMirror { .. } => None,
        // An unknown setting may be a plugin's password.
        MetadataRecord::SetConfig { resource, key, .. }
            if resource.resource_type == ConfigResourceType::Broker
                && ConfigKey::of_node_or_listener(&key).is_none_or(ConfigKey::is_sensitive) =>
        {
            None
        }
        // The keys would allow guessing the password, and no request can restore them.
        MetadataRecord::SetScramCredential { user, mechanism, credential: Some(keys) } => {
            let [salt, stored_key, server_key] =
                [&keys.salt, &keys.stored_key, &keys.server_key].map(|key| vec![0; key.len()]);
            let blank = ScramCredential { salt, iterations: keys.iterations, stored_key, server_key, generation: 0 };
            Some(MetadataRecord::SetScramCredential { user, mechanism, credential: Some(Arc::new(blank)) })
        }
        other => Some(other),
    }
}

fn decode(bytes: &Bytes) -> Result<Snapshot, String> {
    let rest = bytes.strip_prefix(&FORMAT).ok_or("its format is unknown to this version")?;
    let (crc, body) = rest.split_first_chunk().ok_or("it is truncated")?;
    if u32::from_be_bytes(*crc) != crc32c(body) {
        return Err("its checksum does not match".to_owned());
    }
    let entry = Batch::from_bytes(bytes.slice_ref(body)).and_then(|batch| MetadataEntry::try_from(&batch));
    let MetadataEntry { base_version, records } = entry.map_err(|error| error.to_string())?;
    let mut image = MetadataImage::from_snapshot(base_version, records);
    let defaults = image.configs.remove(&file_resource()).unwrap_or_default();
    let mut topic_defaults: BTreeMap<_, _> =
        defaults.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
    // Snapshots before 0.7.0 lack the key, and show only which listeners have SASL.
    let sasl = [SecurityProtocol::SaslPlaintext, SecurityProtocol::SaslSsl].map(SecurityProtocol::code);
    let has_sasl = image.brokers.values().flat_map(|it| &it.listeners).any(|it| sasl.contains(&it.security_protocol));
    let requires_authentication = topic_defaults.remove(REQUIRES_AUTHENTICATION).is_some() || has_sasl;
    Ok(Snapshot { image, topic_defaults, requires_authentication })
}

#[cfg(test)]
mod tests {
    use raftsman_types::ScramMechanism;

    use super::*;

    fn encoded() -> Bytes {
        let set = |key: &str, value: &str| MetadataRecord::SetConfig {
            resource: ConfigResource::cluster(),
            key: key.into(),
            value: Some(value.into()),
        };
        let key = b"secret, of the right size: 32 b.".to_vec();
        let keys = ScramCredential {
            salt: key.clone(),
            iterations: 4096,
            stored_key: key.clone(),
            server_key: key,
            generation: 0,
        };
        let properties = raftsman_metadata::SourceProperties([("sasl.jaas.config".into(), "secret".into())].into());
        let link = raftsman_metadata::Link {
            id: raftsman_types::Uuid::ZERO,
            epoch: 1,
            state: raftsman_metadata::LinkState::Following,
            source_cluster_id: "old".into(),
            owner: raftsman_types::Principal::Node,
            owner_address: None,
            grown_topics: Default::default(),
            moved_offsets: Vec::new(),
            settings: raftsman_metadata::LinkSettings { properties, ..Default::default() },
        };
        let records = [
            MetadataRecord::SetLink { name: "old".into(), link: Some(Arc::new(link)) },
            set("log.retention.ms", "7"),
            set("listener.name.out.ssl.keystore.password", "secret"),
            set("a.plugins.password", "secret"),
            MetadataRecord::SetScramCredential {
                user: "ann".into(),
                mechanism: ScramMechanism::Sha256,
                credential: Some(Arc::new(keys)),
            },
        ];
        let file = [("log.cleanup.policy", "compact"), ("remote.storage.secret.key", "secret")];
        encode(
            &MetadataImage::from_snapshot(9, records),
            &file.map(|(key, value)| (key.into(), value.into())).into(),
            true,
        )
    }

    #[test]
    fn a_snapshot_has_the_metadata_and_no_secret() {
        let bytes = encoded();
        assert!(!bytes.windows(6).any(|word| word == b"secret"));
        let Snapshot { image, topic_defaults, requires_authentication } = decode(&bytes).unwrap();
        assert!(requires_authentication);
        assert_eq!((image.version, image.scram_users.len(), image.configs.len()), (9, 1, 1));
        assert_eq!(image.config(&ConfigResource::cluster(), "log.retention.ms").map(|value| &**value), Some("7"));
        assert_eq!(topic_defaults, [("log.cleanup.policy".to_owned(), "compact".to_owned())].into());
    }

    #[test]
    fn any_corruption_is_noticed() {
        let bytes = encoded();
        for position in 0..bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[position] ^= 1;
            assert!(decode(&flipped.into()).is_err() && decode(&bytes.slice(..position)).is_err(), "{position}");
        }
    }
}
