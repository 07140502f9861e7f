//! Checks the records of a batch against the schema registry, for topics that enable schema validation. This module is
//! synchronous. `api/data/produce_schemas.rs` decides which check runs on which thread.
//!
//! A [`FullCheck`] searches the registry, parses schemas and decodes payloads, so it does not run on a network thread.
//! The producer's connection keeps the accepted schemas in its [`KnownSchemas`] cache. For later batches, a
//! [`QuickCheck`] consults only that cache.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::blocking_recv;
use raftsman_env::time::Instant;
use raftsman_records::RecordView;
use raftsman_schemas::registry::wire::{Framed, Part, SchemaId, Unframed};
use raftsman_schemas::registry::{Registry, Revision, Subject};
use raftsman_schemas::{InvalidPayload, Schema, is_large_json};
use raftsman_settings::SchemaValidation;
use raftsman_types::{SubjectNameStrategy, TopicId};

use super::large;

#[cfg(test)]
mod tests;

/// The maximum number of schemas that a connection caches. A schema counts once for each topic that uses it.
const MAX_KNOWN: usize = 4096;
const MAX_SELECTOR_BYTES: usize = 16;
/// Payload validation rejects a JSON key or value that is larger than this. The limit bounds the validation time.
const MAX_JSON_BYTES: usize = 4 << 20;
/// How long the check of one batch may take.
pub const MAX_TIME: Duration = Duration::from_secs(5);

/// The cache key of [`KnownSchemas`]: one use of a schema in a topic. The `usize` is 0 for record keys and 1 for record
/// values.
type Use = (TopicId, usize, SubjectNameStrategy, SchemaId);

/// A connection's cache of schemas that passed the subject check: each is registered under the subject that its topic
/// requires. The cache is valid for one revision of the registry.
#[derive(Default)]
pub struct KnownSchemas {
    revision: Revision,
    /// The accepted schema uses, each with a selector. If the subject depends on the record name, the selector is the
    /// payload prefix that determines that name: the Protobuf message indexes or the Avro union branch. Otherwise the
    /// selector is empty.
    uses: BTreeSet<(Use, Vec<u8>)>,
}

impl KnownSchemas {
    pub fn learn(&mut self, found: KnownSchemas) {
        if self.revision == found.revision && self.uses.len() + found.uses.len() <= MAX_KNOWN {
            self.uses.extend(found.uses);
        } else {
            *self = found;
        }
    }

    /// Looks up a record's key or value in the cache. Returns the cached selector (see `uses`) that the payload starts
    /// with. Returns `None` if the subject still has to be checked against the registry.
    fn selector(&self, used: Use, framed: &Framed<'_>) -> Option<&[u8]> {
        if self.uses.contains(&(used, Vec::new())) {
            return Some(&[]);
        }
        // No selector is a prefix of another, so the only candidate is the last selector that sorts at or before the
        // payload's first bytes.
        let beginning: Vec<u8> = framed.bytes().take(MAX_SELECTOR_BYTES).collect();
        let (_, selector) = self.uses.range((used, Vec::new())..=(used, beginning)).next_back()?;
        selects(selector, framed).then_some(selector.as_slice())
    }
}

fn selects(selector: &[u8], framed: &Framed<'_>) -> bool {
    framed.bytes().take(selector.len()).eq(selector.iter().copied())
}

/// The bytes of a record key or value to validate, and the subject name strategy that applies to them.
type Checked<'a> = (SubjectNameStrategy, &'a [u8]);

