//! Decodes, filters and prints records, and sums up what the user should know about them.

use std::collections::BTreeSet;
use std::io::{IsTerminal, stdout};

use raftsman_cli_support::addressing::Target;
use raftsman_cli_support::delivery::is_pipe;
use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, count};
use raftsman_client::scan::Status;
use raftsman_client::{Client, ConsumerRecord};
use raftsman_kafka_tools::console_consumer::{Decoder, OUTPUT_BYTES, names_schema, write_out};
use raftsman_schemas::readable::{FieldFilter, FieldPath};
use raftsman_schemas::registry::wire::Part;

use super::Arguments;
use super::latest::Latest;
use crate::records::decoded::{Data, DecodedRecord, SCHEMA, titles};
use crate::records::line;
use crate::status_line::StatusLine;

/// How many records are searched for another spelling of a missing field.
const SPELLING_SAMPLE: usize = 100;

pub struct Printer<'a> {
    pub arguments: &'a Arguments,
    pub target: &'a Target,
    pub client: &'a Client,
    /// The offsets that are still to be read, if the command has an end.
    pub offsets_left: i64,
    /// For `--latest`, the keys of the partition that is being read.
    pub latest: Option<Latest>,
    /// Set by the first record that names a schema. The error says why there is no registry.
    decoder: Option<Result<Decoder, String>>,
    is_terminal: bool,
    progress: StatusLine,
    warned: BTreeSet<String>,
    scanned: usize,
    printed: usize,
    /// The number of aborted records among the printed ones.
    aborted: usize,
    pending: usize,
    undecoded: usize,
}

