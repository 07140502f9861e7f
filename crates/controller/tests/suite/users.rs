//! Tests of SCRAM users, initial users and delegation tokens. Numbers in assertions are Kafka error codes unless they
//! are durations or counts.

use std::sync::Arc;

use raftsman_controller::decide::{ClusterSettings, Controllers, KafkaRequest, KafkaResponse, Reply, Request};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_metadata::{DelegationToken, MetadataRecord, ScramUsers};
use raftsman_sasl::{TokenKey, scram_credential};
use raftsman_types::{BrokerId, Caller, Principal, ScramMechanism};

use crate::support::World;
use crate::support::users::{alter_users, create_token, expire_token, renew_token, with_tokens};

fn user(name: &str) -> Caller {
    Caller::of(Principal::User(name.into()))
}

fn ask(world: &mut World, caller: Caller, request: KafkaRequest) -> KafkaResponse {
    let Request::Forwarded(mut forwarded) = world.forwarded(0, request) else { panic!("not forwarded") };
    forwarded.caller = caller;
    let reply = world.run(&Request::Forwarded(forwarded)).reply;
    let Reply::Forwarded(Ok(response)) = reply else { panic!("{reply:?}") };
    response
}

/// Sends AlterUserScramCredentials, and returns each user's error code, ordered by user name.
fn alter(world: &mut World, deleted: &[(&str, i8)], set: &[(&str, i8, i32)]) -> Vec<i16> {
    let response = ask(world, user("admin"), alter_users(deleted, set));
    let KafkaResponse::AlterUserScramCredentials(response) = response else { panic!("{response:?}") };
    response.results.iter().map(|result| result.error_code).collect()
}

/// Sends a delegation token request, and returns the milliseconds until the token expires, or the error code.
fn change(world: &mut World, caller: Caller, request: KafkaRequest) -> Result<i64, i16> {
    let (code, expires) = match ask(world, caller, request) {
        KafkaResponse::CreateDelegationToken(r) => (r.error_code, r.expiry_timestamp_ms),
        KafkaResponse::RenewDelegationToken(r) => (r.error_code, r.expiry_timestamp_ms),
        KafkaResponse::ExpireDelegationToken(r) => (r.error_code, r.expiry_timestamp_ms),
        other => panic!("{other:?}"),
    };
    if code == 0 { Ok(expires - world.wall_time.0) } else { Err(code) }
}

/// Creates a delegation token as the user `ann`, and returns the token's HMAC.
pub fn issue(world: &mut World, request: KafkaRequest) -> Vec<u8> {
    let response = ask(world, user("ann"), request);
    let KafkaResponse::CreateDelegationToken(response) = response else { panic!("{response:?}") };
    assert_eq!(response.hmac, TokenKey::new("key").hmac(&response.token_id));
    response.hmac.to_vec()
}

fn ann(generation: u64) -> ScramUsers {
    let mut credential = scram_credential(ScramMechanism::Sha256, b"salted", b"salt", 4096);
    credential.generation = generation;
    ScramUsers::unit(("ann".into(), ScramMechanism::Sha256), Arc::new(credential))
}

fn one_controller_is_silent() -> Controllers {
    Controllers([(BrokerId(2), None)].into())
}

#[test]
fn each_user_of_a_request_is_changed_or_rejected_independently() {
    let mut world = World::new(ClusterSettings::default());
    let created_at = world.image.version;
    let long = "z".repeat(1025);
    let set =
        [("", 1, 4096), ("ann", 1, 4096), ("b", 3, 4096), ("c", 1, -1), ("d", 2, 16385), (long.as_str(), 1, 4096)];
    assert_eq!(alter(&mut world, &[("e", 1)], &set), [93, 0, 33, 93, 93, 91, 93]);
    assert_eq!(alter(&mut world, &[("ann", 1)], &[("ann", 1, 4096), ("b", 2, 4096), ("b", 2, 4096)]), [92, 92]);
    assert_eq!(alter(&mut world, &[("ann", 2)], &[]), [91]);
    assert_eq!(world.image.scram_users, ann(created_at));
    assert_eq!(alter(&mut world, &[("ann", 1)], &[]), [0]);
    assert!(world.image.scram_users.is_empty());
}

