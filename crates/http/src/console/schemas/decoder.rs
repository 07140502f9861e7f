//! Turns keys and values into JSON by the schemas that they name.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::schemas::large;
use raftsman_client::ConsumerRecord;
use raftsman_env::sync::Mutex;
use raftsman_env::time::timeout;
use raftsman_schemas::Schema;
use raftsman_schemas::registry::wire::{Framed, Part, SchemaId, Unframed};
use raftsman_schemas::registry::{Registry, SchemaHandle, Subject, Version};
use raftsman_types::{SubjectNameStrategy, is_internal_topic};
use tokio::sync::OnceCell;

use super::Schemas;

/// Ids whose lookup is remembered. Binary data can seem to name any number of them.
const REMEMBERED: usize = 256;
/// How long records wait for their schemas before they are shown as bytes.
const WAIT_TIMEOUT: Duration = Duration::from_secs(3);

/// What a schema makes of a key or value.
pub(crate) enum Reading {
    /// It names no schema.
    Plain,
    Decoded(Arc<SchemaHandle>, String),
    /// It names a schema, or begins like data that does. This is why it was not decoded.
    Undecoded(String),
}

/// `None`: there is no such schema, or the caller may not know of it.
type Lookup = Option<Result<Arc<SchemaHandle>, String>>;

/// Decodes records of one topic for one caller, and asks the leader of `_schemas` at most once.
/// So it is only good for records that were written before it was made.
pub(crate) struct Decoder<'a> {
    schemas: Schemas<'a>,
    /// Whether Protobuf's fields are shown also if they are zero or empty.
    pub shows_zeros: bool,
    is_readable: bool,
    current: Option<Arc<Registry>>,
    fresh: OnceCell<Result<Arc<Registry>, String>>,
    /// By whether it is for a key, and by id.
    lookups: Mutex<BTreeMap<(bool, SchemaId), Lookup>>,
}

impl<'a> Decoder<'a> {
    pub fn new(schemas: Schemas<'a>) -> Decoder<'a> {
        Decoder {
            schemas,
            shows_zeros: false,
            is_readable: false,
            current: schemas.source.current(),
            fresh: OnceCell::new(),
            lookups: Mutex::default(),
        }
    }

    /// Decodes for people, not to the format's own JSON encoding.
    pub fn readable(schemas: Schemas<'a>) -> Decoder<'a> {
        Decoder { is_readable: true, ..Decoder::new(schemas) }
    }

    /// Catches up with the leader if the record names a schema that its subject is not known to
    /// have. It comes before [`read`](Self::read).
    pub async fn prepare(&self, record: &ConsumerRecord) {
        if is_internal_topic(&record.topic) && self.is_readable {
            return;
        }
        for part in [Part::Key, Part::Value] {
            self.parse_if_large(record, part).await;
        }
        let is_unknown = |part| matches!(framed(record, part), Ok(Some(it)) if !self.is_certain(record, part, it.id));
        if !self.fresh.initialized() && (is_unknown(Part::Key) || is_unknown(Part::Value)) {
            let catch_up = || async {
                let fresh = timeout(WAIT_TIMEOUT, self.schemas.source.fresh()).await;
                self.lookups.lock().clear();
                fresh.unwrap_or_else(|_| Err("timed out waiting for the leader of _schemas".to_owned()))
            };
            self.fresh.get_or_init(catch_up).await;
        }
    }

    /// Fills the cache, so that [`look_up`](Self::look_up) does not parse a large schema on this thread.
    async fn parse_if_large(&self, record: &ConsumerRecord, part: Part) -> Option<Arc<Schema>> {
        let id = framed(record, part).ok()??.id;
        let registry = self.registry().filter(|_| !self.lookups.lock().contains_key(&(part == Part::Key, id)))?.clone();
        let version = self.find(&registry, record, part, id).filter(|it| registry.is_large(it))?.clone();
        large::run(move || registry.parse(&version).ok()).await.ok()?
    }

    fn registry(&self) -> Option<&Arc<Registry>> {
        self.fresh.get().and_then(|fresh| fresh.as_ref().ok()).or(self.current.as_ref())
    }

    fn find<'r>(
        &self,
        registry: &'r Registry,
        record: &ConsumerRecord,
        part: Part,
        id: SchemaId,
    ) -> Option<&'r Version> {
        let near = Subject::of_record(SubjectNameStrategy::TopicName, &record.topic, part, || None)?;
        registry.find(id, &near, |subject| self.schemas.may_read(subject))
    }

