//! Tests that a new record type is written only once its feature level is finalized, and that a level is finalized only
//! if all nodes support it.

use raftsman_controller::decide::{
    ClusterSettings, Controllers, KafkaRequest, KafkaResponse, Outcome, RegisterBroker, Reply, Request,
};
use raftsman_metadata::MetadataRecord;
use raftsman_metadata::features::{self, FeatureRange, RAFTSMAN_METADATA_VERSION as RECORDS, SHARE_VERSION};
use raftsman_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use raftsman_types::{BrokerId, ErrorCode};

use crate::support::{World, registration};

type Report = Option<Vec<FeatureRange>>;

const SILENT: Report = None;
const EARLIER_RELEASE: Report = Some(Vec::new());
const UPGRADE: i8 = 1;
const UNSAFE_DOWNGRADE: i8 = 3;

fn without(feature: &str) -> Vec<FeatureRange> {
    features::supported().into_iter().filter(|(name, _, _)| &**name != feature).collect()
}

/// Builds what two controllers report about the features they support. Controller 1 supports those of the current
/// release, and controller 2 reports `second`.
fn controllers(second: Report) -> Controllers {
    Controllers([(BrokerId(1), Some(features::supported())), (BrokerId(2), second)].into())
}

fn formed_with(second: Report) -> World {
    World::formed_by(controllers(second), ClusterSettings::default())
}

/// A cluster at level 0, whose second controller is not upgraded yet.
fn of_earlier_release() -> World {
    let mut world = World::new(ClusterSettings::default());
    world.image.features.remove(RECORDS);
    world.controllers = controllers(EARLIER_RELEASE);
    world
}

/// Sends UpdateFeatures, and returns the error message, which is empty on success.
fn update(world: &mut World, feature: &'static str, level: i16, upgrade_type: i8) -> String {
    let update =
        FeatureUpdateKey { feature: feature.into(), max_version_level: level, upgrade_type, ..Default::default() };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    let outcome = world.run(&world.forwarded(2, KafkaRequest::UpdateFeatures(request)));
    let Reply::Forwarded(Ok(KafkaResponse::UpdateFeatures(response))) = outcome.reply else { panic!("{outcome:?}") };
    assert_eq!(response.error_code == 0, world.image.feature_level(feature) == level, "{response:?}");
    response.error_message.as_deref().unwrap_or_default().to_owned()
}

#[test]
fn a_new_cluster_has_the_highest_level_although_a_controller_is_late() {
    for (second, registered) in [(Some(features::supported()), 2), (SILENT, 1)] {
        let image = formed_with(second).image;
        assert_eq!((image.feature_level(RECORDS), image.controllers.len()), (7, registered));
        assert_eq!(image.feature_level(features::TRANSACTION_VERSION), 2);
    }
}

#[test]
fn a_rolling_upgrade_writes_nothing_new_until_all_nodes_support_the_level() {
    let mut world = of_earlier_release();
    world.run(&Request::RegisterBroker(RegisterBroker { features: without(RECORDS), ..registration(5, 0) }));
    assert!(update(&mut world, RECORDS, 1, UPGRADE).contains("Controller 2 runs an earlier release"));
    world.controllers = controllers(SILENT);
    assert!(update(&mut world, RECORDS, 1, UPGRADE).contains("Controller 2 has not registered"));
    world.controllers = controllers(Some(features::supported()));
    assert!(update(&mut world, RECORDS, 1, UPGRADE).contains("Broker 5 does not support"));
    world.run(&Request::RegisterBroker(registration(5, 1)));
    assert!(world.run(&Request::RegisterControllers).entries.is_empty());

    assert_eq!(update(&mut world, RECORDS, 1, UPGRADE), "");
    world.run(&Request::RegisterControllers);
    assert_eq!(world.image.controllers.len(), 2);
    assert!(update(&mut world, RECORDS, 0, UNSAFE_DOWNGRADE).contains("cannot be lowered"));
}

#[test]
fn a_controller_that_does_not_respond_counts_with_its_registration() {
    let mut world = formed_with(Some(without(SHARE_VERSION)));
    world.controllers = controllers(SILENT);
    assert!(update(&mut world, SHARE_VERSION, 2, UPGRADE).contains("Controller 2 does not support"));
    world.controllers = controllers(Some(features::supported()));
    world.run(&Request::RegisterControllers);
    world.controllers = controllers(SILENT);
    assert_eq!(update(&mut world, SHARE_VERSION, 2, UPGRADE), "");
}

#[test]
fn nodes_of_an_earlier_release_only_hold_back_new_records() {
    let mut world = of_earlier_release();
    assert_eq!(update(&mut world, SHARE_VERSION, 2, UPGRADE), "");
    let request = RegisterBroker { features: vec![(features::METADATA_VERSION.into(), 30, 30)], ..registration(5, 0) };
    let outcome = world.run(&Request::RegisterBroker(request));
    assert!(matches!(outcome.reply, Reply::RegisterBroker(Ok(_))), "{outcome:?}");
}

#[test]
fn the_trial_replay_rejects_a_record_whose_level_is_not_finalized() {
    let record = MetadataRecord::RegisterController { controller: BrokerId(1), features: features::supported() };
    let outcome = Outcome { entries: vec![vec![record]], reply: Reply::Done(Ok(())) };
    let rejected = outcome.check(&of_earlier_release().image).unwrap_err();
    assert!(rejected.to_string().contains("needs raftsman.metadata.version=1"), "{rejected}");
    assert_eq!(outcome.check(&formed_with(Some(features::supported())).image).err(), None);
}

#[test]
fn a_broker_that_does_not_know_a_finalized_feature_is_rejected() {
    let mut world = formed_with(Some(features::supported()));
    let outcome =
        world.run(&Request::RegisterBroker(RegisterBroker { features: without(RECORDS), ..registration(5, 0) }));
    let Reply::RegisterBroker(Err(error)) = outcome.reply else { panic!("{outcome:?}") };
    assert_eq!(error.code, ErrorCode::UnsupportedVersion);
    assert!(error.message.contains("broker 5 does not support raftsman.metadata.version=7"), "{error}");
}