#[test]
fn the_mechanisms_of_a_user_change_in_one_entry_or_not_at_all() {
    let mut world = World::new(ClusterSettings::default());
    assert_eq!(alter(&mut world, &[], &[("ann", 1, 4096), ("ann", 2, -1)]), [93]);
    assert!(world.image.scram_users.is_empty());
    let created_at = world.image.version;
    assert_eq!(alter(&mut world, &[], &[("ann", 1, 8192), ("ann", 2, 4096)]), [0]);
    assert_eq!(alter(&mut world, &[("ann", 2)], &[("ann", 1, 4096)]), [0]);
    assert_eq!((world.log.last().unwrap().records.len(), &world.image.scram_users), (2, &ann(created_at)));
}

#[test]
fn a_recreated_user_has_a_new_generation_from_feature_level_7() {
    for level in [6, 7] {
        let mut world = World::new(ClusterSettings { initial_users: ann(0), ..Default::default() });
        world.image.features.insert(RAFTSMAN_METADATA_VERSION.into(), level);
        assert_eq!(alter(&mut world, &[], &[("ann", 1, 4096)]), [0]);
        assert_eq!(world.image.scram_users, ann(0));
        assert_eq!(alter(&mut world, &[("ann", 1)], &[]), [0]);
        let generation = if level == 7 { world.image.version } else { 0 };
        assert_eq!(alter(&mut world, &[], &[("ann", 1, 4096)]), [0]);
        assert_eq!(world.image.scram_users, ann(generation));
    }
}

#[test]
fn users_and_tokens_wait_for_their_feature_level() {
    let mut world = World::new(with_tokens());
    world.image.features.remove(RAFTSMAN_METADATA_VERSION);
    assert_eq!(alter(&mut world, &[], &[("ann", 1, 4096)]), [35]);
    assert_eq!(change(&mut world, user("ann"), create_token(None, &[], -1)), Err(35));
}

#[test]
fn initial_users_are_in_the_entry_that_forms_the_cluster_even_if_a_controller_is_late() {
    let world =
        World::formed_by(one_controller_is_silent(), ClusterSettings { initial_users: ann(0), ..Default::default() });
    assert_eq!((world.image.feature_level(RAFTSMAN_METADATA_VERSION), &world.image.scram_users), (7, &ann(0)));
    let records = &world.log.last().unwrap().records;
    assert!(matches!(records[..], [MetadataRecord::FormCluster { .. }, .., MetadataRecord::SetScramCredential { .. }]));
}

#[test]
fn a_token_needs_a_key_a_real_authentication_and_users_as_principals() {
    let mut world = World::new(with_tokens());
    let hmac = issue(&mut world, create_token(None, &[], -1));
    let requests = [create_token(None, &[], -1), renew_token(&hmac, -1), expire_token(&hmac, -1)];
    for request in &requests {
        for caller in [user("ANONYMOUS"), Caller { is_by_token: true, ..user("ann") }, Caller::NODE] {
            assert_eq!(change(&mut world, caller, request.clone()), Err(64));
        }
    }
    assert_eq!(change(&mut world, user("ann"), create_token(None, &["Group:g"], -1)), Err(67));
    assert_eq!(change(&mut world, user("ann"), create_token(Some("Group:ann"), &[], -1)), Err(67));
    world.settings.tokens.key = Some(TokenKey::new("another"));
    assert_eq!(change(&mut world, user("ann"), renew_token(&hmac, -1)), Err(62));
    world.settings.tokens.key = None;
    for request in requests {
        assert_eq!(change(&mut world, user("ann"), request), Err(61));
    }
}

