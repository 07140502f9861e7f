use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use chrono::{DateTime, Utc};
use clap::Args;
use raftsman_client::{Client, GroupConsumer};

use super::MEBIBYTE;
use super::metrics::print_metrics;
use crate::failure::Failure;
use crate::kafka::{
    ClientProperties, TopicFilter, block_on, broker_for_zookeeper, check_served, chosen, raw_key_value,
    report_unreachable,
};
use crate::output::{complain, say};

const HEADER: &str = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, \
                      fetch.nMsg.sec";

/// `raftsman kafka-consumer-perf-test`.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("topics").required(true))]
pub struct ConsumerPerformanceArguments {
    /// The cluster, host:port with commas between.
    #[arg(long, value_name = "HOST:PORT", value_parser = crate::kafka::servers, alias = "broker-list")]
    #[arg(required_unless_present = "zookeeper")]
    bootstrap_server: Option<String>,
    /// What the tool wanted before Kafka 2.
    #[arg(long, value_name = "HOST:PORT", hide = true)]
    zookeeper: Option<String>,
    /// The topic to read.
    #[arg(long, group = "topics")]
    topic: Option<String>,
    /// A regular expression for the topics to read.
    #[arg(long, value_name = "REGEX", group = "topics")]
    include: Option<String>,
    /// How many records to read.
    #[arg(long, alias = "messages")]
    num_records: u64,
    /// The consumer group; one of its own unless named.
    #[arg(long)]
    group: Option<String>,
    /// Begins with new records if the group has not read before.
    #[arg(long)]
    from_latest: bool,
    /// Most bytes of a partition in one answer; 1048576 unless set.
    #[arg(long, value_name = "BYTES")]
    fetch_size: Option<i32>,
    /// Milliseconds without a record after which the test ends.
    #[arg(long, default_value_t = 10_000, value_name = "MS")]
    timeout: u64,
    /// Leaves out the names of the columns.
    #[arg(long)]
    hide_header: bool,
    /// Prints a line for each interval.
    #[arg(long)]
    show_detailed_stats: bool,
    /// Milliseconds between two such lines.
    #[arg(long, default_value_t = 5000, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..))]
    reporting_interval: u64,
    /// How times are written.
    #[arg(long, default_value = "yyyy-MM-dd HH:mm:ss:SSS")]
    date_format: String,
    /// A property of the consumer, as fetch.min.bytes=1000; may be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = raw_key_value)]
    command_property: Vec<(String, String)>,
    /// A file with properties of the consumer.
    #[arg(long, alias = "consumer.config", value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Prints the totals and rates of records and bytes at the end.
    #[arg(long)]
    print_metrics: bool,
    /// Without effect: the system sizes buffers.
    #[arg(long, hide = true)]
    socket_buffer_size: Option<u32>,
}

impl ConsumerPerformanceArguments {
    /// The consumer's properties, with the flags over them.
    fn client_properties(&self) -> Result<ClientProperties, Failure> {
        let mut properties = ClientProperties::read(self.command_config.as_deref(), &self.command_property)?;
        // As in Kafka's tool, these two properties do not count: with a file that an application uses,
        // too, the test would join its group.
        let own_group = || format!("perf-consumer-{}", rand::random_range(0..100_000));
        properties.set("group.id", Some(self.group.clone().unwrap_or_else(own_group)));
        properties.set("auto.offset.reset", Some(if self.from_latest { "latest" } else { "earliest" }));
        properties.set("max.partition.fetch.bytes", self.fetch_size);
        // No code reads it, so the warning about unused properties names it.
        properties.set("--socket-buffer-size", self.socket_buffer_size);
        Ok(properties)
    }
}

/// What was read since a moment.
#[derive(Debug, Clone, Copy)]
struct Progress {
    at: Instant,
    joining: Duration,
    bytes: u64,
    count: u64,
}

/// Reads the records, and prints how fast they came.
///
/// # Errors
/// The cluster cannot be reached, or no topic matches.
pub fn run(arguments: &ConsumerPerformanceArguments) -> Result<ExitCode, Failure> {
    let servers = match &arguments.bootstrap_server {
        Some(servers) => servers.clone(),
        None => broker_for_zookeeper(arguments.zookeeper.as_deref().unwrap_or_default())?,
    };
    let properties = arguments.client_properties()?;
    if !arguments.hide_header {
        let time = if arguments.show_detailed_stats { "time, threadId" } else { "start.time, end.time" };
        say!("{time}, {HEADER}");
    }
    block_on(async {
        let client = Client::connect(&servers, properties.client_options("perf-consumer-client")?).await?;
        report_unreachable(&client);
        let mut consumer = open(client.clone(), arguments, &properties).await?;
        let began = SystemTime::now();
        let first = Progress { at: Instant::now(), joining: Duration::ZERO, bytes: 0, count: 0 };
        let last = read(&mut consumer, arguments, first).await?;
        let partitions = consumer.partitions().to_vec();
        consumer.close().await?;
        let ended = SystemTime::now();
        if last.count < arguments.num_records {
            check_served(&client, partitions).await?;
            complain!(
                "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can use the \
                 --timeout option to increase the timeout.",
                arguments.timeout
            );
        }
        if !arguments.show_detailed_stats {
            let times = [began, ended].map(|time| format_time(time, &arguments.date_format));
            say!("{}, {}", times.join(", "), columns(first, last));
        }
        if arguments.print_metrics {
            let totals = [("bytes-consumed", last.bytes), ("records-consumed", last.count)];
            print_metrics("consumer-fetch-manager-metrics", &client.options().client_id, &totals, last.at - first.at);
        }
        Ok(ExitCode::SUCCESS)
    })
}

