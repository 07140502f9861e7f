//! Which quota applies to a client, and with whom it shares it.

use core::net::IpAddr;
use std::sync::Arc;

use raftsman_metadata::{MetadataImage, QuotaEntity, QuotaKind, QuotaName};
use raftsman_types::{Caller, Principal};

/// Longer names are cut, which bounds the memory of meters. Names that begin alike then share one.
const MAX_NAME_BYTES: usize = 256;

/// The clients that share a meter: all with the same values in the fields that are set.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    pub user: Option<Arc<str>>,
    pub client_id: Option<Arc<str>>,
    pub address: Option<Arc<str>>,
}

/// The quota that applies to a client.
#[derive(Debug, PartialEq)]
pub(crate) struct Match {
    pub limit: f64,
    pub subject: Subject,
    /// Whether the entity has a default in it, so that any number of subjects can match it.
    pub is_default: bool,
}

/// The first of Kafka's eight entities that has such a quota. Nodes have none.
pub(crate) fn of_caller(image: &MetadataImage, kind: QuotaKind, caller: &Caller) -> Option<Match> {
    let Principal::User(user) = &caller.principal else { return None };
    // A client without an id falls under the default, like any other name.
    let client_id = caller.client_id.clone().unwrap_or_default();
    let choices = |name: &Arc<str>| [Some(QuotaName::Named(name.clone())), Some(QuotaName::Default), None];
    for of_user in choices(user) {
        for of_client in choices(&client_id) {
            let entity = QuotaEntity::Client { user: of_user.clone(), client_id: of_client.clone() };
            if let Some(&limit) = image.quotas.get(&(entity, kind)) {
                let subject = Subject {
                    user: of_user.is_some().then(|| meter_name(user)),
                    client_id: of_client.is_some().then(|| meter_name(&client_id)),
                    address: None,
                };
                let is_default = [of_user, of_client].contains(&Some(QuotaName::Default));
                return Some(Match { limit, subject, is_default });
            }
        }
    }
    None
}

pub(crate) fn of_address(image: &MetadataImage, address: IpAddr) -> Option<Match> {
    let address = address.to_canonical();
    [Some(address), None].into_iter().find_map(|named| {
        let limit = *image.quotas.get(&(QuotaEntity::Address(named), QuotaKind::Connections))?;
        let subject = Subject { address: Some(address.to_string().into()), ..Subject::default() };
        Some(Match { limit, subject, is_default: named.is_none() })
    })
}

/// The name of a meter. It is never empty, because in metrics that means "not part of the quota".
fn meter_name(name: &Arc<str>) -> Arc<str> {
    match name.len() {
        0 => "<none>".into(),
        1..=MAX_NAME_BYTES => name.clone(),
        _ => (0..=MAX_NAME_BYTES).rev().find_map(|end| name.get(..end)).unwrap_or_default().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn caller(client_id: Option<&str>) -> Caller {
        Caller { client_id: client_id.map(Arc::from), ..Caller::of(Principal::User("ann".into())) }
    }

    fn image_with(entities: &[&[(&str, Option<&str>)]], kind: QuotaKind) -> MetadataImage {
        let entities = entities.iter().map(|parts| (QuotaEntity::from_parts(parts.iter().copied()).unwrap(), kind));
        MetadataImage { quotas: entities.zip((1..).map(|place: u8| f64::from(place))).collect(), ..Default::default() }
    }

    #[test]
    fn the_first_entity_with_a_value_wins_and_its_fields_say_who_shares() {
        let (ann, any_user) = (("user", Some("ann")), ("user", None));
        let (app, any_client) = (("client-id", Some("app")), ("client-id", None));
        let order: [&[_]; 8] = [
            &[ann, app],
            &[ann, any_client],
            &[ann],
            &[any_user, app],
            &[any_user, any_client],
            &[any_user],
            &[app],
            &[any_client],
        ];
        for (place, winner) in order.iter().enumerate() {
            let image = image_with(&order[place..], QuotaKind::Produce);
            let has = |entity_type| winner.iter().any(|(named, _)| *named == entity_type);
            let (user, client_id) = (has("user").then(|| "ann".into()), has("client-id").then(|| "app".into()));
            let is_default = winner.iter().any(|(_, name)| name.is_none());
            let expected = Match { limit: 1.0, subject: Subject { user, client_id, address: None }, is_default };
            assert_eq!(of_caller(&image, QuotaKind::Produce, &caller(Some("app"))), Some(expected));
            assert_eq!(of_caller(&image, QuotaKind::Fetch, &caller(Some("app"))), None);
            assert_eq!(of_caller(&image, QuotaKind::Produce, &Caller::NODE), None);
        }
    }

    #[test]
    fn a_missing_or_a_long_client_id_falls_under_the_default() {
        let image = image_with(&[&[("client-id", None)]], QuotaKind::Fetch);
        let length = |id| of_caller(&image, QuotaKind::Fetch, &caller(id)).unwrap().subject.client_id.unwrap().len();
        let long = "€".repeat(1000);
        assert_eq!((length(None), length(Some(&long))), ("<none>".len(), 255));
    }

    #[test]
    fn an_address_has_its_own_quota_or_the_default() {
        let image = image_with(&[&[("ip", Some("192.0.2.1"))], &[("ip", None)]], QuotaKind::Connections);
        let limit = |address: &str| of_address(&image, address.parse().unwrap()).unwrap().limit;
        assert_eq!([limit("192.0.2.1"), limit("::ffff:192.0.2.1"), limit("192.0.2.2")], [1.0, 1.0, 2.0]);
    }
}