#[test]
fn owner_and_renewers_move_the_expiry_within_the_lifetime() {
    let mut world = World::new(with_tokens());
    assert_eq!(change(&mut world, user("ann"), create_token(None, &[], 30)), Ok(30));
    assert_eq!(change(&mut world, user("ann"), create_token(None, &[], i64::MAX)), Ok(100));
    let hmac = issue(&mut world, create_token(Some("User:bob"), &["User:cy"], 150));
    assert_eq!(change(&mut world, user("ann"), renew_token(&hmac, -1)), Err(63));
    assert_eq!(change(&mut world, user("ann"), expire_token(&hmac, -1)), Err(63));
    assert_eq!(change(&mut world, user("bob"), renew_token(b"other", -1)), Err(62));
    assert_eq!(change(&mut world, user("bob"), renew_token(&hmac, 20)), Ok(20));
    assert_eq!(change(&mut world, user("cy"), renew_token(&hmac, 500)), Ok(100));
    assert_eq!(change(&mut world, user("cy"), expire_token(&hmac, i64::MAX)), Ok(150));
    world.wall_time.0 += 140;
    world.run(&Request::RemoveExpiredTokens);
    assert_eq!(world.image.tokens.len(), 1);
    assert_eq!(change(&mut world, user("bob"), renew_token(&hmac, -1)), Ok(10));
    world.wall_time.0 += 11;
    assert_eq!(change(&mut world, user("bob"), renew_token(&hmac, -1)), Err(66));
    assert_eq!(change(&mut world, user("bob"), expire_token(&hmac, 5)), Err(66));
    assert_eq!(change(&mut world, user("bob"), expire_token(&hmac, -1)), Ok(0));
    assert!(world.image.tokens.is_empty());
}

#[test]
fn deleting_a_users_last_credential_removes_the_tokens_that_it_owns_or_has_requested() {
    let mut world = World::new(with_tokens());
    assert_eq!(alter(&mut world, &[], &[("ann", 1, 4096), ("ann", 2, 4096)]), [0]);
    for (requester, owner) in [("ann", "User:ann"), ("ann", "User:bob"), ("bob", "User:ann"), ("bob", "User:bob")] {
        change(&mut world, user(requester), create_token(Some(owner), &["User:ann"], -1)).unwrap();
    }
    assert_eq!(alter(&mut world, &[("ann", 1)], &[]), [0]);
    assert_eq!(alter(&mut world, &[("ann", 2)], &[("ann", 1, 4096)]), [0]);
    assert_eq!(world.image.tokens.len(), 4);
    assert_eq!(alter(&mut world, &[("ann", 1)], &[]), [0]);
    let left = Vec::from_iter(world.image.tokens.iter().map(|token| (&*token.requester, &*token.owner)));
    assert_eq!(left, [("bob", "bob")]);
}

#[test]
fn one_user_cannot_take_all_tokens() {
    let mut world = World::new(with_tokens());
    assert_eq!(change(&mut world, user("ann"), create_token(None, &["User:r"; 101], -1)), Err(44));
    assert_eq!(change(&mut world, user("ann"), create_token(None, &[&format!("User:{:4096}", "")], -1)), Err(44));
    for number in 0..10_000_u32 {
        let mut token = DelegationToken { requester: "ann".into(), ..Default::default() };
        token.digest[..4].copy_from_slice(&number.to_be_bytes());
        world.image.replay_record(&MetadataRecord::SetDelegationToken(Arc::new(token)));
    }
    assert_eq!(change(&mut world, user("ann"), create_token(None, &[], -1)), Err(44));
    assert_eq!(change(&mut world, user("bob"), create_token(None, &[], -1)), Ok(100));
    assert!(world.run(&Request::RemoveExpiredTokens).entries.len() > 1);
    assert_eq!(change(&mut world, user("ann"), create_token(None, &[], -1)), Ok(100));
}
