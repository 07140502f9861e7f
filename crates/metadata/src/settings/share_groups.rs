use raftsman_settings::{InvalidConfig, group};

use crate::features::RAFTSMAN_METADATA_VERSION;
use crate::{MetadataImage, Settings};

impl MetadataImage {
    /// Checks that every broker supports `share.retry.backoff.ms` and `share.delivery.order=key`, if the group's
    /// settings use either.
    ///
    /// # Errors
    /// `raftsman.metadata.version` is below 4, so the cluster may have brokers that would ignore these settings.
    pub fn check_share_group_settings(&self, settings: &Settings) -> Result<(), InvalidConfig> {
        let is_ordered = group::SHARE_DELIVERY_ORDER.set_in(settings).is_some_and(|order| order.trim() == "key");
        let has_backoff = group::SHARE_RETRY_BACKOFF_MS.set_in(settings).is_some_and(|backoff_ms| backoff_ms > 0);
        if (is_ordered || has_backoff) && self.feature_level(RAFTSMAN_METADATA_VERSION) < 4 {
            return Err(InvalidConfig::Conflict(format!(
                "Brokers of earlier releases ignore share.delivery.order and share.retry.backoff.ms. Upgrade all \
                 nodes, then run: kafka-features --bootstrap-server HOST:PORT upgrade --feature \
                 {RAFTSMAN_METADATA_VERSION}=4"
            )));
        }
        Ok(())
    }
}
