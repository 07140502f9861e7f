//! The four delegation token APIs (keys 38 to 41, KIP-48). Requests that create, renew or expire a token are forwarded
//! to the active controller, which checks their permissions.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::DelegationToken;
use raftsman_protocol::messages::create_delegation_token::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse,
};
use raftsman_protocol::messages::describe_delegation_token::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, DescribedDelegationToken,
    DescribedDelegationTokenRenewer,
};
use raftsman_protocol::messages::expire_delegation_token::{
    ExpireDelegationTokenRequest, ExpireDelegationTokenResponse,
};
use raftsman_protocol::messages::renew_delegation_token::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};
use raftsman_protocol::{ApiKey, Str};
use raftsman_sasl::{TokenKey, token_digest};
use raftsman_types::ErrorCode;

use crate::api::admin::forward::{Forwarded, Outcome, forward};
use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context, Node};

const USER: &str = "User";

pub async fn create(
    ctx: &Context<impl Node>,
    request: CreateDelegationTokenRequest,
    version: i16,
) -> Result<CreateDelegationTokenResponse, CloseReason> {
    change(ctx, request, version).await
}

pub async fn renew(
    ctx: &Context<impl Node>,
    request: RenewDelegationTokenRequest,
    version: i16,
) -> Result<RenewDelegationTokenResponse, CloseReason> {
    change(ctx, request, version).await
}

pub async fn expire(
    ctx: &Context<impl Node>,
    request: ExpireDelegationTokenRequest,
    version: i16,
) -> Result<ExpireDelegationTokenResponse, CloseReason> {
    change(ctx, request, version).await
}

async fn change<R: Forwarded>(ctx: &Context<impl Node>, request: R, version: i16) -> Result<R::Response, CloseReason> {
    // A delegation token would outlive its owner's membership in the groups.
    let loses_groups = R::KEY == ApiKey::CreateDelegationToken
        && !ctx.state.metadata().load().acls.effective_caller(&ctx.caller).groups.is_none();
    if requester(ctx).is_some() && !loses_groups {
        return forward(ctx, request, version).await;
    }
    Ok(request.rejected(version, &Outcome::of(ErrorCode::DelegationTokenRequestNotAllowed, "")))
}

/// Lists the tokens whose owner, requester or renewer is the caller, and those that ACLs let the caller describe. The
/// request's `owners` filter also matches users in any of these three roles.
pub async fn describe(
    ctx: &Context<impl Node>,
    request: DescribeDelegationTokenRequest,
    _version: i16,
) -> Result<DescribeDelegationTokenResponse, CloseReason> {
    let rejected =
        |code: ErrorCode| Ok(DescribeDelegationTokenResponse { error_code: code.code(), ..Default::default() });
    let Some(caller) = requester(ctx) else { return rejected(ErrorCode::DelegationTokenRequestNotAllowed) };
    let Some(key) = &ctx.state.config().token_key else { return rejected(ErrorCode::DelegationTokenAuthDisabled) };
    let wanted: Option<BTreeSet<&str>> = request.owners.as_ref().map(|owners| {
        owners.iter().filter(|owner| owner.principal_type == USER).map(|owner| &*owner.principal_name).collect()
    });
    let is_wanted =
        |token: &DelegationToken| wanted.as_ref().is_none_or(|wanted| token.users().any(|user| wanted.contains(user)));
    let is_visible = |token: &DelegationToken| {
        token.users().any(|user| user == caller)
            || ctx.permits(Operation::Describe, Resource::DelegationToken(&token.id))
            || ctx.permits(Operation::DescribeTokens, Resource::User(&format!("{USER}:{}", token.owner)))
    };
    let image = ctx.state.metadata().load();
    let tokens = image.tokens.iter().filter(|token| is_wanted(token) && is_visible(token));
    let tokens = tokens.filter_map(|token| describe_token(token, key)).collect();
    Ok(DescribeDelegationTokenResponse { tokens, ..Default::default() })
}

/// Describes a token. Returns `None` if the token was issued under another secret key, and is therefore unusable.
fn describe_token(token: &DelegationToken, key: &TokenKey) -> Option<DescribedDelegationToken> {
    let hmac = Some(key.hmac(&token.id)).filter(|hmac| token_digest(hmac) == token.digest)?;
    let renewer = |name: &Arc<str>| DescribedDelegationTokenRenewer {
        principal_type: USER.into(),
        principal_name: Str::from(name.clone()),
    };
    Some(DescribedDelegationToken {
        principal_type: USER.into(),
        principal_name: Str::from(token.owner.clone()),
        token_requester_principal_type: USER.into(),
        token_requester_principal_name: Str::from(token.requester.clone()),
        issue_timestamp: token.issued.0,
        expiry_timestamp: token.expires.0,
        max_timestamp: token.max_expires.0,
        token_id: Str::from(token.id.clone()),
        hmac: hmac.into(),
        renewers: token.renewers.iter().map(renewer).collect(),
    })
}

/// Returns the caller's name if the caller may manage delegation tokens. Returns `None` for a listener's default
/// principal, such as any client of a PLAINTEXT listener, because that principal is unauthenticated.
fn requester(ctx: &Context<impl Node>) -> Option<&str> {
    let listener = ctx.state.config().listener(&ctx.peer.listener);
    let is_unproved = listener.is_some_and(|listener| listener.security.default_principal() == ctx.caller.principal);
    ctx.caller.token_requester().filter(|_| !is_unproved)
}
