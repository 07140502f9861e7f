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

use super::copies;
use super::readable_records;
use super::schemas::Schemas;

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
    fn candidates(part: RecordPart<'_>, schema: Option<&Schema>) -> Vec<Form> {
        let (Some(data), framed) = (part.data, part.plausible_framing()) else { return Vec::new() };
        let protobuf = schema.filter(|schema| matches!(schema, Schema::Protobuf(_)));
        let is_number = part.part == Part::Key && data.len() <= 8 && Primitive::guess(data).is_some();
        let mut forms = Vec::from_iter(is_number.then_some(Form::Number(data.len())));
        forms.extend(framed.map(|it| Form::Framed(protobuf.and_then(|schema| schema.record_name(&it.payload())))));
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
    key_type: Option<KeyType>,
    recent: Option<Vec<ConsumerRecord>>,
}

impl Comparison<'_> {
    pub fn new(client: &Client, parts: Vec<Part>, key_type: Option<KeyType>) -> Comparison<'_> {
        Comparison { client, unchecked: parts, key_type, recent: None }
    }

    pub async fn check(&mut self, record: &ProducerRecord, schemas: &Schemas<'_>) {
        let topic = &*record.topic;
        let is_present = |part: &mut Part| if *part == Part::Key { &record.key } else { &record.value }.is_some();
        for part in Vec::from_iter(self.unchecked.extract_if(.., is_present)) {
            let recent = match &self.recent {
                Some(recent) => recent,
                None => self.recent.insert(sample(self.client, topic).await),
            };
            let own = match (&record.key, self.key_type.filter(|_| part == Part::Key)) {
                // The bytes of a number can look like text.
                (Some(key), Some(KeyType::Integer | KeyType::Long | KeyType::Double)) => vec![Form::Number(key.len())],
                _ => Form::candidates(copies::part_of(record, part), schemas.schema(part)),
            };
            let known =
                Vec::from_iter(recent.iter().map(|it| Form::candidates(part_of(it, part), schemas.schema(part))));
            if let Some(usual) = usual_form(&known, &own) {
                let (name, (what, remedy)) = (part_name(part), usual.describe(part));
                let what = printable(&what);
                complain!(
                    "WARN the recent {name}s of {topic} are {what}, unlike this one, so consumers may fail at it. If those \
                     records are correct, {remedy}"
                );
            }
        }
    }
}

/// The most frequent form among the `known` records, if it is clearly more frequent than the input's `own` form.
/// Frequencies are compared so that a few wrongly encoded records in the topic do not suppress the warning.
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
