//! `raftsman consume`: searches a topic as the console does, or follows it as the console consumer does.

mod bounded;
mod latest;
mod printer;

use std::process::ExitCode;

use bounded::BoundedRead;
use clap::Args;
use futures::{StreamExt, TryStreamExt, stream};
use printer::Printer;
use raftsman_changes::position::{Resolved, resolve};
use raftsman_changes::topics::{LogRanges, check_not_recreated};
use raftsman_cli_support::delivery::has_reader_exited;
use raftsman_cli_support::dialog::Format;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{ClientProperties, block_on, report_unreachable, report_unserved};
use raftsman_cli_support::output::complain;
use raftsman_cli_support::signals::EndSignals;
use raftsman_client::scan::{CONCURRENT_READS, Cursor, Direction, ReadAhead, ScanOptions, Status, statuses};
use raftsman_client::{Client, ConsumerOptions, ConsumerRecord, OffsetAt, Offsets, ResetTo};
use raftsman_kafka_tools::console_consumer::{ConsumerArguments, POLL, Source};
use raftsman_metadata::{Operation, Resource};
use raftsman_schemas::readable::FieldFilter;
use raftsman_types::ErrorCode;

use crate::client_arguments::ClientArguments;
use crate::denial::explained;
use crate::position::{is_reversed, now_ms, position};
use crate::topics::lookup::{find_partitions, find_topic};

#[derive(Debug, Args)]
#[command(after_help = r#"Records with an Avro, Protobuf or JSON schema are shown and filtered as JSON.
Records of aborted and open transactions are marked. --values, --group and --latest read only committed records.

Examples:
  raftsman consume orders
  raftsman consume orders --from -10m --where 'total > 100'
  raftsman consume orders --where '$key = a and created > -1d' --json
  raftsman consume orders --from -5 --follow
  raftsman consume prices --latest
  raftsman consume orders --group billing -n 1
  raftsman consume orders --json | raftsman produce orders-copy --records"#)]