    fn is_certain(&self, record: &ConsumerRecord, part: Part, id: SchemaId) -> bool {
        let near = Subject::of_record(SubjectNameStrategy::TopicName, &record.topic, part, || None).unwrap_or_default();
        self.current.as_ref().is_some_and(|copy| !copy.guesses_context(id, &near))
            && self.look_up(record, part, id).is_some()
    }

    /// Why schemas may be missing.
    pub fn failure(&self) -> Option<&str> {
        self.fresh.get()?.as_ref().err().map(String::as_str)
    }

    pub fn read(&self, record: &ConsumerRecord, part: Part) -> Reading {
        let framed = match framed(record, part) {
            Ok(Some(framed)) => framed,
            Ok(None) => return Reading::Plain,
            Err(why) => return Reading::Undecoded(why.to_string()),
        };
        let id = framed.id;
        let decode = |schema: &Schema| match schema {
            _ if self.is_readable => schema.decode_readable(&framed.payload()),
            Schema::Protobuf(schema) => schema.to_json(&framed.payload(), self.shows_zeros),
            other => other.decode(&framed.payload()),
        };
        let why = match self.look_up(record, part, id) {
            Some(Ok(usable)) => {
                match usable.schema().map_err(|why| why.0).and_then(|it| decode(&it).map_err(|why| why.0)) {
                    Ok(json) => return Reading::Decoded(usable, json),
                    Err(why) => format!("it does not fit the schema with the id {id}: {why}"),
                }
            }
            Some(Err(why)) => why,
            None => {
                let sign = if header(record, part).is_some() { "a header names" } else { "its first bytes could be" };
                let lack = self.failure().unwrap_or("there is no such schema that you may read");
                format!("{sign} the id {id}, but {lack}")
            }
        };
        Reading::Undecoded(why)
    }

    fn look_up(&self, record: &ConsumerRecord, part: Part, id: SchemaId) -> Lookup {
        let registry = self.registry()?;
        let find = || {
            let version = self.find(registry, record, part, id)?;
            let usable = |schema| Arc::new(SchemaHandle::new(registry, version, &schema));
            Some(self.schemas.parse(registry, version).map(usable))
        };
        let mut lookups = self.lookups.lock();
        if lookups.len() > REMEMBERED {
            lookups.clear();
        }
        lookups.entry((part == Part::Key, id)).or_insert_with(find).clone()
    }
}

pub(crate) fn header(record: &ConsumerRecord, part: Part) -> Option<&[u8]> {
    record.headers.iter().rfind(|(name, _)| name == part.header())?.1.as_deref()
}

