//! Encodes keys and values with the latest schemas of the topic's subjects, and gives copies the target's schema IDs.

use std::collections::BTreeSet;

use raftsman_cli_support::addressing::Target;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_cli_support::schema_registry::part_name;
use raftsman_client::{Client, ConsumerRecord, ProducerRecord};
use raftsman_kafka_tools::console_consumer::{Decoder, names_schema};
use raftsman_kafka_tools::console_producer::Encoder;
use raftsman_schemas::Schema;
use raftsman_schemas::readable::fields::members;
use raftsman_schemas::registry::wire::{Framed, Part, SchemaId};
use raftsman_types::ErrorCode;

use super::copies::{Copies, framed, has_original};
use super::reader::Draft;
use super::{Arguments, readable_records};
use crate::records::json_numbers::is_same;
use crate::records::line::{Meaning, Source, UsesSchema};

/// Binary data without a schema can seem to have any number of IDs.
const MAX_REPORTED_IDS: usize = 10;

pub struct Schemas<'a> {
    arguments: &'a Arguments,
    target: &'a Target,
    client: &'a Client,
    is_looked_up: bool,
    /// `None` without a registry.
    encoder: Option<Encoder>,
    /// Set by the first copy that needs it. It is `Ok(None)` if no registry is known.
    copies: Option<Result<Option<Copies<'a>>, String>>,
    /// Whether copies keep their schema IDs without a check.
    keeps_ids: bool,
    /// Whether the registry is consulted for bytes that were not decoded. The registry's first error turns this off.
    checks_undecoded: bool,
    /// The source topics and IDs of copies whose originals are in this cluster.
    local_ids: BTreeSet<(Option<String>, SchemaId)>,
    /// The source topics and IDs of copies that keep their IDs although their meaning is unknown.
    unchecked_ids: BTreeSet<(Option<String>, SchemaId)>,
    has_changed_type: bool,
    has_older_key_schemas: Option<bool>,
}

