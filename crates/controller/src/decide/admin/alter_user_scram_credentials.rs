//! Sets and deletes users' SCRAM credentials (KIP-554).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_metadata::features::{RAFTSMAN_METADATA_VERSION, has_credential_generations};
use raftsman_metadata::{MetadataImage, MetadataRecord, Operation, Resource};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use raftsman_sasl::{SCRAM_ITERATIONS, scram_credential};
use raftsman_types::{ErrorCode, ScramMechanism};
use rand::Rng;

use super::call::Call;
use crate::decide::context::{Decision, Draft, RequestError, rejection};

/// The maximum length of a user name or salt. Both have to fit into SCRAM authentication messages.
const MAX_BYTES: usize = 1024;

type Change = Result<MetadataRecord, RequestError>;

/// Handles AlterUserScramCredentials. The response has one result per user, with that user's first error if there is
/// any. A request may change each mechanism of a user once. All of a user's changes go into one log entry, so the old
/// password never stays valid alongside the new password.
pub(super) fn alter_user_scram_credentials(
    call: &Call<'_>,
    request: &AlterUserScramCredentialsRequest,
    _rng: &mut impl Rng,
) -> Decision<AlterUserScramCredentialsResponse> {
    let image = call.context.image;
    let is_authorized = call.is_authorized(Operation::Alter, Resource::Cluster);
    let mut changes: BTreeMap<Str, Result<BTreeMap<i8, MetadataRecord>, RequestError>> = BTreeMap::new();
    let mut add = |user: &Str, mechanism: i8, change: &dyn Fn() -> Change| {
        let of_user = changes.entry(user.clone()).or_insert(Ok(BTreeMap::new()));
        let Ok(records) = of_user else { return };
        let change = match records.contains_key(&mechanism) {
            true => Err(rejection(
                ErrorCode::DuplicateResource,
                "A user credential cannot be altered twice in the same request",
            )),
            false if is_authorized => change(),
            false => Err(rejection(ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed.")),
        };
        match change {
            Ok(record) => drop(records.insert(mechanism, record)),
            Err(error) => *of_user = Err(error),
        }
    };
    request.deletions.iter().for_each(|it| add(&it.name, it.mechanism, &|| delete(image, it)));
    request.upsertions.iter().for_each(|it| add(&it.name, it.mechanism, &|| upsert(image, it)));
    let mut draft = Draft::new(image);
    let deleted = changes.iter().filter(|(user, change)| change.as_ref().is_ok_and(|it| deletes_user(image, user, it)));
    remove_tokens(&mut draft, &deleted.map(|(user, _)| user.as_str()).collect());
    let mut results = Vec::new();
    for (user, change) in changes {
        let (error_code, error_message) = match change {
            Ok(records) => {
                records.into_values().for_each(|record| draft.push(record));
                draft.may_split();
                (ErrorCode::None.code(), None)
            }
            Err(error) => (error.code.code(), Some(error.message.into())),
        };
        results.push(AlterUserScramCredentialsResult { user, error_code, error_message });
    }
    draft.finish(AlterUserScramCredentialsResponse { results, ..Default::default() })
}

/// Whether the user has no credential after these changes, which are keyed by mechanism.
fn deletes_user(image: &MetadataImage, user: &str, changes: &BTreeMap<i8, MetadataRecord>) -> bool {
    ScramMechanism::ALL.into_iter().all(|mechanism| match changes.get(&(mechanism as i8)) {
        Some(record) => matches!(record, MetadataRecord::SetScramCredential { credential: None, .. }),
        None => !image.scram_users.contains_key(&(user.into(), mechanism)),
    })
}

/// Removes the tokens that the users own or have requested for others, because the users know their HMACs. The tokens
/// go before the users, so that the request can be repeated if only some of its entries are committed.
fn remove_tokens(draft: &mut Draft, users: &BTreeSet<&str>) {
    if users.is_empty() {
        return;
    }
    let tokens = draft.image().tokens.iter().filter(|it| users.contains(&*it.owner) || users.contains(&*it.requester));
    for digest in Vec::from_iter(tokens.map(|token| token.digest)) {
        draft.push(MetadataRecord::RemoveDelegationToken { digest });
        draft.may_split();
    }
}

fn delete(image: &MetadataImage, deletion: &ScramCredentialDeletion) -> Change {
    let key = key(&deletion.name, deletion.mechanism)?;
    if !image.scram_users.contains_key(&key) {
        return Err(rejection(ErrorCode::ResourceNotFound, "Attempt to delete a user credential that does not exist"));
    }
    Ok(MetadataRecord::SetScramCredential { user: key.0, mechanism: key.1, credential: None })
}

fn upsert(image: &MetadataImage, upsertion: &ScramCredentialUpsertion) -> Change {
    let unacceptable = |message: &str| Err(rejection(ErrorCode::UnacceptableCredential, message));
    let (user, mechanism) = key(&upsertion.name, upsertion.mechanism)?;
    let iterations = u32::try_from(upsertion.iterations).unwrap_or(0);
    if iterations < *SCRAM_ITERATIONS.start() {
        return unacceptable("Too few iterations");
    } else if iterations > *SCRAM_ITERATIONS.end() {
        return unacceptable("Too many iterations");
    } else if upsertion.salted_password.is_empty() {
        return unacceptable("Salted password must not be empty");
    } else if user.len().max(upsertion.salt.len()) > MAX_BYTES {
        return unacceptable(&format!("Username and salt must have at most {MAX_BYTES} bytes each"));
    }
    let mut credential = scram_credential(mechanism, &upsertion.salted_password, &upsertion.salt, iterations);
    if has_credential_generations(image) {
        let previous = image.scram_users.get(&(user.clone(), mechanism));
        credential.generation = previous.map_or(image.version, |previous| previous.generation);
    }
    let record = MetadataRecord::SetScramCredential { user, mechanism, credential: Some(Arc::new(credential)) };
    if image.check_writable(&record).is_err() {
        let message = format!(
            "SCRAM users need {RAFTSMAN_METADATA_VERSION}=1. Upgrade all nodes, then run: kafka-features upgrade \
             --feature {RAFTSMAN_METADATA_VERSION}=1"
        );
        return Err(rejection(ErrorCode::UnsupportedVersion, message));
    }
    Ok(record)
}

fn key(user: &Str, mechanism: i8) -> Result<(Arc<str>, ScramMechanism), RequestError> {
    if user.is_empty() {
        return Err(rejection(ErrorCode::UnacceptableCredential, "Username must not be empty"));
    }
    let unknown = || rejection(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism");
    Ok((user.into(), ScramMechanism::from_code(mechanism).ok_or_else(unknown)?))
}