impl<'a> Printer<'a> {
    pub fn new(arguments: &'a Arguments, target: &'a Target, client: &'a Client) -> Printer<'a> {
        let is_terminal = stdout().is_terminal();
        Printer {
            arguments,
            target,
            client,
            offsets_left: 0,
            latest: None,
            decoder: None,
            is_terminal,
            // The program behind a pipe may use the terminal itself.
            progress: StatusLine::on_stderr(!is_pipe()),
            warned: BTreeSet::new(),
            scanned: 0,
            printed: 0,
            aborted: 0,
            pending: 0,
            undecoded: 0,
        }
    }

    pub fn is_done(&self) -> bool {
        Some(self.printed) == self.arguments.max_messages
    }

    /// Prints the matching records up to the limit.
    pub async fn print(&mut self, mut records: &[(ConsumerRecord, Status)]) -> Result<(), Failure> {
        while !records.is_empty() && !self.is_done() {
            let (output, examined) = self.format(records).await?;
            write_out(&output)?;
            records = &records[examined..];
        }
        let Printer { scanned, printed, offsets_left, .. } = *self;
        if offsets_left > 0 {
            self.progress.show(|| format!("Read {scanned} records, printed {printed}, up to {offsets_left} to go"));
        }
        Ok(())
    }

    /// Formats the matching records, up to the limit or until the output is large. Returns the output, and how many
    /// records it has examined.
    pub async fn format(&mut self, records: &[(ConsumerRecord, Status)]) -> Result<(Vec<u8>, usize), Failure> {
        let has_headers = self.printed == 0 && records.iter().any(|(record, _)| !record.headers.is_empty());
        let (mut output, mut examined) = (Vec::new(), 0);
        for (record, status) in records {
            if self.is_done() || output.len() >= OUTPUT_BYTES {
                break;
            }
            examined += 1;
            if let Some(latest) = &mut self.latest
                && !latest.admit(record)?
            {
                continue;
            }
            let mut decoded = DecodedRecord::stored(record, *status);
            if !self.arguments.raw {
                decoded.key = self.decode(record, Part::Key).await?;
                decoded.value = self.decode(record, Part::Value).await?;
            }
            self.scanned += 1;
            if self.arguments.filter.as_ref().is_none_or(|filter| matches(filter, &decoded, self.scanned)) {
                self.append(&decoded, has_headers, &mut output);
            }
        }
        if self.is_terminal && !output.is_empty() {
            self.progress.clear();
        }
        Ok((output, examined))
    }

    fn append(&mut self, record: &DecodedRecord<'_>, has_headers: bool, output: &mut Vec<u8>) {
        match (self.arguments.values, self.arguments.format.json, self.is_terminal) {
            (true, _, true) => output.extend(record.value.for_terminal().bytes()),
            (true, _, false) => output.extend(record.value.bytes()),
            (_, true, true) => output.extend(json_for_terminal(&line::write(record)).bytes()),
            (_, true, false) => output.extend(line::write(record).bytes()),
            _ if self.printed == 0 => output.extend(format!("{}\n{}", titles(has_headers), record.row()).bytes()),
            _ => output.extend(record.row().bytes()),
        }
        output.push(b'\n');
        self.printed += 1;
        self.aborted += usize::from(record.status == Status::Aborted);
        self.pending += usize::from(record.status == Status::HeldBack);
    }

    async fn decode<'r>(&mut self, record: &'r ConsumerRecord, part: Part) -> Result<Data<'r>, Failure> {
        let bytes = if part == Part::Key { record.key.as_deref() } else { record.value.as_deref() };
        let plain = Data::without_schema(bytes, part == Part::Key);
        if !names_schema(record, part) {
            return Ok(plain);
        }
        let decoder = match &mut self.decoder {
            Some(decoder) => decoder,
            unset => unset.insert(match self.arguments.client.registry(self.target, self.client).await {
                Ok(Some(registry)) => Ok(Decoder::readable(registry)),
                Ok(None) => Err("it may have a schema, but there is no registry; add --registry URL".to_owned()),
                Err(failure) => Err(failure.to_string()),
            }),
        };
        let decoded = match decoder {
            Ok(decoder) => {
                let fetched = decoder.fetch(record, std::iter::once(part)).await;
                fetched.map_err(|why| Failure::Message(format!("{why}; --raw prints the stored bytes")))?;
                decoder.show(record, part, "null").map(|json| (json, decoder.type_name(record, part)))
            }
            Err(why) => Err(why.clone()),
        };
        match decoded {
            Ok((json, None)) => return Ok(Data::Decoded(SCHEMA, json)),
            Ok((json, Some(name))) => return Ok(Data::Named(name, json)),
            // A binary number can begin like a schema ID.
            Err(_) if matches!(plain, Data::Decoded(..)) => {}
            Err(why) => {
                if self.undecoded == 0 {
                    complain!("WARN offset {} of partition {} is not decoded: {why}", record.offset, record.partition);
                }
                self.undecoded += 1;
            }
        }
        Ok(plain)
    }

    pub fn warn_of_mismatches(&mut self) {
        for mismatch in self.arguments.filter.iter().flat_map(FieldFilter::mismatches) {
            if self.warned.insert(mismatch.clone()) {
                complain!("WARN {}", printable(&mismatch));
            }
        }
    }

    pub fn finish(&mut self) -> Result<(), Failure> {
        self.progress.clear();
        if self.scanned == 0 && !self.is_done() {
            complain!("There are no records in this range of {}.", self.arguments.topic);
        } else if let Some(filter) = &self.arguments.filter {
            complain!("Found {} of {}.", self.printed, count(self.scanned, "record"));
            for field in filter.unseen_fields() {
                let tip = filter.similar_field(field).map(|meant| format!("; did you mean {}?", printable(meant)));
                complain!("WARN no record has the field {field}{}", tip.unwrap_or_default());
            }
            self.warn_of_mismatches();
        }
        for (number, what) in
            [(self.aborted, "of aborted transactions"), (self.pending, "in or behind an open transaction")]
        {
            if number > 0 {
                complain!("WARN printed {} {what}; --read-committed omits such records", count(number, "record"));
            }
        }
        match self.undecoded {
            0 => Ok(()),
            undecoded => Err(Failure::Message(format!(
                "{undecoded} of the keys and values could not be decoded; if they have no schema, add --raw"
            ))),
        }
    }
}

fn matches(filter: &FieldFilter, record: &DecodedRecord<'_>, scanned: usize) -> bool {
    let select = |path: &FieldPath, visit: &mut dyn FnMut(&str)| record.select(path, visit);
    filter.note_fields(&select);
    if scanned <= SPELLING_SAMPLE {
        filter.note_spellings(&select);
    }
    filter.matches(&select)
}

/// JSON strings may contain DEL and the C1 controls without an escape.
fn json_for_terminal(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        match character {
            '\x7f'..='\u{9f}' => escaped += &format!("\\u{:04x}", u32::from(character)),
            _ => escaped.push(character),
        }
    }
    escaped
}
