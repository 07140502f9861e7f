//! Turns input into drafts of records, as the flags for the format say.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{Properties, raw_key_value};
use raftsman_cli_support::output::complain;
use raftsman_client::ProducerRecord;
use raftsman_kafka_tools::console_producer::LineReader;
use raftsman_schemas::readable::fields::{items, members};
use raftsman_schemas::readable::{FieldPath, Root};
use serde::de::IgnoredAny;
use tokio::sync::mpsc::{Receiver, channel};

use super::input::Input;
use super::lines::{self, Rest, Texts, compact};
use super::table::{Table, TableArguments};
use crate::records::line;
use crate::records::line::{RecordLine, Source, UsesSchema};

/// Drafts that are read ahead of the producer. A whole file can be large.
const DRAFTS_AHEAD: usize = 256;

#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Input")]
pub struct Reader {
    /// Make each line a record, whatever the input looks like.
    #[arg(long, group = "kind")]
    pub lines: bool,
    /// Make each item of a JSON array a record.
    #[arg(long, group = "kind")]
    pub json_array: bool,
    /// Make each row of a CSV file a JSON object, with the field names of the header row.
    #[arg(long, group = "kind")]
    pub csv: bool,
    /// Make each file one record, byte for byte.
    #[arg(long, group = "kind")]
    pub whole_file: bool,
    /// Read the lines of `raftsman consume --json`, and copy keys, values, headers and timestamps.
    #[arg(long, group = "kind")]
    pub records: bool,
    #[command(flatten)]
    pub table: TableArguments,
    /// The key of all records.
    #[arg(short, long, allow_negative_numbers = true, group = "keys", conflicts_with = "records")]
    pub key: Option<String>,
    /// Take each record's key from its line, up to this separator.
    #[arg(long, value_name = "TEXT", group = "keys", conflicts_with_all = ["json_array", "csv", "whole_file", "records"])]
    pub key_separator: Option<String>,
    /// Take each record's key from this CSV column or JSON field, such as customer.id.
    #[arg(long, value_name = "FIELD", group = "keys", conflicts_with = "records")]
    pub key_field: Option<String>,
    /// A header of all records; may be repeated.
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = raw_key_value)]
    pub header: Vec<(String, String)>,
    /// Text that stands for null, in a line or a CSV cell. A record with a null value is a tombstone.
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["json_array", "whole_file", "records"])]
    pub null_marker: Option<String>,
    /// The string fields of the topic's schema, if it has one.
    #[arg(skip)]
    pub text_fields: Option<Vec<String>>,
    /// What has been printed, because files are read twice.
    #[arg(skip)]
    pub printed: Arc<Mutex<BTreeSet<String>>>,
}

/// A record before its schemas and its partition are applied.
#[derive(Debug)]
pub struct Draft {
    /// It has a partition only if it is a copy.
    pub record: ProducerRecord,
    /// For the key and the value.
    pub uses_schema: [UsesSchema; 2],
    pub is_aborted: bool,
    pub source: Source,
    pub place: Place,
}

/// Where in the input a record is.
#[derive(Debug, Clone)]
pub struct Place {
    path: Option<Arc<Path>>,
    /// `line` or `item`, and its number. `None` for a whole file.
    position: Option<(&'static str, usize)>,
}

impl Place {
    pub fn failure(&self, why: impl std::fmt::Display) -> Failure {
        let path = self.path.as_ref().map(|path| format!("{}: ", path.display())).unwrap_or_default();
        let position = self.position.map(|(unit, number)| format!("{unit} {number}: ")).unwrap_or_default();
        Failure::Message(format!("{path}{position}{why}"))
    }
}

type Emit<'a> = dyn FnMut(Draft) -> Result<(), String> + 'a;

impl Reader {
    /// Whether records are sent before the input has ended.
    pub fn streams(&self) -> bool {
        !(self.json_array || self.csv || self.whole_file)
    }

    pub fn has_keys(&self) -> bool {
        self.records || self.key.is_some() || self.key_separator.is_some() || self.key_field.is_some()
    }

    /// Reads in a separate thread, because a read from a pipe cannot be cancelled. An error is the last item.
    pub fn start(&self, inputs: Vec<Input>) -> Receiver<Result<Draft, Failure>> {
        let (sender, drafts) = channel(if self.whole_file { 1 } else { DRAFTS_AHEAD });
        let reader = self.clone();
        std::thread::spawn(move || {
            let mut emit = |draft| sender.blocking_send(Ok(draft)).map_err(|_| "the producer has ended".to_owned());
            let warn = |warning: String| {
                if reader.printed.lock().unwrap_or_else(PoisonError::into_inner).insert(warning.clone()) {
                    complain!("WARN {warning}");
                }
            };
            if let Err(failure) = reader.read(&inputs, &warn, &mut emit) {
                // Without a receiver, the command has ended for another reason.
                let _ = sender.blocking_send(Err(failure));
            }
        });
        drafts
    }

    pub fn read(&self, inputs: &[Input], warn: &dyn Fn(String), emit: &mut Emit<'_>) -> Result<(), Failure> {
        let failure = |input: &Input, why: String| Place { path: input.path.clone(), position: None }.failure(why);
        let mut tables = Vec::new();
        for input in inputs.iter().filter(|_| self.csv) {
            tables.push(Table::scan(input, self).map_err(|why| failure(input, why))?);
        }
        Table::share_types(&mut tables);
        for (index, input) in inputs.iter().enumerate() {
            let warn = |why| warn(failure(input, why).to_string());
            self.read_one(input, tables.get(index), &warn, emit).map_err(|why| failure(input, why))?;
        }
        Ok(())
    }

