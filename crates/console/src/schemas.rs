//! Subjects and versions that the console user may read.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use bytes::Bytes;
use raftsman_broker::schemas::large;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::timeout;
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_http::schemas::Schemas;
use raftsman_net::panics::contain;
use raftsman_schemas::readable::InputNotation;
use raftsman_schemas::registry::{Registry, SchemaHandle, Subject, Version, wire};
use raftsman_schemas::{Format, Schema, is_large_json};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::Shared;
use crate::user::ConsoleUser;

/// Subjects in one response, and versions of one subject.
const LISTED: usize = 2_000;
/// Reasons in one response why a version cannot read another's data.
const PROBLEMS: usize = 100;
/// How long slow work waits for its thread.
const TURN: Duration = Duration::from_secs(10);

// One thread for each kind of slow work, so that neither waits for the other.
static COMPARING: Semaphore = Semaphore::const_new(1);
static ENCODING: Semaphore = Semaphore::const_new(1);

/// A key or value in JSON, to be written with the latest schema of a subject.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WithSchema {
    subject: String,
    /// Protobuf's message. Without one, the first of the schema.
    message: Option<String>,
    text: String,
    /// Without it, a text whose meaning depends on the notation is rejected.
    notation: Option<Notation>,
}

/// How JSON spells Avro's logical types and unions.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Notation {
    /// Avro's JSON encoding.
    Standard,
    /// As the console shows values.
    Readable,
}

pub(crate) fn visible_schemas<'a>(console: &'a Shared, user: &'a ConsoleUser) -> Schemas<'a> {
    Schemas { source: &*console.schemas, caller: &user.caller }
}

/// What the console does with the schemas that its user may read.
#[derive(Clone, Copy)]
pub(crate) struct Subjects<'a>(pub Schemas<'a>);

