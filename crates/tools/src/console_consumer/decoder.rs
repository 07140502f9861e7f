//! Shows keys and values as JSON by the schemas that they name, as Confluent's formatters do.

use std::collections::BTreeMap;

use raftsman_client::ConsumerRecord;
use raftsman_schemas::Schema;
use raftsman_schemas::registry::Subject;
use raftsman_schemas::registry::wire::{Framed, Part, SchemaId, Unframed};

use crate::failure::Failure;
use crate::kafka::Properties;
use crate::schema_registry::{RegistryClient, RegistryError, format_of_class, part_name, topic_subject};

/// All schemas are forgotten when their texts have more bytes than this.
const MAX_CACHED_BYTES: usize = 16 << 20;
/// The overhead that each cached schema adds to the cache's size, so that the number of tiny schemas is limited too.
const ENTRY_BYTES: usize = 1024;

pub struct Decoder {
    client: RegistryClient,
    decodes_keys: bool,
    /// Whether the JSON has the console's notation.
    is_readable: bool,
    /// What stands between a key or value and its schema's id, if ids are printed.
    id_separator: Option<String>,
    /// By the topic's subject too, because that decides in which context an id counts. An error is
    /// kept only until the next record names the schema, unless `is_readable`.
    schemas: BTreeMap<(Subject, SchemaId), Result<Schema, String>>,
    cached_bytes: usize,
}

impl Decoder {
    pub fn new(properties: &Properties, id_separator: String) -> Result<Decoder, Failure> {
        let key_class = properties.get("key.deserializer");
        Ok(Decoder {
            is_readable: false,
            decodes_keys: key_class.is_none_or(|class| format_of_class(class, "Deserializer").is_some()),
            id_separator: properties.switch("print.schema.ids", false).then_some(id_separator),
            ..Decoder::readable(RegistryClient::new(properties)?)
        })
    }

    /// Decodes keys and values as the console does.
    pub fn readable(client: RegistryClient) -> Decoder {
        Decoder {
            client,
            decodes_keys: true,
            is_readable: true,
            id_separator: None,
            schemas: BTreeMap::new(),
            cached_bytes: 0,
        }
    }

    pub fn decodes(&self, part: Part) -> bool {
        part == Part::Value || self.decodes_keys
    }

    /// Fetches the schemas that [`show`](Decoder::show) needs for these parts of a record.
    ///
    /// # Errors
    /// The registry does not respond to a request about a schema. That is not the fault of the record.
    pub async fn fetch(&mut self, record: &ConsumerRecord, parts: impl Iterator<Item = Part>) -> Result<(), Failure> {
        self.limit_cache();
        for part in parts {
            let Some(Ok(Framed { id, .. })) = framed(record, part).filter(|_| self.decodes(part)) else { continue };
            self.cache((topic_subject(&record.topic, part), id)).await?;
        }
        Ok(())
    }

    pub fn client(&self) -> &RegistryClient {
        &self.client
    }

    /// The schema that the ID names in a topic with the subject `near`. `None` if it is missing or unusable.
    pub async fn schema(&mut self, near: &Subject, id: SchemaId) -> Result<Option<&Schema>, Failure> {
        self.limit_cache();
        self.cache((near.clone(), id)).await?;
        Ok(self.schemas[&(near.clone(), id)].as_ref().ok())
    }

    /// The name of a fetched part's Avro type or Protobuf message, or the title of its JSON Schema.
    pub fn type_name(&self, record: &ConsumerRecord, part: Part) -> Option<String> {
        let framed = framed(record, part)?.ok()?;
        let schema = self.schemas.get(&(topic_subject(&record.topic, part), framed.id))?.as_ref().ok()?;
        schema.record_name(&framed.payload())
    }

    fn limit_cache(&mut self) {
        if self.cached_bytes > MAX_CACHED_BYTES {
            (self.schemas, self.cached_bytes) = (BTreeMap::new(), 0);
        }
    }

    async fn cache(&mut self, key @ (_, id): (Subject, SchemaId)) -> Result<(), Failure> {
        if self.schemas.get(&key).is_some_and(|schema| schema.is_ok() || self.is_readable) {
            return Ok(());
        }
        let (schema, bytes) = match self.load(&key.0, id).await {
            Ok((schema, bytes)) => (Ok(schema), bytes),
            Err(error) if error.is_missing() || matches!(error, RegistryError::Unusable(_)) => {
                let why = error.to_string();
                (Err(why.clone()), why.len())
            }
            Err(error) => return Err(Failure::Message(format!("cannot fetch schema {id}: {error}"))),
        };
        self.cached_bytes += bytes + ENTRY_BYTES;
        self.schemas.insert(key, schema);
        Ok(())
    }

    /// A schema, and the size of its texts.
    async fn load(&self, near: &Subject, id: SchemaId) -> Result<(Schema, usize), RegistryError> {
        let stored = self.client.schema(id, near).await?;
        let imports = self.client.imports(&stored.subject, &stored.definition.references).await?;
        let bytes = stored.definition.text.len() + imports.iter().map(|(_, text)| text.len()).sum::<usize>();
        Ok((stored.definition.parse(&imports)?, bytes))
    }

    pub fn show(&self, record: &ConsumerRecord, part: Part, null_literal: &str) -> Result<String, String> {
        let name = part_name(part);
        let (mut text, id) = match framed(record, part) {
            None => (null_literal.to_owned(), None),
            Some(Err(why)) => {
                let tip = if part == Part::Key { " (key.deserializer=StringDeserializer prints text)" } else { "" };
                return Err(format!("the {name} has no schema: {why}{tip}"));
            }
            Some(Ok(framed)) => {
                let decoded = match self.schemas.get(&(topic_subject(&record.topic, part), framed.id)) {
                    Some(Ok(schema)) if self.is_readable => {
                        schema.decode_readable(&framed.payload()).map_err(|why| why.to_string())
                    }
                    Some(Ok(schema)) => schema.decode(&framed.payload()).map_err(|why| why.to_string()),
                    Some(Err(why)) => Err(why.clone()),
                    None => Err("it was not fetched".to_owned()),
                };
                let failed = |why| format!("the {name} cannot be read with schema {}: {why}", framed.id);
                (decoded.map_err(failed)?, Some(framed.id))
            }
        };
        if let Some(separator) = &self.id_separator {
            text += separator;
            text += &id.map_or_else(|| null_literal.to_owned(), |id| id.to_string());
        }
        Ok(text)
    }
}

/// IDs begin at 1. Many binary numbers begin with five zeros, and name no schema.
pub fn names_schema(record: &ConsumerRecord, part: Part) -> bool {
    let is_framed = matches!(framed(record, part), Some(Ok(framed)) if !matches!(framed.id, SchemaId::Id(..=0)));
    is_framed && !raftsman_types::is_internal_topic(&record.topic)
}

/// `None` for a null.
fn framed(record: &ConsumerRecord, part: Part) -> Option<Result<Framed<'_>, Unframed>> {
    let data = if part == Part::Key { &record.key } else { &record.value };
    let header = record.headers.iter().rfind(|(name, _)| name == part.header());
    Some(Framed::find(data.as_deref()?, header.and_then(|(_, value)| value.as_deref())))
}
