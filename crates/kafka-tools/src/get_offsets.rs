//! `raftsman kafka-get-offsets`: offsets of partitions, at their ends or by time.

use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{ConnectionArguments, TopicFilter, chosen};
use raftsman_cli_support::output::{complain, say};
use raftsman_client::{Client, OffsetAt};
use raftsman_schemas::readable::parse_datetime;
use raftsman_types::TopicPartition;

/// The flags of kafka-get-offsets.sh.
#[derive(Debug, Clone, Default, Args)]
pub struct GetOffsetsArguments {
    /// Where the cluster is.
    #[command(flatten)]
    pub connection: ConnectionArguments,
    /// Topic patterns and partitions, such as orders:0,payments:2-5,.*:-1. The end of a range is
    /// exclusive.
    #[arg(long, value_name = "LIST")]
    pub topic_partitions: Option<String>,
    /// Regular expression for the topics.
    #[arg(long, value_name = "REGEX")]
    pub topic: Option<String>,
    /// Only these partitions (comma-separated).
    #[arg(long, value_name = "NUMBERS")]
    pub partitions: Option<String>,
    /// latest (-1), earliest (-2), max-timestamp (-3), earliest-local (-4), latest-tiered (-5),
    /// earliest-pending-upload (-6), or a Unix timestamp in milliseconds, or a time such as
    /// 2024-05-17T08:30:00.000.
    #[arg(long, value_name = "TIME", default_value = "latest", allow_hyphen_values = true)]
    pub time: String,
    /// Exclude internal topics.
    #[arg(long)]
    pub exclude_internal_topics: bool,
    /// Legacy flag: the number of offsets per partition. Brokers return only one.
    #[arg(long, hide = true, value_parser = ["1"])]
    pub offsets: Option<String>,
}

pub fn run(arguments: &GetOffsetsArguments) -> Result<ExitCode, Failure> {
    let wanted = point(&arguments.time)?;
    let rules = arguments.rules()?;
    arguments.connection.run("GetOffsetShell", async |client| {
        print_offsets(&client, &rules, wanted, arguments.exclude_internal_topics).await
    })
}

