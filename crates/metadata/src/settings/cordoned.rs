use raftsman_settings::{CordonedLogDirs, node};
use raftsman_types::BrokerId;

use super::StaticSettings;
use crate::{BrokerRegistration, MetadataImage};

impl MetadataImage {
    /// Returns a broker's cordoned log directories. The dynamic setting takes precedence over `file`, the broker's
    /// static settings.
    pub fn cordoned_log_dirs(&self, broker: BrokerId, file: &StaticSettings) -> CordonedLogDirs {
        let altered = self.broker_setting(broker, node::CORDONED_LOG_DIRS);
        altered.or_else(|| node::CORDONED_LOG_DIRS.set_in(file)).unwrap_or(CordonedLogDirs::Listed(Vec::new()))
    }

    /// Whether all log directories of a broker are cordoned, so that it gets no new replicas. The metadata does not
    /// contain the directories' paths, so this compares the number of cordoned paths with the number of directories.
    /// That is enough, because the broker has validated the paths.
    pub fn is_cordoned(&self, broker: &BrokerRegistration) -> bool {
        match self.broker_setting(broker.id, node::CORDONED_LOG_DIRS) {
            Some(CordonedLogDirs::All) => true,
            Some(CordonedLogDirs::Listed(listed)) => {
                !listed.is_empty() && listed.len() >= broker.directories.len() + broker.offline_directories.len()
            }
            None => broker.is_cordoned,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ConfigResource;

    #[test]
    fn a_broker_is_cordoned_with_all_its_directories() {
        use raftsman_types::{BrokerEpoch, DirectoryId, IncarnationId, Uuid};

        let mut image = MetadataImage::default();
        let broker = BrokerRegistration {
            id: BrokerId(1),
            broker_epoch: BrokerEpoch(1),
            incarnation: IncarnationId::ZERO,
            listeners: Vec::new(),
            inter_broker_listener: "L".into(),
            rack: None,
            directories: [1, 2].map(|id| DirectoryId(Uuid([id; 16]))).into(),
            offline_directories: Vec::new(),
            state: crate::BrokerState::Unfenced,
            features: Vec::new(),
            boot_id: "".into(),
            log_durability: crate::Durability::Flushed,
            is_cordoned: true,
        };
        assert!(image.is_cordoned(&broker), "its file says so");
        for (value, expected) in [("", false), ("/a", false), ("/a,/a/", false), ("/a,/b", true), ("*", true)] {
            let settings = [(node::CORDONED_LOG_DIRS.name().into(), value.into())].into_iter().collect();
            image.configs.insert(ConfigResource::broker(BrokerId(1)), std::sync::Arc::new(settings));
            assert_eq!(image.is_cordoned(&broker), expected, "{value:?}");
        }
    }
}
