//! Forwards requests that change the metadata to the active controller. The response is sent once this broker's own
//! metadata contains the change, so that the client's next request to this broker sees the change.

use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use raftsman_env::time::Instant;
use raftsman_metadata::features::{RAFTSMAN_METADATA_VERSION, check_user_groups};
use raftsman_metadata::{Authorizer, MetadataImage};
use raftsman_protocol::{Message, Reader, Request, Str, Writer};
use raftsman_rpc::controller::ForwardRequest;
use raftsman_rpc::{MAX_CONTROLLER_REQUEST_BYTES, caller_to_pb};
use raftsman_types::{Caller, ErrorCode};

use crate::api::{CloseReason, Context, Node};
use crate::cluster::ControllerClient;

const MIN_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_TIMEOUT: Duration = Duration::from_secs(300);

/// An admin request that this node forwards to the active controller.
pub(crate) trait Forwarded: Request<Response: Send> + Send + Sync + 'static {
    fn timeout_ms(&self) -> i32;

    /// The response if the whole request is rejected.
    fn rejected(&self, version: i16, why: &Outcome) -> Self::Response;

    /// Returns an error if this node rejects the request itself, or `None` if the request should be forwarded.
    fn forbidden(&self, _ctx: &Context<impl Node>, _version: i16) -> Option<Outcome> {
        None
    }

    /// About how many partitions the request has created.
    fn created_partitions(&self, _response: &Self::Response) -> usize {
        0
    }

    /// Whether the controller has rejected a part of the request because of `partitions.max.bytes`.
    fn exceeded_budget(&self, _response: &Self::Response) -> bool {
        false
    }
}

/// The error code and message for a request or for one of its items.
#[derive(Debug, Clone)]
pub(crate) struct Outcome {
    pub(crate) code: ErrorCode,
    pub(crate) message: Option<Str>,
}

impl Outcome {
    pub(crate) fn of(code: ErrorCode, message: impl Into<String>) -> Outcome {
        let message = message.into();
        Outcome { code, message: (!message.is_empty()).then(|| Str::from(message)) }
    }

    /// The fields `error_code` and `error_message` of a response.
    pub(crate) fn fields(&self) -> (i16, Option<Str>) {
        (self.code.code(), self.message.clone())
    }
}

pub(crate) async fn forward<R: Forwarded>(
    ctx: &Context<impl Node>,
    request: R,
    version: i16,
) -> Result<R::Response, CloseReason> {
    let asked = Duration::from_millis(u64::try_from(request.timeout_ms()).unwrap_or(0));
    let timeout = asked.clamp(MIN_TIMEOUT, MAX_TIMEOUT);
    let reply = match request.forbidden(ctx, version) {
        Some(rejection) => Err(rejection),
        None => ask(&*ctx.state, &ctx.caller, &request, version, timeout).await?,
    };
    match reply {
        Ok(response) => Ok(response),
        Err(rejection) => {
            tracing::info!(client = %ctx.peer.address, request = %R::KEY, "not done: {}", rejection.message.as_deref().unwrap_or_default());
            Ok(request.rejected(version, &rejection))
        }
    }
}

/// Sends a request to the active controller, and waits until this broker's metadata contains the change.
///
/// # Errors
/// The active controller does not support `version`. The connection is closed, so the client sends ApiVersions again.
pub(crate) async fn ask<R: Forwarded>(
    state: &impl Node,
    caller: &Caller,
    request: &R,
    version: i16,
    timeout: Duration,
) -> Result<Result<R::Response, Outcome>, CloseReason> {
    let deadline = Instant::now() + timeout;
    let caller = &*state.metadata().load().acls.effective_caller(caller);
    let needs_authorizer = match needs_authorizer(&state.config().authorizer, &state.metadata().load(), caller) {
        Ok(is_needed) => is_needed,
        Err(rejection) => return Ok(Err(rejection)),
    };
    let (response, metadata_version) =
        match ask_controller(state.controller(), caller, needs_authorizer, request, version, timeout).await? {
            Ok(outcome) => outcome,
            Err(rejection) => return Ok(Err(rejection)),
        };
    state.services().budgets.note_new_partitions(caller, request.created_partitions(&response));
    if request.exceeded_budget(&response) {
        state.services().budgets.note_rejected_partitions();
    }
    let left = deadline.saturating_duration_since(Instant::now()).max(MIN_TIMEOUT);
    if !state.metadata().wait_for_version(metadata_version, left).await {
        tracing::warn!(metadata_version, "a change is committed, but this broker's metadata lags behind it");
    }
    Ok(Ok(response))
}

