use raftsman_coordinator::share_partition::Limits;
use raftsman_metadata::{ConfigResource, MetadataImage, ShareBegin};
use raftsman_replica::Isolation;

use crate::config::ShareConfig;

/// The settings of one share group, from the group itself or the broker.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ShareGroupSettings {
    pub limits: Limits,
    pub isolation: Isolation,
    pub begins: ShareBegin,
    pub allows_renewal: bool,
}

impl ShareGroupSettings {
    pub fn of(image: &MetadataImage, config: &ShareConfig, group: &str) -> ShareGroupSettings {
        let resource = ConfigResource::group(group);
        let own = |key: &str| image.config(&resource, key).map(|value| &**value);
        let deliveries = config.delivery_count.of(own("share.delivery.count.limit"));
        ShareGroupSettings {
            limits: Limits {
                lock: config.record_lock.of_group(image, group, "share.record.lock.duration.ms"),
                deliveries: i16::try_from(deliveries).unwrap_or(i16::MAX),
                records: config.record_locks.of(own("share.partition.max.record.locks")),
                keeps_dead_letters: own("errors.deadletterqueue.topic.name")
                    .is_some_and(|name| !name.trim().is_empty()),
            },
            isolation: match own("share.isolation.level") {
                Some(level) if level.trim().eq_ignore_ascii_case("read_committed") => Isolation::ReadCommitted,
                _ => Isolation::ReadUncommitted,
            },
            begins: own("share.auto.offset.reset").and_then(|value| value.parse().ok()).unwrap_or(ShareBegin::Latest),
            allows_renewal: own("share.renew.acknowledge.enable")
                .is_none_or(|value| !value.trim().eq_ignore_ascii_case("false")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_groups_own_settings_stay_within_bounds() {
        let mut image = MetadataImage::default();
        let own = [("share.delivery.count.limit", "50"), ("share.isolation.level", "read_committed")];
        let own = own.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
        image.configs.insert(ConfigResource::group("g"), std::sync::Arc::new(own));
        let of = |group| ShareGroupSettings::of(&image, &ShareConfig::default(), group);
        assert_eq!((of("g").limits.deliveries, of("g").isolation), (10, Isolation::ReadCommitted));
        assert_eq!((of("h").limits.deliveries, of("h").begins), (5, ShareBegin::Latest));
    }
}
