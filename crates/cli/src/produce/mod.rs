//! `raftsman produce`: records from files or standard input, with the topic's schemas.
//!
//! `input` opens the files. `reader` turns them into drafts, with `lines` and `table` for those formats. `schemas`
//! encodes a draft or checks it with `copies`, `encoding` compares it with the topic's, and `stored_keys` or
//! `placement` chooses its partition. Input that can be read twice is checked first, also against the `limits`.

mod copies;
mod encoding;
mod guess;
mod input;
mod limits;
mod lines;
mod placement;
mod reader;
mod rows;
mod schedule;
mod schemas;
mod stored_keys;
mod table;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::io::{IsTerminal, stdin};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use encoding::{Comparison, Encoding};
use input::Input;
use limits::Limits;
use placement::{Placement, PlacementArguments};
use raftsman_cli_support::addressing::Target;
use raftsman_cli_support::dialog::Format;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{block_on, report_unreachable};
use raftsman_cli_support::output::{complain, count, say};
use raftsman_cli_support::signals::EndSignals;
use raftsman_client::{Client, ConsumerRecord, Partitioner, Producer, ProducerOptions, ProducerRecord};
use raftsman_kafka_tools::console_producer::Sender;
use raftsman_metadata::{Operation, Resource};
use raftsman_schemas::registry::wire::Part;
use raftsman_types::ErrorCode;
use reader::Draft;
pub use reader::Reader;
use schedule::Schedule;
use schemas::Schemas;
use serde_json::json;
use stored_keys::StoredKeys;
use tokio::sync::mpsc::Receiver;
use tokio::time::{Instant, timeout_at};

use crate::client_arguments::ClientArguments;
use crate::denial::explained;
use crate::position::now_ms;
use crate::status_line::StatusLine;
use crate::topics::lookup::find_partitions;

/// The maximum number of copied records that are read ahead to determine which key hash the original topic uses.
const LOOKAHEAD_RECORDS: usize = 1_000;
/// A pipe that never ends may have too few keys, and must still deliver its records.
const LOOKAHEAD_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
#[command(
    after_help = r#"By default, each line that is not blank becomes a record, and so does each indented JSON object.
Files are checked before anything is written, also against the topic's settings if you may read them.

If the registry has the subject TOPIC-value or TOPIC-key, the input is JSON, and is encoded
with the subject's latest Avro, Protobuf or JSON schema. `raftsman schemas` registers one.

Examples:
  echo hello | raftsman produce greetings
  echo '{"id": 1, "total": 250}' | raftsman produce orders -k a -H source=shop
  raftsman produce orders order-1.json order-2.json
  raftsman produce orders --csv orders.csv --key-field id
  raftsman produce images --whole-file logo.png
  raftsman consume orders --json | raftsman produce orders-copy --records
  echo reminder | raftsman produce emails --delay 2h
  raftsman produce prices --key-separator : < prices.txt
  raftsman produce prices -k apple --tombstone"#
)]
pub struct Arguments {
    /// The topic.
    topic: String,
    /// The files to read. By default, and for -, standard input.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Send the input as it is, even if the topic has a schema. With --records, keep schema IDs without a check.
    #[arg(long)]
    raw: bool,
    /// Delete --key from a compacted topic: search the topic for it, and write a null value wherever it is stored.
    #[arg(long, requires = "key", conflicts_with_all = ["files", "kind", "null_marker", "key_separator", "key_field"])]
    tombstone: bool,
    #[command(flatten)]
    format: Format,
    #[command(flatten)]
    reader: Reader,
    #[command(flatten)]
    encoding: Encoding,
    #[command(flatten)]
    placement: PlacementArguments,
    #[command(flatten)]
    schedule: Schedule,
    #[command(flatten)]
    client: ClientArguments,
}

impl Arguments {
    /// clap waives `requires` if another flag conflicts with the required one.
    fn check(&self) -> Result<(), Failure> {
        let Reader { csv, records, table, .. } = &self.reader;
        if !csv
            && (table.no_quotes
                || table.delimiter.is_some()
                || table.decimal_mark.is_some()
                || !table.text_column.is_empty())
        {
            return Err(Failure::Usage(
                "--delimiter, --decimal-mark, --no-quotes and --text-column need --csv".to_owned(),
            ));
        }
        if !records && self.placement.keep_partitions {
            return Err(Failure::Usage("--keep-partitions needs --records".to_owned()));
        }
        Ok(())
    }
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    arguments.check()?;
    let topic = arguments.topic.as_str();
    let inputs = if arguments.tombstone { vec![Input::loaded(b"null")] } else { Input::all(&arguments.files)? };
    let target = arguments.client.resolve()?;
    let mut properties = target.properties(&arguments.client.command_property)?;
    properties.set_default("batch.size", &ProducerOptions::LARGE_BATCH_BYTES.to_string());
    let (mut client_options, options) = properties.producer_options("raftsman-produce")?;
    client_options.allow_auto_topic_creation = false;
    properties.reject_transactions()?;
    properties.warn_of_unused("the producer");
    let has_class = options.partitioner != Partitioner::ByKey || properties.get("partitioner.class").is_some();
    if has_class && arguments.placement.partitioner.is_some() {
        return Err(Failure::Usage("--partitioner and the partitioner.* properties exclude each other".to_owned()));
    }
    block_on(async {
        let client = target.connect(client_options).await?;
        let outcome = write(arguments, inputs, (&target, &client), options, has_class).await;
        explained(&client, &[(Operation::Write, Resource::Topic(topic))], outcome).await
    })
}

