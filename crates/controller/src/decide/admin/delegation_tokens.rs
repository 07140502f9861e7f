//! Issues, renews and expires delegation tokens (KIP-48, KIP-373).

use std::sync::Arc;

use raftsman_metadata::{DelegationToken, MetadataRecord, Operation, Resource};
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_delegation_token::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse,
};
use raftsman_protocol::messages::expire_delegation_token::{
    ExpireDelegationTokenRequest, ExpireDelegationTokenResponse,
};
use raftsman_protocol::messages::renew_delegation_token::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};
use raftsman_sasl::{TokenKey, token_digest};
use raftsman_types::{ErrorCode, Uuid, WallTime};
use rand::{Rng, RngExt};

use super::call::Call;
use crate::decide::context::{Decision, DecisionContext, Draft};

/// The maximum number of delegation tokens in the cluster. Limits are needed because any authenticated user can create
/// tokens.
const MAX_TOKENS: usize = 50_000;
const MAX_TOKENS_OF_REQUESTER: usize = 10_000;
const MAX_RENEWERS: usize = 100;
/// The maximum combined length of the names of a token's owner, requester and renewers.
const MAX_NAME_BYTES: usize = 4096;

const USER: &str = "User";
/// The value of the timestamp fields in an error response.
const NO_TIME: i64 = -1;

pub(super) fn create(
    call: &Call<'_>,
    request: &CreateDelegationTokenRequest,
    rng: &mut impl Rng,
) -> Decision<CreateDelegationTokenResponse> {
    let (token, hmac) = match issue(call, request, rng) {
        Ok(issued) => issued,
        Err(code) => {
            return Decision::unchanged(CreateDelegationTokenResponse {
                error_code: code.code(),
                issue_timestamp_ms: NO_TIME,
                expiry_timestamp_ms: NO_TIME,
                max_timestamp_ms: NO_TIME,
                ..Default::default()
            });
        }
    };
    let response = CreateDelegationTokenResponse {
        principal_type: USER.into(),
        principal_name: Str::from(token.owner.clone()),
        token_requester_principal_type: USER.into(),
        token_requester_principal_name: Str::from(token.requester.clone()),
        issue_timestamp_ms: token.issued.0,
        expiry_timestamp_ms: token.expires.0,
        max_timestamp_ms: token.max_expires.0,
        token_id: Str::from(token.id.clone()),
        hmac: hmac.into(),
        ..Default::default()
    };
    let mut draft = Draft::new(call.context.image);
    draft.push(MetadataRecord::SetDelegationToken(Arc::new(token)));
    draft.finish(response)
}

/// Validates the request, and returns a new token and its HMAC.
fn issue(
    call: &Call<'_>,
    request: &CreateDelegationTokenRequest,
    rng: &mut impl Rng,
) -> Result<(DelegationToken, Vec<u8>), ErrorCode> {
    let DecisionContext { image, settings, wall_time: now, .. } = *call.context;
    let requester = requester(call)?;
    let (owner_type, owner) = match request.owner_principal_name.as_deref() {
        None | Some("") => (USER, requester),
        Some(name) => (request.owner_principal_type.as_deref().unwrap_or_default(), name),
    };
    if (owner_type, owner) != (USER, requester)
        && !call.is_authorized(Operation::CreateTokens, Resource::User(&format!("{owner_type}:{owner}")))
    {
        return Err(ErrorCode::DelegationTokenAuthorizationFailed);
    }
    if owner_type != USER || request.renewers.iter().any(|renewer| renewer.principal_type != USER) {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    let key = key(call)?;
    let id = new_id(rng);
    let hmac = key.hmac(&id);
    let max_expires = after(now, at_most(request.max_lifetime_ms, settings.tokens.max_lifetime_ms));
    let token = DelegationToken {
        digest: token_digest(&hmac),
        id: id.into(),
        owner: owner.into(),
        requester: requester.into(),
        renewers: request.renewers.iter().map(|renewer| (&renewer.principal_name).into()).collect(),
        issued: now,
        expires: after(now, settings.tokens.expiry_time_ms).min(max_expires),
        max_expires,
    };
    if image.tokens.len() >= MAX_TOKENS
        || image.tokens.count_requested_by(requester) >= MAX_TOKENS_OF_REQUESTER
        || token.renewers.len() > MAX_RENEWERS
        || token.users().map(str::len).sum::<usize>() > MAX_NAME_BYTES
    {
        return Err(ErrorCode::PolicyViolation);
    }
    Ok((token, hmac))
}

/// Generates a token ID. The ID never starts with a dash, which command-line tools would parse as a flag.
fn new_id(rng: &mut impl Rng) -> String {
    loop {
        let id = Uuid::from_random(rng.random()).to_string();
        if !id.starts_with('-') {
            return id;
        }
    }
}

pub(super) fn renew(
    call: &Call<'_>,
    request: &RenewDelegationTokenRequest,
    _rng: &mut impl Rng,
) -> Decision<RenewDelegationTokenResponse> {
    let period_ms = at_most(request.renew_period_ms, call.context.settings.tokens.expiry_time_ms);
    let changed = find(call, &request.hmac).and_then(|token| {
        check_valid(call, token)?;
        check_renewer(call, token)?;
        Ok(expire_in(call, token, period_ms))
    });
    build_decision(call, changed).map(|(error_code, expiry_timestamp_ms)| RenewDelegationTokenResponse {
        error_code,
        expiry_timestamp_ms,
        ..Default::default()
    })
}

/// Handles ExpireDelegationToken. A negative expiry period removes the token immediately, even if it has already
/// expired.
pub(super) fn expire(
    call: &Call<'_>,
    request: &ExpireDelegationTokenRequest,
    _rng: &mut impl Rng,
) -> Decision<ExpireDelegationTokenResponse> {
    let changed = find(call, &request.hmac).and_then(|token| {
        check_renewer(call, token)?;
        if request.expiry_time_period_ms < 0 {
            return Ok((MetadataRecord::RemoveDelegationToken { digest: token.digest }, call.context.wall_time));
        }
        check_valid(call, token)?;
        Ok(expire_in(call, token, request.expiry_time_period_ms))
    });
    build_decision(call, changed).map(|(error_code, expiry_timestamp_ms)| ExpireDelegationTokenResponse {
        error_code,
        expiry_timestamp_ms,
        ..Default::default()
    })
}

pub(in crate::decide) fn remove_expired_tokens(context: &DecisionContext<'_>) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    for token in context.image.tokens.iter().filter(|token| token.has_expired(context.wall_time)) {
        draft.push(MetadataRecord::RemoveDelegationToken { digest: token.digest });
        draft.may_split();
    }
    draft.finish(())
}

