//! The flags that choose how keys and values are encoded, and a comparison with what the topic's consumers read so far.

use std::time::Duration;

use bytes::Bytes;
use clap::{Args, ValueEnum};
use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_cli_support::schema_registry::part_name;
use raftsman_client::{Client, ConsumerRecord, ProducerRecord};
use raftsman_kafka_tools::console_consumer::part_of;
use raftsman_schemas::Schema;
use raftsman_schemas::codec::RecordPart;
use raftsman_schemas::readable::Primitive;
use raftsman_schemas::registry::Subject;
use raftsman_schemas::registry::wire::Part;

use super::schemas::Schemas;
use super::{Arguments, copies, readable_records};

/// A leader that is down must not delay the writes to the others.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
#[command(next_help_heading = "Encoding")]
pub struct Encoding {
    /// Encode the values with this subject's latest schema, instead of that of TOPIC-value.
    #[arg(long, conflicts_with_all = ["raw", "records"], value_parser = |name: &str| Ok::<_, String>(Subject::new(name)))]
    pub subject: Option<Subject>,
    /// The values' message in a Protobuf schema, instead of its first.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["raw", "records"])]
    pub message: Option<String>,
    /// Write the keys as Java's serializer for this type does.
    #[arg(long, value_name = "TYPE", requires = "keys", conflicts_with = "records")]
    pub key_type: Option<KeyType>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum KeyType {
    String,
    Integer,
    Long,
    Double,
}

impl KeyType {
    pub fn encode(self, text: &[u8]) -> Result<Bytes, Failure> {
        let primitive = match self {
            KeyType::String => return Ok(Bytes::copy_from_slice(text)),
            KeyType::Integer => Primitive::Integer,
            KeyType::Long => Primitive::Long,
            KeyType::Double => Primitive::Double,
        };
        let encoded = primitive.encode(&String::from_utf8_lossy(text));
        encoded.map(Bytes::from).map_err(|why| Failure::Message(format!("the key does not fit --key-type: {why}")))
    }
}

impl Encoding {
    /// Checks that the flags have an effect with the value's schema.
    pub fn check(&self, schema: Option<&Schema>) -> Result<(), Failure> {
        let why = match (&self.subject, &self.message, schema) {
            (Some(_), _, None) => "--subject needs a schema registry; add --registry URL".to_owned(),
            (_, Some(name), Some(Schema::Protobuf(schema))) if !schema.has_message(name) => {
                format!("the schema has no message {name}; see `raftsman schemas show`")
            }
            (_, Some(_), Some(Schema::Protobuf(_))) | (_, None, _) => return Ok(()),
            (_, Some(_), _) => "--message needs a Protobuf schema; --subject chooses another subject".to_owned(),
        };
        Err(Failure::Usage(why))
    }
}

/// What a deserializer has to expect.
#[derive(Debug, PartialEq)]
enum Form {
    Plain,
    /// A binary number of this many bytes.
    Number(usize),
    /// A schema ID, with the name of a Protobuf message.
    Framed(Option<String>),
}

impl Form {
    /// A large number can also begin like a schema ID.
    fn candidates(part: RecordPart<'_>, message: Option<String>) -> Vec<Form> {
        let (Some(data), framed) = (part.data, part.plausible_framing()) else { return Vec::new() };
        let is_number = part.part == Part::Key && data.len() <= 8 && Primitive::guess(data).is_some();
        let mut forms = Vec::from_iter(is_number.then_some(Form::Number(data.len())));
        forms.extend(framed.map(|_| Form::Framed(message)));
        if forms.is_empty() { vec![Form::Plain] } else { forms }
    }

    /// The form in words, and how to get it.
    fn describe(&self, part: Part) -> (String, String) {
        let (what, remedy) = match (self, part) {
            (Form::Plain, Part::Key) => ("plain", "--key-type string writes such keys"),
            (Form::Plain, Part::Value) => ("without a schema ID", "--raw writes such values"),
            (Form::Number(4), _) => ("binary integers", "--key-type integer writes such keys"),
            (Form::Number(_), _) => ("binary numbers of 8 bytes", "--key-type long or double writes such keys"),
            (Form::Framed(None), Part::Key) => ("encoded with a schema", "that needs the subject TOPIC-key"),
            (Form::Framed(None), Part::Value) => ("encoded with a schema", "--subject and --registry choose one"),
            (Form::Framed(Some(name)), _) => {
                return (format!("of the message {name}"), "--message chooses that of the values".to_owned());
            }
        };
        (what.to_owned(), remedy.to_owned())
    }
}

/// Compares the first key and the first value that are written with those of the topic's recent records.
pub struct Comparison<'a> {
    client: &'a Client,
    unchecked: Vec<Part>,
    /// `--subject` names the values' schema, but not their message.
    has_subject: bool,
    recent: Option<Vec<ConsumerRecord>>,
}