    fn read_one(
        &self,
        input: &Input,
        table: Option<&Table>,
        warn: &dyn Fn(String),
        emit: &mut Emit<'_>,
    ) -> Result<(), String> {
        let place = |position| Place { path: input.path.clone(), position };
        let mut finish = |position: Option<(&'static str, usize)>, line: RecordLine| {
            let RecordLine { record, uses_schema, is_aborted, source } = line;
            let record = self.complete(record).map_err(|why| at(position, &why))?;
            emit(Draft { record, uses_schema, is_aborted, source, place: place(position) })
        };
        let of_value = |value: Bytes| plain(ProducerRecord { value: Some(value), ..ProducerRecord::default() });
        if self.whole_file {
            input.bytes().map_err(lines::unreadable).and_then(|bytes| finish(None, of_value(bytes)))
        } else if self.json_array {
            read_array(input, &mut |number, json| finish(Some(("item", number)), of_value(json.into())))
        } else if let Some(table) = table {
            table.read(input, self, warn, &mut |number, json| finish(Some(("line", number)), of_value(json.into())))
        } else if self.records {
            read_records(input, &mut |number, line| finish(Some(("line", number)), line))
        } else {
            let mut splitter = self.splitter().map_err(|failure| failure.to_string())?;
            lines::read(input, self, warn, &mut |number, text| match splitter.parse_numbered(number, text) {
                Ok(record) => record.map_or(Ok(()), |record| finish(Some(("line", number)), plain(record))),
                Err(failure) => Err(failure.to_string()),
            })
        }
    }

    /// The records in the content of a file, for the fuzzer.
    pub fn read_bytes(&self, bytes: &[u8]) -> Result<Vec<ProducerRecord>, Failure> {
        let mut records = Vec::new();
        self.read(&[Input::loaded(bytes)], &drop, &mut |draft| {
            records.push(draft.record);
            Ok(())
        })?;
        Ok(records)
    }

    fn splitter(&self) -> Result<LineReader, Failure> {
        let mut properties = Properties::default();
        properties.set("parse.key", Some(self.key_separator.is_some()));
        properties.set("key.separator", self.key_separator.as_ref());
        properties.set("null.marker", self.null_marker.as_ref());
        LineReader::new(&properties)
    }

    /// Adds the key and the headers that the flags give.
    fn complete(&self, mut record: ProducerRecord) -> Result<ProducerRecord, String> {
        if let Some(key) = &self.key {
            record.key = Some(key.clone().into());
        }
        if let Some(field) = &self.key_field {
            record.key = Some(key_in(record.value.as_deref().unwrap_or_default(), field)?.into());
        }
        record.headers.extend(self.header.iter().map(|(name, value)| (name.clone(), Some(value.clone().into()))));
        Ok(record)
    }
}

fn plain(record: ProducerRecord) -> RecordLine {
    RecordLine {
        record,
        uses_schema: [const { UsesSchema::IfRegistered }; 2],
        is_aborted: false,
        source: Source::default(),
    }
}

fn at(position: Option<(&'static str, usize)>, why: &str) -> String {
    Place { path: None, position }.failure(why).to_string()
}

/// `field` is the name of a member, or else a path.
fn key_in(value: &[u8], field: &str) -> Result<String, String> {
    let json = str::from_utf8(value).unwrap_or_default().trim_start_matches('\u{feff}');
    let mut found = Vec::from_iter(members(json).filter(|(name, _)| name == field).map(|(_, json)| json.to_owned()));
    if found.is_empty()
        && let Ok([path @ FieldPath { root: Root::Value, .. }]) = FieldPath::parse_list(field).as_deref()
    {
        path.select(json, &mut |json| found.push(json.to_owned()));
    }
    match &found[..] {
        [] => {
            let names = raftsman_types::listed(members(json).map(|(name, _)| name), 10);
            let hint = if names.is_empty() { "it is no JSON object".to_owned() } else { format!("it has {names}") };
            Err(format!("the value has no field {field} for --key-field; {hint}"))
        }
        [json] if json == "null" || json == r#""""# => Err(format!("the key field {field} is empty")),
        [json] => Ok(serde_json::from_str(json).unwrap_or_else(|_| json.clone())),
        _ => Err(format!("the key field {field} has several values")),
    }
}

fn read_array(input: &Input, emit: &mut dyn FnMut(usize, String) -> Result<(), String>) -> Result<(), String> {
    let (mut texts, mut text) = (Texts::of(input)?, String::new());
    while let Some(line) = texts.next_text()? {
        text.extend([&*line, "\n"]);
    }
    if !text.trim_start().starts_with('[') {
        let remedy = "leave out --json-array for objects, or select an array with `jq .NAME`";
        return Err(format!("the input is no JSON array; {remedy}"));
    }
    serde_json::from_str::<IgnoredAny>(&text).map_err(|error| format!("the JSON array is not valid: {error}"))?;
    items(&text).zip(1..).try_for_each(|(item, number)| emit(number, compact(item)))
}

fn read_records(input: &Input, emit: &mut dyn FnMut(usize, RecordLine) -> Result<(), String>) -> Result<(), String> {
    let mut texts = Texts::of(input)?;
    while let Some(mut line) = texts.next_text()? {
        let number = texts.number;
        if line.trim_end() == "{" {
            match texts.complete_json(line.clone().into_bytes())? {
                Rest::Complete(json) => line = json,
                Rest::Invalid(why) => return Err(why),
                Rest::Missing => {}
            }
        } else if line::has_added_blanks(&line) && serde_json::from_str::<IgnoredAny>(&line).is_ok() {
            line = compact(&line);
        }
        if !line.trim().is_empty() {
            emit(number, line::read(&line).map_err(|why| format!("line {number}: {why}"))?)?;
        }
    }
    Ok(())
}
