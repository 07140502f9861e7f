//! `raftsman consume`: searches a topic as the console does, or follows it as the console consumer does.

use std::process::ExitCode;
use std::time::Instant;

use clap::Args;
use raftsman_client::{Client, ConsumerRecord, OffsetAt, Offsets, ReadRequest, ResetTo};
use raftsman_schemas::readable::{FieldFilter, FieldPath};
use raftsman_schemas::registry::wire::Part;
use raftsman_types::{CollectMap, ErrorCode, TopicPartition};

use super::position::position;
use super::record::{Data, DecodedRecord, titles};
use super::{ClientArguments, LogRanges, find_partitions};
use crate::addressing::Target;
use crate::console_consumer::{ConsumerArguments, Decoder, OUTPUT_BYTES, POLL, Source, names_schema, write_out};
use crate::dialog::Format;
use crate::failure::Failure;
use crate::kafka::{ClientProperties, block_on, log_offsets, report_unreachable, report_unserved};
use crate::output::{complain, count};
use crate::signals::EndSignals;

#[derive(Debug, Args)]
#[command(after_help = r#"Records with an Avro, Protobuf or JSON schema are shown and filtered as JSON.

Examples:
  raftsman consume orders
  raftsman consume orders --from -10m --where 'total > 100'
  raftsman consume orders --where '$key = a and customer.city contains oslo' --json
  raftsman consume orders --from -5 --follow
  raftsman consume orders --group billing -n 1"#)]
pub struct Arguments {
    /// The topic. By default, the command prints its existing records and exits.
    topic: String,
    /// start, end, an offset (42), the last offsets of each partition (-5), an age (-10m, -2h, -7d), or a
    /// time (2025-05-17T08:30, in UTC unless it has a zone). `end` implies --follow.
    #[arg(long, value_name = "POSITION", default_value = "start", value_parser = position, allow_hyphen_values = true)]
    from: ResetTo,
    /// Stop before this position.
    #[arg(long, value_name = "POSITION", value_parser = position, allow_hyphen_values = true)]
    until: Option<ResetTo>,
    /// Print only matching records. Compare fields of the value, $key, $value or $headers.NAME with
    /// = != < <= > >= or contains, and join conditions with `and` and `or`.
    #[arg(short = 'w', long = "where", value_name = "FILTER", value_parser = FieldFilter::parse)]
    filter: Option<FieldFilter>,
    /// Wait for new records until Ctrl-C.
    #[arg(short, long, conflicts_with = "until")]
    follow: bool,
    /// Exit after printing this many records.
    #[arg(short = 'n', long, value_name = "COUNT")]
    max_messages: Option<usize>,
    /// Read only these partitions.
    #[arg(short, long, value_delimiter = ',')]
    partition: Vec<i32>,
    /// Join this consumer group, continue at its offsets, and commit. Implies --follow.
    #[arg(short, long, conflicts_with_all = ["from", "until", "partition", "filter"])]
    group: Option<String>,
    /// Omit the records of aborted and open transactions.
    #[arg(long)]
    read_committed: bool,
    /// Print only the values.
    #[arg(long, conflicts_with = "json")]
    values: bool,
    /// Do not decode keys and values.
    #[arg(long)]
    raw: bool,
    #[command(flatten)]
    format: Format,
    #[command(flatten)]
    client: ClientArguments,
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    let target = arguments.client.resolve()?;
    let mut properties = target.properties(&arguments.client.command_property)?;
    properties.set("group.id", arguments.group.as_ref());
    properties.set("isolation.level", arguments.read_committed.then_some("read_committed"));
    properties.set_default("auto.offset.reset", "earliest");
    block_on(async {
        let client = &target.connect(properties.client_options("raftsman-consume")?).await?;
        let mut printer = Printer::new(arguments, &target, client);
        let exit_code = read(&mut printer, &properties).await?;
        printer.finish().map(|()| exit_code)
    })
}

async fn read(printer: &mut Printer<'_>, properties: &ClientProperties) -> Result<ExitCode, Failure> {
    let Printer { client, arguments, .. } = *printer;
    let partitions = find_partitions(client, &arguments.topic, &arguments.partition).await?;
    if arguments.group.is_some() {
        let member = ConsumerArguments { topic: Some(arguments.topic.clone()), ..ConsumerArguments::default() };
        return follow(printer, Source::open(client.clone(), &member, properties).await?).await;
    }
    let options = properties.consumer_options()?;
    properties.warn_of_unused("the consumer");
    let ranges = LogRanges::ask(client, partitions).await?;
    let starts = offsets_at(client, arguments.from, &ranges).await?;
    if arguments.follow || (arguments.from == ResetTo::Log(OffsetAt::Latest) && arguments.until.is_none()) {
        ranges.check_complete()?;
        let source = Source::at_offsets(client.clone(), options, starts, arguments.partition.is_empty()).await?;
        return follow(printer, source).await;
    }
    let ends = offsets_at(client, arguments.until.unwrap_or(ResetTo::Current), &ranges).await?;
    for ((at, from), end) in starts.into_iter().zip(ends.into_values()) {
        let request = ReadRequest {
            from,
            max_bytes: options.partition_max_bytes,
            max_wait: options.max_wait,
            read_committed: options.read_committed,
        };
        scan(printer, &at, request, end).await?;
    }
    ranges.check_complete().map_err(|why| Failure::Message(format!("records may be missing, because {why}")))?;
    Ok(ExitCode::SUCCESS)
}

/// An offset for each partition whose end is known.
async fn offsets_at(client: &Client, position: ResetTo, ranges: &LogRanges) -> Result<Offsets, Failure> {
    let base = if matches!(position, ResetTo::Shift(1..)) { &ranges.starts } else { &ranges.ends };
    let plan = client.plan_reset(ranges.ends.keys().cloned().collect(), position, base).await?;
    Ok(plan.into_iter().map(|(at, (offset, _))| (at, offset)).collect_map())
}