async fn write(
    arguments: &Arguments,
    inputs: Vec<Input>,
    (target, client): (&Target, &Client),
    options: ProducerOptions,
    has_partitioner_class: bool,
) -> Result<ExitCode, Failure> {
    let topic = arguments.topic.as_str();
    let partitions = find_partitions(client, topic, &[]).await?.len() as i32;
    if let Some(partition) = arguments.placement.partition {
        find_partitions(client, topic, &[partition]).await?;
    }
    let mut schemas = Schemas::new(arguments, target, client);
    // Copies without schemas need no registry.
    if !arguments.reader.records {
        schemas.look_up().await?;
    }
    arguments.encoding.check(schemas.schema(Part::Value))?;
    let limits = limits(arguments, &inputs, client, &options).await?;
    let options = ProducerOptions { batch_bytes: options.batch_bytes.min(limits.max_batch_bytes()), ..options };
    let schedule = arguments.schedule.for_topic(client, topic).await?;
    let mut reader = Reader { text_fields: schemas.text_fields(), ..arguments.reader.clone() };
    reader.null_marker = reader.null_marker.or(arguments.tombstone.then(|| "null".to_owned()));
    let is_typed = !arguments.tombstone && inputs.iter().any(Input::is_standard_input) && stdin().is_terminal();
    if is_typed {
        complain!(
            "{} Ctrl-D ends the input.",
            if reader.streams() { "Type one record per line." } else { "Type the data." }
        );
    }
    report_unreachable(client);
    let mut run = Run {
        topic: topic.into(),
        comparison: Comparison::new(client, arguments),
        stored_keys: StoredKeys::new(arguments, client),
        reader,
        schemas,
        limits,
        schedule,
        placement: Placement::new(&arguments.placement, topic, partitions, client, has_partitioner_class),
        progress: StatusLine::on_stderr(!is_typed),
        aborted: 0,
    };
    let mut sender = Sender::new(Producer::new(client.clone(), options), false);
    let mut signals = None;
    let outcome = run.produce(inputs, &mut sender, &mut signals).await;
    run.progress.clear();
    let (written, outcome) = sender.finish(outcome).await;
    run.report(written, arguments.format);
    outcome
}

/// Lines from a pipe are not checked in advance, and so need no request.
async fn limits(
    arguments: &Arguments,
    inputs: &[Input],
    client: &Client,
    options: &ProducerOptions,
) -> Result<Limits, Failure> {
    let Arguments { topic, reader, .. } = arguments;
    let mut limits = Limits::new(options);
    if reader.records || !reader.streams() || !inputs.iter().all(Input::is_stream) {
        limits.read_topic(client, topic).await?;
    }
    if reader.records && limits.has_log_append_time {
        complain!("WARN {topic} replaces the records' timestamps, because its message.timestamp.type is LogAppendTime");
    }
    Ok(limits)
}

struct Run<'a> {
    topic: Arc<str>,
    comparison: Comparison<'a>,
    stored_keys: StoredKeys<'a>,
    reader: Reader,
    schemas: Schemas<'a>,
    limits: Limits,
    schedule: Schedule,
    placement: Placement<'a>,
    progress: StatusLine,
    /// The lines that were skipped because they are marked as aborted.
    aborted: usize,
}

