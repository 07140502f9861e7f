//! Schedules jobs. A record is due at its timestamp plus the topic's `delivery.delay.ms`.

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_client::Client;
use raftsman_queues::Queue;
use raftsman_schemas::readable::timestamp_text;
use raftsman_settings::topic::{DELIVERY_DELAY_MS, MESSAGE_TIMESTAMP_AFTER_MAX_MS, MESSAGE_TIMESTAMP_TYPE};
use raftsman_types::{ErrorCode, span};

use crate::position::{duration_ms, now_ms, time_ms};

#[derive(Debug, Clone, Copy, Args)]
#[command(next_help_heading = "Scheduling")]
pub struct Schedule {
    /// Deliver each record after this time, such as 90s or 2h. See --max-delay of `raftsman queues create`.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    delay: Option<i64>,
    /// Deliver the records at a time such as 2025-05-17T08:30+02:00 (by default in UTC) or @1747463400.
    #[arg(long, value_name = "TIME", value_parser = time_ms, conflicts_with = "delay")]
    at: Option<i64>,
    #[arg(skip)]
    topic_delay_ms: i64,
}

impl Schedule {
    /// `None` without a flag. A past time becomes the present, because retention would remove an old record.
    pub fn timestamp_ms(&self, now_ms: i64) -> Option<i64> {
        let due = self.at.or(self.delay.map(|delay| now_ms.saturating_add(delay)))?;
        Some(due.max(now_ms).saturating_sub(self.topic_delay_ms))
    }

    /// Fails if the topic would not deliver the records on schedule.
    pub async fn for_topic(self, client: &Client, topic: &str) -> Result<Schedule, Failure> {
        let now = now_ms();
        let Some(due) = self.timestamp_ms(now) else { return Ok(self) };
        if let Some(past) = self.at.filter(|at| *at < now).and_then(timestamp_text) {
            complain!("WARN {past} has passed, so the records are due immediately");
        }
        let settings = match client.describe_topic_configs(&[topic]).await {
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                return Err(Failure::Message(format!(
                    "checking that {topic} delays records needs the permission DescribeConfigs on it. Without \
                     {DELIVERY_DELAY_MS}, it would deliver them immediately"
                )));
            }
            settings => settings?.concat(),
        };
        let value = |name: &str| settings.iter().find(|entry| entry.name == name)?.value.as_deref();
        let number = |name: &str| value(name)?.parse::<i64>().ok();
        let delay = number(DELIVERY_DELAY_MS.name()).filter(|ms| *ms >= 0);
        let ahead = due - now - delay.unwrap_or(0);
        let limit = number(MESSAGE_TIMESTAMP_AFTER_MAX_MS.name()).unwrap_or(i64::MAX);
        let (why, remedy) = match delay {
            None => ("delivers all records immediately".to_owned(), format!("{DELIVERY_DELAY_MS}=0")),
            Some(_) if value(MESSAGE_TIMESTAMP_TYPE.name()) == Some("LogAppendTime") => {
                ("delays all records by the same time".to_owned(), format!("{MESSAGE_TIMESTAMP_TYPE}=CreateTime"))
            }
            Some(_) if ahead > limit => (
                format!("allows a delay of at most {}", span(limit)),
                format!("{MESSAGE_TIMESTAMP_AFTER_MAX_MS}={ahead}"),
            ),
            Some(topic_delay_ms) => return Ok(Schedule { topic_delay_ms, ..self }),
        };
        let is_queue = Queue::of(client, topic, None).await.is_ok_and(|queue| queue.dead_letter_topic().is_some());
        let command = match is_queue && !remedy.starts_with(MESSAGE_TIMESTAMP_TYPE.name()) {
            true => format!("queues alter {topic} --max-delay {}m", ahead.max(0).unsigned_abs().div_ceil(60_000) + 1),
            false => format!("topics alter {topic} -c {remedy}"),
        };
        Err(Failure::Message(format!("topic {topic} {why}; `raftsman {command}` changes that")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timestamp_makes_a_record_due_on_schedule() {
        let now = 1_800_000_000_000;
        for (flags, topic_delay_ms, expected) in [
            ("", 5, None),
            ("--delay 1m30s", 0, Some(now + 90_000)),
            ("--delay 2S", 500, Some(now + 1_500)),
            ("--at @1800000007", 0, Some(now + 7_000)),
            ("--at 2020-01-01", 0, Some(now)),
        ] {
            let schedule = Schedule { topic_delay_ms, ..raftsman_cli_support::parse(flags.split_whitespace()) };
            assert_eq!(schedule.timestamp_ms(now), expected, "{flags}");
        }
    }
}