impl<'a> Comparison<'a> {
    /// A part whose form a flag names is not compared, and copies have their own checks.
    pub fn new(client: &'a Client, arguments: &Arguments) -> Self {
        let Arguments { encoding: Encoding { subject, message, key_type }, reader, raw, .. } = arguments;
        let is_key_named = key_type.is_some() || subject.is_some();
        let is_value_named = *raw || message.is_some();
        let parts = [(Part::Key, is_key_named), (Part::Value, is_value_named)].into_iter();
        let unchecked = parts.filter(|(_, is_named)| !is_named && !reader.records).map(|(part, _)| part).collect();
        Comparison { client, unchecked, has_subject: subject.is_some(), recent: None }
    }

    /// Fails if the topic's consumers probably cannot read the record.
    pub async fn check(
        &mut self,
        record: &ProducerRecord,
        has_stored_key: bool,
        schemas: &mut Schemas<'_>,
    ) -> Result<(), Failure> {
        let topic = &*record.topic;
        let is_new = |part: &mut Part| match part {
            Part::Key => record.key.is_some() && !has_stored_key,
            Part::Value => record.value.is_some(),
        };
        for part in Vec::from_iter(self.unchecked.extract_if(.., is_new)) {
            let recent = match &self.recent {
                Some(recent) => recent,
                None => self.recent.insert(sample(self.client, topic).await),
            };
            let own_part = copies::part_of(record, part);
            let protobuf = schemas.schema(part).filter(|schema| matches!(schema, Schema::Protobuf(_)));
            let own_message = protobuf.and_then(|schema| schema.record_name(&own_part.plausible_framing()?.payload()));
            let mut known = Vec::new();
            for stored in recent {
                // Message indexes belong to the record's own schema, whose messages may have another order.
                let message = match &own_message {
                    Some(own) => Some(schemas.stored_type(stored, part).await?.unwrap_or_else(|| own.clone())),
                    None => None,
                };
                known.push(Form::candidates(part_of(stored, part), message));
            }
            let usual = usual_form(&known, &Form::candidates(own_part, own_message));
            if let Some(usual) = usual.filter(|usual| !self.has_subject || matches!(usual, Form::Framed(Some(_)))) {
                let (name, (what, remedy)) = (part_name(part), usual.describe(part));
                let own_form = match (schemas.schema(part), part) {
                    (Some(Schema::Protobuf(_)), Part::Value) => "--message NAME".to_owned(),
                    (Some(_), _) => format!("--subject {topic}-value"),
                    (None, Part::Key) => "--key-type string".to_owned(),
                    (None, Part::Value) => "--raw".to_owned(),
                };
                return Err(Failure::Message(format!(
                    "the recent {name}s of {topic} are {}, unlike this one, so consumers may fail at it. If those \
                     records are correct, {remedy}. If this one is, add {own_form}",
                    printable(&what)
                )));
            }
        }
        Ok(())
    }
}

/// The most frequent form among the `known` records, if it is clearly more frequent than the input's `own` form.
/// Frequencies are compared so that a few wrongly encoded records in the topic do not hide the difference.
fn usual_form<'a>(known: &'a [Vec<Form>], own: &[Form]) -> Option<&'a Form> {
    let frequency = |form: &Form| known.iter().filter(|forms| forms.contains(form)).count();
    let usual = known.iter().flatten().rev().max_by_key(|form| frequency(form))?;
    own.iter().all(|form| 2 * frequency(form) <= frequency(usual)).then_some(usual)
}

async fn sample(client: &Client, topic: &str) -> Vec<ConsumerRecord> {
    let recent = tokio::time::timeout(SAMPLE_TIMEOUT, readable_records(client, topic)).await;
    recent.unwrap_or_else(|_| Err(Failure::Message("no response".to_owned()))).unwrap_or_else(|why| {
        complain!("WARN the input is not compared with the recent records of {topic}: {why}");
        Vec::new()
    })
}
