//! Finds the schema with which the target's registry reads a copied key or value like the original. The same ID can
//! name different schemas in two registries.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_cli_support::schema_registry::{RegistryClient, topic_subject};
use raftsman_client::{Client, ConsumerRecord, ProducerRecord, ReadRequest};
use raftsman_kafka_tools::console_consumer::Decoder;
use raftsman_schemas::Format;
use raftsman_schemas::codec::{Codec, RecordPart};
use raftsman_schemas::registry::Subject;
use raftsman_schemas::registry::wire::{Framed, Part, SchemaId};
use raftsman_types::TopicPartition;

use crate::records::json_numbers::is_same;
use crate::records::line::{Meaning, Source};

pub struct Copies<'a> {
    topic: &'a str,
    decoder: Decoder,
    /// The IDs of the subjects' versions, the newest first.
    versions: BTreeMap<Subject, Vec<SchemaId>>,
    has_warned_of_rules: bool,
}

impl<'a> Copies<'a> {
    pub fn new(topic: &'a str, registry: RegistryClient) -> Copies<'a> {
        Copies { topic, decoder: Decoder::readable(registry), versions: BTreeMap::new(), has_warned_of_rules: false }
    }

    /// Tries to make the key or value decode to `meaning` in the target's registry, by changing at most its schema ID.
    /// Returns whether that succeeded. `source` is the topic of the original record.
    pub async fn adopt(
        &mut self,
        record: &mut ProducerRecord,
        part: Part,
        source: &str,
        meaning: &Meaning,
    ) -> Result<bool, Failure> {
        let Some(framed) = framed(record, part) else { return Ok(false) };
        let payload = framed.payload();
        let subject = topic_subject(self.topic, part);
        let mut ids = self.related_versions(part, source).await?;
        self.warn_of_rules(&subject, framed.id).await?;
        // Without a type name to compare, an unrelated subject's schema can fit by chance, so that ID is tried last.
        let is_likely =
            meaning.type_name.is_some() || matches!(framed.id, SchemaId::Guid(_)) || ids.contains(&framed.id);
        ids.insert(if is_likely { 0 } else { ids.len() }, framed.id);
        for id in ids {
            let Some(codec) = self.decoder.codec(&subject, id).await? else { continue };
            let schema = codec.schema();
            let fits = schema.decode_readable(&payload).is_ok_and(|json| is_same(&json, &meaning.json))
                && (meaning.type_name.is_none() || meaning.type_name == schema.record_name(&payload));
            match id {
                // Any JSON Schema decodes any JSON, so only a valid value counts.
                _ if fits && id == framed.id && (is_likely || schema.format() != Format::Json) => return Ok(true),
                _ if fits && id == framed.id && schema.validate(&payload).is_ok() => return Ok(true),
                SchemaId::Id(id) if fits => {
                    // The schema's rules may not have been applied to the original.
                    let Ok(Ok(whole)) = codec.writer().map(|writer| writer.adopt(id, &payload)) else { continue };
                    let mut whole = Bytes::from(whole);
                    let data = if part == Part::Key { &mut record.key } else { &mut record.value };
                    match record.headers.iter_mut().rfind(|(name, _)| name == part.header()) {
                        Some((_, Some(header))) => {
                            *header = whole.split_to(whole.len() - data.as_ref().map_or(0, Bytes::len))
                        }
                        _ => *data = Some(whole),
                    }
                    return Ok(true);
                }
                _ => {}
            }
        }
        Ok(false)
    }

    /// Warns once if the target's latest schema has rules, because those rules have not been applied to a record that
    /// was written with another schema.
    async fn warn_of_rules(&mut self, subject: &Subject, copied: SchemaId) -> Result<(), Failure> {
        let latest = self.versions[subject].first().copied().filter(|latest| *latest != copied);
        if let Some(latest) = latest.filter(|_| !self.has_warned_of_rules)
            && let Some(Err(why)) = self.decoder.codec(subject, latest).await?.map(Codec::writer)
        {
            self.has_warned_of_rules = true;
            complain!("WARN {subject} {why}, which are not applied to copies");
        }
        Ok(())
    }

    /// For bytes without decoded JSON to compare: whether their ID names a type that the topic's subject never had.
    /// Without a subject, the bytes may only look as if they had a schema.
    pub async fn is_foreign(&mut self, framed: &Framed<'_>, part: Part, source: &str) -> Result<bool, Failure> {
        let versions = self.related_versions(part, source).await?;
        if versions.is_empty() || versions.contains(&framed.id) {
            return Ok(false);
        }
        let subject = topic_subject(self.topic, part);
        let type_of = |codec: &Codec| (codec.schema().format(), codec.schema().record_name(&framed.payload()));
        let Some(named) = self.decoder.codec(&subject, framed.id).await?.map(type_of) else { return Ok(false) };
        // The ID may be that of a deleted version.
        for version in versions {
            if self.decoder.codec(&subject, version).await?.is_some_and(|it| type_of(it) == named) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The decoder, once it has the schema of a record that the topic already stores.
    pub async fn decoder_for(&mut self, record: &ConsumerRecord, part: Part) -> Result<&Decoder, Failure> {
        self.decoder.fetch(record, std::iter::once(part)).await?;
        Ok(&self.decoder)
    }

    /// Whether the topic's keys can have another schema ID than the latest. A deleted version leaves a higher number.
    pub async fn has_older_key_schemas(&self) -> Result<bool, Failure> {
        Ok(self.decoder.client().versions(&topic_subject(self.topic, Part::Key)).await? != [1])
    }

    /// The versions of the target topic's subject, and then those of the source topic's.
    async fn related_versions(&mut self, part: Part, source: &str) -> Result<Vec<SchemaId>, Failure> {
        let mut related = Vec::new();
        for subject in [self.topic, source].map(|topic| topic_subject(topic, part)) {
            if !self.versions.contains_key(&subject) {
                let versions = read_versions(self.decoder.client(), &subject).await?;
                self.versions.insert(subject.clone(), versions);
            }
            related.extend(&self.versions[&subject]);
        }
        Ok(related)
    }
}

/// Empty if the subject is missing, or the user may not read it.
async fn read_versions(client: &RegistryClient, subject: &Subject) -> Result<Vec<SchemaId>, Failure> {
    let numbers = match client.versions(subject).await {
        Err(error) if error.is_missing() || matches!(error.code(), Some(403 | 40301)) => Vec::new(),
        numbers => numbers?,
    };
    let mut versions = Vec::new();
    for number in numbers.into_iter().rev() {
        versions.push(SchemaId::Id(client.version(subject, number).await?.1));
    }
    Ok(versions)
}

/// Whether this cluster has the part's original, so that its schema ID stays in the same registry.
/// An original that cannot be read proves nothing.
pub async fn has_original(client: &Client, record: &ProducerRecord, part: Part, source: &Source) -> bool {
    let (Some(topic), Some(partition), Some(from)) = (source.topic.as_deref(), record.partition, source.offset) else {
        return false;
    };
    let Ok(metadata) = client.describe_topics(Some(&[topic])).await else { return false };
    if partition >= metadata.partition_count(topic) {
        return false;
    }
    let request = ReadRequest { from, max_bytes: 1, max_wait: Duration::ZERO, read_committed: false };
    let Ok(read) = client.read_records(&TopicPartition { topic: topic.into(), partition }, request).await else {
        return false;
    };
    read.records.iter().any(|it| {
        (it.offset, Some(it.timestamp_ms)) == (from, record.timestamp_ms)
            && if part == Part::Key { it.key == record.key } else { it.value == record.value }
    })
}

pub fn part_of(record: &ProducerRecord, part: Part) -> RecordPart<'_> {
    RecordPart::new(&record.topic, part, [&record.key, &record.value], &record.headers)
}

pub fn framed(record: &ProducerRecord, part: Part) -> Option<Framed<'_>> {
    part_of(record, part).framed()?.ok()
}
