//! Routes REST requests. A request is either served from this broker's copy of the registry, after catching up if
//! necessary, or forwarded to the leader of `_schemas`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_conditions::Condition;
use raftsman_conditions::table::REGISTRY_FAILING;
use raftsman_env::time::{Instant, sleep, timeout, timeout_at};
use raftsman_metadata::Resource;
use raftsman_schemas::registry::{Decision, Record, Registry, Request, Response, Right, TOPIC, decide};
use raftsman_types::Caller;
use tokio::sync::Semaphore;

use super::leader::ChangeError;
use super::permissions::{Permissions, needed};
use super::topic::{locate, new_topic, serving_broker};
use super::{RETRY, SchemaService, Unavailable, WAIT_TIMEOUT};
use crate::replication_defaults::raise_defaults;

/// The maximum size of a request body that is parsed on the caller's thread.
const SMALL_BODY_BYTES: usize = 16 << 10;
const LARGE_BODY_BYTES: usize = 256 << 10;
/// After a change is committed, how long the response waits for this broker's copy of the registry to show the change.
const READ_BACK: Duration = Duration::from_secs(1);
/// The subject of the condition about failed writes, and how long that lasts unless a later write succeeds.
const WRITING: &str = "writing";
const FAILED_WRITE_SHOWN: Duration = Duration::from_secs(20);
/// The client ID under which quotas apply to the registry's clients.
const CLIENT_ID: &str = "raftsman-schema-registry";

#[derive(Debug, Clone, Default)]
pub struct RestRequest {
    pub method: String,
    /// The path as it appears in the URL. Neither the path nor the query is decoded.
    pub path: String,
    pub query: String,
    pub body: Bytes,
    /// Whether the client has opted in to additional response fields, which older clients cannot parse.
    pub extended: bool,
}

impl From<Unavailable> for Response {
    fn from(failure: Unavailable) -> Response {
        let code = match failure {
            Unavailable::Unfit(_) => 50001,
            Unavailable::Unreadable(_) => 50002,
            Unavailable::NotJoined | Unavailable::NoLeader => 50004,
        };
        Response::error(500, code, &format!("The schema registry is not available: {failure}"))
    }
}

impl SchemaService {
    /// Handles a request with the caller's permissions. Cancel safe.
    pub async fn serve(&self, caller: &Caller, rest: RestRequest) -> Response {
        self.try_serve(caller, &rest).await.unwrap_or_else(|rejection| rejection)
    }

    /// Whether `_schemas` belongs to the built-in registry, and not to an external one. The topic need not exist yet.
    pub fn owns_topic(&self) -> bool {
        serving_broker(&self.0.metadata.load(), &self.0.config).is_some()
    }

    async fn try_serve(&self, caller: &Caller, rest: &RestRequest) -> Result<Response, Response> {
        let request = Arc::new(self.parse(&self.0.threads.parsing, rest).await?);
        let threads = if request.parses() { &self.0.threads.parsing } else { &self.0.threads.listing };
        if let Some(mut copy) = self.current().filter(|_| !request.needs_fresh_state()) {
            if request.guesses_context(&copy) {
                match self.fresh_unless_failing().await {
                    Ok(fresh) => copy = fresh,
                    Err(failure) if copy.has_contexts() => return Err(failure.into()),
                    // Catching up with `_schemas` has failed, so use this broker's possibly stale copy of the registry.
                    // The copy has only one schema context, so a schema ID is unambiguous. Consumers can therefore keep
                    // working while `_schemas` has no leader.
                    Err(_) => {}
                }
            }
            let response = match request.parses() {
                true => self.decide_on(threads, copy.clone(), caller, request.clone()).await?.response,
                false => self.decide(&copy, caller, &request).response,
            };
            if !response.needs_fresh_state() {
                self.report_hidden_id(&copy, caller, &request);
                return Ok(response);
            }
        }
        // Evaluate the request on this broker first. Most requests write nothing, because they are rejected or register
        // a known schema. Such requests need not queue at the leader of `_schemas`.
        let fresh = self.fresh().await?;
        self.report_hidden_id(&fresh, caller, &request);
        let decision = self.decide_on(threads, fresh, caller, request).await?;
        if decision.records.is_empty() {
            return Ok(decision.response);
        }
        self.await_quota(caller, &decision.records).await?;
        let response = self.write(caller, rest).await?;
        // Catch up with the leader, so that the client's next request to this broker sees the change, even a deletion.
        if !matches!(timeout(READ_BACK, self.fresh()).await, Ok(Ok(_))) {
            tracing::debug!("a change of the schema registry is not read back yet");
        }
        Ok(response)
    }

    /// Logs an authorization failure if the request looks up a schema ID that the caller may not read. The response
    /// says only that the schema is unknown, so the operator needs this log line to find the cause.
    fn report_hidden_id(&self, registry: &Registry, caller: &Caller, request: &Request) {
        let authorizer = &self.0.config.authorizer;
        if authorizer.is_configured()
            && let Some(subject) = request.subject_of_id(registry, |subject| self.may_read(caller, subject))
        {
            let (operation, topic) = needed(Right::Read, subject.as_str());
            authorizer.is_authorized(&self.0.metadata.load(), caller, operation, Resource::Topic(topic));
        }
    }

