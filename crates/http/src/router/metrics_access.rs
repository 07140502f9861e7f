//! Access control for `/metrics`, which exposes the names of topics, groups and users.

use axum::Extension;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use raftsman_metadata::{Operation, Resource};
use raftsman_types::{Caller, Principal};

use crate::browsers;
use crate::health::NodeHandles;

/// Lets a request pass if it has the token, or if its caller may describe the cluster. Where there
/// is a token, that caller must have a certificate.
pub(super) async fn check(
    State(node): State<NodeHandles>,
    Extension(caller): Extension<Caller>,
    request: Request,
    next: Next,
) -> Response {
    let header = request.headers().get(AUTHORIZATION).and_then(|header| header.to_str().ok());
    let has_token = node.metrics_token.as_ref().zip(header).is_some_and(|(token, header)| token.is_in(header));
    let is_anonymous = caller.principal == Principal::anonymous();
    if !has_token && node.metrics_token.is_some() && is_anonymous {
        let message =
            "/metrics needs the header \"Authorization: Bearer TOKEN\" with this node's metrics.bearer.token\n";
        return (StatusCode::UNAUTHORIZED, [(WWW_AUTHENTICATE, "Bearer")], message).into_response();
    }
    let is_own = |name: &str| browsers::is_advertised(&node.image(), name);
    if let Some(why) = browsers::rejection(request.method(), request.headers(), has_token, is_own) {
        return (StatusCode::FORBIDDEN, format!("{why}\n")).into_response();
    }
    if has_token || node.authorizer.is_authorized(&node.image(), &caller, Operation::Describe, Resource::Cluster) {
        return next.run(request).await;
    }
    let message = format!(
        "{} may not describe the cluster, which /metrics needs: set metrics.bearer.token on this node and send the \
         header \"Authorization: Bearer TOKEN\", or use the client certificate of a user with that permission\n",
        caller.principal
    );
    (StatusCode::FORBIDDEN, message).into_response()
}