impl Subjects<'_> {
    async fn fresh(self) -> Result<Arc<Registry>, Failure> {
        self.0.source.fresh().await.map_err(|why| Failure::new(StatusCode::SERVICE_UNAVAILABLE, why))
    }

    /// The permission check comes first, so that a denied user does not learn whether the subject exists.
    pub async fn fresh_for(self, subject: &Subject) -> Result<Arc<Registry>, Failure> {
        if !self.0.may_read(subject) {
            let message = format!("{} may not read the subject {:?}", self.0.caller.principal, subject.as_str());
            return Err(Failure::new(StatusCode::FORBIDDEN, message));
        }
        self.fresh().await
    }

    /// Runs work on another thread, because large schemas would hold up all other users. The
    /// work keeps its turn even if its request is dropped.
    async fn compute<T: Send + 'static>(
        self,
        turns: &'static Semaphore,
        is_large: bool,
        work: impl FnOnce(Subjects<'_>) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let busy = "this node is busy with large schemas: try again, or use the console of another node";
        let Ok(Ok(turn)) = timeout(TURN, turns.acquire()).await else {
            return Err(Failure::new(StatusCode::SERVICE_UNAVAILABLE, busy));
        };
        let (source, caller) = (self.0.source.boxed(), self.0.caller.clone());
        let work = move || {
            let _turn = turn;
            contain("the console's work on a schema", || work(Subjects(Schemas { source: &*source, caller: &caller })))
        };
        let failed = |why: String| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, why);
        let computed = match is_large {
            true => large::run(work).await.map_err(|_| failed(large::FAILED.to_owned()))?,
            false => spawn_blocking(work).await.map_err(|why| failed(why.to_string()))?,
        };
        computed.map_err(|why| failed(why.to_string()))
    }

    /// Returns the payload behind the schema's id, as serializers write it.
    pub async fn encode(self, wanted: WithSchema) -> Result<Vec<u8>, Failure> {
        let subject = Subject::new(&wanted.subject);
        let registry = self.fresh_for(&subject).await?;
        let is_large =
            is_large_json(wanted.text.as_bytes()) || registry.latest(&subject).is_some_and(|it| registry.is_large(it));
        self.compute(&ENCODING, is_large, move |schemas| schemas.encode_in(&registry, &subject, &wanted)).await?
    }

    fn encode_in(self, registry: &Registry, subject: &Subject, wanted: &WithSchema) -> Result<Vec<u8>, Failure> {
        let version = registry.latest(subject).ok_or_else(|| no_subject(subject))?;
        let schema = self.0.parse(registry, version).map_err(Failure::bad_request)?;
        encode(version, schema, wanted.message.as_deref(), &wanted.text, wanted.notation)
    }

    /// Encodes an edited key or value with the schema, message and framing of the `original`.
    /// `header` is the original's schema header.
    pub async fn encode_like(
        self,
        usable: Arc<SchemaHandle>,
        original: Bytes,
        header: Option<Vec<u8>>,
        text: String,
    ) -> Result<Vec<u8>, Failure> {
        let registry = self.fresh().await?;
        let is_large = is_large_json(text.as_bytes()) || registry.is_large(&usable.version);
        let work = move |schemas: Subjects<'_>| {
            let version = &usable.version;
            let schema = schemas.0.parse(&registry, version).map_err(Failure::bad_request)?;
            let invalid = |why: &dyn std::error::Error| Failure::bad_request(why.to_string());
            let earlier = wire::Framed::find(&original, header.as_deref()).map_err(|why| invalid(&why))?.payload();
            let message = schema.record_name(&earlier).filter(|_| schema.format() == Format::Protobuf);
            let encoded = encode(version, schema.clone(), message.as_deref(), &text, Some(Notation::Readable))?;
            let payload = wire::Framed::find(&encoded, None).map_err(|why| invalid(&why))?.payload();
            let indexes_len = |payload: &[u8]| match &*schema {
                Schema::Protobuf(schema) => schema.indexes_len(payload).map_err(|why| invalid(&why)),
                _ => Ok(0),
            };
            // The schema ID and the message indexes stay where they are: in front, or in the header.
            let prefix_len = original.len().saturating_sub(earlier.len() - indexes_len(&earlier)?);
            Ok([&original[..prefix_len], &payload[indexes_len(&payload)?..]].concat())
        };
        self.compute(&ENCODING, is_large, work).await?
    }

    async fn list(self, find: &str) -> HandlerResult {
        let (registry, find) = (self.fresh().await?, find.trim().to_lowercase());
        let fits = |subject: &&Subject| subject.as_str().to_lowercase().contains(&find) && self.0.may_read(subject);
        let mut found = registry.subjects_from(&Subject::default()).filter(fits);
        let newest = found.by_ref().take(LISTED).filter_map(|subject| newest(&registry, subject));
        let row = |version: &Version| {
            let mut row = summary(version);
            row["compatibility"] = registry.level(&version.subject).name().into();
            row
        };
        let shown: Vec<Value> = newest.map(row).collect();
        Ok(Json(json!({ "found": shown.len() + found.count(), "subjects": shown })))
    }

    async fn show(self, query: &Query) -> HandlerResult {
        let subject = Subject::new(query.need("subject")?);
        let registry = self.fresh_for(&subject).await?;
        let newest = newest(&registry, &subject).ok_or_else(|| no_subject(&subject))?;
        let missing = |number| Failure::not_found(format!("the subject {subject} has no version {number}"));
        let version = |number| registry.version(&subject, number).ok_or_else(|| missing(number));
        let shown = query.number("version")?.map_or(Ok(newest), version)?;
        let other = query.number("compare")?.map(version).transpose()?;
        let readings = match other {
            Some(other) => Some(self.compare(registry.clone(), shown.clone(), other.clone()).await?),
            None => None,
        };
        let versions = registry.versions(&subject).rev().take(LISTED);
        Ok(Json(json!({
            "versions": versions.map(|it| json!({ "version": it.number, "isDeleted": it.deleted })).collect::<Value>(),
            "versionCount": registry.versions(&subject).count(),
            "compatibility": registry.level(&subject).name(),
            "shown": self.details(shown),
            "other": other.map(|other| self.details(other)),
            "readings": readings,
        })))
    }

    /// References to subjects that the caller may not read are left out.
    fn details(self, version: &Version) -> Value {
        let references = version.content.references().iter().filter_map(|reference| {
            let subject = Some(version.subject.resolve(&reference.subject)).filter(|it| self.0.may_read(it))?;
            Some(json!({ "name": reference.name, "subject": subject.as_str(), "version": reference.version }))
        });
        let mut details = summary(version);
        details["guid"] = version.content.guid().to_string().into();
        details["text"] = version.content.text().into();
        details["references"] = references.collect();
        details
    }

    async fn compare(self, registry: Arc<Registry>, one: Version, other: Version) -> Result<[Value; 2], Failure> {
        let is_large = registry.is_large(&one) || registry.is_large(&other);
        self.compute(&COMPARING, is_large, move |it| {
            [it.reading(&registry, &one, &other), it.reading(&registry, &other, &one)]
        })
        .await
    }

    /// Whether one version can read the data of another.
    fn reading(self, registry: &Registry, reader: &Version, writer: &Version) -> Value {
        let mut reading = json!({ "reader": reader.number, "writer": writer.number });
        match (self.0.parse(registry, reader), self.0.parse(registry, writer)) {
            (Ok(reader), Ok(writer)) => {
                let problems = reader.misreadings(&writer).into_iter().take(PROBLEMS);
                reading["problems"] = problems.map(|it| json!([it.path, it.explanation])).collect();
            }
            (Err(why), _) | (_, Err(why)) => reading["unknown"] = why.into(),
        }
        reading
    }
}

