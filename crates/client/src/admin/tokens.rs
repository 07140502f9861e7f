//! Delegation tokens (KIP-48). Principals are a type and a name, like `("User", "ann")`.

use bytes::Bytes;
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_delegation_token::{CreatableRenewers, CreateDelegationTokenRequest};
use raftsman_protocol::messages::describe_delegation_token::{
    DescribeDelegationTokenOwner, DescribeDelegationTokenRequest,
};
use raftsman_protocol::messages::expire_delegation_token::ExpireDelegationTokenRequest;
use raftsman_protocol::messages::renew_delegation_token::RenewDelegationTokenRequest;

use crate::connection::check;
use crate::{Client, ClientError};

const CREATE_VERSION: i16 = 3;
const RENEW_VERSION: i16 = 2;
const EXPIRE_VERSION: i16 = 2;
const DESCRIBE_VERSION: i16 = 3;

/// A delegation token. It contains the secret, so it does not implement `Debug`. Principals have the form
/// `User:ann`, and times are milliseconds since the Unix epoch.
#[derive(Clone, PartialEq, Eq)]
pub struct TokenDescription {
    pub id: String,
    pub hmac: Vec<u8>,
    pub owner: String,
    pub requester: String,
    pub renewers: Vec<String>,
    pub issued_ms: i64,
    pub expires_ms: i64,
    pub max_expires_ms: i64,
}

impl Client {
    /// Creates a token, by default for this client's user. A lifetime of -1 selects the cluster's maximum.
    ///
    /// # Errors
    /// The cluster rejected the request, or no server responded.
    pub async fn create_token(
        &self,
        owner: Option<&(String, String)>,
        renewers: &[(String, String)],
        max_lifetime_ms: i64,
    ) -> Result<TokenDescription, ClientError> {
        // Versions without the owner fields can encode only their default, the empty string.
        let (owner_type, owner_name) = owner.map(parts).unwrap_or_default();
        let renewer = |(principal_type, principal_name)| CreatableRenewers { principal_type, principal_name };
        let request = CreateDelegationTokenRequest {
            owner_principal_type: Some(owner_type),
            owner_principal_name: Some(owner_name),
            renewers: renewers.iter().map(parts).map(renewer).collect(),
            max_lifetime_ms,
        };
        let response = self.any_connection().await?.request(&request, CREATE_VERSION).await?;
        check(response.error_code, None, || "creating a delegation token".to_owned())?;
        Ok(TokenDescription {
            id: response.token_id.to_string(),
            hmac: response.hmac.to_vec(),
            owner: joined(&response.principal_type, &response.principal_name),
            requester: joined(&response.token_requester_principal_type, &response.token_requester_principal_name),
            renewers: renewers.iter().map(|(kind, name)| joined(kind, name)).collect(),
            issued_ms: response.issue_timestamp_ms,
            expires_ms: response.expiry_timestamp_ms,
            max_expires_ms: response.max_timestamp_ms,
        })
    }

    /// Returns the new expiry time. A period of -1 selects the cluster's maximum.
    ///
    /// # Errors
    /// The cluster rejected the request, or no server responded.
    pub async fn renew_token(&self, hmac: &[u8], renew_period_ms: i64) -> Result<i64, ClientError> {
        let what = "renewing a delegation token";
        let request = RenewDelegationTokenRequest { hmac: Bytes::copy_from_slice(hmac), renew_period_ms };
        let response = self.send_to_any(&request, RENEW_VERSION, what).await?;
        check(response.error_code, None, || what.to_owned()).map(|()| response.expiry_timestamp_ms)
    }

    /// Returns the new expiry. A period of -1 removes the token.
    ///
    /// # Errors
    /// The cluster rejected the request, or no server responded.
    pub async fn expire_token(&self, hmac: &[u8], expiry_time_period_ms: i64) -> Result<i64, ClientError> {
        let request = ExpireDelegationTokenRequest { hmac: Bytes::copy_from_slice(hmac), expiry_time_period_ms };
        let response = self.any_connection().await?.request(&request, EXPIRE_VERSION).await?;
        check(response.error_code, None, || "expiring a delegation token".to_owned())
            .map(|()| response.expiry_timestamp_ms)
    }

    /// The tokens that name one of these principals; without any, all that this client may see.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn describe_tokens(&self, owners: &[(String, String)]) -> Result<Vec<TokenDescription>, ClientError> {
        let what = "describing delegation tokens";
        let owner = |(principal_type, principal_name)| DescribeDelegationTokenOwner { principal_type, principal_name };
        let owners = (!owners.is_empty()).then(|| owners.iter().map(parts).map(owner).collect());
        let response = self.send_to_any(&DescribeDelegationTokenRequest { owners }, DESCRIBE_VERSION, what).await?;
        check(response.error_code, None, || what.to_owned())?;
        let tokens = response.tokens.iter().map(|token| TokenDescription {
            id: token.token_id.to_string(),
            hmac: token.hmac.to_vec(),
            owner: joined(&token.principal_type, &token.principal_name),
            requester: joined(&token.token_requester_principal_type, &token.token_requester_principal_name),
            renewers: token.renewers.iter().map(|r| joined(&r.principal_type, &r.principal_name)).collect(),
            issued_ms: token.issue_timestamp,
            expires_ms: token.expiry_timestamp,
            max_expires_ms: token.max_timestamp,
        });
        Ok(tokens.collect())
    }
}

fn parts((kind, name): &(String, String)) -> (Str, Str) {
    (Str::copy_from(kind), Str::copy_from(name))
}

fn joined(kind: &str, name: &str) -> String {
    format!("{kind}:{name}")
}
