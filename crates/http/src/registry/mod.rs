//! The schema registry's HTTP layer: authentication, media types and limits. Its paths, and the
//! permissions that they need, are in `raftsman_schemas::registry`.

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::{Body, HttpBody};
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{self, HeaderMap, HeaderValue};
use axum::response::IntoResponse;
use bytes::Bytes;
use futures::StreamExt;
use raftsman_broker::BrokerView;
use raftsman_broker::cluster::MetadataCache;
use raftsman_broker::schemas::{RestRequest, SchemaService};
use raftsman_env::time::timeout;
use raftsman_schemas::registry::{CONTENT_TYPE, EXTENDED_FIELDS_HEADER, MAX_BODY_BYTES, Response};
use raftsman_types::Caller;
use tokio::sync::SemaphorePermit;

use crate::passwords::ApiAuthenticator;
use crate::uploads::{UploadError, Uploads};
use crate::{browsers, unread};

/// Limits the memory of large request bodies.
const MAX_LARGE_BODIES: usize = 8;
/// The longest body that is read only so that its client gets the rejection.
const MAX_DISCARDED_BYTES: u64 = 8 * MAX_BODY_BYTES as u64;
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// The state of the handler.
pub(crate) struct RegistryEndpoint {
    service: SchemaService,
    metadata: MetadataCache,
    /// `None` if clients need no login.
    authenticator: Option<ApiAuthenticator>,
    uploads: Uploads,
}

impl RegistryEndpoint {
    pub fn new(broker: &BrokerView, needs_authentication: bool) -> RegistryEndpoint {
        broker.schemas.follow();
        RegistryEndpoint {
            service: broker.schemas.clone(),
            metadata: broker.metadata.clone(),
            authenticator: needs_authentication.then(|| ApiAuthenticator::new(broker)),
            uploads: Uploads::new(MAX_LARGE_BODIES),
        }
    }

    async fn respond(&self, caller: Caller, request: Request) -> Result<Response, Response> {
        let (head, body) = request.into_parts();
        let is_own = |name: &str| browsers::is_advertised(&self.metadata.load(), name);
        if let Some(why) = browsers::rejection(&head.method, &head.headers, self.authenticator.is_some(), is_own) {
            return Err(Response::error(403, 403, why));
        }
        let caller = self.authenticate(caller, &head.headers).await?;
        let (body, _slot) = timeout(BODY_TIMEOUT, self.read(&head.headers, body)).await.map_err(|_| late())??;
        if !body.is_empty() {
            check_media_type(&head.headers)?;
        }
        let request = RestRequest {
            method: head.method.as_str().replace("HEAD", "GET"),
            path: head.uri.path().to_owned(),
            query: head.uri.query().unwrap_or_default().to_owned(),
            body,
            extended: text(&head.headers, EXTENDED_FIELDS_HEADER).is_some_and(|it| it.eq_ignore_ascii_case("true")),
        };
        Ok(self.service.serve(&caller, request).await)
    }

    async fn authenticate(&self, caller: Caller, headers: &HeaderMap) -> Result<Caller, Response> {
        let Some(authenticator) = &self.authenticator else { return Ok(caller) };
        authenticator
            .identify(caller, headers)
            .await
            .map(|user| user.caller)
            .map_err(|it| Response::error(it.status, it.error_code.into(), &it.message))
    }

    async fn read(&self, headers: &HeaderMap, body: Body) -> Result<(Bytes, Option<SemaphorePermit<'_>>), Response> {
        let rejection =
            || Response::error(413, 413, &format!("The body is truncated, or exceeds {MAX_BODY_BYTES} bytes"));
        let announced = body.size_hint().lower();
        if announced > MAX_BODY_BYTES as u64 {
            // Other clients read no response before they have sent their body.
            if !headers.contains_key(header::EXPECT) && announced <= MAX_DISCARDED_BYTES {
                let mut chunks = body.into_data_stream();
                while let Some(Ok(_)) = chunks.next().await {}
            }
            return Err(rejection());
        }
        self.uploads.read(body, MAX_BODY_BYTES).await.map_err(|error| match error {
            UploadError::Invalid => rejection(),
            UploadError::Stalled => late(),
        })
    }
}

fn late() -> Response {
    Response::error(408, 408, "The request's body did not arrive in time")
}

pub(crate) async fn serve(
    State(endpoint): State<Arc<RegistryEndpoint>>,
    Extension(caller): Extension<Caller>,
    request: Request,
) -> axum::response::Response {
    let media_type = accepted_media_type(request.headers());
    let Response { status, body } = endpoint.respond(caller, request).await.unwrap_or_else(|rejection| rejection);
    let no_space = || (503, Response::error(503, 503, unread::TOO_MANY_LARGE_RESPONSES).body.into());
    let (status, body) = unread::admit(body.into()).map_or_else(no_space, |body| (status, body));
    endpoint.service.count_response(status);
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    // A schema's own text must not be run as a page.
    let headers = [(header::CONTENT_TYPE, media_type), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    let mut response = (status, headers, body).into_response();
    if status == StatusCode::UNAUTHORIZED {
        let challenge = HeaderValue::from_static("Basic realm=\"schema registry\", charset=\"UTF-8\"");
        response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
    }
    if let Some(authenticator) = &endpoint.authenticator {
        authenticator.add_bearer_challenge(&mut response);
    }
    response
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok().map(str::trim)
}

/// A caller that names none of the three types gets the registry's own.
fn accepted_media_type(headers: &HeaderMap) -> &'static str {
    let accepted = text(headers, "accept").unwrap_or_default().to_ascii_lowercase();
    let offered = [CONTENT_TYPE, "application/vnd.schemaregistry+json", "application/json"];
    offered.into_iter().find(|name| accepted.contains(*name)).unwrap_or(CONTENT_TYPE)
}

fn check_media_type(headers: &HeaderMap) -> Result<(), Response> {
    let given = text(headers, "content-type").unwrap_or(CONTENT_TYPE).to_ascii_lowercase();
    let given = given.split(';').next().unwrap_or_default().trim();
    if given.ends_with("+json") || ["application/json", "application/octet-stream"].contains(&given) {
        return Ok(());
    }
    Err(Response::error(415, 415, &format!("HTTP 415 Unsupported Media Type: send Content-Type: {CONTENT_TYPE}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_has_the_media_type_that_the_caller_accepts() {
        for (accept, expected) in [
            ("*/*", CONTENT_TYPE),
            ("text/plain, Application/JSON; q=0.5", "application/json"),
            ("application/json, application/vnd.schemaregistry.v1+json", CONTENT_TYPE),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::ACCEPT, HeaderValue::from_static(accept));
            assert_eq!(accepted_media_type(&headers), expected, "{accept}");
        }
    }
}