/// Returns the calling user, or an error if the caller may not make token requests. The node that received the request
/// has already checked that the client's listener allows token requests.
fn requester<'a>(call: &Call<'a>) -> Result<&'a str, ErrorCode> {
    call.caller.token_requester().ok_or(ErrorCode::DelegationTokenRequestNotAllowed)
}

/// Returns the secret key for tokens. Fails if tokens are disabled, or if `raftsman.metadata.version` is too low.
fn key<'a>(call: &Call<'a>) -> Result<&'a TokenKey, ErrorCode> {
    let key = call.context.settings.tokens.key.as_ref().ok_or(ErrorCode::DelegationTokenAuthDisabled)?;
    let any_token = MetadataRecord::SetDelegationToken(Arc::default());
    call.context.image.check_writable(&any_token).map_err(|_| ErrorCode::UnsupportedVersion)?;
    Ok(key)
}

/// Finds the token with this HMAC. Tokens that were issued under another secret key are ignored.
fn find<'a>(call: &Call<'a>, hmac: &[u8]) -> Result<&'a DelegationToken, ErrorCode> {
    requester(call)?;
    let key = key(call)?;
    let found = call.context.image.tokens.get(&token_digest(hmac));
    let found = found.filter(|token| token_digest(&key.hmac(&token.id)) == token.digest);
    found.map(|token| &**token).ok_or(ErrorCode::DelegationTokenNotFound)
}

fn check_valid(call: &Call<'_>, token: &DelegationToken) -> Result<(), ErrorCode> {
    if token.has_expired(call.context.wall_time) { Err(ErrorCode::DelegationTokenExpired) } else { Ok(()) }
}

fn check_renewer(call: &Call<'_>, token: &DelegationToken) -> Result<(), ErrorCode> {
    let user = requester(call)?;
    let may_renew = &*token.owner == user || token.renewers.iter().any(|renewer| &**renewer == user);
    if may_renew { Ok(()) } else { Err(ErrorCode::DelegationTokenOwnerMismatch) }
}

fn expire_in(call: &Call<'_>, token: &DelegationToken, period_ms: i64) -> (MetadataRecord, WallTime) {
    let expires = after(call.context.wall_time, period_ms).min(token.max_expires);
    (MetadataRecord::SetDelegationToken(Arc::new(DelegationToken { expires, ..token.clone() })), expires)
}

/// Turns the result of renewing or expiring a token into a decision whose response is the error code and the expiry
/// time.
fn build_decision(call: &Call<'_>, changed: Result<(MetadataRecord, WallTime), ErrorCode>) -> Decision<(i16, i64)> {
    match changed {
        Ok((record, expires)) => {
            let mut draft = Draft::new(call.context.image);
            draft.push(record);
            draft.finish((ErrorCode::None.code(), expires.0))
        }
        Err(code) => Decision::unchanged((code.code(), NO_TIME)),
    }
}

/// Returns `asked_ms` capped at `limit_ms`, or `limit_ms` if `asked_ms` is zero or negative.
fn at_most(asked_ms: i64, limit_ms: i64) -> i64 {
    if asked_ms > 0 { asked_ms.min(limit_ms) } else { limit_ms }
}

fn after(time: WallTime, ms: i64) -> WallTime {
    WallTime(time.0.saturating_add(ms))
}
