//! Handles UpdateFeatures, which finalizes feature levels (KIP-584, KIP-778). If one update in a request is invalid,
//! none is applied.

use std::collections::BTreeSet;

use raftsman_metadata::{BrokerRegistration, MetadataRecord, Operation, Resource, features};
use raftsman_protocol::messages::update_features::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};
use raftsman_types::{BrokerId, ErrorCode};
use rand::Rng;

use super::call::Call;
use crate::decide::context::{Decision, DecisionContext, Draft, RequestError, rejection, unsupported};
use crate::decide::partitions::{limits, min_isr};

/// The first API version with the `upgrade_type` field, which replaces `allow_downgrade`.
const UPGRADE_TYPES_FROM: i16 = 1;
/// The last version whose response has a result for each feature.
const RESULTS_UNTIL: i16 = 1;

pub(super) fn update_features(
    call: &Call<'_>,
    request: &UpdateFeaturesRequest,
    _rng: &mut impl Rng,
) -> Decision<UpdateFeaturesResponse> {
    if !call.is_authorized(Operation::Alter, Resource::Cluster) {
        let error = rejection(ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed.");
        return Decision::unchanged(response(call, request, Some(error)));
    }
    let mut draft = Draft::new(call.context.image);
    let mut named = BTreeSet::new();
    for update in &request.feature_updates {
        let checked = if named.insert(&update.feature) {
            check(call, update)
        } else {
            Err(rejection(ErrorCode::InvalidRequest, format!("The feature {} is named twice.", update.feature)))
        };
        if let Err(RequestError { code, message }) = checked {
            let message =
                format!("The update failed for all features since the following feature had an error: {message}");
            return Decision::unchanged(response(call, request, Some(RequestError { code, message })));
        }
        if call.context.image.feature_level(&update.feature) != update.max_version_level {
            if &*update.feature == features::ELIGIBLE_LEADER_REPLICAS_VERSION {
                // Clear the ELRs, because a replica that was eligible at the old feature level may not be eligible at
                // the new one.
                min_isr::clear_elr(&mut draft, None);
            }
            let name = (&update.feature).into();
            let level = update.max_version_level;
            min_isr::push_clearing_elr(&mut draft, MetadataRecord::SetFeatureLevel { name, level });
        }
    }
    if features::has_static_min_isr(draft.image()) && !features::has_static_min_isr(call.context.image) {
        limits::record(call.context, &mut draft);
        min_isr::delete_initial_value(&mut draft);
    }
    draft.with_response(response(call, request, None), request.validate_only)
}

/// Checks whether the update is allowed. Every controller of the quorum and every registered broker
/// has to support the new level.
fn check(call: &Call<'_>, update: &FeatureUpdateKey) -> Result<(), RequestError> {
    let name = &*update.feature;
    let level = update.max_version_level;
    let present = call.context.image.feature_level(&update.feature);
    let invalid = |why: String| {
        let message = format!("Invalid update version {level} for feature {name}. {why}");
        Err(rejection(ErrorCode::InvalidUpdateVersion, message))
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
    if let Some(why) = not_supported(call.context, name, level) {
        return invalid(why);
    }
    if level < present && is_upgrade {
        let why = "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.";
        return invalid(why.to_owned());
    }
    if level < present && name == features::RAFTSMAN_METADATA_VERSION {
        return invalid("It cannot be lowered: the metadata log may contain records of the present level.".to_owned());
    }
    if level > present && !is_upgrade {
        return invalid("Can't downgrade to a newer version.".to_owned());
    }
    Ok(())
}

fn not_supported(context: &DecisionContext<'_>, name: &str, level: i16) -> Option<String> {
    let image = context.image;
    let controller = image.controller.map_or(BrokerId::NONE, |(id, _)| id);
    let by_broker =
        |broker: &BrokerRegistration| unsupported(&format!("Broker {}", broker.id), &broker.features, name, level);
    unsupported(&format!("Local controller {controller}"), &features::supported(), name, level)
        .or_else(|| context.controllers.objection(image, name, level))
        .or_else(|| image.brokers.values().find_map(|broker| by_broker(broker)))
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
