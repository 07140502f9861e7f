//! DescribeUserScramCredentials (key 50, KIP-554).

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};
use raftsman_types::{ErrorCode, ScramMechanism};

use crate::api::authorize::{CLUSTER_REJECTION, rejectable};
use crate::api::{CloseReason, Context, Node};

rejectable!(
    DescribeUserScramCredentialsRequest,
    Cluster,
    DescribeUserScramCredentialsResponse { error_message: Some(CLUSTER_REJECTION.into()) }
);

/// Describes the named users, or all users with credentials if the request names none.
pub async fn handle(
    ctx: &Context<impl Node>,
    request: DescribeUserScramCredentialsRequest,
    _version: i16,
) -> Result<DescribeUserScramCredentialsResponse, CloseReason> {
    let image = ctx.state.metadata().load();
    let mut times_named: BTreeMap<Str, usize> = BTreeMap::new();
    for user in request.users.unwrap_or_default() {
        *times_named.entry(user.name).or_default() += 1;
    }
    if times_named.is_empty() {
        times_named.extend(image.scram_users.keys().map(|(user, _)| (Str::from(user.clone()), 1)));
    }
    let results = times_named.into_iter().map(|(user, times)| {
        let credential_infos = credentials(&image, &user);
        let (code, message) = match times {
            1 if credential_infos.is_empty() => {
                (ErrorCode::ResourceNotFound, "Attempt to describe a user credential that does not exist")
            }
            1 => return DescribeUserScramCredentialsResult { user, credential_infos, ..Default::default() },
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

fn credentials(image: &MetadataImage, user: &str) -> Vec<CredentialInfo> {
    let info = |mechanism: ScramMechanism| {
        let iterations = image.scram_users.get(&(Arc::from(user), mechanism))?.iterations;
        Some(CredentialInfo { mechanism: mechanism as i8, iterations: iterations.cast_signed() })
    };
    ScramMechanism::ALL.into_iter().filter_map(info).collect()
}
