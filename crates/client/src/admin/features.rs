//! Features of the cluster and their levels (KIP-584).

use std::collections::BTreeMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};

use super::cluster::request_versions;
use crate::connection::check;
use crate::{Client, ClientError};

const UPDATE_FEATURES_VERSION: i16 = 2;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FeatureDescription {
    /// The lowest level the brokers support.
    pub supported_min: i16,
    /// The highest level the brokers support.
    pub supported_max: i16,
    /// The finalized level, or 0 if the feature is disabled.
    pub finalized: i16,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FeaturesDescription {
    /// Increases with each change. `None` if the server does not report it.
    pub epoch: Option<i64>,
    pub features: BTreeMap<String, FeatureDescription>,
}

/// The permitted direction of a level change, with Kafka's numeric codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i8)]
pub enum FeatureUpgrade {
    /// Only raises the level.
    Upgrade = 1,
    /// Lowers the level if no metadata is lost.
    SafeDowngrade = 2,
    /// Lowers the level even if metadata is lost.
    UnsafeDowngrade = 3,
}

/// A new level of a feature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FeatureUpdate {
    pub name: String,
    /// 0 disables the feature.
    pub level: i16,
    pub upgrade: FeatureUpgrade,
}

impl Client {
    /// The features of the cluster.
    ///
    /// # Errors
    /// No server responded.
    pub async fn describe_features(&self) -> Result<FeaturesDescription, ClientError> {
        let ask = async || request_versions(&*self.any_connection().await?).await;
        let response = self.retried("describing features", ask).await?;
        let mut features = BTreeMap::<String, FeatureDescription>::new();
        for supported in &response.supported_features {
            let feature = features.entry(supported.name.to_string()).or_default();
            (feature.supported_min, feature.supported_max) = (supported.min_version, supported.max_version);
        }
        for finalized in &response.finalized_features {
            features.entry(finalized.name.to_string()).or_default().finalized = finalized.max_version_level;
        }
        let epoch = response.finalized_features_epoch;
        Ok(FeaturesDescription { epoch: (epoch >= 0).then_some(epoch), features })
    }

    /// Updates feature levels atomically. With `validate_only`, the updates are only validated.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn update_features(&self, updates: &[FeatureUpdate], validate_only: bool) -> Result<(), ClientError> {
        let feature_updates = updates.iter().map(|update| FeatureUpdateKey {
            feature: Str::copy_from(&update.name),
            max_version_level: update.level,
            allow_downgrade: update.upgrade != FeatureUpgrade::Upgrade,
            upgrade_type: update.upgrade as i8,
        });
        let connection = self.any_connection().await?;
        let version = connection.version_of::<UpdateFeaturesRequest>(UPDATE_FEATURES_VERSION)?;
        let mut request = UpdateFeaturesRequest {
            timeout_ms: self.timeout_ms(),
            feature_updates: feature_updates.collect(),
            validate_only,
        };
        // Version 0 permits a downgrade with `allow_downgrade`, and later versions with `upgrade_type`.
        for update in &mut request.feature_updates {
            match version {
                0 => update.upgrade_type = FeatureUpgrade::Upgrade as i8,
                _ => update.allow_downgrade = false,
            }
        }
        let response = connection.request(&request, version).await?;
        check(response.error_code, response.error_message.as_deref(), || "changing features".to_owned())?;
        for result in &response.results {
            let what = || format!("changing feature {}", result.feature);
            check(result.error_code, result.error_message.as_deref(), what)?;
        }
        Ok(())
    }
}
