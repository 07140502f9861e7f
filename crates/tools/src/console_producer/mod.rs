//! `raftsman kafka-console-producer`: lines from standard input, with Kafka's flags.

mod arguments;
mod encoder;
mod input;
mod line_reader;

use std::collections::VecDeque;
use std::process::ExitCode;
use std::sync::Arc;

use raftsman_client::{Delivery, Producer, ProducerRecord};
use raftsman_types::ErrorCode;

pub use arguments::ProducerArguments;
pub use encoder::Encoder;
pub use line_reader::LineReader;

use crate::failure::Failure;
use crate::kafka::{block_on, connect, report_unreachable};
use crate::output::complain;
use crate::signals::EndSignals;

/// The maximum number of records in flight.
const UNSETTLED: usize = 10_000;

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
        send_input(Producer::new(client, options), topic, arguments.sync, reader, encoder).await.1
    })
}

/// Sends the lines of standard input. Returns the number of written records even after an invalid line.
pub async fn send_input(
    producer: Producer,
    topic: Arc<str>,
    is_sync: bool,
    reader: LineReader,
    encoder: Option<Encoder>,
) -> (usize, Result<ExitCode, Failure>) {
    let mut signals = match EndSignals::listen() {
        Ok(signals) => signals,
        Err(failure) => return (0, Err(failure)),
    };
    let mut sent = Sent::default();
    let ended = send_lines(&producer, topic, is_sync, reader, encoder, &mut signals, &mut sent).await;
    // Closing sends the remaining records without waiting for linger.ms.
    producer.close().await;
    for delivery in sent.unsettled {
        sent.failures.settle(delivery).await;
    }
    let failed = sent.failures.finish();
    // Kafka's tool exits with 0 here, but scripts need to know that records were not written.
    (sent.count - failed, ended.map(|code| if failed == 0 { code } else { ExitCode::FAILURE }))
}

#[derive(Default)]
struct Sent {
    count: usize,
    unsettled: VecDeque<Delivery>,
    failures: Failures,
}

async fn send_lines(
    producer: &Producer,
    topic: Arc<str>,
    is_sync: bool,
    mut reader: LineReader,
    mut encoder: Option<Encoder>,
    signals: &mut EndSignals,
    Sent { count, unsettled, failures }: &mut Sent,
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
        let record = ProducerRecord { topic: topic.clone(), ..parsed };
        let delivery = producer.send(record).await?;
        *count += 1;
        if is_sync {
            failures.settle(delivery).await;
            continue;
        }
        unsettled.push_back(delivery);
        if unsettled.len() > UNSETTLED
            && let Some(oldest) = unsettled.pop_front()
        {
            failures.settle(oldest).await;
        }
    }
    Ok(exit_code.map_or(ExitCode::SUCCESS, ExitCode::from))
}

/// Records that were not written. One reason is often that of a whole batch, so it is printed once.
#[derive(Debug, Default)]
struct Failures {
    count: usize,
    last: String,
    repeated: u64,
}

impl Failures {
    async fn settle(&mut self, delivery: Delivery) {
        let Err(error) = delivery.await else { return };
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