impl<'a> Schemas<'a> {
    pub fn new(arguments: &'a Arguments, target: &'a Target, client: &'a Client) -> Schemas<'a> {
        let keeps_ids = arguments.raw || arguments.client.registry.as_deref() == Some("none");
        Schemas {
            arguments,
            target,
            client,
            is_looked_up: arguments.raw,
            encoder: None,
            copies: None,
            keeps_ids,
            checks_undecoded: true,
            local_ids: BTreeSet::new(),
            unchecked_ids: BTreeSet::new(),
            has_changed_type: false,
            has_older_key_schemas: None,
        }
    }

    pub async fn look_up(&mut self) -> Result<(), Failure> {
        if std::mem::replace(&mut self.is_looked_up, true) {
            return Ok(());
        }
        let Arguments { topic, reader, client, encoding, .. } = self.arguments;
        let registry = match client.registry(self.target, self.client).await {
            Err(Failure::Client(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                return self.go_without_registry().await;
            }
            registry => registry?,
        };
        if let Some(registry) = registry {
            let unknown = |why| Failure::Message(format!("cannot use the schemas of {topic}: {why}; --raw skips them"));
            let has_keys = reader.has_keys() && encoding.key_type.is_none();
            let topic = &topic.as_str().into();
            let encoder = Encoder::with_latest_schemas(registry, topic, has_keys, encoding.subject.as_ref()).await;
            self.encoder = Some(encoder.map_err(unknown)?);
        }
        Ok(())
    }

    pub fn schema(&self, part: Part) -> Option<&Schema> {
        self.encoder.as_ref()?.schema(part).map(|(_, schema)| schema)
    }

    /// Continues without a registry, for a user who is not permitted to look it up on the brokers. The topic's records
    /// are then the only evidence of whether the topic uses schemas.
    async fn go_without_registry(&self) -> Result<(), Failure> {
        let topic = &self.arguments.topic;
        let why = "you may not look up the cluster's schema registry (DescribeConfigs on the cluster)";
        let remedy = "add --registry URL, or --raw if the topic has no schema";
        if readable_records(self.client, topic).await?.iter().any(|record| names_schema(record, Part::Value)) {
            return Err(Failure::Message(format!("the records of {topic} have schemas, but {why}; {remedy}")));
        }
        complain!("WARN the input is sent as it is, because {why}; {remedy}");
        Ok(())
    }

    pub fn value_schema_id(&self) -> Option<i32> {
        Some(self.encoder.as_ref()?.schema(Part::Value)?.0)
    }

    /// The fields of the value that take any string. `None` without a schema.
    pub fn text_fields(&self) -> Option<Vec<String>> {
        let sample = self.encoder.as_ref()?.schema(Part::Value)?.1.sample().unwrap_or_default();
        Some(members(&sample).filter(|(_, json)| *json == r#""text""#).map(|(name, _)| name.into_owned()).collect())
    }

    pub async fn has_older_key_schemas(&mut self) -> Result<bool, Failure> {
        if self.has_older_key_schemas.is_none() && self.schema(Part::Key).is_some() {
            self.has_older_key_schemas = Some(match self.copies().await? {
                Some(copies) => copies.has_older_key_schemas().await?,
                None => false,
            });
        }
        Ok(self.has_older_key_schemas == Some(true))
    }

    /// A key that the latest schema has encoded, as `consume` shows it.
    pub fn encoded_key_json(&self, record: &ProducerRecord) -> Option<String> {
        self.schema(Part::Key)?.decode_readable(&framed(record, Part::Key)?.payload()).ok()
    }

    /// A stored key as JSON, if it has a schema that decodes it. It has the form of the latest schema if that can
    /// encode it, which may add or reorder fields.
    pub async fn stored_key_json(&mut self, record: &ConsumerRecord) -> Result<Option<String>, Failure> {
        let shown = self.decoder_for(record, Part::Key).await?.and_then(|it| it.show(record, Part::Key, "null").ok());
        let (Some(json), Some(encoder)) = (&shown, &mut self.encoder) else { return Ok(shown) };
        let key = encoder.encode_part(Part::Key, json.as_bytes(), None).await.ok().flatten();
        Ok(self.encoded_key_json(&ProducerRecord { key, ..ProducerRecord::default() }).or(shown))
    }

    /// The name of a stored key's or value's type in its own schema.
    pub async fn stored_type(&mut self, record: &ConsumerRecord, part: Part) -> Result<Option<String>, Failure> {
        Ok(self.decoder_for(record, part).await?.and_then(|it| it.type_name(record, part)))
    }

    async fn decoder_for(&mut self, record: &ConsumerRecord, part: Part) -> Result<Option<&Decoder>, Failure> {
        if self.arguments.raw || !names_schema(record, part) {
            return Ok(None);
        }
        match self.copies().await? {
            Some(copies) => copies.decoder_for(record, part).await.map(Some),
            None => Ok(None),
        }
    }

    pub async fn encode(&mut self, draft: Draft) -> Result<ProducerRecord, Failure> {
        let Draft { mut record, uses_schema, source, place, .. } = draft;
        for (part, uses_schema) in [Part::Key, Part::Value].into_iter().zip(uses_schema) {
            self.encode_part(&mut record, part, uses_schema, &source).await.map_err(|why| place.failure(why))?;
        }
        Ok(record)
    }

    async fn encode_part(
        &mut self,
        record: &mut ProducerRecord,
        part: Part,
        uses_schema: UsesSchema,
        source: &Source,
    ) -> Result<(), Failure> {
        let name = part_name(part);
        let Arguments { topic, encoding, .. } = self.arguments;
        match uses_schema {
            UsesSchema::IfRegistered => match (part, encoding.key_type) {
                (Part::Key, Some(key_type)) => {
                    record.key = record.key.as_deref().map(|text| key_type.encode(text)).transpose()?;
                }
                (Part::Key, None) => drop(self.encode_with_latest(record, part, None).await?),
                (Part::Value, _) => drop(self.encode_with_latest(record, part, encoding.message.as_deref()).await?),
            },
            UsesSchema::Always(type_name) => {
                if !self.encode_with_latest(record, part, type_name.as_deref()).await? {
                    let why = format!("the {name} was edited or lacks {name}_stored, so it needs a schema");
                    return Err(Failure::Message(format!("{why}; register the subject {topic}-{name}")));
                }
                if let Some(change) = self.changed_type(record, part, type_name.as_deref())
                    && !std::mem::replace(&mut self.has_changed_type, true)
                {
                    complain!("WARN an edited {name} changes its type {change}, the latest schema of {topic}-{name}");
                }
            }
            UsesSchema::Copied(meaning) if !self.keeps_ids => {
                self.copy(record, part, source, &meaning).await.map_err(|why| {
                    Failure::Message(format!(
                        "the {name} may not mean the same in {topic}: {why}\nRegister its schema under the subject \
                     {topic}-{name}, or add --raw to keep its schema ID without a check."
                    ))
                })?
            }
            UsesSchema::Unknown if !self.keeps_ids => self.copy_undecoded(record, part, source).await?,
            UsesSchema::Never | UsesSchema::Copied(_) | UsesSchema::Unknown => {}
        }
        Ok(())
    }

    /// Replaces the part's JSON. Returns `false` if the part is null or has no subject.
    async fn encode_with_latest(
        &mut self,
        record: &mut ProducerRecord,
        part: Part,
        message: Option<&str>,
    ) -> Result<bool, Failure> {
        let Some(text) = (if part == Part::Key { &mut record.key } else { &mut record.value }) else {
            return Ok(false);
        };
        self.look_up().await?;
        let Some(encoder) = &mut self.encoder else { return Ok(false) };
        let Some(encoded) = encoder.encode_part(part, text, message).await? else { return Ok(false) };
        let header = part.header();
        if self.arguments.reader.records && record.headers.iter().any(|(name, _)| name == header) {
            return Err(Failure::Message(format!("the header {header} would hide the new schema; remove it")));
        }
        *text = encoded;
        Ok(true)
    }

    /// Keeps the payload if a schema reads it like the original. Otherwise, the latest schema must store the same value.
    async fn copy(
        &mut self,
        record: &mut ProducerRecord,
        part: Part,
        source: &Source,
        meaning: &Meaning,
    ) -> Result<(), Failure> {
        let origin = framed(record, part).map(|framed| (source.topic.clone(), framed.id));
        if origin.as_ref().is_some_and(|origin| self.local_ids.contains(origin)) {
            return Ok(());
        }
        let source_topic = source.topic.as_deref().unwrap_or(&self.arguments.topic);
        let adopted = match self.copies().await {
            Ok(Some(copies)) => copies.adopt(record, part, source_topic, meaning).await,
            // Clusters often share an external registry.
            Ok(None) => {
                let why = "the cluster has no schema registry that you can look up; --registry URL names one";
                self.warn_of_kept_id(record, part, source, why).await;
                return Ok(());
            }
            Err(failure) => Err(failure),
        };
        match adopted {
            Ok(true) => return Ok(()),
            Ok(false) => {}
            // A copy within a cluster needs no registry.
            Err(_) if has_original(self.client, record, part, source).await => {
                self.local_ids.extend(origin);
                return Ok(());
            }
            Err(failure) => return Err(failure),
        }
        *(if part == Part::Key { &mut record.key } else { &mut record.value }) = Some(meaning.json.clone().into());
        self.encode_with_latest(record, part, meaning.type_name.as_deref()).await?;
        let latest = self.encoder.as_ref().and_then(|encoder| encoder.schema(part));
        let Some(((id, schema), framed)) = latest.zip(framed(record, part)) else {
            return Err(Failure::Message("its schema ID is unknown there, or names another schema".to_owned()));
        };
        let json = schema.decode_readable(&framed.payload()).map_err(|why| Failure::Message(why.0))?;
        let change = match self.changed_type(record, part, meaning.type_name.as_deref()) {
            Some(change) => format!("changes its type {change}"),
            None if is_same(&json, &meaning.json) => return Ok(()),
            None => format!("turns it into {json:.300}"),
        };
        let remedy = format!("to accept that, remove {}_stored from the line", part_name(part));
        Err(Failure::Message(format!("schema {id} {change}; {remedy}")))
    }

    /// Keeps the bytes, unless the registry shows that consumers would misread them.
    async fn copy_undecoded(&mut self, record: &ProducerRecord, part: Part, source: &Source) -> Result<(), Failure> {
        let Some(framed @ Framed { id: SchemaId::Id(id @ 1..), .. }) = framed(record, part) else { return Ok(()) };
        let origin = (source.topic.clone(), framed.id);
        if self.local_ids.contains(&origin) {
            return Ok(());
        }
        let topic = &self.arguments.topic;
        let is_foreign = match (self.checks_undecoded, self.copies().await) {
            (true, Ok(Some(copies))) => {
                copies.is_foreign(&framed, part, source.topic.as_deref().unwrap_or(topic)).await
            }
            (true, Err(failure)) => Err(failure),
            _ => Ok(false),
        };
        let remedy = "the lines of `consume --json` without --raw get the target's IDs";
        match is_foreign {
            Ok(true) if has_original(self.client, record, part, source).await => self.local_ids.extend([origin]),
            Ok(true) => {
                let name = part_name(part);
                return Err(Failure::Message(format!(
                    "the {name} has the schema ID {id}, which names another type here than the subject {topic}-{name}; \
                     {remedy}, and `produce --raw` keeps the ID"
                )));
            }
            Ok(false) => self.warn_of_kept_id(record, part, source, &format!("it was not decoded; {remedy}")).await,
            Err(failure) => {
                self.checks_undecoded = false;
                self.warn_of_kept_id(record, part, source, &failure.to_string()).await;
            }
        }
        Ok(())
    }

    /// Warns once for each ID, unless the copy stays in its cluster.
    async fn warn_of_kept_id(&mut self, record: &ProducerRecord, part: Part, source: &Source, why: &str) {
        if let Some(Framed { id, .. }) = framed(record, part)
            && self.unchecked_ids.len() < MAX_REPORTED_IDS
            && self.unchecked_ids.insert((source.topic.clone(), id))
            && !has_original(self.client, record, part, source).await
        {
            complain!(
                "WARN a {} seems to have the schema ID {id}, so consumers will misread it unless their registry has the \
                 original's IDs. It is kept without a check: {why}",
                part_name(part)
            );
        }
    }

    /// For a part that the latest schema has encoded. As in Avro's schema resolution, namespaces may differ.
    fn changed_type(&self, record: &ProducerRecord, part: Part, original: Option<&str>) -> Option<String> {
        let original = original?;
        let name = self.encoder.as_ref()?.schema(part)?.1.record_name(&framed(record, part)?.payload())?;
        (name.rsplit('.').next() != original.rsplit('.').next()).then(|| format!("from {original} to {name}"))
    }

    async fn copies(&mut self) -> Result<Option<&mut Copies<'a>>, Failure> {
        let copies = match &mut self.copies {
            Some(copies) => copies,
            unset => unset.insert(match self.arguments.client.registry(self.target, self.client).await {
                Ok(registry) => Ok(registry.map(|registry| Copies::new(&self.arguments.topic, registry))),
                Err(Failure::Client(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => Ok(None),
                Err(failure) => Err(failure.to_string()),
            }),
        };
        copies.as_mut().map(Option::as_mut).map_err(|why| Failure::Message(why.clone()))
    }
}
