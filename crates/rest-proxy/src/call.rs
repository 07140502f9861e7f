//! An authenticated request and its authorization checks.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream, HttpBody};
use axum::http::HeaderValue;
use axum::http::request::Parts;
use bytes::Bytes;
use futures::StreamExt;
use raftsman_broker::api::proxy_client_id;
use raftsman_client::{Client, ClientOptions};
use raftsman_env::time::{Instant, sleep_until, timeout, timeout_at};
use raftsman_http::passwords::Authenticated;
use raftsman_metadata::{Operation, Resource, TopicImage};
use raftsman_net::listener::IsEncrypted;
use raftsman_types::Caller;

use crate::headers::header;
use crate::media::{MediaType, format_of_body};
use crate::response::Failure;
use crate::users::{Charge, User};
use crate::{Proxy, browsers};

/// The limit for a body without records.
const SMALL_BODY_BYTES: usize = 256 << 10;
pub(super) const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long brokers are tried. It covers an election after a node that went silent.
pub(super) const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// How long it may take until this broker knows a topic that was just created.
const METADATA_LAG: Duration = Duration::from_secs(1);

pub(crate) struct Call {
    pub(super) proxy: Arc<Proxy>,
    pub(super) caller: Caller,
    authenticated: Authenticated,
    pub head: Parts,
    /// The decoded parts of the path, by the names that they have in the route.
    pub parameters: Vec<(&'static str, String)>,
}

pub(crate) fn media_type_of_response(head: &Parts) -> HeaderValue {
    MediaType::of_response(header(head, "accept"), head.uri.path())
}

impl Call {
    /// Rejects web pages, and callers without credentials where authentication is required.
    pub async fn admit(proxy: Arc<Proxy>, caller: Caller, head: Parts) -> Result<Call, Failure> {
        if let Some(why) =
            browsers::rejection(&head, proxy.authenticator.is_some(), proxy.options.advertised_url.as_deref())
        {
            return Err(Failure::new(403, why));
        }
        if !proxy.broker_status.is_admitted() {
            return Err(Failure::new(503, "this broker has not joined its cluster yet: try again"));
        }
        let authenticated = match &proxy.authenticator {
            Some(authenticator) => authenticator
                .identify(caller, &head.headers)
                .await
                .map_err(|it| Failure::new(it.error_code, it.message))?,
            None => Authenticated::of_connection(caller),
        };
        if MediaType::accepted(header(&head, "accept")).next().is_none() {
            return Err(Failure::new(406, "responses are JSON: send Accept: application/json"));
        }
        Ok(Call { proxy, caller: authenticated.caller.clone(), authenticated, head, parameters: Vec::new() })
    }

    /// Completes when the request's bearer token has expired, or its user is deleted.
    pub(super) async fn wait_for_expiry(&self) -> Failure {
        let Some(expires) = self.authenticated.token_expires else { return self.wait_for_deletion().await };
        if expires > Instant::now() {
            sleep_until(expires).await;
        }
        Failure::new(40101, "the bearer token has expired: send the remaining records with a new one")
    }

    async fn wait_for_deletion(&self) -> Failure {
        let mut images = self.proxy.metadata.subscribe();
        loop {
            if let Err(failure) = self.check_user() {
                return failure;
            }
            images.changed().await.expect("the proxy's cache has the sender");
        }
    }

    /// Fails if the user was deleted while the request ran.
    pub(super) fn check_user(&self) -> Result<(), Failure> {
        match self.authenticated.is_revoked(&self.proxy.metadata.load()) {
            true => Err(Failure::new(40101, "the user has been deleted")),
            false => Ok(()),
        }
    }

    pub(super) fn limit_to_token(&self, deadline: Instant) -> Instant {
        self.authenticated.token_expires.map_or(deadline, |expires| expires.min(deadline))
    }

    pub fn parameter(&self, name: &str) -> &str {
        self.parameters.iter().find(|(known, _)| *known == name).map_or("", |(_, value)| value)
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        header(&self.head, name)
    }

    /// A denial is logged.
    pub fn authorize(&self, operation: Operation, resource: Resource<'_>) -> Result<(), Failure> {
        if self.proxy.config.authorizer.is_authorized(&self.proxy.metadata.load(), &self.caller, operation, resource) {
            return Ok(());
        }
        Err(Failure::new(40301, format!("{} needs the permission {operation:?} on {resource}", self.caller.principal)))
    }

