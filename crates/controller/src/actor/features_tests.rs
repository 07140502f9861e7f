use raftsman_metadata::features::{self, RAFTSMAN_METADATA_VERSION};
use raftsman_protocol::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use raftsman_types::Caller;

use super::tests::Bench;
use super::*;
use crate::decide::{Forwarded, KafkaRequest};

#[test]
fn controllers_are_registered_as_soon_as_the_level_is_finalized() {
    let survey = |second| {
        let reports = [(BrokerId(1), Some(features::supported())), (BrokerId(2), Some(second))];
        Event::ControllersSurveyed(Controllers(reports.into()))
    };
    let mut bench = Bench::new();
    bench.step(Event::LeadershipGained);
    bench.commit_all();
    bench.log.features.remove(RAFTSMAN_METADATA_VERSION);
    super::fitness_tests::fail_over(&mut bench);
    bench.step(survey(features::supported()));
    bench.commit_all();
    assert_eq!((bench.log.feature_level(RAFTSMAN_METADATA_VERSION), bench.log.controllers.len()), (0, 0));

    let feature = RAFTSMAN_METADATA_VERSION.into();
    let update = FeatureUpdateKey { feature, max_version_level: 1, upgrade_type: 1, ..Default::default() };
    let request =
        KafkaRequest::UpdateFeatures(UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() });
    let (sender, caller) = (bench.reference(-1), Caller::NODE);
    bench.ask(Request::Forwarded(Box::new(Forwarded { sender, caller, version: 2, request, survey: None })));
    bench.commit_all();
    assert_eq!((bench.log.feature_level(RAFTSMAN_METADATA_VERSION), bench.log.controllers.len()), (1, 2));

    let version = bench.log.version;
    bench.step(survey(features::supported()));
    bench.commit_all();
    assert_eq!(bench.log.version, version, "an unchanged report is not written again");
}
