//! `raftsman produce`: the console producer, with the topic's schemas.

use std::io::IsTerminal;
use std::process::ExitCode;

use bytes::Bytes;
use clap::Args;
use raftsman_client::{Producer, ProducerRecord};
use serde_json::json;

use super::{ClientArguments, find_partitions};
use crate::console_producer::{Encoder, LineReader, send_input};
use crate::dialog::Format;
use crate::failure::Failure;
use crate::kafka::{Properties, block_on, raw_key_value, report_unreachable};
use crate::output::{complain, count, say};

#[derive(Debug, Args)]
#[command(after_help = r#"If the registry has the subject TOPIC-value or TOPIC-key, the input is JSON, and is encoded
with the subject's latest Avro, Protobuf or JSON schema. `raftsman schemas` registers one.

Examples:
  echo hello | raftsman produce greetings
  echo '{"id": 1, "total": 250}' | raftsman produce orders -k a -H source=shop
  raftsman produce prices --key-separator : < prices.txt
  echo NULL | raftsman produce prices -k apple --null-marker NULL"#)]
pub struct Arguments {
    /// The topic. Each line of standard input that is not blank becomes a record.
    topic: String,
    /// The key of all records.
    #[arg(short, long, allow_negative_numbers = true)]
    key: Option<String>,
    /// Take each record's key from its line, up to this separator.
    #[arg(long, value_name = "TEXT", conflicts_with = "key")]
    key_separator: Option<String>,
    /// A header of all records; may be repeated.
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = raw_key_value)]
    header: Vec<(String, String)>,
    /// The partition. By default, the key decides, as in Java's client.
    #[arg(short, long)]
    partition: Option<i32>,
    /// Text that stands for null. A record with a null value is a tombstone.
    #[arg(long, value_name = "TEXT")]
    null_marker: Option<String>,
    /// Send the input as it is, even if the topic has a schema.
    #[arg(long)]
    raw: bool,
    #[command(flatten)]
    format: Format,
    #[command(flatten)]
    client: ClientArguments,
}

impl Arguments {
    fn line_reader(&self) -> Result<LineReader, Failure> {
        let mut properties = Properties::default();
        properties.set("parse.key", Some(self.key_separator.is_some()));
        properties.set("key.separator", self.key_separator.as_ref());
        properties.set("null.marker", self.null_marker.as_ref());
        Ok(LineReader::new(&properties)?.with_template(ProducerRecord {
            partition: self.partition,
            key: self.key.clone().map(Bytes::from),
            headers: self.header.iter().map(|(name, value)| (name.clone(), Some(value.clone().into()))).collect(),
            ..ProducerRecord::default()
        }))
    }
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    let topic = arguments.topic.as_str();
    let reader = arguments.line_reader()?;
    let target = arguments.client.resolve()?;
    let properties = target.properties(&arguments.client.command_property)?;
    let (mut client_options, options) = properties.producer_options("raftsman-produce")?;
    client_options.allow_auto_topic_creation = false;
    properties.reject_transactions()?;
    properties.warn_of_unused("the producer");
    block_on(async {
        let client = target.connect(client_options).await?;
        find_partitions(&client, topic, arguments.partition.as_slice()).await?;
        let mut encoder = None;
        if !arguments.raw
            && let Some(registry) = arguments.client.registry(&target, &client).await?
        {
            let has_keys = arguments.key.is_some() || reader.has_keys();
            let unknown = |why| Failure::Message(format!("cannot use the schemas of {topic}: {why}; --raw skips them"));
            encoder = Some(Encoder::with_latest_schemas(registry, &topic.into(), has_keys).await.map_err(unknown)?);
        }
        let schema_id = encoder.as_ref().and_then(Encoder::value_schema_id);
        if std::io::stdin().is_terminal() {
            complain!("Type one record per line. Ctrl-D ends the input.");
        }
        report_unreachable(&client);
        let (written, outcome) = send_input(Producer::new(client, options), topic.into(), false, reader, encoder).await;
        if arguments.format.json {
            say!("{}", json!({ "topic": topic, "records": written, "value_schema_id": schema_id }));
        } else {
            let schema = schema_id.map_or("without a schema".to_owned(), |id| format!("with schema {id}"));
            say!("Produced {} to {topic}, {schema}.", count(written, "record"));
        }
        outcome
    })
}
