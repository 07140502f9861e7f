//! DescribeUserScramCredentials (key 50, KIP-554). The metadata has no SCRAM credentials yet, so no user has any.

use std::collections::BTreeMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_user_scram_credentials::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, DescribeUserScramCredentialsResult,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{CLUSTER_REFUSAL, refusable};
use crate::api::{Close, Context};

refusable!(
    DescribeUserScramCredentialsRequest,
    Cluster,
    DescribeUserScramCredentialsResponse { error_message: Some(CLUSTER_REFUSAL.into()) }
);

/// Answers for each user that is named; without names, for all that have credentials.
pub async fn handle(
    _ctx: &Context,
    request: DescribeUserScramCredentialsRequest,
    _version: i16,
) -> Result<DescribeUserScramCredentialsResponse, Close> {
    let mut times_named: BTreeMap<Str, usize> = BTreeMap::new();
    for user in request.users.unwrap_or_default() {
        *times_named.entry(user.name).or_default() += 1;
    }
    let results = times_named.into_iter().map(|(user, times)| {
        let (code, message) = match times {
            1 => (ErrorCode::ResourceNotFound, "Attempt to describe a user credential that does not exist"),
            _ => (
                ErrorCode::DuplicateResource,
                "Cannot describe SCRAM credentials for the same user twice in a single request",
            ),
        };
        DescribeUserScramCredentialsResult {
            error_code: code.code(),
            error_message: Some(Str::from(format!("{message}: {user}"))),
            user,
            credential_infos: Vec::new(),
        }
    });
    Ok(DescribeUserScramCredentialsResponse { results: results.collect(), ..Default::default() })
}
