use raftsman_settings::{InvalidConfig, group};

use crate::features::RAFTSMAN_METADATA_VERSION;
use crate::{ConfigResource, MetadataImage, Settings, TopicImage};

impl MetadataImage {
    /// Whether a share group reads a topic as a queue: with a retry backoff, in key order, or with a delivery delay.
    pub fn is_queue(&self, group: &str, topic: &TopicImage) -> bool {
        let has_queue_settings = self.configs.get(&ConfigResource::group(group)).is_some_and(|own| {
            is_ordered(own) || has_backoff(own) && group::SHARE_RETRY_BACKOFF_MAX_MS.set_in(&**own) != Some(0)
        });
        has_queue_settings || self.delivery_delay_ms(topic).is_some()
    }

    /// Whether the records of a topic are jobs to a share group: it is a queue, or has a dead-letter topic.
    pub fn has_jobs(&self, group: &str, topic: &TopicImage) -> bool {
        self.is_queue(group, topic)
            || self.group_setting(group, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME).is_some_and(|it| !it.is_empty())
    }

    /// Checks that every broker supports `share.retry.backoff.ms` and `share.delivery.order=key`, if the group's
    /// settings use either.
    ///
    /// # Errors
    /// `raftsman.metadata.version` is below 4, so the cluster may have brokers that would ignore these settings.
    pub fn check_share_group_settings(&self, settings: &Settings) -> Result<(), InvalidConfig> {
        if (is_ordered(settings) || has_backoff(settings)) && self.feature_level(RAFTSMAN_METADATA_VERSION) < 4 {
            return Err(InvalidConfig::Conflict(format!(
                "Brokers of earlier releases ignore share.delivery.order and share.retry.backoff.ms. Upgrade all \
                 nodes, then run: kafka-features --bootstrap-server HOST:PORT upgrade --feature \
                 {RAFTSMAN_METADATA_VERSION}=4"
            )));
        }
        Ok(())
    }
}

fn is_ordered(settings: &Settings) -> bool {
    group::SHARE_DELIVERY_ORDER.set_in(settings).is_some_and(|order| order.trim() == "key")
}

fn has_backoff(settings: &Settings) -> bool {
    group::SHARE_RETRY_BACKOFF_MS.set_in(settings).is_some_and(|backoff_ms| backoff_ms > 0)
}
