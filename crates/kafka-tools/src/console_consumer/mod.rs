//! `raftsman kafka-console-consumer`: records to standard output, with Kafka's flags and format.

mod arguments;
mod decoder;
mod deserializer;
mod formatter;
mod shared_arguments;
mod silence;
mod source;
mod subscription;

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use raftsman_client::{Client, ConsumerRecord};
use tokio::time::Instant;

pub use arguments::ConsumerArguments;
pub use decoder::{Decoder, names_schema, part_of};
pub use formatter::Formatter;
pub use shared_arguments::{OutputArguments, PropertyArguments, limit};
pub use source::Source;

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{
    block_on, check_served, connect_within, report_unreachable, report_unserved, unreachable,
};
use raftsman_cli_support::output::{complain, say};
use raftsman_cli_support::signals::EndSignals;
use silence::Silence;

/// How long one wait for records lasts, so that the end of a timeout is seen in time.
pub const POLL: Duration = Duration::from_millis(200);
/// How much output is collected at most. JSON can be far larger than the records that it shows.
pub const OUTPUT_BYTES: usize = 1 << 20;

/// Runs the command until enough was read, nothing comes for the timeout, or it is interrupted.
pub fn run(arguments: &ConsumerArguments) -> Result<ExitCode, Failure> {
    let servers = arguments.connection.bootstrap_server()?;
    arguments.check()?;
    let properties = arguments.client_properties()?;
    let formatter = arguments.output.formatter()?;
    let mut options = properties.client_options("console-consumer")?;
    // With --include, asking for a deleted topic must not create it again.
    options.allow_auto_topic_creation =
        properties.boolean("allow.auto.create.topics")?.unwrap_or(true) && arguments.topic.is_some();
    block_on(async {
        let client = connect_within(arguments.timeout_ms, servers, options).await?;
        report_unreachable(&client);
        report_unserved(&client);
        let source = Source::open(client.clone(), arguments, &properties).await?;
        let silence = Silence::new(client.clone(), arguments, &properties);
        let mut printer = Printer { client: &client, arguments, formatter, source, silence, count: 0 };
        let mut signals = EndSignals::listen()?;
        let read = printer.print_until_end(&mut signals).await;
        let closed = printer.source.close(read).await;
        complain!("Processed a total of {} messages", printer.count);
        if arguments.enable_systest_events {
            say!("shutdown_complete");
        }
        // Without the reason, silence would look like an empty topic.
        if let (0, [why, ..]) = (printer.count, unreachable(&client).as_slice()) {
            return Err(Failure::Message(why.clone()));
        }
        closed?;
        Ok(signals.consumer_exit_code())
    })
}

/// Writes formatted records to standard output, and flushes it.
///
/// # Errors
/// It is closed or cannot be written.
pub fn write_out(bytes: &[u8]) -> Result<(), Failure> {
    let mut output = std::io::stdout().lock();
    output.write_all(bytes).and_then(|()| output.flush()).map_err(Failure::output)
}

struct Printer<'a> {
    client: &'a Client,
    arguments: &'a ConsumerArguments,
    formatter: Formatter,
    source: Source,
    silence: Silence,
    count: u64,
}

impl Printer<'_> {
    async fn print_until_end(&mut self, signals: &mut EndSignals) -> Result<(), Failure> {
        let most = self.arguments.max_messages.unwrap_or(u64::MAX);
        let timeout = Duration::from_millis(self.arguments.timeout_ms.unwrap_or(u64::MAX));
        let mut interrupted = std::pin::pin!(signals.received());
        let mut last_record = Instant::now();
        while self.count < most {
            let mut records = tokio::select! {
                biased;
                _ = &mut interrupted => return Ok(()),
                polled = self.source.poll(POLL) => polled?,
            };
            records.truncate(usize::try_from(most - self.count).unwrap_or(usize::MAX));
            if !records.is_empty() {
                let mut rest = records.as_slice();
                while !rest.is_empty() {
                    let (bytes, done, outcome) = tokio::select! {
                        biased;
                        formatted = self.format(rest) => formatted,
                        _ = &mut interrupted => return Ok(()),
                    };
                    self.source.write_out(bytes).await?;
                    rest[..done].iter().for_each(|record| self.source.processed(record));
                    self.count += done as u64;
                    outcome?;
                    rest = &rest[done..];
                }
                last_record = Instant::now();
                continue;
            }
            let is_over = last_record.elapsed() >= timeout;
            if self.count == 0 && (is_over || last_record.elapsed() >= silence::WAIT_TIMEOUT) {
                self.silence.explain();
            }
            if is_over {
                check_served(self.client, self.source.partitions()).await?;
                self.silence.end().await;
                break;
            }
        }
        Ok(())
    }

    /// Formats records until one fails, or until the output is large. Returns the output and the number of its records.
    async fn format(&mut self, records: &[ConsumerRecord]) -> (Vec<u8>, usize, Result<(), Failure>) {
        let (mut bytes, mut done, mut outcome) = (Vec::new(), 0, Ok(()));
        for record in records {
            outcome = self.formatter.prepare(record).await;
            if outcome.is_err() {
                break;
            }
            match self.formatter.format(record, None) {
                Ok(line) => bytes.extend(line),
                Err(failure) if self.arguments.skip_message_on_error => complain!("WARN {failure}; skipping it"),
                Err(failure) => {
                    outcome = Err(Failure::Message(format!("{failure}; --skip-message-on-error skips such records")));
                    break;
                }
            }
            done += 1;
            if bytes.len() >= OUTPUT_BYTES {
                break;
            }
        }
        (bytes, done, outcome)
    }
}
