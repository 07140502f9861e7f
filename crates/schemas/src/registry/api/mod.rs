//! Confluent's REST API, from a request's method, path, query and body to a status and a body.
//!
//! A driver calls [`Request::parse`]. It gives a request that [writes](Request::writes) to
//! [`decide`] on the leader, one at a time, and any other to [`response`] on any broker.

mod body;
mod change;
mod read;
mod register;
mod request;
mod response;
mod route;
mod url;

pub use request::{Request, Right};
pub use response::Response;

use self::request::Operation;
use self::response::{Rejection, Reply};
use super::{Record, Registry, Subject};

/// The media type of a response, unless the caller asks for another.
pub const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";

/// A client that sends this header with `true` is given [`Request::with_extended_fields`].
pub const EXTENDED_FIELDS_HEADER: &str = "confluent-accept-unknown-properties";

/// Twice the largest schema, which has to be escaped in JSON.
pub const MAX_BODY_BYTES: usize = 2 * crate::MAX_SCHEMA_BYTES;

/// Says whether the caller has a right on a subject, or with `None` on the registry as a whole.
/// A subject without [`Right::Read`] is hidden: no response names it or serves its schemas.
pub type Allowed<'a> = &'a dyn Fn(Right, Option<&str>) -> bool;

/// The records go into `_schemas` as one batch. The response is sent when they are committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    pub records: Vec<Record>,
    pub response: Response,
}

impl Decision {
    /// Rejects a change that would enlarge a registry that already takes `limit` bytes of memory.
    pub fn within_memory(self, registry: &Registry, limit: usize) -> Self {
        if registry.memory < limit {
            return self;
        }
        let mut after = registry.clone();
        for record in &self.records {
            after.replay(after.next_offset(), &record.key, record.value.as_deref());
        }
        if after.memory <= registry.memory {
            return self;
        }
        let full = Rejection::NotPermitted(format!(
            "The registry is full: its schemas and settings have reached this broker's limit of {} MiB. Delete unused \
             subjects permanently, or give the brokers more memory",
            limit >> 20
        ));
        Self { records: Vec::new(), response: full.into() }
    }
}

/// Handles a request that only reads.
pub fn respond(registry: &Registry, request: &Request, allowed: Allowed<'_>) -> Response {
    if request.writes() {
        return Response::error(500, 50001, "A request that writes must be decided by the leader");
    }
    decide(registry, request, allowed).response
}

/// `registry` must have replayed all of `_schemas`. A request that only reads gives no records.
pub fn decide(registry: &Registry, request: &Request, allowed: Allowed<'_>) -> Decision {
    let mut records = Vec::new();
    let reply = Call::authorize(registry, request, allowed).and_then(|call| match &request.operation {
        Operation::Read(read) => call.read(read),
        Operation::Change(change) => call.change(change, &mut records),
    });
    match reply {
        Ok(response) => Decision { records, response },
        Err(rejection) => Decision { records: Vec::new(), response: rejection.into() },
    }
}

/// A request whose caller has the right to make it.
struct Call<'a> {
    registry: &'a Registry,
    allowed: Allowed<'a>,
    /// The request's subject or context, with an alias replaced.
    subject: Subject,
    extended: bool,
}

impl<'a> Call<'a> {
    /// An alias grants no permissions: the caller needs them on both names.
    fn authorize(registry: &'a Registry, request: &Request, allowed: Allowed<'a>) -> Result<Self, Rejection> {
        let mut subject = request.subject.clone();
        if let Some((right, name)) = request.right() {
            if matches!(right, Right::Read | Right::Write | Right::Delete) {
                subject = registry.follow_alias(&subject);
            }
            if !allowed(right, name) || (subject != request.subject && !allowed(right, Some(subject.as_str()))) {
                return Err(Rejection::Denied(right, request.subject.clone()));
            }
        }
        Ok(Self { registry, allowed, subject, extended: request.extended })
    }

    fn may_see(&self, subject: &Subject) -> bool {
        (self.allowed)(Right::Read, Some(subject.as_str()))
    }
}

fn ok(body: impl Into<serde_json::Value>) -> Reply {
    Ok(Response { status: 200, body: body.into().to_string() })
}
