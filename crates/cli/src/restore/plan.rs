//! What a topic of a backup becomes in the cluster. Nothing here does I/O.

use std::collections::BTreeMap;

use raftsman_client::NewTopic;
use raftsman_metadata::{
    ConfigResource, MetadataImage, RemoteLog, RemoteLogUse, RestoredPartition, RestoredTopic, StaticSettings,
    TopicImage, TopicSource,
};
use raftsman_settings::{ConfigKey, InvalidConfig, TopicConfig, topic};
use raftsman_tiering::is_incomplete;
use raftsman_types::{CollectMap, TopicId, TopicIdPartition, Uuid};
use ring::digest::{SHA256, digest};

/// The settings that decide which records stay. A topic keeps their values even if it had them from
/// the old cluster's defaults.
const KEPT: [&ConfigKey; 6] = [
    topic::CLEANUP_POLICY.key(),
    topic::RETENTION_MS.key(),
    topic::RETENTION_BYTES.key(),
    topic::DELETE_RETENTION_MS.key(),
    topic::MIN_COMPACTION_LAG_MS.key(),
    topic::MIN_INSYNC_REPLICAS.key(),
];

pub(super) struct Plan {
    pub name: String,
    pub old_id: TopicId,
    pub old_replicas: usize,
    pub partitions: Vec<RestoredPartition>,
    pub configs: BTreeMap<String, String>,
    next_producer_id: i64,
    is_complete: bool,
}

impl Plan {
    /// `defaults` are the settings of an old broker and those of a new one.
    pub(super) fn new(
        (image, old): (&MetadataImage, &TopicImage),
        name: &str,
        defaults: (&StaticSettings, &StaticSettings),
        overrides: &[(String, String)],
    ) -> Result<Plan, InvalidConfig> {
        let mut configs = settings(image, old, defaults)?;
        configs.extend(overrides.iter().cloned());
        let policy = topic::CLEANUP_POLICY.set_in(&configs);
        let is_compacted = policy.unwrap_or(image.topic_config(&old.name, None, defaults.0)?.cleanup_policy).compact;
        let usage = if is_compacted { RemoteLogUse::Restoring } else { RemoteLogUse::Tiered };
        match is_compacted {
            true => configs.remove(topic::REMOTE_STORAGE_ENABLE.name()),
            false => configs.insert(topic::REMOTE_STORAGE_ENABLE.to_string(), "true".to_owned()),
        };
        let partitions = old.partitions.iter().map(|(partition, state)| {
            let log = image.remote_logs.get(&TopicIdPartition { topic_id: old.id, partition: *partition });
            let last_epoch = log.map_or(state.leader_epoch, |log| log.last_epoch.max(state.leader_epoch));
            RestoredPartition {
                leader_epoch: last_epoch.next(),
                log: log.map(|log| RemoteLog { usage, ..(**log).clone() }),
            }
        });
        Ok(Plan {
            name: name.to_owned(),
            old_id: old.id,
            old_replicas: old.partition(0).map_or(1, |first| first.replicas.len() - first.removing_replicas.len()),
            partitions: partitions.collect(),
            configs,
            next_producer_id: image.next_producer_id,
            is_complete: image.remote_logs_of(old.id).filter(|(_, log)| !is_incomplete(log)).count()
                == old.partitions.len(),
        })
    }

    /// The ids that the topic may get, the same in every run. A later one is taken if the topic was
    /// restored before and deleted again. A restore as of another time is another topic. So is one from
    /// an incomplete copy, which a later run must not report as restored.
    pub(super) fn ids(&self, cluster_id: &str, as_of: Option<i64>) -> impl Iterator<Item = TopicId> {
        const MAX_ATTEMPTS: usize = 32;
        let suffix = if self.is_complete { "" } else { "/incomplete" };
        let stem = format!("{cluster_id}/{}/{}/{}{suffix}", self.old_id, self.name, as_of.unwrap_or(-1));
        (0..MAX_ATTEMPTS).map(move |attempt| {
            let hash = digest(&SHA256, format!("{stem}/{attempt}").as_bytes());
            TopicId(Uuid::from_random(std::array::from_fn(|index| hash.as_ref()[index])))
        })
    }

    pub(super) fn logs(&self) -> impl Iterator<Item = (i32, &RemoteLog)> {
        (0..).zip(&self.partitions).filter_map(|(index, partition)| Some((index, partition.log.as_ref()?)))
    }

    pub(super) fn bytes(&self) -> u64 {
        self.logs().map(|(_, log)| log.bytes).sum()
    }