fn encode(
    version: &Version,
    schema: Arc<Schema>,
    message: Option<&str>,
    text: &str,
    notation: Option<Notation>,
) -> Result<Vec<u8>, Failure> {
    let subject = &version.subject;
    let writer = (version.codec(schema).writer())
        .map_err(|why| Failure::bad_request(format!("{subject} {why}, which the console cannot run")))?;
    let notation = match notation {
        Some(Notation::Standard) => InputNotation::Standard,
        Some(Notation::Readable) => InputNotation::LikelyReadable,
        None => InputNotation::Unknown,
    };
    writer.encode(version.id, text, notation, message).map_err(|why| {
        Failure::bad_request(format!("the JSON does not fit version {} of {subject}: {why}", version.number))
    })
}

/// The latest version, or the last one of a subject that is soft-deleted.
fn newest<'a>(registry: &'a Registry, subject: &Subject) -> Option<&'a Version> {
    registry.latest(subject).or_else(|| registry.versions(subject).next_back())
}

pub(super) fn no_subject(subject: &Subject) -> Failure {
    Failure::not_found(format!("there is no subject {:?}", subject.as_str()))
}

pub(super) fn summary(version: &Version) -> Value {
    json!({
        "subject": version.subject.as_str(),
        "version": version.number,
        "id": version.id,
        "format": version.content.format().map(Format::name),
        "isDeleted": version.deleted,
    })
}

/// The subjects whose names contain `find`, each with its newest version.
pub(crate) async fn subjects(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    Subjects(visible_schemas(&console, &user)).list(query.get("find").unwrap_or_default()).await
}

/// A subject with one `version`, and with another one to `compare` it with.
pub(crate) async fn subject(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    Subjects(visible_schemas(&console, &user)).show(&query).await
}

/// A sample value for the latest version of a `subject`, or for one `message` of it.
pub(crate) async fn sample_value(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let schemas = Subjects(visible_schemas(&console, &user));
    let subject = Subject::new(query.need("subject")?);
    let registry = schemas.fresh_for(&subject).await?;
    let version = registry.latest(&subject).ok_or_else(|| no_subject(&subject))?.clone();
    let is_large = registry.is_large(&version);
    let work = move |schemas: Subjects<'_>| -> HandlerResult {
        let schema = schemas.0.parse(&registry, &version).map_err(Failure::bad_request)?;
        let text = match (&*schema, query.get("message")) {
            (Schema::Protobuf(schema), Some(message)) => schema.sample_message(message),
            (schema, _) => schema.sample(),
        };
        let missing =
            || Failure::bad_request(format!("{subject} has no such message, or no value that is small enough"));
        let text = text.ok_or_else(missing)?;
        let problem = if schema.format() == Format::Json { schema.encode(&text).err() } else { None };
        Ok(Json(json!({ "text": text, "problem": problem.map(|problem| problem.0) })))
    };
    schemas.compute(&ENCODING, is_large, work).await?
}

#[cfg(test)]
mod tests {
    use raftsman_http::schemas::sample::Sample;

    use super::*;

    #[tokio::test]
    async fn subjects_that_the_caller_may_not_read_are_named_nowhere() {
        let sample = Sample::default();
        let show = async |query: &str| {
            let response = Subjects(sample.schemas()).show(&Query::of(&format!("/?{query}").parse().unwrap())).await;
            response.map_or_else(|failure| format!("{failure:?}"), |response| response.0.to_string())
        };
        let listed = Subjects(sample.schemas()).list("").await.unwrap().0;
        assert!(listed["found"] == 5 && !listed.to_string().contains("hidden"), "{listed}");
        assert_eq!(Subjects(sample.schemas()).list(" T-K").await.unwrap().0["subjects"][0]["subject"], "t-key");
        assert_eq!(show("subject=hidden").await, show("subject=hidden-2").await.replace("-2", ""));
        let referring = show("subject=referring&compare=1").await;
        assert!(referring.contains("may not read") && !referring.contains("hidden"), "{referring}");
        assert!(show("subject=t-value&version=9").await.contains("has no version 9"));
    }