    /// The topics on which the caller has a permission, by name. Denials are not logged.
    pub(super) fn topics(&self, operation: Operation) -> Vec<Arc<TopicImage>> {
        let (image, authorizer) = (self.proxy.metadata.load(), &self.proxy.config.authorizer);
        let is_permitted = |name: &str| authorizer.permits(&image, &self.caller, operation, Resource::Topic(name));
        let permitted = image.topic_ids.iter().filter(|(name, _)| is_permitted(name));
        permitted.filter_map(|(_, id)| image.topic(*id).cloned()).collect()
    }

    /// A topic whose name has been authorized.
    pub(super) fn topic(&self, name: &str) -> Result<Arc<TopicImage>, Failure> {
        let code = if self.parameter("cluster").is_empty() { 40401 } else { 40403 };
        let topic = self.proxy.metadata.load().topic_by_name(name).cloned();
        topic.ok_or_else(|| Failure::new(code, format!("Topic {name} not found")))
    }

    /// Like [`topic`](Self::topic), for one that may have been created through another broker just now.
    pub(super) async fn recent_topic(&self, name: &str) -> Result<Arc<TopicImage>, Failure> {
        let mut images = self.proxy.metadata.subscribe();
        drop(timeout(METADATA_LAG, images.wait_for(|image| image.topic_by_name(name).is_some())).await);
        self.topic(name)
    }

    /// The partition in the path, if the route has one.
    pub(super) fn partition(&self) -> Result<Option<i32>, Failure> {
        let text = Some(self.parameter("partition")).filter(|text| !text.is_empty());
        text.map(str::parse).transpose().map_err(|_| Failure::new(404, "the partition must be a number"))
    }

    /// The URL of this broker's proxy.
    pub(super) fn base_url(&self) -> String {
        let scheme = if self.head.extensions.get() == Some(&IsEncrypted(true)) { "https" } else { "http" };
        let asked = || self.header("host").map(|host| format!("{scheme}://{host}"));
        self.proxy.options.advertised_url.clone().or_else(asked).unwrap_or_default()
    }

    fn client_id(&self) -> String {
        proxy_client_id(self.proxy.broker_status.incarnation, &self.caller)
    }

    /// A client with connections of its own, whose requests brokers take as the caller's.
    pub(super) fn new_client(&self, options: ClientOptions) -> Result<Client, Failure> {
        let options = ClientOptions {
            client_id: self.client_id(),
            security: self.proxy.config.inter_broker_security.clone(),
            request_timeout: WAIT_TIMEOUT / 3,
            api_timeout: WAIT_TIMEOUT,
            record_clock: self.proxy.record_clock.clone(),
            ..options
        };
        Ok(Client::unconnected(&self.proxy.bootstrap, options)?)
    }

    pub(super) fn user(&self) -> Result<Arc<User>, Failure> {
        self.proxy.users.get(self.client_id(), || self.new_client(ClientOptions::default()))
    }

    pub(super) async fn read_small(&self, body: Body) -> Result<(Vec<u8>, Charge), Failure> {
        self.read(&*self.user()?, body, SMALL_BODY_BYTES).await
    }

    /// The bytes are charged as they arrive, not as they are announced.
    pub(super) async fn read(&self, user: &User, body: Body, most: usize) -> Result<(Vec<u8>, Charge), Failure> {
        let too_large = || Failure::new(413, format!("the body may have at most {most} bytes"));
        // Other clients read no response before they have sent their body.
        if self.header("expect").is_some() && body.size_hint().lower() > most as u64 {
            return Err(too_large());
        }
        let (mut chunks, deadline) = (body.into_data_stream(), Instant::now() + BODY_TIMEOUT);
        let (mut bytes, mut charge, mut length) = (Vec::new(), Charge::default(), 0);
        let mut admitted = Ok(());
        while let Some(chunk) = next_chunk(&mut chunks, deadline).await? {
            length += chunk.len();
            if length <= most && admitted.is_ok() {
                admitted = charge.add(user, chunk.len()).await;
                bytes.extend_from_slice(&chunk);
                if admitted.is_err() {
                    // The rest is still read, so that the client gets the error instead of a reset connection.
                    (bytes, charge) = Default::default();
                }
            } else if length > 8 * most {
                break;
            }
        }
        if length > 0 {
            format_of_body(self.header("content-type"))?;
        }
        bytes.shrink_to_fit();
        if length > most { Err(too_large()) } else { admitted.map(|()| (bytes, charge)) }
    }
}

pub(super) async fn next_chunk(chunks: &mut BodyDataStream, deadline: Instant) -> Result<Option<Bytes>, Failure> {
    let next = timeout_at(deadline, chunks.next()).await;
    let next = next.map_err(|_| Failure::new(408, "the body did not arrive in time"))?;
    next.transpose().map_err(|error| Failure::new(400, format!("the body is truncated: {error}")))
}