async fn print_offsets(
    client: &Client,
    rules: &[Rule],
    wanted: OffsetAt,
    exclude_internal: bool,
) -> Result<ExitCode, Failure> {
    let all = client.describe_topics(None).await?;
    let mut partitions = Vec::new();
    for name in chosen(all.topics.keys().map(|name| &**name), None, exclude_internal) {
        let numbers = all.topics.get(name).into_iter().flat_map(|topic| &topic.partitions).map(|p| p.index);
        let numbers = numbers.filter(|number| rules.iter().any(|rule| rule.allows(name, *number)));
        partitions.extend(numbers.map(|partition| TopicPartition { topic: name.into(), partition }));
    }
    if partitions.is_empty() {
        let words = "Error occurred: Could not match any topic-partitions with the specified filters";
        return Err(Failure::Message(words.to_owned()));
    }
    // Kafka's order: by the texts, so that 10 comes before 2.
    let found: BTreeMap<String, _> = client
        .list_offsets(partitions, wanted)
        .await
        .into_iter()
        .map(|(at, found)| (at.to_string(), (at, found)))
        .collect();
    for (at, found) in found.into_values() {
        match found {
            Ok(Some(found)) => say!("{}:{}:{}", at.topic, at.partition, found.offset),
            Ok(None) => {}
            Err(error) => complain!("Skip getting offsets for topic-partition {at} due to error: {error}"),
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Topics with some of their partitions.
#[derive(Debug, Clone)]
struct Rule {
    topics: Option<TopicFilter>,
    partitions: Numbers,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Numbers {
    /// From the first one up to but without the last one.
    Range(i32, i32),
    These(Vec<i32>),
}

impl Rule {
    fn allows(&self, topic: &str, partition: i32) -> bool {
        let is_wanted = match &self.partitions {
            Numbers::Range(from, to) => (*from..*to).contains(&partition),
            Numbers::These(numbers) => numbers.contains(&partition),
        };
        is_wanted && self.topics.as_ref().is_none_or(|filter| filter.matches(topic))
    }
}

impl GetOffsetsArguments {
    fn rules(&self) -> Result<Vec<Rule>, Failure> {
        if let Some(list) = &self.topic_partitions {
            if self.topic.is_some() || self.partitions.is_some() {
                let words = "Error occurred: --topic-partitions cannot be used with --topic or --partitions";
                return Err(Failure::Usage(words.to_owned()));
            }
            return list.split(',').map(rule).collect();
        }
        let wrong = |text: &str| {
            Failure::Usage(format!(
                "Error occurred: --partitions expects a comma separated list of numeric partition ids, but received: {text}"
            ))
        };
        let partitions = match self.partitions.as_deref().filter(|text| !text.is_empty()) {
            Some(text) => {
                let numbers: Result<_, _> = text.split(',').map(|number| number.trim().parse()).collect();
                Numbers::These(numbers.map_err(|_| wrong(text))?)
            }
            None => Numbers::Range(0, i32::MAX),
        };
        let topics = self.topic.as_deref().map(TopicFilter::parse).transpose()?;
        Ok(vec![Rule { topics, partitions }])
    }
}

/// Reads `topic`, `topic:3`, `topic:1-4`, `topic:2-`, `topic:-4` or any of them without a topic.
fn rule(text: &str) -> Result<Rule, Failure> {
    let wrong = || Failure::Usage(format!("Error occurred: Invalid rule specification: {text}"));
    let (topic, numbers) = text.split_once(':').unwrap_or((text, ""));
    let number = |text: &str, default: i32| match text.trim() {
        "" => Ok(default),
        digits => digits.parse().map_err(|_| wrong()),
    };
    let partitions = match numbers.split_once('-') {
        Some((from, to)) => Numbers::Range(number(from, 0)?, number(to, i32::MAX)?),
        None if numbers.trim().is_empty() => Numbers::Range(0, i32::MAX),
        None => Numbers::These(vec![number(numbers, 0)?]),
    };
    let topics = if topic.trim().is_empty() { None } else { Some(TopicFilter::parse(topic)?) };
    Ok(Rule { topics, partitions })
}

fn point(text: &str) -> Result<OffsetAt, Failure> {
    Ok(match text.trim() {
        "latest" => OffsetAt::Latest,
        "earliest" => OffsetAt::Earliest,
        "max-timestamp" => OffsetAt::MaxTimestamp,
        "earliest-local" => OffsetAt::EarliestLocal,
        "latest-tiered" => OffsetAt::LatestTiered,
        "earliest-pending-upload" => OffsetAt::EarliestPendingUpload,
        other => {
            let timestamp = other.parse().ok().or_else(|| parse_datetime(other));
            let wrong = || {
                Failure::Usage(format!(
                    "Error occurred: Malformed time argument {other}. Please use -1 or latest / -2 or earliest / -3 or \
                     max-timestamp / -4 or earliest-local / -5 or latest-tiered / -6 or earliest-pending-upload, \
                     or a specified long format timestamp"
                ))
            };
            OffsetAt::from_timestamp(timestamp.ok_or_else(wrong)?)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_name_topics_and_partitions() {
        for (text, allowed, rejected) in [
            ("orders", ("orders", 9), ("payments", 9)),
            ("ord.*:3", ("orders", 3), ("orders", 4)),
            ("orders:1-3", ("orders", 2), ("orders", 3)),
            ("orders:2-", ("orders", 99), ("orders", 1)),
            (":-2", ("anything", 1), ("anything", 2)),
        ] {
            let rule = rule(text).unwrap();
            assert!(rule.allows(allowed.0, allowed.1), "{text}");
            assert!(!rule.allows(rejected.0, rejected.1), "{text}");
        }
        assert!(rule("orders:x").is_err());
    }

    #[test]
    fn points_by_name_number_and_time() {
        assert_eq!(point("-3").unwrap(), OffsetAt::MaxTimestamp);
        assert_eq!(point("latest-tiered").unwrap(), OffsetAt::LatestTiered);
        assert_eq!(point("1700000000000").unwrap(), OffsetAt::Time(1_700_000_000_000));
        assert_eq!(point("1970-01-01T00:00:01").unwrap(), OffsetAt::Time(1_000));
        assert!(point("soon").unwrap_err().to_string().contains("Malformed time argument soon"));
    }
}
