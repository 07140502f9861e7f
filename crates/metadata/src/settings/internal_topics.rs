use raftsman_settings::{InvalidConfig, topic};
use raftsman_types::is_internal_topic;

use crate::{ConfigResource, MetadataImage, Settings};

impl MetadataImage {
    /// Rejects a change after which retention would delete the offsets, transactions or queue states that coordinators
    /// still need. A topic that has such settings already can be changed freely.
    pub(super) fn check_internal_retention(&self, name: &str, settings: &Settings) -> Result<(), InvalidConfig> {
        if !is_internal_topic(name) || !expires(settings) {
            return Ok(());
        }
        let is_accepted = match self.topic_by_name(name) {
            Some(found) => self.configs.get(&ConfigResource::topic(found.name.clone())).is_none_or(|it| expires(it)),
            None => !settings.contains_key(topic::CLEANUP_POLICY.name()),
        };
        match is_accepted {
            true => Ok(()),
            false => Err(InvalidConfig::Conflict(format!(
                "Retention would delete state that the cluster still needs from the internal topic {name}. Keep \
                 cleanup.policy=compact, or else retention.ms=-1 without retention.bytes."
            ))),
        }
    }
}

fn expires(settings: &Settings) -> bool {
    let deletes = settings.get(topic::CLEANUP_POLICY.name()).is_none_or(|policy| policy.contains("delete"));
    let has_size_limit = topic::RETENTION_BYTES.set_in(settings).is_some_and(|bytes| bytes >= 0);
    deletes && (has_size_limit || topic::RETENTION_MS.set_in(settings).is_none_or(|ms| ms >= 0))
}