    /// Charges the size of `records` to the caller's `producer_byte_rate` quota, and waits for the throttle time.
    async fn await_quota(&self, caller: &Caller, records: &[Record]) -> Result<(), Response> {
        let bytes =
            records.iter().map(|record| record.key.len() + record.value.as_ref().map_or(0, |it| it.len())).sum();
        let admitted = self.0.quotas.admit_write(&caller.with_client_id(Some(CLIENT_ID)), bytes, WAIT_TIMEOUT);
        let pause = admitted.map_err(|pause| {
            let user = &caller.principal;
            let seconds = pause.as_secs();
            Response::error(429, 429, &format!("{user} exceeds its producer_byte_rate: try again in {seconds} s"))
        })?;
        sleep(pause).await;
        Ok(())
    }

    /// Forwards a change to the leader of `_schemas`, and retries across leader changes.
    async fn write(&self, caller: &Caller, rest: &RestRequest) -> Result<Response, Response> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        let mut images = self.0.metadata.subscribe();
        let mut may_be_written = false;
        let topic = || raise_defaults(new_topic(&self.0.config), &self.0.config, self.0.metadata.load().brokers.len());
        loop {
            let location = locate(&images.borrow_and_update().clone(), &self.0.config);
            let failure = match location {
                Ok(Some(location)) => match timeout_at(deadline, self.change_at(location.leader, caller, rest)).await {
                    Ok(Ok(response)) => {
                        self.0.services.conditions.clear(&REGISTRY_FAILING, WRITING);
                        return Ok(response);
                    }
                    Ok(Err(failure)) => failure,
                    Err(_) => ChangeError::Unknown(format!("broker {} did not respond in time", location.leader)),
                },
                Ok(None) => ChangeError::NotWritten(match (self.0.create_topic)(topic()).await {
                    Some(why) => format!("it cannot be created with offsets.topic.replication.factor replicas: {why}"),
                    None => "it is being created".to_owned(),
                }),
                Err(unfit @ Unavailable::Unfit(_)) => return Err(unfit.into()),
                Err(failure) => ChangeError::NotWritten(failure.to_string()),
            };
            may_be_written |= matches!(failure, ChangeError::Unknown(_));
            // Give up at the deadline, or if a DELETE may already have been written. DELETE is the only change that is
            // not idempotent, so it is unsafe to retry.
            if (may_be_written && rest.method == "DELETE") || Instant::now() >= deadline {
                let (ChangeError::NotWritten(why) | ChangeError::Unknown(why)) = failure;
                if Instant::now() >= deadline {
                    let message = format!("broker {} cannot write to {TOPIC}: {why}", self.0.config.node_id);
                    let condition = Condition::new(&REGISTRY_FAILING, message);
                    self.0.services.conditions.raise_for(FAILED_WRITE_SHOWN, WRITING, condition);
                }
                return Err(match may_be_written {
                    true => Response::error(500, 50002, &format!("The change may or may not be in {TOPIC}: {why}")),
                    false => Response::error(500, 50001, &format!("The change was not written to {TOPIC}: {why}")),
                });
            }
            let _ = timeout(RETRY, images.changed()).await;
        }
    }

    pub(super) async fn parse(&self, threads: &Arc<Semaphore>, rest: &RestRequest) -> Result<Request, Response> {
        let cluster_id = self.0.broker_status.cluster_id().unwrap_or_default();
        let parse = move |RestRequest { method, path, query, body, extended }: &RestRequest| {
            Request::parse(method, path, query, body, &cluster_id).map(|it| it.with_extended_fields(*extended))
        };
        if rest.body.len() <= SMALL_BODY_BYTES {
            return parse(rest);
        }
        let rest = rest.clone();
        self.compute(threads, rest.body.len() > LARGE_BODY_BYTES, move || parse(&rest)).await?
    }

    /// Runs [`decide`](Self::decide) on a thread that may block. First waits for a permit from `threads`, which limits
    /// how many requests are evaluated concurrently.
    pub(super) async fn decide_on(
        &self,
        threads: &Arc<Semaphore>,
        registry: Arc<Registry>,
        caller: &Caller,
        request: Arc<Request>,
    ) -> Result<Decision, Response> {
        let service = self.clone();
        let caller = caller.clone();
        self.compute(threads, request.is_large(&registry), move || service.decide(&registry, &caller, &request)).await
    }

    fn decide(&self, registry: &Registry, caller: &Caller, request: &Request) -> Decision {
        let authorizer = &self.0.config.authorizer;
        let image = &self.0.metadata.load();
        let permissions = Permissions { authorizer, image, caller, asked: request.right() };
        let mut decision = decide(registry, request, &|right, subject| permissions.allow(right, subject));
        if decision.response.status == 403
            && let Some(advice) = permissions.advice()
        {
            decision.response.append_to_message(&advice);
        }
        decision.within_memory(registry, self.0.config.memory.schemas)
    }
}