fn parts<'a>(rules: SchemaValidation, record: &RecordView<'a>) -> [(Part, Option<Checked<'a>>); 2] {
    [(Part::Key, rules.keys.zip(record.key)), (Part::Value, rules.values.zip(record.value))]
}

/// The fast path of schema validation: checks that a batch uses only schemas in the connection's [`KnownSchemas`],
/// without searching the registry or decoding payloads.
pub struct QuickCheck<'a> {
    /// The connection's cached schemas, or `None` if the registry has changed since they were cached.
    known: Option<&'a KnownSchemas>,
    topic: TopicId,
    rules: SchemaValidation,
    /// The most recent cache hit for keys (index 0) and values (index 1), which saves a lookup for the next record.
    last: [Option<(SchemaId, &'a [u8])>; 2],
    /// The magic byte and schema ID of the last accepted key (index 0) and value (index 1). Later records that start
    /// with these five bytes need no lookup. Set only if the subject does not depend on the payload.
    prefixes: [Option<[u8; 5]>; 2],
    pub has_passed: bool,
}

impl<'a> QuickCheck<'a> {
    pub fn new(
        known: &'a KnownSchemas,
        registry: Option<&Registry>,
        topic: TopicId,
        rules: SchemaValidation,
    ) -> QuickCheck<'a> {
        let is_current = registry.is_some_and(|registry| registry.revision() == known.revision);
        QuickCheck {
            known: is_current.then_some(known),
            topic,
            rules,
            last: [None; 2],
            prefixes: [None; 2],
            has_passed: true,
        }
    }

    pub fn inspect(&mut self, record: &RecordView<'_>) {
        let [key, value] = parts(self.rules, record);
        self.inspect_part(key, record);
        self.inspect_part(value, record);
    }

    /// Checks a record's key or value. Nearly every record has the same magic byte and schema ID as the previous
    /// record, and then the check costs one comparison.
    #[inline(always)]
    fn inspect_part(&mut self, (part, checked): (Part, Option<Checked<'_>>), record: &RecordView<'_>) {
        let Some((strategy, data)) = checked else { return };
        let header = record.header(part.header());
        if header.is_some() || self.prefixes[part as usize].is_none_or(|prefix| data.first_chunk() != Some(&prefix)) {
            self.has_passed = self.has_passed && self.knows(part, strategy, data, header);
        }
    }

    #[inline(never)]
    fn knows(&mut self, part: Part, strategy: SubjectNameStrategy, data: &[u8], header: Option<&[u8]>) -> bool {
        let Ok(framed) = Framed::find(data, header) else { return false };
        let last = &mut self.last[part as usize];
        if !last.is_some_and(|(id, selector)| id == framed.id && selects(selector, &framed)) {
            let used = (self.topic, part as usize, strategy, framed.id);
            *last = self.known.and_then(|known| known.selector(used, &framed)).map(|selector| (framed.id, selector));
        }
        if header.is_none() && matches!(last, Some((_, []))) {
            self.prefixes[part as usize] = data.first_chunk().copied();
        }
        last.is_some()
    }
}

/// The first record of a batch that fails schema validation.
#[derive(Debug, thiserror::Error)]
#[error("the {part} of the record at position {index} of its batch {fault}")]
pub struct Violation {
    pub index: i32,
    part: &'static str,
    pub fault: Fault,
}

/// Why a key or value is invalid. Messages never reveal other subjects or their schemas, because the producer may lack
/// permission to read them.
#[derive(Debug, thiserror::Error)]
pub enum Fault {
    #[error("names no schema: {0}. The topic validates schemas, so write with a serializer of the schema registry")]
    Unframed(#[from] Unframed),
    #[error(
        "has the schema {id}, which is not registered under {subject}. Register it there, and give the serializer \
         this cluster's registry and the topic's subject name strategy"
    )]
    Unregistered { id: SchemaId, subject: String },
    #[error(
        "has no record name in its schema {0}, and the topic's subject name strategy needs one. Write a named record \
         or message, or give a JSON schema a title"
    )]
    Unnamed(SchemaId),
    #[error("has the schema {0}, which cannot be parsed. Register a valid version and write with that")]
    Unparsable(SchemaId),
    #[error("does not match its schema {0}: {1}. Correct the record, or write it with the schema that it has")]
    Payload(SchemaId, InvalidPayload),
    #[error(
        "has {0} bytes of JSON, and at most {MAX_JSON_BYTES} are checked. Write smaller records, or turn \
         schema.validation.payload off"
    )]
    JsonTooLarge(usize),
    #[error("was not reached within the {MAX_TIME:?} that checking a batch may take. Retry, or write smaller batches")]
    TooSlow,
}

/// The slow path of schema validation: checks a batch's schemas against the registry, and decodes the payloads if the
/// topic requires it.
pub struct FullCheck<'a> {
    registry: &'a Registry,
    topic: (TopicId, &'a str),
    rules: SchemaValidation,
    deadline: Instant,
    index: i32,
    found: KnownSchemas,
    /// The most recently parsed schema for keys (index 0) and values (index 1), kept for the following records.
    parsed: [Option<(SchemaId, Arc<Schema>)>; 2],
    violation: Option<Violation>,
}

impl<'a> FullCheck<'a> {
    pub fn new(
        registry: &'a Registry,
        topic: (TopicId, &'a str),
        rules: SchemaValidation,
        deadline: Instant,
    ) -> FullCheck<'a> {
        let found = KnownSchemas { revision: registry.revision(), uses: BTreeSet::new() };
        FullCheck { registry, topic, rules, deadline, index: 0, found, parsed: [None, None], violation: None }
    }

