//! Encodes keys and values with the latest schemas of the topic's subjects.

use raftsman_client::{Client, ProducerRecord};
use raftsman_schemas::readable::fields::members;
use raftsman_schemas::registry::wire::Part;
use raftsman_types::ErrorCode;

use super::reader::Draft;
use super::{Arguments, readable_records};
use crate::addressing::Target;
use crate::console_consumer::names_schema;
use crate::console_producer::Encoder;
use crate::failure::Failure;
use crate::output::complain;
use crate::schema_registry::part_name;
use crate::short::record_line::UsesSchema;

pub struct Schemas<'a> {
    arguments: &'a Arguments,
    target: &'a Target,
    client: &'a Client,
    is_looked_up: bool,
    /// `None` without a registry.
    encoder: Option<Encoder>,
}

impl<'a> Schemas<'a> {
    pub fn new(arguments: &'a Arguments, target: &'a Target, client: &'a Client) -> Schemas<'a> {
        Schemas { arguments, target, client, is_looked_up: arguments.raw, encoder: None }
    }

    pub async fn look_up(&mut self) -> Result<(), Failure> {
        if std::mem::replace(&mut self.is_looked_up, true) {
            return Ok(());
        }
        let Arguments { topic, reader, client, .. } = self.arguments;
        let registry = match client.registry(self.target, self.client).await {
            Err(Failure::Client(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                return self.go_without_registry().await;
            }
            registry => registry?,
        };
        if let Some(registry) = registry {
            let unknown = |why| Failure::Message(format!("cannot use the schemas of {topic}: {why}; --raw skips them"));
            let encoder = Encoder::with_latest_schemas(registry, &topic.as_str().into(), reader.has_keys()).await;
            self.encoder = Some(encoder.map_err(unknown)?);
        }
        Ok(())
    }

    /// For a user who may not ask the brokers for their registry. The topic's records are then the only evidence.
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
        Some(self.encoder.as_ref()?.value_schema()?.0)
    }

    /// The fields of the value that take any string. `None` without a schema.
    pub fn text_fields(&self) -> Option<Vec<String>> {
        let sample = self.encoder.as_ref()?.value_schema()?.1.sample().unwrap_or_default();
        Some(members(&sample).filter(|(_, json)| *json == r#""text""#).map(|(name, _)| name.into_owned()).collect())
    }

    pub async fn encode(&mut self, draft: Draft) -> Result<ProducerRecord, Failure> {
        let Draft { mut record, uses_schema: [for_key, for_value], place, .. } = draft;
        for (part, data, uses_schema) in
            [(Part::Key, &mut record.key, for_key), (Part::Value, &mut record.value, for_value)]
        {
            let Some(text) = data.as_mut().filter(|_| uses_schema != UsesSchema::Never) else { continue };
            self.look_up().await?;
            let (name, header) = (part_name(part), part.header());
            let encoded = match &mut self.encoder {
                Some(encoder) => encoder.encode_part(part, text).await.map_err(|why| place.failure(why))?,
                None => None,
            };
            match encoded {
                Some(_) if self.arguments.reader.records && record.headers.iter().any(|(name, _)| name == header) => {
                    return Err(place.failure(format!("the header {header} would hide the new schema; remove it")));
                }
                Some(encoded) => *text = encoded,
                None if uses_schema == UsesSchema::Always => {
                    let why = format!("the {name} was edited or lacks {name}_stored, so it needs a schema");
                    return Err(place.failure(format!("{why}; register the subject {}-{name}", self.arguments.topic)));
                }
                None => {}
            }
        }
        Ok(record)
    }
}
