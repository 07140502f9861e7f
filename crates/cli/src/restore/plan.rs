//! What a topic of a backup becomes in the cluster. Nothing here does I/O.

use std::collections::BTreeMap;

use raftsman_client::NewTopic;
use raftsman_metadata::{
    ConfigResource, MetadataImage, RemoteLog, RemoteLogUse, RestoredPartition, RestoredTopic, StaticSettings,
    TopicImage, TopicSource,
};
use raftsman_settings::{ConfigKey, InvalidConfig, Restored, TopicConfig, topic};
use raftsman_tiering::is_incomplete;
use raftsman_types::{TopicId, TopicIdPartition, Uuid, WallTime};
use ring::digest::{SHA256, digest};

pub(super) struct Plan {
    pub name: String,
    pub old_id: TopicId,
    pub old_replicas: usize,
    pub partitions: Vec<RestoredPartition>,
    pub configs: BTreeMap<String, String>,
    next_producer_id: i64,
    is_complete: bool,
    /// Whether records can expire by a `retention.ms` that the user has not chosen for this restore.
    can_expire: bool,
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
        let before = image.topic_config(&old.name, None, defaults.0)?;
        let policy = policy.unwrap_or(before.cleanup_policy);
        let is_compacted = policy.compact;
        let has_chosen_retention = overrides.iter().any(|(key, _)| key == topic::RETENTION_MS.name());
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
            can_expire: policy.delete && before.retention_ms >= 0 && !has_chosen_retention,
        })
    }

    /// The candidate IDs for the restored topic, which are the same in every run. A later candidate is used if the
    /// topic was restored before and then deleted. A restore with a different `--as-of` time gets different IDs. A
    /// restore from an incomplete copy also gets different IDs, so that a later run does not report the topic as
    /// restored.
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

    /// The retention of the restored records counts from `now`, because they may have expired since the backup.
    pub(super) fn request(&self, topic_id: TopicId, brokers: usize, now: WallTime) -> NewTopic {
        let restored_at = self.can_expire.then(|| (topic::RESTORE_TIMESTAMP_MS.to_string(), now.0.to_string()));
        let configs = restored_at.into_iter().chain(self.configs.clone());
        let restored =
            RestoredTopic { topic_id, next_producer_id: self.next_producer_id, partitions: self.partitions.clone() };
        NewTopic {
            name: self.name.clone(),
            partitions: self.partitions.len().try_into().ok(),
            replication_factor: self.old_replicas.min(brokers).try_into().ok(),
            assignments: Vec::new(),
            configs: configs.chain(TopicSource::Backup(restored).to_entries()).collect(),
        }
    }
}

fn settings(
    image: &MetadataImage,
    old: &TopicImage,
    (old_defaults, new_defaults): (&StaticSettings, &StaticSettings),
) -> Result<BTreeMap<String, String>, InvalidConfig> {
    let own = image.configs.get(&ConfigResource::topic(old.name.clone())).cloned().unwrap_or_default();
    let before = image.topic_config(&old.name, None, old_defaults)?;
    let by_default = MetadataImage::default().topic_config(&old.name, None, new_defaults)?;
    let mut configs: BTreeMap<_, _> = own.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
    for key in TopicConfig::KEYS {
        match key.handling.restored {
            Restored::IfSet => {}
            Restored::IfTiered if before.remote_storage_enable => {}
            Restored::IfTiered | Restored::Never => drop(configs.remove(key.name)),
            Restored::Effective => {
                let value = effective_value(image, &old.name, key, old_defaults);
                if value != effective_value(&MetadataImage::default(), &old.name, key, new_defaults) {
                    configs.entry(key.name.to_owned()).or_insert(value);
                }
            }
        }
    }
    if !before.remote_storage_enable {
        // A topic that was not tiered goes on keeping all new records on the disks.
        let limits = [
            (topic::LOCAL_RETENTION_MS, by_default.local_retention_ms),
            (topic::LOCAL_RETENTION_BYTES, by_default.local_retention_bytes),
        ];
        configs
            .extend(limits.iter().filter(|(_, value)| *value != -2).map(|(key, _)| (key.to_string(), "-2".to_owned())));
    }
    Ok(configs)
}

fn effective_value(image: &MetadataImage, topic: &str, key: &ConfigKey, defaults: &StaticSettings) -> String {
    let layers = image.topic_setting_layers(topic, key, None, defaults);
    layers.first().map(|layer| key.kind.canonical(&layer.topic_value())).unwrap_or_default()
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
            ("", "log.cleaner.max.compaction.lag.ms=7", "", "", "max.compaction.lag.ms=7 remote.storage.enable=true"),
            ("", "message.max.bytes=07", "", "", "max.message.bytes=7 remote.storage.enable=true"),
            ("", "log.retention.hours=1", "log.retention.minutes=60", "", "remote.storage.enable=true"),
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
            let restored_at = plan.request(topic_id, 1, WallTime(7)).configs.remove("restore.timestamp.ms");
            let can_expire = !expected.contains(" retention.ms") && expected != "cleanup.policy=compact";
            assert_eq!(restored_at.as_deref(), can_expire.then_some("7"), "{expected}");
            assert_eq!(Vec::from_iter(plan.configs), pairs(expected), "{own} | {old_file} | {new_file}");
        }
    }
}