async fn open(
    client: Client,
    arguments: &ConsumerPerformanceArguments,
    properties: &ClientProperties,
) -> Result<GroupConsumer, Failure> {
    let topics: Vec<Arc<str>> = match (&arguments.topic, &arguments.include) {
        (Some(topic), _) => vec![topic.as_str().into()],
        (None, include) => {
            let filter = TopicFilter::parse(include.as_deref().unwrap_or_default())?;
            let all = client.describe_topics(None).await?;
            let names = chosen(all.topics.keys().map(|name| &**name), Some(&filter), true);
            names.into_iter().map(Arc::from).collect()
        }
    };
    if topics.is_empty() {
        return Err(Failure::Said("no topic matches --include".to_owned()));
    }
    let (group, options) = (properties.group_options()?, properties.consumer_options()?);
    properties.warn_of_unused("the consumer");
    Ok(GroupConsumer::new(client, topics, group, options))
}

async fn read(
    consumer: &mut GroupConsumer,
    arguments: &ConsumerPerformanceArguments,
    first: Progress,
) -> Result<Progress, Failure> {
    const POLL: Duration = Duration::from_millis(100);
    let (timeout, interval) =
        (Duration::from_millis(arguments.timeout), Duration::from_millis(arguments.reporting_interval));
    let (mut now, mut reported, mut last_record) = (first, first, first.at);
    while now.count < arguments.num_records && last_record.elapsed() < timeout {
        let generation = consumer.place().1;
        let asked = Instant::now();
        let records = consumer.poll(POLL).await?;
        now.at = Instant::now();
        // The time of a poll in which the member joined is counted as the group's.
        if consumer.place().1 != generation {
            now.joining += now.at - asked;
        }
        for record in &records {
            now.bytes += [&record.key, &record.value].into_iter().flatten().map(|part| part.len() as u64).sum::<u64>();
            now.count += 1;
            consumer.processed(record);
        }
        if !records.is_empty() {
            last_record = now.at;
        }
        if arguments.show_detailed_stats && now.at - reported.at >= interval {
            let time = format_time(SystemTime::now(), &arguments.date_format);
            say!("{time}, 0, {}", columns(reported, now));
            reported = now;
        }
    }
    Ok(now)
}

fn columns(from: Progress, to: Progress) -> String {
    let (elapsed, joining) = (to.at - from.at, to.joining - from.joining);
    let fetching = elapsed.saturating_sub(joining);
    let (megabytes, count) = ((to.bytes - from.bytes) as f64 / MEBIBYTE, (to.count - from.count) as f64);
    let per_second =
        |amount: f64, time: Duration| if time.as_millis() == 0 { 0.0 } else { amount / time.as_secs_f64() };
    format!(
        "{:.4}, {:.4}, {}, {:.4}, {}, {}, {:.4}, {:.4}",
        to.bytes as f64 / MEBIBYTE,
        per_second(megabytes, elapsed),
        to.count,
        per_second(count, elapsed),
        joining.as_millis(),
        fetching.as_millis(),
        per_second(megabytes, fetching),
        per_second(count, fetching),
    )
}

/// Writes a time, in UTC, by the letters of Java's SimpleDateFormat for its parts from the year to the millisecond.
fn format_time(time: SystemTime, format: &str) -> String {
    let time = DateTime::<Utc>::from(time);
    let parts = [("yyyy", "%Y"), ("MM", "%m"), ("dd", "%d"), ("HH", "%H"), ("mm", "%M"), ("SSS", "%3f"), ("ss", "%S")];
    parts.iter().fold(format.to_owned(), |text, (java, chrono)| text.replace(java, &time.format(chrono).to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_written_as_kafkas_tool_does() {
        let at = |ms: u64| format_time(SystemTime::UNIX_EPOCH + Duration::from_millis(ms), "yyyy-MM-dd HH:mm:ss:SSS");
        assert_eq!(at(0), "1970-01-01 00:00:00:000");
        assert_eq!(at(951_782_400_007), "2000-02-29 00:00:00:007");
        assert_eq!(at(1_797_902_461_122), "2026-12-22 01:21:01:122");
    }

    #[test]
    fn the_time_of_joining_is_not_that_of_fetching() {
        let at = Instant::now();
        let from = Progress { at, joining: Duration::ZERO, bytes: 0, count: 0 };
        let to =
            Progress { at: at + Duration::from_secs(4), joining: Duration::from_secs(2), bytes: 8 << 20, count: 1000 };
        assert_eq!(columns(from, to), "8.0000, 2.0000, 1000, 250.0000, 2000, 2000, 4.0000, 500.0000");
    }
}