    pub fn inspect(&mut self, record: &RecordView<'_>) {
        for (part, checked) in parts(self.rules, record) {
            if let (Some((strategy, data)), None) = (checked, &self.violation) {
                let fault = self.check(part, strategy, data, record.header(part.header())).err();
                let part = if part == Part::Key { "key" } else { "value" };
                self.violation = fault.map(|fault| Violation { index: self.index, part, fault });
            }
        }
        self.index += 1;
    }

    pub fn finish(self) -> Result<KnownSchemas, Violation> {
        self.violation.map_or(Ok(self.found), Err)
    }

    fn check(
        &mut self,
        part: Part,
        strategy: SubjectNameStrategy,
        data: &[u8],
        header: Option<&[u8]>,
    ) -> Result<(), Fault> {
        if Instant::now() >= self.deadline {
            return Err(Fault::TooSlow);
        }
        let framed = Framed::find(data, header)?;
        let used = (self.topic.0, part as usize, strategy, framed.id);
        if self.found.selector(used, &framed).is_none()
            && let Some(selector) = self.check_subject(part, strategy, &framed)?
            && self.found.uses.len() < MAX_KNOWN
        {
            self.found.uses.insert((used, selector));
        }
        if !self.rules.decodes_payloads {
            return Ok(());
        }
        let schema = self.schema(part, strategy, framed.id)?;
        let payload = framed.payload();
        let is_json = matches!(*schema, Schema::Json(_));
        let checks_formats = self.rules.checks_formats;
        if is_json && payload.len() > MAX_JSON_BYTES {
            return Err(Fault::JsonTooLarge(payload.len()));
        }
        let check = move |payload: &[u8]| match &*schema {
            Schema::Json(schema) => schema.check(payload, checks_formats),
            other => other.validate(payload),
        };
        let checked = if is_json && is_large_json(&payload) {
            let payload = payload.into_owned();
            blocking_recv(large::run(move || check(&payload))).unwrap_or(Err(InvalidPayload(large::FAILED.into())))
        } else {
            check(&payload)
        };
        checked.map_err(|error| Fault::Payload(framed.id, error))
    }

    /// Checks that the schema is registered under the required subject. On success, returns the selector for the cache:
    /// the payload prefix that determines the subject. `Ok(None)` means that the check passed, but that the prefix is
    /// longer than [`MAX_SELECTOR_BYTES`] and cannot be cached.
    fn check_subject(
        &mut self,
        part: Part,
        strategy: SubjectNameStrategy,
        framed: &Framed<'_>,
    ) -> Result<Option<Vec<u8>>, Fault> {
        let mut name = None;
        let mut selector = Some(Vec::new());
        if strategy != SubjectNameStrategy::TopicName {
            let schema = self.schema(part, strategy, framed.id)?;
            let payload = framed.payload();
            name = Some(schema.record_name(&payload).ok_or(Fault::Unnamed(framed.id))?);
            let mut beginnings = (0..=payload.len().min(MAX_SELECTOR_BYTES)).map(|length| &payload[..length]);
            selector = beginnings.find(|beginning| schema.record_name(beginning).is_some()).map(<[u8]>::to_vec);
        }
        match self.registry.is_registered(framed.id, &self.subject(part, strategy, name)) {
            true => Ok(selector),
            false => Err(self.unregistered(part, strategy, framed.id)),
        }
    }

    fn schema(&mut self, part: Part, strategy: SubjectNameStrategy, id: SchemaId) -> Result<Arc<Schema>, Fault> {
        if let Some((_, schema)) = self.parsed[part as usize].as_ref().filter(|(last, _)| *last == id) {
            return Ok(schema.clone());
        }
        let version = self.registry.find(id, &self.subject(part, strategy, None), |_| true);
        let version = version.ok_or_else(|| self.unregistered(part, strategy, id))?;
        let prepared = large::prepare(self.registry, version).and_then(|schema| blocking_recv(schema)?);
        let schema = prepared.map_or_else(|| self.registry.parse(version), Ok).map_err(|_| Fault::Unparsable(id))?;
        self.parsed[part as usize] = Some((id, schema.clone()));
        Ok(schema)
    }

    /// Returns the subject under which the schema must be registered. If `strategy` needs a record name but
    /// `record_name` is `None`, returns `Subject::default()`, which names only the default schema context.
    fn subject(&self, part: Part, strategy: SubjectNameStrategy, record_name: Option<String>) -> Subject {
        Subject::of_record(strategy, self.topic.1, part, || record_name).unwrap_or_default()
    }

    fn unregistered(&self, part: Part, strategy: SubjectNameStrategy, id: SchemaId) -> Fault {
        let subject = self.subject(part, strategy, Some("<full name of the record>".to_owned()));
        Fault::Unregistered { id, subject: subject.to_string() }
    }
}
