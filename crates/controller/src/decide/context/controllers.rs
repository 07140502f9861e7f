//! The features that the controllers of the quorum support (KIP-919).

use std::collections::BTreeMap;

use raftsman_metadata::features::{self, FeatureRange};
use raftsman_metadata::{MetadataImage, MetadataRecord};
use raftsman_types::BrokerId;

/// The feature levels that each Raft voter and each reachable learner supports, according to the latest poll. The value
/// is `None` for a voter that did not respond, and empty for a controller whose release does not report features.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Controllers(pub BTreeMap<BrokerId, Option<Vec<FeatureRange>>>);

impl Controllers {
    /// Checks that every controller allows `feature` to be finalized at `level`, and returns an error message if one
    /// does not. A controller that did not respond is judged by the features in its stored registration.
    pub(in crate::decide) fn objection(&self, image: &MetadataImage, feature: &str, level: i16) -> Option<String> {
        // A controller whose supported features are unknown is a risk only if the new level adds record types that it
        // might not be able to read. Only a higher `raftsman.metadata.version` does that. Kafka's own features do not.
        let is_safe_for_all = level <= image.feature_level(feature) || feature != features::RAFTSMAN_METADATA_VERSION;
        self.0.iter().find_map(|(id, reported)| match reported.as_ref().or(image.controllers.get(id)) {
            Some(supported) if !supported.is_empty() => {
                unsupported(&format!("Controller {id}"), supported, feature, level)
            }
            _ if is_safe_for_all => None,
            Some(_) => Some(format!("Controller {id} runs an earlier release: upgrade it first.")),
            None => Some(format!("Controller {id} has not registered and does not respond: start it first.")),
        })
    }

    /// Returns a `RegisterController` record for each controller whose reported features differ from those in the
    /// image. Returns no records below `raftsman.metadata.version` 1, which introduced the record.
    pub fn registrations(&self, image: &MetadataImage) -> Vec<MetadataRecord> {
        let records = self.0.iter().filter_map(|(id, reported)| {
            let features = reported.as_ref().filter(|reported| image.controllers.get(id) != Some(reported))?;
            Some(MetadataRecord::RegisterController { controller: *id, features: features.clone() })
        });
        records.filter(|record| image.check_writable(record).is_ok()).collect()
    }
}

/// Returns Kafka's error message if the node does not support the feature level, or `None` if it does.
pub(in crate::decide) fn unsupported(
    node: &str,
    supported: &[FeatureRange],
    feature: &str,
    level: i16,
) -> Option<String> {
    let levels = features::levels(supported, feature);
    (!levels.contains(&level)).then(|| match levels.into_inner() {
        (_, 0) => format!("{node} does not support this feature."),
        (low, high) if low == high => format!("{node} only supports versions {low}"),
        (low, high) => format!("{node} only supports versions {low}-{high}"),
    })
}
