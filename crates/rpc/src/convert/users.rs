//! SCRAM credentials and delegation tokens.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_metadata::{DelegationToken, MetadataRecord, ScramUsers, TokenDigest};
use raftsman_types::{ScramCredential, ScramMechanism, WallTime};

use super::{ConvertError, narrow, text};
use crate::metadata as pb;

impl fmt::Debug for pb::ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}

pub(super) fn scram_to_pb(
    user: &str,
    mechanism: ScramMechanism,
    credential: Option<&ScramCredential>,
) -> pb::SetScramCredential {
    let credential = credential.map(|credential| pb::ScramCredential {
        salt: Bytes::copy_from_slice(&credential.salt),
        iterations: credential.iterations,
        stored_key: Bytes::copy_from_slice(&credential.stored_key),
        server_key: Bytes::copy_from_slice(&credential.server_key),
        generation: credential.generation,
    });
    pb::SetScramCredential { user: user.to_owned(), mechanism: mechanism as i32, credential }
}

pub(super) fn scram_from_pb(record: &pb::SetScramCredential) -> Result<MetadataRecord, ConvertError> {
    let credential = record.credential.as_ref().map(credential_from_pb);
    Ok(MetadataRecord::SetScramCredential { user: text(&record.user), mechanism: mechanism(record)?, credential })
}

fn mechanism(record: &pb::SetScramCredential) -> Result<ScramMechanism, ConvertError> {
    let unknown = ConvertError::OutOfRange { field: "mechanism", value: record.mechanism.into() };
    ScramMechanism::from_code(narrow("mechanism", record.mechanism)?).ok_or(unknown)
}

fn credential_from_pb(credential: &pb::ScramCredential) -> Arc<ScramCredential> {
    Arc::new(ScramCredential {
        salt: credential.salt.to_vec(),
        iterations: credential.iterations,
        stored_key: credential.stored_key.to_vec(),
        server_key: credential.server_key.to_vec(),
        generation: credential.generation,
    })
}

pub fn users_to_pb(users: &ScramUsers) -> Vec<pb::SetScramCredential> {
    users.iter().map(|((user, mechanism), credential)| scram_to_pb(user, *mechanism, Some(credential))).collect()
}

/// # Errors
/// A user has an unknown mechanism or no credential.
pub fn users_from_pb(users: &[pb::SetScramCredential]) -> Result<ScramUsers, ConvertError> {
    let user = |record: &pb::SetScramCredential| {
        let credential = record.credential.as_ref().ok_or(ConvertError::Missing("credential"))?;
        Ok(((text(&record.user), mechanism(record)?), credential_from_pb(credential)))
    };
    users.iter().map(user).collect()
}

pub(super) fn token_to_pb(token: &DelegationToken) -> pb::DelegationToken {
    pb::DelegationToken {
        digest: Bytes::copy_from_slice(&token.digest),
        id: token.id.to_string(),
        owner: token.owner.to_string(),
        requester: token.requester.to_string(),
        renewers: token.renewers.iter().map(ToString::to_string).collect(),
        issued_ms: token.issued.0,
        expires_ms: token.expires.0,
        max_expires_ms: token.max_expires.0,
    }
}

pub(super) fn token_from_pb(token: &pb::DelegationToken) -> Result<DelegationToken, ConvertError> {
    Ok(DelegationToken {
        digest: digest_from_pb(&token.digest)?,
        id: text(&token.id),
        owner: text(&token.owner),
        requester: text(&token.requester),
        renewers: token.renewers.iter().map(|renewer| text(renewer)).collect(),
        issued: WallTime(token.issued_ms),
        expires: WallTime(token.expires_ms),
        max_expires: WallTime(token.max_expires_ms),
    })
}

pub(super) fn digest_from_pb(digest: &[u8]) -> Result<TokenDigest, ConvertError> {
    let malformed = |_| ConvertError::Malformed { field: "digest", reason: format!("it has {} bytes", digest.len()) };
    digest.try_into().map_err(malformed)
}