pub struct Arguments {
    /// The topic. By default, the command prints its existing records and exits.
    topic: String,
    /// start, end, an offset (42), the last records of each partition (-5), an age (-10m, -2h, -7d), a time
    /// (2025-05-17T08:30, in UTC unless it has a zone), or a Unix time (@1747470600). `end` implies --follow.
    #[arg(long, value_name = "POSITION", default_value = "start", value_parser = position, allow_hyphen_values = true)]
    from: ResetTo,
    /// Stop before this position.
    #[arg(long, visible_alias = "to", value_name = "POSITION", value_parser = position, allow_hyphen_values = true)]
    until: Option<ResetTo>,
    /// Print only matching records. Compare fields of the value, $key, $value, $timestamp or $headers.NAME with
    /// = != < <= > >= or contains, and join conditions with `and` and `or`.
    #[arg(short = 'w', long = "where", value_name = "FILTER", value_parser = filter)]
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
    /// Print only the newest committed record of each key in each partition, and omit deleted keys.
    #[arg(long, conflicts_with_all = ["follow", "group"])]
    latest: bool,
    /// Omit the records of aborted and open transactions.
    #[arg(long)]
    read_committed: bool,
    /// Print only the values. On a terminal, control characters are escaped.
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

fn filter(text: &str) -> Result<FieldFilter, String> {
    FieldFilter::parse(text, now_ms())
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    if arguments.until.is_some_and(|until| is_reversed(arguments.from, until)) {
        return Err(Failure::Usage("the range is reversed: --from is later than --until".to_owned()));
    }
    let target = arguments.client.resolve()?;
    let mut properties = target.properties(&arguments.client.command_property)?;
    properties.set("group.id", arguments.group.as_ref());
    properties.set("isolation.level", (arguments.read_committed || arguments.latest).then_some("read_committed"));
    if arguments.values || arguments.group.is_some() {
        properties.set_default("isolation.level", "read_committed");
    }
    properties.set_default("auto.offset.reset", "earliest");
    block_on(async {
        let client = &target.connect(properties.client_options("raftsman-consume")?).await?;
        let mut printer = Printer::new(arguments, &target, client);
        let outcome = read(&mut printer, &properties).await.map_err(with_queue_hint);
        let mut needs = vec![(Operation::Read, Resource::Topic(&arguments.topic))];
        needs.extend(arguments.group.iter().map(|group| (Operation::Read, Resource::Group(group))));
        let exit_code = explained(client, &needs, outcome).await?;
        printer.finish().map(|()| exit_code)
    })
}

fn with_queue_hint(failure: Failure) -> Failure {
    if !failure.to_string().contains(ErrorCode::InconsistentGroupProtocol.name()) {
        return failure;
    }
    Failure::Message(format!(
        "{failure}\nThe group may be a queue's, or use another protocol. Without --group, no job or offset is taken."
    ))
}

async fn read(printer: &mut Printer<'_>, properties: &ClientProperties) -> Result<ExitCode, Failure> {
    let Printer { client, arguments, .. } = *printer;
    let topic = find_topic(client, &arguments.topic).await?;
    let partitions = find_partitions(client, &arguments.topic, &arguments.partition).await?;
    let options = properties.consumer_options()?;
    if arguments.group.is_some() {
        let (topic, max_messages) = (Some(arguments.topic.clone()), arguments.max_messages.map(|most| most as u64));
        let member = ConsumerArguments { topic, max_messages, ..ConsumerArguments::default() };
        return follow(printer, Source::open(client.clone(), &member, properties).await?, options.read_committed).await;
    }
    properties.warn_of_unused("the consumer");
    let scan_options = ScanOptions {
        read_committed: options.read_committed,
        piece_bytes: options.partition_max_bytes.into(),
        max_loading: client.options().api_timeout,
        ..ScanOptions::default()
    };
    let ranges = LogRanges::ask(client, partitions).await?;
    let starts = offsets_at(client, arguments.from, &ranges, scan_options).await?;
    let starts_at_end = arguments.from == ResetTo::Log(OffsetAt::Latest) && arguments.until.is_none();
    if arguments.follow || (starts_at_end && !arguments.latest) {
        ranges.check_complete()?;
        // Without --follow, scheduled jobs are printed too.
        let options = ConsumerOptions { ignores_delay: true, ..options };
        let source = Source::at_offsets(client.clone(), options, starts, arguments.partition.is_empty()).await?;
        return follow(printer, source, scan_options.read_committed).await;
    }
    let ends = offsets_at(client, arguments.until.unwrap_or(ResetTo::Current), &ranges, scan_options).await?;
    printer.offsets_left = starts.values().zip(ends.values()).map(|(from, end)| (end - from).max(0)).sum();
    let cursors = starts.iter().zip(ends.values()).map(|((at, from), end)| Cursor::new(at.clone(), *from, *end));
    let mut bounded = BoundedRead::new(printer, ReadAhead::new(client, cursors, &scan_options), scan_options);
    for ((at, from), end) in starts.into_iter().zip(ends.into_values()) {
        bounded.read(&at, from..end).await?;
    }
    check_not_recreated(client, &arguments.topic, topic.id, "the records may be of both topics").await?;
    let mut omissions = bounded.omissions;
    omissions.extend(ranges.check_complete().err().map(|why| why.to_string()));
    omissions.dedup();
    if omissions.is_empty() {
        return Ok(ExitCode::SUCCESS);
    }
    Err(Failure::Message(format!("records may be missing, because {}", omissions.join(",\nand "))))
}

/// An offset for each partition whose end is known.
async fn offsets_at(
    client: &Client,
    position: ResetTo,
    ranges: &LogRanges,
    options: ScanOptions,
) -> Result<Offsets, Failure> {
    let ResetTo::Shift(count) = position else {
        let partitions = ranges.ends.keys().cloned().collect();
        let Resolved { offsets: plan, note, beyond_end: beyond } =
            resolve(client, partitions, position, &ranges.ends, now_ms()).await?;
        note.inspect(|note| complain!("{note}"));
        beyond.iter().for_each(|why| complain!("WARN {why}"));
        return Ok(plan.into_iter().map(|(at, (offset, _))| (at, offset)).collect());
    };
    let records = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
    let offsets = stream::iter(&ranges.ends).map(async |(at, &end)| {
        let start = ranges.starts.get(at).copied().unwrap_or(end);
        let (direction, from, last) =
            if count > 0 { (Direction::Forward, start, end) } else { (Direction::Back, end, start) };
        let mut cursor = Cursor::new(at.clone(), from, last);
        cursor.skip(records, &ScanOptions { direction, ..options }, client).await?;
        Ok((at.clone(), cursor.position))
    });
    offsets.buffer_unordered(CONCURRENT_READS).try_collect().await
}

async fn follow(printer: &mut Printer<'_>, mut source: Source, read_committed: bool) -> Result<ExitCode, Failure> {
    report_unreachable(printer.client);
    report_unserved(printer.client);
    // On the consumer's own connections, a read would wait behind its fetches.
    let checker = match read_committed {
        true => None,
        false => Some(printer.target.connect(printer.client.options().clone()).await?),
    };
    let mut signals = EndSignals::listen()?;
    let printing = async {
        let mut records = Vec::new();
        while !printer.is_done() {
            if has_reader_exited() {
                return Err(Failure::OutputClosed);
            }
            let formatting = async {
                if records.is_empty() {
                    records = with_statuses(source.poll(POLL).await?, checker.as_ref()).await?;
                }
                printer.format(&records).await
            };
            // A signal does not interrupt the write, which would leave a part of a record.
            let (output, examined) = tokio::select! {
                biased;
                _ = signals.received() => break,
                formatted = formatting => formatted?,
            };
            source.write_out(output).await?;
            records.drain(..examined).for_each(|(record, _)| source.processed(&record));
            printer.warn_of_mismatches();
        }
        Ok(())
    };
    let printed = printing.await;
    source.close(printed).await?;
    Ok(signals.consumer_exit_code())
}

/// Without a `checker`, the records are known to be committed.
async fn with_statuses(
    records: Vec<ConsumerRecord>,
    checker: Option<&Client>,
) -> Result<Vec<(ConsumerRecord, Status)>, Failure> {
    let mut found = Vec::new();
    for run in records.chunk_by(|a, b| a.partition == b.partition && a.offset < b.offset) {
        let Some(client) = checker else { break };
        found.extend(statuses(client, run, client.options().api_timeout).await.map_err(|error| {
            Failure::Message(format!(
                "it is unknown which records of partition {} are aborted: {error}",
                run[0].partition
            ))
        })?);
    }
    Ok(records.into_iter().zip(found.into_iter().chain(std::iter::repeat(Status::Committed))).collect())
}
