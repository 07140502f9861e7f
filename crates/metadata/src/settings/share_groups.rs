use raftsman_settings::{InvalidConfig, group, topic};
use raftsman_types::BrokerId;

use crate::features::RAFTSMAN_METADATA_VERSION;
use crate::{ConfigResource, MetadataImage, Settings, StaticSettings, TopicImage};

impl MetadataImage {
    /// Whether a share group reads a topic as a queue: with a retry backoff, in key order, or with a delivery delay.
    pub fn is_queue(&self, group: &str, topic: &TopicImage) -> bool {
        self.has_queue_settings(group) || self.delivery_delay_ms(topic).is_some()
    }

    /// Whether a share group reads every topic as a queue: with a retry backoff, or in key order.
    pub fn has_queue_settings(&self, group: &str) -> bool {
        self.configs.get(&ConfigResource::group(group)).is_some_and(|own| {
            is_ordered(own) || has_backoff(own) && group::SHARE_RETRY_BACKOFF_MAX_MS.set_in(&**own) != Some(0)
        })
    }

    /// Whether a topic's `retention.ms` also removes a queue's unfinished jobs and unhandled dead letters. It does if
    /// the topic has shortened it, to less than both the broker's default and Kafka's seven days. That the topic has a
    /// value is no request to remove jobs, because links, restores and `queues create` set one too.
    pub fn expires_jobs(&self, topic: &str, broker: BrokerId, file: &StaticSettings) -> bool {
        let setting = topic::RETENTION_MS;
        let Some(own_ms) = self.topic_setting(topic, setting).filter(|ms| *ms >= 0) else { return false };
        let inherited = setting.parse(&self.own_or_inherited(&Settings::default(), setting.key(), Some(broker), file));
        [inherited, setting.default_value()].into_iter().flatten().all(|ms| ms < 0 || own_ms < ms)
    }

    /// Whether the records of a topic are jobs to a share group: it is a queue, or has a dead-letter topic.
    pub fn has_jobs(&self, group: &str, topic: &TopicImage) -> bool {
        self.has_job_settings(group) || self.delivery_delay_ms(topic).is_some()
    }

    /// Whether the records of every topic are jobs to a share group, so that retention by age waits for the group.
    pub fn has_job_settings(&self, group: &str) -> bool {
        self.has_queue_settings(group)
            || self.group_setting(group, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME).is_some_and(|it| !it.is_empty())
    }

    /// The group's dead-letter topic, if retention by age waits until its records are redriven or purged. Other share
    /// groups have their own consumers for dead letters.
    pub fn kept_dead_letter_topic(&self, group: &str) -> Option<&TopicImage> {
        let name = self.group_setting(group, group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME)?;
        let is_kept = self.has_queue_settings(group) || name.strip_prefix("dlq.") == Some(group);
        self.topic_by_name(&name).filter(|_| is_kept).map(|topic| &**topic)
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MetadataRecord;

    #[test]
    fn only_a_shortened_retention_expires_jobs() {
        for (own_hours, broker_hours, expected) in [
            (None, 1, false),
            (Some(-1), 168, false),
            (Some(167), 168, true),
            (Some(168), 168, false),
            (Some(24), 24, false),
            (Some(24), -1, true),
            (Some(720), -1, false),
            (Some(720), 1_000, false),
        ] {
            let value = own_hours.map(|hours: i64| (hours * 3_600_000).max(-1).to_string().into());
            let mut image = MetadataImage::default();
            let resource = ConfigResource::topic("t");
            image.replay_record(&MetadataRecord::SetConfig { resource, key: "retention.ms".into(), value });
            let file = StaticSettings::from([("log.retention.hours".to_owned(), format!("{broker_hours}"))]);
            assert_eq!(image.expires_jobs("t", BrokerId(1), &file), expected, "{own_hours:?} of {broker_hours}");
        }
    }
}