/// Ids begin at 1. Many binary numbers begin with five zeros, and name no schema.
fn framed(record: &ConsumerRecord, part: Part) -> Result<Option<Framed<'_>>, Unframed> {
    let data = if part == Part::Key { &record.key } else { &record.value };
    match data.as_deref().map(|data| Framed::find(data, header(record, part))) {
        None | Some(Err(Unframed::NoPrefix) | Ok(Framed { id: SchemaId::Id(..=0), .. })) => Ok(None),
        Some(framed) => framed.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use raftsman_schemas::registry::wire::frame;

    use super::super::sample::{Sample, record, registry};
    use super::*;

    async fn read(decoder: &Decoder<'_>, value: &[u8], header: Option<&[u8]>) -> String {
        let mut record = record(None, value);
        record.headers.extend(header.map(|header| (Part::Value.header().to_owned(), Some(header.to_vec().into()))));
        decoder.prepare(&record).await;
        match decoder.read(&record, Part::Value) {
            Reading::Plain => "plain".to_owned(),
            Reading::Decoded(usable, json) => format!("{}: {json}", usable.version.subject),
            Reading::Undecoded(why) => why,
        }
    }

    #[tokio::test]
    async fn each_format_is_decoded_by_an_id_or_a_guid() {
        let sample = Sample::default();
        for (id, payload, expected) in [
            (1, "\x0aKöln".as_bytes(), r#"t-value: {"city":"Köln"}"#),
            (4, b"\x02\x02\x08\x07", r#"proto: {"n":7}"#),
            (5, br#"{"city": "K\u00f6ln"}"#, r#"json: {"city":"Köln"}"#),
        ] {
            assert_eq!(read(&sample.decoder(), &frame(id.into(), payload), None).await, expected);
            assert_eq!(read(&sample.decoder(), payload, Some(&[&[1][..], &[id; 16]].concat())).await, expected);
        }
    }

    #[tokio::test]
    async fn binary_data_with_a_zero_in_front_is_not_taken_for_a_schema() {
        let sample = Sample::default();
        for value in [&[0; 16][..], &42i64.to_be_bytes(), &7i32.to_be_bytes(), b"\0\xff\0\0\0\0", b"\0", b""] {
            assert_eq!(read(&sample.decoder(), value, None).await, "plain", "{value:?}");
        }
        assert_eq!(sample.questions.load(Ordering::Relaxed), 0);
        let time = read(&sample.decoder(), &1_700_000_000_000i64.to_be_bytes(), None).await;
        assert_eq!(time, "its first bytes could be the id 101327, but there is no such schema that you may read");
    }

    #[tokio::test]
    async fn what_is_not_decoded_has_a_reason_that_names_no_hidden_schema() {
        let sample = Sample::default();
        let reason = async |id, payload| read(&sample.decoder(), &frame(id, payload), None).await;
        assert!(reason(1, b"\x0aK").await.starts_with("it does not fit the schema with the id 1: "));
        assert_eq!(reason(6, b"\x02").await, reason(9, b"\x02").await.replace('9', "6"));
        let referring = reason(7, b"\x02\x02\0").await;
        assert!(referring.contains("may not read") && !referring.contains("hidden"), "{referring}");
        assert!(read(&sample.decoder(), b"x", Some(b"\x01short")).await.contains("header"));
    }

    #[tokio::test]
    async fn the_leader_is_asked_for_an_id_of_another_subject() {
        let sample = Sample { current: Some(registry(3)), ..Sample::default() };
        assert!(read(&sample.decoder(), &frame(3, b"\0"), None).await.starts_with("t-key"));
        assert_eq!(sample.questions.load(Ordering::Relaxed), 1);
    }

    #[tokio::test]
    async fn the_leader_is_asked_once_and_only_for_an_unknown_id() {
        for (fresh, second) in [(Ok(registry(2)), r#""count":1"#), (Err("no leader".to_owned()), "but no leader")] {
            let sample = Sample { current: Some(registry(1)), fresh, ..Sample::default() };
            let decoder = sample.decoder();
            assert!(read(&decoder, &frame(1, b"\0"), None).await.starts_with("t-value"));
            assert_eq!(sample.questions.load(Ordering::Relaxed), 0);
            assert!(read(&decoder, &frame(2, b"\0\x02"), None).await.contains(second));
            for id in 3..2_000 {
                assert!(read(&decoder, &frame(id, b""), None).await.contains("could be the id"));
            }
            assert!(read(&decoder, &frame(1, b"\0"), None).await.starts_with("t-value"));
            assert_eq!(sample.questions.load(Ordering::Relaxed), 1);
            assert!(decoder.lookups.lock().len() <= REMEMBERED + 1);
        }
    }
}