    pub(super) fn request(&self, topic_id: TopicId, brokers: usize) -> NewTopic {
        let restored =
            RestoredTopic { topic_id, next_producer_id: self.next_producer_id, partitions: self.partitions.clone() };
        NewTopic {
            name: self.name.clone(),
            partitions: self.partitions.len().try_into().ok(),
            replication_factor: self.old_replicas.min(brokers).try_into().ok(),
            assignments: Vec::new(),
            configs: self.configs.clone().into_iter().chain(TopicSource::Backup(restored).to_entries()).collect_map(),
        }
    }
}

fn settings(
    image: &MetadataImage,
    old: &TopicImage,
    (old_defaults, new_defaults): (&StaticSettings, &StaticSettings),
) -> Result<BTreeMap<String, String>, InvalidConfig> {
    let own = image.configs.get(&ConfigResource::topic(old.name.clone())).cloned().unwrap_or_default();
    let mut configs = own.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect_map();
    // These name brokers of the old cluster.
    configs.remove(topic::LEADER_REPLICATION_THROTTLED_REPLICAS.name());
    configs.remove(topic::FOLLOWER_REPLICATION_THROTTLED_REPLICAS.name());
    let before = image.topic_config(&old.name, None, old_defaults)?;
    let by_default = MetadataImage::default().topic_config(&old.name, None, new_defaults)?;
    for ((key, before), by_default) in KEPT.iter().zip(kept_values(&before)).zip(kept_values(&by_default)) {
        if before != by_default {
            configs.entry(key.name.to_owned()).or_insert(before);
        }
    }
    if !before.remote_storage_enable {
        // A topic that was not tiered goes on keeping all new records on the disks.
        configs.retain(|key, _| !key.starts_with("remote.") && !key.starts_with("local.retention."));
        let limits = [
            (topic::LOCAL_RETENTION_MS, by_default.local_retention_ms),
            (topic::LOCAL_RETENTION_BYTES, by_default.local_retention_bytes),
        ];
        configs
            .extend(limits.iter().filter(|(_, value)| *value != -2).map(|(key, _)| (key.to_string(), "-2".to_owned())));
    }
    Ok(configs)
}

/// In the order of [`KEPT`].
fn kept_values(config: &TopicConfig) -> [String; 6] {
    let words = [("compact", config.cleanup_policy.compact), ("delete", config.cleanup_policy.delete)];
    let policy = Vec::from_iter(words.into_iter().filter_map(|(word, has_it)| has_it.then_some(word))).join(",");
    [
        policy,
        config.retention_ms.to_string(),
        config.retention_bytes.to_string(),
        config.delete_retention_ms.to_string(),
        config.min_compaction_lag_ms.to_string(),
        config.min_insync_replicas.to_string(),
    ]
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::MetadataRecord;

    use super::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        let pairs = text.split_whitespace().filter_map(|pair| pair.split_once('='));
        pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn a_restored_topic_keeps_its_records_as_long_as_before() {
        for (own, old_file, new_file, flags, expected) in [
            ("", "", "", "", "remote.storage.enable=true"),
            ("", "log.retention.hours=-1", "", "", "remote.storage.enable=true retention.ms=-1"),
            ("retention.ms=5", "", "", "retention.ms=9", "remote.storage.enable=true retention.ms=9"),
            ("", "log.cleanup.policy=compact", "", "", "cleanup.policy=compact"),
            ("", "", "log.cleanup.policy=compact", "", "cleanup.policy=delete remote.storage.enable=true"),
            ("local.retention.ms=1 leader.replication.throttled.replicas=*", "", "", "", "remote.storage.enable=true"),
            ("", "", "log.local.retention.ms=1", "", "local.retention.ms=-2 remote.storage.enable=true"),
            (
                "local.retention.ms=1 remote.storage.enable=true",
                "",
                "",
                "",
                "local.retention.ms=1 remote.storage.enable=true",
            ),
        ] {
            let topic_id = TopicId(Uuid([1; 16]));
            let set = |(key, value): (String, String)| MetadataRecord::SetConfig {
                resource: ConfigResource::topic("t"),
                key: key.into(),
                value: Some(value.into()),
            };
            let created = MetadataRecord::CreateTopic { name: "t".into(), topic_id };
            let image = MetadataImage::from_snapshot(1, [created].into_iter().chain(pairs(own).into_iter().map(set)));
            let [old, new] = [old_file, new_file].map(|file| StaticSettings::from_iter(pairs(file)));
            let plan = Plan::new((&image, image.topic(topic_id).unwrap()), "t", (&old, &new), &pairs(flags)).unwrap();
            assert_eq!(Vec::from_iter(plan.configs), pairs(expected), "{own} | {old_file} | {new_file}");
        }
    }
}