/// Whether the controller has to check the caller's permissions for a forwarded request.
///
/// # Errors
/// The check is needed, but the controller may run an older release that ignores ACLs or groups.
pub(super) fn needs_authorizer(
    authorizer: &Authorizer,
    image: &MetadataImage,
    caller: &Caller,
) -> Result<bool, Outcome> {
    let is_needed = authorizer.restricts(image, caller);
    if is_needed && image.feature_level(RAFTSMAN_METADATA_VERSION) < 1 {
        let message = format!(
            "Only super users may change this cluster until it supports ACLs: upgrade all nodes, then run \
             kafka-features upgrade --feature {RAFTSMAN_METADATA_VERSION}=1."
        );
        return Err(Outcome::of(ErrorCode::ClusterAuthorizationFailed, message));
    }
    if is_needed {
        check_user_groups(image, &caller.groups)
            .map_err(|why| Outcome::of(ErrorCode::ClusterAuthorizationFailed, why))?;
    }
    Ok(is_needed)
}

/// Sends a request to the active controller. Returns the response, and the `MetadataImage::version` from which the
/// metadata contains the change.
///
/// # Errors
/// The active controller does not support the request's API version.
pub(in crate::api) async fn ask_controller<R: Forwarded>(
    controller: &ControllerClient,
    caller: &Caller,
    needs_authorizer: bool,
    request: &R,
    version: i16,
    timeout: Duration,
) -> Result<Result<(R::Response, u64), Outcome>, CloseReason> {
    let forwarded = ForwardRequest {
        api_key: R::KEY.code().into(),
        api_version: version.into(),
        body: body(request, version)?,
        needs_authorizer,
        ..caller_to_pb(caller)
    };
    // The extra 1024 bytes cover the fields that the gRPC client fills in.
    let size = forwarded.encoded_len() + 1024;
    if size > MAX_CONTROLLER_REQUEST_BYTES {
        let message = format!(
            "The request of {size} bytes exceeds the controller's limit of {MAX_CONTROLLER_REQUEST_BYTES}: split it \
             into several requests."
        );
        return Ok(Err(Outcome::of(ErrorCode::InvalidRequest, message)));
    }
    let reply = match controller.forward(forwarded, timeout).await {
        Ok(reply) => reply,
        Err(error) => return Ok(Err(Outcome::of(error.error_code(), error.to_string()))),
    };
    match i16::try_from(reply.error_code).map_or(ErrorCode::UnknownServerError, ErrorCode::from_code) {
        ErrorCode::None => {}
        ErrorCode::UnsupportedVersion => return Err(CloseReason::because(reply.error_message)),
        code => return Ok(Err(Outcome::of(code, reply.error_message))),
    }
    let response = R::Response::decode(&mut Reader::for_response(reply.body), version);
    let malformed = |error| CloseReason::because(format!("the controller's {} response is malformed: {error}", R::KEY));
    Ok(Ok((response.map_err(malformed)?, reply.version)))
}

fn body<R: Request>(request: &R, version: i16) -> Result<Bytes, CloseReason> {
    let mut writer = Writer::new();
    let written = request.encode(&mut writer, version);
    written.map_err(|error| CloseReason::because(format!("the {} request cannot be forwarded: {error}", R::KEY)))?;
    Ok(writer.into_bytes())
}
