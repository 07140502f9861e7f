//! `delivery.delay.ms`, and the settings that it cannot be combined with.

use raftsman_settings::{InvalidConfig, TopicConfig, topic};
use raftsman_types::is_internal_topic;

use crate::features::RAFTSMAN_METADATA_VERSION;
use crate::{ConfigResource, ConfigResourceType, MetadataImage, Settings, StaticSettings, TopicImage};

impl MetadataImage {
    /// Returns the topic's `delivery.delay.ms`: the time from a record's timestamp until consumers may read it. Returns
    /// `None` if the topic has no delay.
    pub fn delivery_delay_ms(&self, topic: &TopicImage) -> Option<i64> {
        delay_in(self.configs.get(&ConfigResource::topic(topic.name.clone()))?)
    }

    /// Validates every topic that has `delivery.delay.ms`. Call it after changing a broker default that topics inherit.
    ///
    /// # Errors
    /// Such a topic would be compacted, or retention would delete its records before their delay has passed.
    pub fn check_delivery_delays(&self, file: &StaticSettings) -> Result<(), InvalidConfig> {
        let mut topics = self.configs.iter().filter(|(of, _)| of.resource_type == ConfigResourceType::Topic);
        topics.try_for_each(|(of, settings)| self.check_delivery_delay(&of.name, settings, file))
    }

    /// Checks that a topic's `delivery.delay.ms` is compatible with its other settings, including the defaults that the
    /// topic inherits on each broker.
    pub(super) fn check_delivery_delay(
        &self,
        name: &str,
        settings: &Settings,
        file: &StaticSettings,
    ) -> Result<(), InvalidConfig> {
        if delay_in(settings).is_none() {
            return Ok(());
        }
        if is_internal_topic(name) || name == "_schemas" {
            return Err(InvalidConfig::Conflict(format!("The internal topic {name} cannot have delivery.delay.ms.")));
        }
        if self.feature_level(RAFTSMAN_METADATA_VERSION) < 4 {
            return Err(InvalidConfig::Conflict(format!(
                "Brokers of earlier releases ignore delivery.delay.ms. Upgrade all nodes, then run: kafka-features \
                 --bootstrap-server HOST:PORT upgrade --feature {RAFTSMAN_METADATA_VERSION}=4"
            )));
        }
        let overriding = self.brokers.keys().filter(|id| self.configs.contains_key(&ConfigResource::broker(**id)));
        for broker in overriding.copied().map(Some).chain([None]) {
            TopicConfig::from_values(|key| self.own_or_inherited(settings, key, broker, file))?.check_delay(name)?;
        }
        Ok(())
    }
}

fn delay_in(settings: &Settings) -> Option<i64> {
    topic::DELIVERY_DELAY_MS.set_in(settings).filter(|delay_ms| *delay_ms >= 0)
}
