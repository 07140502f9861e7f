//! `raftsman kafka-console-share-consumer`: records that a share group hands to this member, to standard output.

mod arguments;
mod silence;

use std::process::ExitCode;
use std::time::Duration;

use raftsman_client::{Acknowledgement, Client, Settled, ShareConsumer, ShareOptions};
use tokio::time::Instant;

pub use arguments::ShareConsumerArguments;

use crate::console_consumer::{Formatter, write_out};
use raftsman_cli_support::delivery::wait_for_delivery;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{
    ClientProperties, block_on, check_served, connect_within, partitions_of, report_unreachable, report_unserved,
};
use raftsman_cli_support::output::{complain, say};
use raftsman_cli_support::signals::EndSignals;

/// How long one wait for records lasts, so that the end of a timeout is seen in time.
const POLL: Duration = Duration::from_millis(200);

/// Runs the command until enough was read, nothing comes for the timeout, or it is interrupted.
pub fn run(arguments: &ShareConsumerArguments) -> Result<ExitCode, Failure> {
    let servers = arguments.connection.bootstrap_server()?;
    let properties = arguments.properties.read(&arguments.connection)?;
    let mut formatter = arguments.output.formatter()?;
    let options = share_options(arguments, &properties)?;
    let group = options.group_id.clone();
    let mut client_options = properties.client_options("console-share-consumer")?;
    client_options.allow_auto_topic_creation = properties.boolean("allow.auto.create.topics")?.unwrap_or(true);
    properties.warn_of_unused("the consumer");
    block_on(async {
        let client = connect_within(arguments.timeout_ms, servers, client_options).await?;
        report_unreachable(&client);
        report_unserved(&client);
        client.topic(&arguments.topic).await?;
        let mut consumer = ShareConsumer::new(client.clone(), vec![arguments.topic.as_str().into()], options);
        let mut count = 0;
        let mut signals = EndSignals::listen()?;
        let read =
            print_records(&client, &mut consumer, arguments, (&mut formatter, &group), &mut count, &mut signals).await;
        warn(&consumer.close().await);
        complain!("Processed a total of {count} messages");
        if arguments.enable_systest_events {
            say!("shutdown_complete");
        }
        read.map(|()| signals.consumer_exit_code())
    })
}

fn share_options(arguments: &ShareConsumerArguments, properties: &ClientProperties) -> Result<ShareOptions, Failure> {
    properties.reject_interceptors()?;
    let defaults = ShareOptions::default();
    let is_limit = |mode: &str| ["batch_optimized", "record_limit"].iter().position(|m| mode.eq_ignore_ascii_case(m));
    let mode = properties.parsed("share.acquire.mode", "batch_optimized or record_limit", is_limit)?;
    // Records beyond the limit would only be released again.
    let most = arguments.max_messages.and_then(|most| i32::try_from(most).ok());
    let max_records = properties.number("max.poll.records")?.unwrap_or(defaults.max_records);
    Ok(ShareOptions {
        group_id: arguments.group(properties)?,
        max_wait: properties.millis("fetch.max.wait.ms")?.unwrap_or(defaults.max_wait),
        max_records: max_records.min(most.unwrap_or(i32::MAX)).max(1),
        is_strict: most.is_some() || mode == Some(1),
    })
}

async fn print_records(
    client: &Client,
    consumer: &mut ShareConsumer,
    arguments: &ShareConsumerArguments,
    (formatter, group): (&mut Formatter, &str),
    count: &mut u64,
    signals: &mut EndSignals,
) -> Result<(), Failure> {
    let most = arguments.max_messages.unwrap_or(u64::MAX);
    let mut interrupted = std::pin::pin!(signals.received());
    let (mut last_record, mut has_explained) = (Instant::now(), false);
    while *count < most {
        let records = tokio::select! {
            polled = consumer.poll(POLL) => polled?,
            _ = &mut interrupted => return Ok(()),
        };
        warn(&consumer.settled());
        // Records that are not printed are released when this member leaves.
        let mut printed = Vec::new();
        let printing = async {
            for record in records.iter().take(usize::try_from(most - *count).unwrap_or(usize::MAX)) {
                formatter.prepare(&record.record).await?;
                let acknowledgement = match formatter.format(&record.record, Some(record.deliveries)) {
                    Ok(line) => write_out(&line).map(|()| arguments.acknowledgement())?,
                    Err(failure) if arguments.reject_message_on_error => {
                        complain!("WARN {failure}; rejecting it");
                        Acknowledgement::Reject
                    }
                    Err(failure) => return Err(failure),
                };
                printed.push((record, acknowledgement));
            }
            Ok::<(), Failure>(())
        };
        let outcome = tokio::select! {
            biased;
            outcome = printing => Some(outcome),
            _ = &mut interrupted => None,
        };
        if !printed.is_empty() {
            wait_for_delivery(printed.len() == 1).await?;
            *count += printed.len() as u64;
            last_record = Instant::now();
            printed.into_iter().for_each(|(record, acknowledgement)| consumer.acknowledge(record, acknowledgement));
        }
        let Some(outcome) = outcome else { return Ok(()) };
        outcome?;
        let is_over = arguments.timeout_ms.is_some_and(|ms| last_record.elapsed() >= Duration::from_millis(ms));
        if *count == 0 && !has_explained && (is_over || last_record.elapsed() >= silence::WAIT_TIMEOUT) {
            has_explained = true;
            silence::explain(client, &arguments.topic, group).await;
        }
        if is_over {
            let partitions = partitions_of(client, std::slice::from_ref(&arguments.topic)).await?;
            return check_served(client, partitions).await;
        }
    }
    Ok(())
}

/// Warns of acknowledgements that may have failed: those records may be delivered again.
fn warn(settled: &[Settled]) {
    let mut failed = settled.iter().filter(|settled| settled.error.is_some());
    let Some(Settled { partition, offset, error: Some(error), .. }) = failed.next() else { return };
    let more = match failed.count() {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    complain!("WARN the acknowledgement of offset {offset} of {partition}{more} may not have taken effect: {error}");
}