    #[tokio::test]
    async fn two_versions_are_compared_in_both_directions() {
        let query = Query::of(&"/?subject=t-value&compare=1".parse().unwrap());
        let response = Subjects(Sample::default().schemas()).show(&query).await.unwrap().0;
        assert_eq!([&response["shown"]["version"], &response["other"]["version"]], [2, 1]);
        assert_eq!(response["readings"][0]["problems"][0][0], "Order.count", "{response}");
        assert_eq!(response["readings"][1], json!({ "reader": 1, "writer": 2, "problems": [] }));
    }

    #[tokio::test]
    async fn a_slow_comparison_holds_up_only_other_comparisons() {
        let sample = Sample::default();
        let show = async |uri: &str| Subjects(sample.schemas()).show(&Query::of(&uri.parse().unwrap())).await;
        let (finish, finished) = std::sync::mpsc::channel();
        let slow = Subjects(sample.schemas()).compute(&COMPARING, false, move |_| finished.recv_timeout(6 * TURN));
        let others = async {
            show("/?subject=t-value").await.unwrap();
            let mut second = std::pin::pin!(show("/?subject=t-value&compare=1"));
            assert!(futures::FutureExt::now_or_never(second.as_mut()).is_none());
            finish.send(()).unwrap();
            second.await.unwrap();
        };
        assert_eq!(tokio::join!(slow, others).0.unwrap(), Ok(()));
    }

    #[tokio::test]
    async fn the_notation_decides_what_a_decimal_string_means() {
        let registry = Subjects(Sample::default().schemas()).fresh().await.unwrap();
        let version = registry.latest(&Subject::new("t-key")).unwrap();
        let schema = Schema::parse(Format::Avro, r#"{"type":"bytes","logicalType":"decimal","scale":2}"#, &[]).unwrap();
        let schema = Arc::new(schema);
        let stored = |notation: Value| {
            let wanted = json!({ "subject": "", "text": "\"09\"", "notation": notation });
            let wanted: WithSchema = serde_json::from_value(wanted).unwrap();
            encode(version, schema.clone(), None, &wanted.text, wanted.notation).ok().map(|framed| framed[5..].to_vec())
        };
        assert_eq!(stored(json!("standard")), Some(12_345_i16.to_be_bytes().into()));
        assert_eq!(stored(json!("readable")), Some(900_i16.to_be_bytes().into()));
        assert_eq!(stored(Value::Null), None);
    }

    #[tokio::test]
    async fn json_is_encoded_with_the_latest_version_or_rejected_with_the_reason() {
        let sample = Sample::default();
        let encode = async |subject: &str, message: Option<&str>, text: &str| {
            let wanted = WithSchema {
                subject: subject.into(),
                message: message.map(Into::into),
                text: text.into(),
                notation: None,
            };
            Subjects(sample.schemas()).encode(wanted).await.map_err(|failure| format!("{failure:?}"))
        };
        assert_eq!(encode("t-value", None, r#"{"city":"a","count":1}"#).await.unwrap(), b"\0\0\0\0\x02\x02a\x02");
        assert_eq!(encode("proto", Some("Second"), r#"{"n":1}"#).await.unwrap(), b"\0\0\0\0\x04\x02\x02\x08\x01");
        assert_eq!(encode("json", None, "{ }").await.unwrap(), b"\0\0\0\0\x05{}");
        for (subject, message, text, reason) in [
            ("t-value", None, r#"{"city":"a"}"#, "count"),
            ("t-value", Some("Order"), "{}", "not Protobuf"),
            ("json", None, "[]", "does not fit version 1 of json"),
            ("hidden", None, "{}", "may not read"),
            ("referring", None, "{}", "may not read"),
            ("missing", None, "{}", "no subject"),
        ] {
            let rejection = encode(subject, message, text).await.unwrap_err();
            assert!(rejection.contains(reason), "{rejection}");
        }
    }
}
