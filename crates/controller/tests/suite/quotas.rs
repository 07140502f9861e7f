//! Tests of AlterClientQuotas.

use raftsman_controller::decide::{ClusterSettings, KafkaRequest};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;

use crate::support::{QuotaChange, World, alter_quotas, text};

const ANN: &[(&str, Option<&str>)] = &[("user", Some("ann"))];
const ADDRESSES: &[(&str, Option<&str>)] = &[("ip", None)];
const PRODUCE: &str = "producer_byte_rate";
const TIME: &str = "request_percentage";

/// Sends AlterClientQuotas, and returns the response as text and the number of metadata records written.
fn alter(world: &mut World, changes: &[QuotaChange<'_>]) -> (String, usize) {
    let outcome = world.run(&world.forwarded(1, KafkaRequest::AlterClientQuotas(alter_quotas(changes))));
    (text::reply(&outcome.reply).join("; "), outcome.records().count())
}

#[test]
fn only_changes_are_written() {
    let world = &mut World::new(ClusterSettings::default());
    assert_eq!(alter(world, &[(ANN, &[(PRODUCE, Some(5.0)), (TIME, Some(0.5))])]), ("quotas: ok".to_owned(), 2));
    assert_eq!(alter(world, &[(ANN, &[(PRODUCE, Some(5.0)), (TIME, None), ("unknown", None)])]).1, 1);
    assert_eq!(world.image.quotas.values().collect::<Vec<_>>(), [&5.0]);
    let mut request = alter_quotas(&[(ANN, &[(PRODUCE, None)])]);
    request.validate_only = true;
    assert!(world.run(&world.forwarded(1, KafkaRequest::AlterClientQuotas(request))).entries.is_empty());
}

#[test]
fn an_invalid_change_rejects_all_of_its_entity_and_no_other() {
    let world = &mut World::new(ClusterSettings::default());
    let others = (1..).map(|value: u8| [("connection_creation_rate", Some(f64::from(value)))]);
    let cases = [
        (PRODUCE, 0.0, "must be greater than 0"),
        (PRODUCE, f64::NAN, "must be greater than 0"),
        (PRODUCE, 1.5, "cannot be a fractional value"),
        (PRODUCE, 1e19, "too large for a LONG"),
        ("controller_mutation_rate", f64::INFINITY, "too large"),
        ("connection_creation_rate", 1.0, "Invalid configuration key connection_creation_rate"),
        (TIME, 2.0, "Duplicate quota key"),
    ];
    for ((key, value, message), other) in cases.into_iter().zip(others) {
        let (response, records) = alter(world, &[(ANN, &[(TIME, Some(1.0)), (key, Some(value))]), (ADDRESSES, &other)]);
        assert!(response.contains(message) && response.ends_with("; quotas: ok") && records == 1, "{response}");
    }
    let (response, records) = alter(world, &[(ANN, &[(TIME, Some(1.0))]), (ANN, &[(PRODUCE, Some(1.0))])]);
    assert_eq!((response.matches("duplicate entity").count(), records), (2, 0));
}

#[test]
fn a_cluster_of_the_earlier_level_is_told_how_to_upgrade() {
    let world = &mut World::new(ClusterSettings::default());
    world.image.features.remove(RAFTSMAN_METADATA_VERSION);
    let (response, records) = alter(world, &[(ANN, &[(PRODUCE, Some(5.0))])]);
    assert!(response.contains("--feature raftsman.metadata.version=1") && records == 0, "{response}");
}
