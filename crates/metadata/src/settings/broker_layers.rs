use raftsman_settings::{ConfigKey, TopicConfig, node};
use raftsman_types::BrokerId;

use super::layers::{ConfigSource, ResolvedConfig, StaticSettings};
use crate::{ConfigResource, MetadataImage};

impl MetadataImage {
    /// Returns a broker setting's value from every configuration layer that sets it, in order of precedence. The first
    /// value is in effect, and the last is the default, if there is one.
    pub fn broker_setting_layers(&self, name: &str, broker: BrokerId, file: &StaticSettings) -> Vec<ResolvedConfig> {
        if name == node::MIN_INSYNC_REPLICAS.name() {
            return self.min_isr_layers(None);
        }
        let names = with_fallbacks(name);
        let mut layers = Vec::new();
        let mut push = |name: &str, value: &str, source| {
            let kind = ConfigKey::of_node_or_listener(name).map(|key| key.kind);
            let value = kind.map_or_else(|| value.to_owned(), |kind| kind.canonical(value));
            layers.push(ResolvedConfig { name: name.into(), value: value.into(), source, synonym: None });
        };
        for (resource, source) in [
            (ConfigResource::broker(broker), ConfigSource::DynamicBrokerConfig),
            (ConfigResource::cluster(), ConfigSource::DynamicDefaultBrokerConfig),
        ] {
            let set = names.iter().filter_map(|name| Some((name, self.config(&resource, name)?)));
            set.for_each(|(name, value)| push(name, value, source));
        }
        let given = names.iter().filter_map(|name| Some((name, file.get(*name)?)));
        given.for_each(|(name, value)| push(name, value, ConfigSource::StaticBrokerConfig));
        if name == node::DEFAULT_REPLICATION_FACTOR.name() {
            push(name, &self.default_replication_factor().to_string(), ConfigSource::DefaultConfig);
            return layers;
        }
        let defaults = names.iter().filter_map(|name| Some((name, ConfigKey::of_node(name)?.default?)));
        defaults.for_each(|(name, value)| push(name, value, ConfigSource::DefaultConfig));
        // Callers treat the first layer as the value of `name`. Drop the layers before the first one for `name` itself,
        // because they hold the values of fallback settings, possibly in another unit.
        let own = layers.iter().position(|layer| *layer.name == *name).unwrap_or(layers.len());
        layers.split_off(own)
    }
}

/// Returns `name`, followed by the names of its fallback settings in order of precedence. For example,
/// `log.retention.ms` falls back to `log.retention.hours`.
fn with_fallbacks(name: &str) -> Vec<&str> {
    if let Some(base) = ConfigKey::overridden(name) {
        return vec![name, base.name];
    }
    let of_topics = TopicConfig::defaulted_by(name).into_iter().flat_map(|key| key.synonyms);
    let weaker = of_topics.map(|synonym| synonym.name).skip_while(|synonym| *synonym != name).skip(1);
    std::iter::once(name).chain(weaker).collect()
}
