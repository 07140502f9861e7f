//! `raftsman kafka-console-producer`: lines from standard input, with Kafka's flags.

mod arguments;
mod encoder;
mod input;
mod line_reader;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::process::ExitCode;
use std::sync::Arc;

use raftsman_client::{Acked, ClientError, Delivery, Producer, ProducerRecord};
use raftsman_types::ErrorCode;

pub use arguments::ProducerArguments;
pub use encoder::Encoder;
pub use input::Lines;
pub use line_reader::LineReader;

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{block_on, connect, report_unreachable};
use raftsman_cli_support::output::complain;
use raftsman_cli_support::signals::EndSignals;

/// The memory that records without an outcome may take.
const UNSETTLED_BYTES: usize = 32 << 20;
/// What each of them takes besides its content.
const OVERHEAD_BYTES: usize = 400;

/// Runs the command until standard input ends or a signal arrives.
pub fn run(arguments: &ProducerArguments) -> Result<ExitCode, Failure> {
    let properties = arguments.client_properties()?;
    let reader_properties = arguments.reader_properties()?;
    let reader = LineReader::new(&reader_properties)?;
    let topic: Arc<str> = reader_properties.get("topic").unwrap_or(&arguments.topic).into();
    let encoder = |format| Encoder::new(format, &topic, reader.has_keys(), &reader_properties);
    let mut encoder = arguments.schema_format()?.map(encoder).transpose()?;
    reader_properties.warn_of_unused("the line reader");
    let (client_options, options) = properties.producer_options("console-producer")?;
    properties.reject_transactions()?;
    properties.warn_of_unused("the producer");
    block_on(async {
        let client = connect(arguments.bootstrap_server()?, client_options).await?;
        if let Some(encoder) = &mut encoder {
            encoder.prepare().await?;
        }
        report_unreachable(&client);
        let mut sender = Sender::new(Producer::new(client, options), arguments.sync);
        let mut signals = EndSignals::listen()?;
        let outcome = send_lines(&mut sender, topic, reader, encoder, &mut signals).await;
        sender.finish(outcome).await.1
    })
}

async fn send_lines(
    sender: &mut Sender,
    topic: Arc<str>,
    mut reader: LineReader,
    mut encoder: Option<Encoder>,
    signals: &mut EndSignals,
) -> Result<ExitCode, Failure> {
    let mut lines = input::read_standard_input();
    let (mut interrupted, mut exit_code) = (std::pin::pin!(signals.received()), None);
    loop {
        let line = tokio::select! {
            line = lines.recv() => line,
            signal = &mut interrupted, if exit_code.is_none() => {
                // Lines that have been read already are still sent.
                lines.close();
                exit_code = Some(signal.exit_code);
                continue;
            }
            never = sender.report_failures() => match never {},
        };
        let Some(line) = line else { break };
        let line = line.map_err(Failure::system("cannot read standard input"))?;
        let Some(parsed) = reader.parse(&line)? else { continue };
        let parsed = match &mut encoder {
            Some(encoder) => encoder.encode(parsed).await,
            None => Ok(Some(parsed)),
        };
        let in_line = |why| Failure::Message(format!("line {}: {why}", reader.line_number()));
        let Some(parsed) = parsed.map_err(in_line)? else { continue };
        sender.send(ProducerRecord { topic: topic.clone(), ..parsed }).await?;
    }
    Ok(exit_code.map_or(ExitCode::SUCCESS, ExitCode::from))
}

/// A producer that counts its records and reports those that fail.
pub struct Sender {
    producer: Producer,
    is_sync: bool,
    sent: usize,
    /// Each with its size.
    unsettled: VecDeque<(Delivery, usize)>,
    unsettled_bytes: usize,
    failures: Failures,
}

impl Sender {
    pub fn new(producer: Producer, is_sync: bool) -> Sender {
        Sender {
            producer,
            is_sync,
            sent: 0,
            unsettled: VecDeque::new(),
            unsettled_bytes: 0,
            failures: Failures::default(),
        }
    }

    pub fn sent(&self) -> usize {
        self.sent
    }

    pub async fn send(&mut self, record: ProducerRecord) -> Result<(), Failure> {
        let bytes = record.size_in_bytes() + OVERHEAD_BYTES;
        self.unsettled.push_back((self.producer.send(record).await?, bytes));
        self.unsettled_bytes += bytes;
        self.sent += 1;
        while !self.unsettled.is_empty() && (self.is_sync || self.unsettled_bytes > UNSETTLED_BYTES) {
            self.settle_oldest().await;
        }
        Ok(())
    }

    /// Reports failed records as soon as they fail, and never returns. Run it while waiting for input, which may pause
    /// for hours.
    pub async fn report_failures(&mut self) -> Infallible {
        while !self.unsettled.is_empty() {
            self.settle_oldest().await;
        }
        std::future::pending().await
    }

    /// May be cancelled.
    async fn settle_oldest(&mut self) {
        let Some((delivery, bytes)) = self.unsettled.front_mut() else { return };
        self.failures.note(delivery.await);
        self.unsettled_bytes -= *bytes;
        self.unsettled.pop_front();
    }

    /// Waits for all records. Returns the number of written ones even if `outcome` is a failure.
    pub async fn finish(mut self, outcome: Result<ExitCode, Failure>) -> (usize, Result<ExitCode, Failure>) {
        // Closing sends the remaining records without waiting for linger.ms.
        self.producer.close().await;
        for (delivery, _) in self.unsettled {
            self.failures.note(delivery.await);
        }
        let failed = self.failures.finish();
        // Kafka's tool exits with 0 here, but scripts need to know that records were not written.
        (self.sent - failed, outcome.map(|code| if failed == 0 { code } else { ExitCode::FAILURE }))
    }
}

/// Records that were not written. One reason is often that of a whole batch, so it is printed once.
#[derive(Debug, Default)]
struct Failures {
    count: usize,
    last: String,
    repeated: u64,
}

impl Failures {
    fn note(&mut self, outcome: Result<Acked, ClientError>) {
        let Err(error) = outcome else { return };
        self.count += 1;
        let remedy = match error.code() {
            Some(ErrorCode::MessageTooLarge) => "; max.message.bytes of the topic sets the limit",
            _ => "",
        };
        let reason = format!("{error}{remedy}");
        if reason == self.last {
            self.repeated += 1;
            return;
        }
        self.print_repeated();
        complain!("Error when sending message: {reason}");
        self.last = reason;
    }

    fn print_repeated(&mut self) {
        match std::mem::take(&mut self.repeated) {
            0 => {}
            1 => complain!("The same happened to another message."),
            more => complain!("The same happened to {more} more messages."),
        }
    }

    /// How many records failed.
    fn finish(&mut self) -> usize {
        self.print_repeated();
        self.count
    }
}