impl Run<'_> {
    /// Sets `signals` when the first record can be sent, so that a signal does not cut the final flush short.
    async fn produce(
        &mut self,
        mut inputs: Vec<Input>,
        sender: &mut Sender,
        signals: &mut Option<EndSignals>,
    ) -> Result<ExitCode, Failure> {
        if !self.reader.streams() {
            inputs = Input::load_streams(inputs).await?;
        }
        let files = Vec::from_iter(inputs.iter().filter(|input| !input.is_stream()).cloned());
        let has_streams = files.len() < inputs.len();
        let total = self.check(files).await?;
        let of_total = if has_streams { String::new() } else { format!(" of {total}") };
        let mut drafts = self.reader.start(inputs);
        let mut interrupted = std::pin::pin!(signals.insert(EndSignals::listen()?).received());
        let mut ahead = VecDeque::<Result<Draft, Failure>>::new();
        let mut exit_code = None;
        loop {
            if exit_code.is_some() {
                // Records that have been read already are still sent.
                drafts.close();
            }
            let draft = match ahead.pop_front() {
                Some(draft) => draft?,
                None => tokio::select! {
                    draft = drafts.recv() => match draft {
                        Some(draft) => draft?,
                        None => return Ok(exit_code.map_or(ExitCode::SUCCESS, ExitCode::from)),
                    },
                    signal = &mut interrupted, if exit_code.is_none() => {
                        exit_code = Some(signal.exit_code);
                        continue;
                    }
                    never = sender.report_failures() => match never {},
                },
            };
            if draft.is_aborted {
                self.aborted += 1;
                continue;
            }
            if self.placement.needs_later_keys(&draft.record).await? {
                tokio::select! {
                    () = look_ahead(&mut self.placement, &mut drafts, &mut ahead) => {}
                    signal = &mut interrupted, if exit_code.is_none() => exit_code = Some(signal.exit_code),
                }
                self.placement.stop_learning();
            }
            let (records, is_placed) = self.prepare(draft).await?;
            for mut record in records {
                if !is_placed {
                    record.partition = self.placement.partition(&record).await?;
                }
                record.timestamp_ms = self.schedule.timestamp_ms(now_ms()).or(record.timestamp_ms);
                sender.send(record).await?;
            }
            self.progress.show(|| format!("Sent {}{of_total} records", sender.sent()));
        }
    }

    /// Encodes a draft, and rejects it if it would do harm. Returns whether the records have their partitions already.
    async fn prepare(&mut self, draft: Draft) -> Result<(Vec<ProducerRecord>, bool), Failure> {
        let (place, typed_key) = (draft.place.clone(), draft.record.key.clone());
        let record = ProducerRecord { topic: self.topic.clone(), ..self.schemas.encode(draft).await? };
        if self.schedule.timestamp_ms(0).is_none() {
            self.limits.check_age(&record, now_ms()).map_err(|why| place.failure(why))?;
        }
        let stored = match typed_key {
            Some(key) => self.stored_keys.matching(&record, &key, &mut self.schemas).await?,
            None => Vec::new(),
        };
        self.comparison.check(&record, !stored.is_empty(), &mut self.schemas).await?;
        Ok(if stored.is_empty() { (vec![record], false) } else { (stored, true) })
    }

    /// Reads and encodes all records of the files without sending them, and returns their number.
    async fn check(&mut self, files: Vec<Input>) -> Result<usize, Failure> {
        let (mut drafts, mut total) = (self.reader.start(files), 0);
        while let Some(draft) = drafts.recv().await.transpose()? {
            if draft.is_aborted {
                continue;
            }
            let place = draft.place.clone();
            for record in self.prepare(draft).await?.0 {
                let checked = self.placement.check(&record).and_then(|()| self.limits.check(&record));
                checked.map_err(|why| place.failure(why))?;
            }
            total += 1;
            self.progress.show(|| format!("Checked {total} records"));
        }
        Ok(total)
    }

    fn report(&self, written: usize, format: Format) {
        if self.aborted > 0 {
            complain!("WARN skipped {} of aborted transactions", count(self.aborted, "record"));
        }
        let (topic, schema_id) = (&*self.topic, self.schemas.value_schema_id());
        if format.json {
            return say!("{}", json!({ "topic": topic, "records": written, "value_schema_id": schema_id }));
        }
        let schema = match schema_id {
            Some(id) => format!(", with schema {id}"),
            None if self.reader.records => String::new(),
            None => ", without a schema".to_owned(),
        };
        say!("Produced {} to {topic}{schema}.", count(written, "record"));
    }
}

/// The topic's latest records, or none if the user may not read them.
async fn readable_records(client: &Client, topic: &str) -> Result<Vec<ConsumerRecord>, Failure> {
    match client.recent_records(topic, &[]).await {
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => Ok(Vec::new()),
        recent => Ok(recent?),
    }
}

/// Collects drafts until their keys show the original's hash. An error keeps its place among them.
async fn look_ahead(
    placement: &mut Placement<'_>,
    drafts: &mut Receiver<Result<Draft, Failure>>,
    ahead: &mut VecDeque<Result<Draft, Failure>>,
) {
    let deadline = Instant::now() + LOOKAHEAD_TIMEOUT;
    let mut is_in_doubt = true;
    while is_in_doubt && ahead.len() < LOOKAHEAD_RECORDS {
        let Ok(draft) = timeout_at(deadline, drafts.recv()).await else {
            return complain!(
                "WARN too few keys have arrived to recognize their hash; see --partitioner and --keep-partitions"
            );
        };
        is_in_doubt = matches!(&draft, Some(Ok(draft)) if placement.learn_from_copy(&draft.record));
        ahead.extend(draft);
    }
}
