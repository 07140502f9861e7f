//! Finalizes levels of features (KIP-584, KIP-778): all that a request names, or none.

use std::collections::BTreeSet;

use raftsman_metadata::{ConfigResource, MetadataRecord, Operation, Resource, features};
use raftsman_protocol::messages::update_features::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};
use raftsman_types::{BrokerId, ErrorCode};
use rand::Rng;

use super::call::Call;
use super::configs::clear_elr;
use crate::decide::context::{Decision, Draft, RequestError, refusal};

/// From this version on the request has an upgrade type. Earlier versions have a flag.
const UPGRADE_TYPES_FROM: i16 = 1;
/// The last version whose response has a result for each feature.
const RESULTS_UNTIL: i16 = 1;

pub(super) fn update_features(
    call: &Call<'_>,
    request: &UpdateFeaturesRequest,
    _rng: &mut impl Rng,
) -> Decision<UpdateFeaturesResponse> {
    if !call.is_authorized(Operation::Alter, Resource::Cluster) {
        let error = refusal(ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed.");
        return Decision::unchanged(response(call, request, Some(error)));
    }
    let mut draft = Draft::new(call.situation.image);
    let mut named = BTreeSet::new();
    for update in &request.feature_updates {
        let checked = if named.insert(&update.feature) {
            check(call, update)
        } else {
            Err(refusal(ErrorCode::InvalidRequest, format!("The feature {} is named twice.", update.feature)))
        };
        if let Err(RequestError { code, message }) = checked {
            let message =
                format!("The update failed for all features since the following feature had an error: {message}");
            return Decision::unchanged(response(call, request, Some(RequestError { code, message })));
        }
        if finalized(call, update) != update.max_version_level {
            if &*update.feature == features::ELIGIBLE_LEADER_REPLICAS_VERSION {
                // Replicas that were eligible under the earlier rule may not be under this one.
                clear_elr(&mut draft, &ConfigResource::cluster());
            }
            let (name, level) = ((&update.feature).into(), update.max_version_level);
            draft.push(MetadataRecord::SetFeatureLevel { name, level });
        }
    }
    draft.with_response(response(call, request, None), request.validate_only)
}

fn finalized(call: &Call<'_>, update: &FeatureUpdateKey) -> i16 {
    call.situation.image.features.get(&*update.feature).copied().unwrap_or(0)
}

/// Checks whether the update is allowed. This controller and every registered broker have to
/// support the new level.
fn check(call: &Call<'_>, update: &FeatureUpdateKey) -> Result<(), RequestError> {
    let (name, level, present) = (&*update.feature, update.max_version_level, finalized(call, update));
    let invalid = |why: String| {
        let message = format!("Invalid update version {level} for feature {name}. {why}");
        Err(refusal(ErrorCode::InvalidUpdateVersion, message))
    };
    let is_upgrade = match call.version {
        version if version < UPGRADE_TYPES_FROM => !update.allow_downgrade,
        _ => match update.upgrade_type {
            1 => true,
            2 | 3 => false,
            _ => return invalid("The controller does not support the given upgrade type.".to_owned()),
        },
    };
    if level < 0 {
        return invalid("A feature version cannot be less than 0.".to_owned());
    }
    if let Some(why) = not_supported(call, name, level) {
        return invalid(why);
    }
    if level < present && is_upgrade {
        let why = "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.";
        return invalid(why.to_owned());
    }
    if level > present && !is_upgrade {
        return invalid("Can't downgrade to a newer version.".to_owned());
    }
    Ok(())
}

fn not_supported(call: &Call<'_>, name: &str, level: i16) -> Option<String> {
    let image = call.situation.image;
    let controller = image.controller.map_or(BrokerId::NONE, |(id, _)| id);
    let own =
        features::SUPPORTED.iter().find(|(known, _, _)| *known == name).map_or((0, 0), |(_, low, high)| (*low, *high));
    let of_brokers = image.brokers.values().map(|broker| {
        let range = broker.features.iter().find(|(known, _, _)| &**known == name);
        (format!("Broker {}", broker.id), range.map_or((0, 0), |(_, low, high)| (*low, *high)))
    });
    let mut all = std::iter::once((format!("Local controller {controller}"), own)).chain(of_brokers);
    let (who, (low, high)) = all.find(|(_, (low, high))| !(*low..=*high).contains(&level))?;
    Some(match (low, high) {
        (_, 0) => format!("{who} does not support this feature."),
        (low, high) if low == high => format!("{who} only supports versions {low}"),
        (low, high) => format!("{who} only supports versions {low}-{high}"),
    })
}

fn response(call: &Call<'_>, request: &UpdateFeaturesRequest, error: Option<RequestError>) -> UpdateFeaturesResponse {
    let code = error.as_ref().map_or(ErrorCode::None, |error| error.code).code();
    let message = error.map(|error| error.message.into());
    let named = request.feature_updates.iter().filter(|_| call.version <= RESULTS_UNTIL);
    let results = named.map(|update| UpdatableFeatureResult {
        feature: update.feature.clone(),
        error_code: code,
        error_message: message.clone(),
    });
    let results = results.collect();
    UpdateFeaturesResponse { error_code: code, error_message: message, results, ..Default::default() }
}
