//! Requests about SCRAM users and delegation tokens.

use raftsman_controller::decide::{ClusterSettings, KafkaRequest, TokenSettings};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use raftsman_protocol::messages::create_delegation_token::{CreatableRenewers, CreateDelegationTokenRequest};
use raftsman_protocol::messages::expire_delegation_token::ExpireDelegationTokenRequest;
use raftsman_protocol::messages::renew_delegation_token::RenewDelegationTokenRequest;
use raftsman_sasl::TokenKey;

/// Returns settings that enable delegation tokens, with an expiry time of 100 ms and a maximum lifetime of 1,000 ms.
pub fn with_tokens() -> ClusterSettings {
    let key = Some(TokenKey::new("key"));
    let tokens = TokenSettings { key, max_lifetime_ms: 1000, expiry_time_ms: 100, ..ClusterSettings::default().tokens };
    ClusterSettings { tokens, ..Default::default() }
}

/// Builds an AlterUserScramCredentials request. `deleted` holds (user, mechanism) pairs, and `set` holds (user,
/// mechanism, iterations) triples.
pub fn alter_users(deleted: &[(&str, i8)], set: &[(&str, i8, i32)]) -> KafkaRequest {
    let deletion = |&(name, mechanism): &(&str, i8)| ScramCredentialDeletion { name: Str::copy_from(name), mechanism };
    let upsertion = |&(name, mechanism, iterations): &(&str, i8, i32)| ScramCredentialUpsertion {
        name: Str::copy_from(name),
        mechanism,
        iterations,
        salt: "salt".into(),
        salted_password: "salted".into(),
    };
    KafkaRequest::AlterUserScramCredentials(AlterUserScramCredentialsRequest {
        deletions: deleted.iter().map(deletion).collect(),
        upsertions: set.iter().map(upsertion).collect(),
    })
}

/// Builds a CreateDelegationToken request. `owner` and `renewers` are principals, such as `User:ann`.
pub fn create_token(owner: Option<&str>, renewers: &[&str], max_lifetime_ms: i64) -> KafkaRequest {
    let parts = |principal: &str| principal.split_once(':').map(|(a, b)| (Str::copy_from(a), Str::copy_from(b)));
    let (owner_principal_type, owner_principal_name) = owner.and_then(parts).unzip();
    let renewers = renewers.iter().copied().filter_map(parts);
    let renewers =
        renewers.map(|(principal_type, principal_name)| CreatableRenewers { principal_type, principal_name });
    KafkaRequest::CreateDelegationToken(CreateDelegationTokenRequest {
        owner_principal_type,
        owner_principal_name,
        renewers: renewers.collect(),
        max_lifetime_ms,
    })
}

pub fn renew_token(hmac: &[u8], renew_period_ms: i64) -> KafkaRequest {
    KafkaRequest::RenewDelegationToken(RenewDelegationTokenRequest { hmac: hmac.to_vec().into(), renew_period_ms })
}

pub fn expire_token(hmac: &[u8], expiry_time_period_ms: i64) -> KafkaRequest {
    let hmac = hmac.to_vec().into();
    KafkaRequest::ExpireDelegationToken(ExpireDelegationTokenRequest { hmac, expiry_time_period_ms })
}