/// Prints the records of a partition before the offset `end`.
async fn scan(
    printer: &mut Printer<'_>,
    at: &TopicPartition,
    mut request: ReadRequest,
    end: i64,
) -> Result<(), Failure> {
    let client = printer.client;
    let mut progressed = Instant::now();
    while request.from < end && !printer.is_done() {
        let from = request.from;
        let mut read = match client.read_records(at, request).await {
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                let start = log_offsets(client, vec![at.clone()], OffsetAt::Earliest).await?.remove(at);
                request.from = start.filter(|start| *start > from).ok_or(error)?;
                complain!("WARN the records of {at} before offset {} were deleted in the meantime", request.from);
                continue;
            }
            read => read?,
        };
        read.records.retain(|record| record.offset < end);
        printer.print(&read.records).await?;
        if read.next > from {
            request.from = read.next;
            progressed = Instant::now();
        } else if request.read_committed && read.end <= from {
            complain!("WARN an open transaction holds back the records of {at} from offset {from}");
            break;
        } else if progressed.elapsed() > client.options().api_timeout {
            return Err(Failure::Message(format!("the leader of {at} returns no records from offset {from}")));
        } else {
            tokio::time::sleep(client.options().retry_backoff).await;
        }
    }
    Ok(())
}

async fn follow(printer: &mut Printer<'_>, mut source: Source) -> Result<ExitCode, Failure> {
    report_unreachable(printer.client);
    report_unserved(printer.client);
    let mut signals = EndSignals::listen()?;
    let printing = async {
        while !printer.is_done() {
            let records = source.poll(POLL).await?;
            let processed = printer.print(&records).await?;
            records[..processed].iter().for_each(|record| source.processed(record));
        }
        Ok::<(), Failure>(())
    };
    let printed = tokio::select! {
        printed = printing => printed,
        _ = signals.received() => Ok(()),
    };
    let closed = source.close().await;
    printed?;
    closed?;
    Ok(signals.consumer_exit_code())
}

struct Printer<'a> {
    arguments: &'a Arguments,
    target: &'a Target,
    client: &'a Client,
    /// Set by the first record that names a schema. The error says why there is no registry.
    decoder: Option<Result<Decoder, String>>,
    /// The fields of the filter that no record had so far.
    unseen: Vec<&'a FieldPath>,
    scanned: usize,
    printed: usize,
    undecoded: usize,
}

impl<'a> Printer<'a> {
    fn new(arguments: &'a Arguments, target: &'a Target, client: &'a Client) -> Printer<'a> {
        let unseen = arguments.filter.iter().flat_map(FieldFilter::paths).collect();
        Printer { arguments, target, client, decoder: None, unseen, scanned: 0, printed: 0, undecoded: 0 }
    }

    fn is_done(&self) -> bool {
        Some(self.printed) == self.arguments.max_messages
    }

    /// Prints the matching records up to the limit, and returns how many records it has examined.
    async fn print(&mut self, records: &[ConsumerRecord]) -> Result<usize, Failure> {
        let scanned_before = self.scanned;
        let mut output = Vec::new();
        for record in records {
            if self.is_done() {
                break;
            }
            let key = self.decode(record, Part::Key).await?;
            let decoded = DecodedRecord { record, key, value: self.decode(record, Part::Value).await? };
            self.scanned += 1;
            if self.matches(&decoded) {
                self.append(&decoded, &mut output);
            }
            if output.len() >= OUTPUT_BYTES {
                write_out(&std::mem::take(&mut output))?;
            }
        }
        write_out(&output)?;
        Ok(self.scanned - scanned_before)
    }

    fn matches(&mut self, record: &DecodedRecord<'_>) -> bool {
        self.unseen.retain(|path| {
            let mut is_missing = true;
            record.select(path, &mut |_| is_missing = false);
            is_missing
        });
        self.arguments.filter.as_ref().is_none_or(|filter| filter.matches(&|path, visit| record.select(path, visit)))
    }

    fn append(&mut self, record: &DecodedRecord<'_>, output: &mut Vec<u8>) {
        if self.arguments.values {
            output.extend(record.value.bytes());
        } else if self.arguments.format.json {
            output.extend(record.json().bytes());
        } else if self.printed == 0 {
            output.extend(format!("{}\n{}", titles(), record.row()).bytes());
        } else {
            output.extend(record.row().bytes());
        }
        output.push(b'\n');
        self.printed += 1;
    }

    async fn decode<'r>(&mut self, record: &'r ConsumerRecord, part: Part) -> Result<Data<'r>, Failure> {
        let bytes = if part == Part::Key { record.key.as_deref() } else { record.value.as_deref() };
        if self.arguments.raw {
            return Ok(Data::stored(bytes));
        }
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
                decoder.show(record, part, "null")
            }
            Err(why) => Err(why.clone()),
        };
        match decoded {
            Ok(json) => return Ok(Data::Decoded("schema", json)),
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

    fn finish(&self) -> Result<(), Failure> {
        if self.scanned == 0 && !self.is_done() {
            complain!("There are no records in this range of {}.", self.arguments.topic);
        } else if self.arguments.filter.is_some() {
            complain!("Found {} of {}.", self.printed, count(self.scanned, "record"));
            self.unseen.iter().for_each(|path| complain!("WARN no record has the field {}", path.text));
        }
        match self.undecoded {
            0 => Ok(()),
            undecoded => Err(Failure::Message(format!(
                "{undecoded} of the keys and values could not be decoded; if they have no schema, add --raw"
            ))),
        }
    }
}
