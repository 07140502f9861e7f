//! `raftsman queues alter`.

use clap::Args;
use raftsman_cli_support::dialog::{Format, printable};
use raftsman_cli_support::failure::Failure;
use raftsman_client::{Client, ConfigChange, ResourceKind};
use raftsman_queues::{Queue, resource};
use raftsman_settings::{group, topic};

use super::create::{advise_on_timeout, fit_dead_letters, name_flag};
use super::lookup::{find, other_users};
use super::topic_changes::{TopicChanges, job_settings};
use crate::position::duration_ms;
use crate::units::setting_with_units;

#[derive(Debug, Args)]
#[command(after_help = "Settings without a flag stay as they are. Changes also apply to the jobs that already wait.")]
pub struct Alter {
    pub(super) queue: String,
    /// How often a job is tried before it becomes a dead letter.
    #[arg(long, value_name = "COUNT")]
    attempts: Option<u16>,
    /// The wait before the second attempt.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    backoff: Option<i64>,
    /// The longest wait between attempts.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    max_backoff: Option<i64>,
    /// How long a worker has for the jobs of one poll.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    job_timeout: Option<i64>,
    /// Run the jobs of each key one after another, in order.
    #[arg(long)]
    key_order: bool,
    /// Run jobs in any order.
    #[arg(long, conflicts_with = "key_order")]
    no_key_order: bool,
    /// Let producers schedule jobs up to this far ahead. This changes the topic, and ends a --delay.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    max_delay: Option<i64>,
    /// Delay every job by this time. This changes the topic, and ends a --max-delay.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms, conflicts_with = "max_delay")]
    delay: Option<i64>,
    /// A setting of the queue's topic; may be repeated. A shortened retention.ms also removes unfinished jobs.
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = setting_with_units)]
    config: Vec<(String, String)>,
    /// Change the topic even if other groups read it.
    #[arg(long)]
    allow_shared_topic: bool,
}

impl Alter {
    pub(super) fn changes_topic(&self) -> bool {
        self.delay.or(self.max_delay).is_some() || !self.config.is_empty()
    }

    pub(super) fn group_settings(&self) -> Vec<ConfigChange> {
        let order = self.key_order.then_some("key").or(self.no_key_order.then_some("none"));
        let settings = [
            (group::SHARE_DELIVERY_COUNT_LIMIT.name(), self.attempts.map(|count| count.to_string())),
            // Without any backoff, the group would no longer be a queue.
            (group::SHARE_RETRY_BACKOFF_MS.name(), self.backoff.map(|ms| ms.max(1).to_string())),
            (group::SHARE_RETRY_BACKOFF_MAX_MS.name(), self.max_backoff.map(|ms| ms.max(1).to_string())),
            (group::SHARE_RECORD_LOCK_DURATION_MS.name(), self.job_timeout.map(|ms| ms.to_string())),
            (group::SHARE_DELIVERY_ORDER.name(), order.map(str::to_owned)),
        ];
        settings.into_iter().filter_map(|(name, value)| Some(ConfigChange::Set(name.to_owned(), value?))).collect()
    }
}

pub async fn alter(client: &Client, arguments: &Alter, format: Format) -> Result<(), Failure> {
    let name = &arguments.queue;
    let of_group = arguments.group_settings();
    let of_topics = job_settings(arguments.delay, arguments.max_delay, &arguments.config)?;
    if of_group.is_empty() && of_topics.is_empty() {
        return Err(Failure::Usage("nothing to change; see `raftsman queues alter --help`".to_owned()));
    }
    let queue = find(client, name).await?;
    let mut planned = Vec::new();
    if !of_topics.is_empty() {
        for topic in queue.topics() {
            planned.push(TopicChanges::plan(client, topic, &of_topics).await?);
        }
        if planned.is_empty() {
            return Err(Failure::Message(format!("queue {name} reads no topic; see `raftsman queues describe`")));
        }
        if !arguments.allow_shared_topic {
            check_unshared(client, &queue, &planned).await?;
        }
    }
    let mut done = "";
    if !of_group.is_empty() {
        if let Err(error) = client.alter_configs(&resource(ResourceKind::Group, name), &of_group).await {
            return Err(name_flag(client, name, error.into()).await);
        }
        done = "the group's settings are changed, but ";
    }
    for changes in planned {
        let failed = |why| Failure::Message(format!("{done}topic {} cannot be changed: {why}", changes.topic));
        changes.apply(client).await.map_err(failed)?;
        if let Some(letters) =
            queue.dead_letter_topic().filter(|_| of_topics.contains_key(topic::MAX_MESSAGE_BYTES.name()))
        {
            fit_dead_letters(client, &changes.topic, letters, true).await?;
        }
    }
    format.done("Altered", "queue", name);
    advise_on_timeout(arguments.job_timeout.unwrap_or(0));
    Ok(())
}

async fn check_unshared(client: &Client, queue: &Queue, planned: &[TopicChanges]) -> Result<(), Failure> {
    let reject = |why: String| Failure::Message(format!("{why}. Nothing was changed; --allow-shared-topic allows it"));
    let unknown = |why| reject(format!("cannot tell whether other groups read the topic: {why}"));
    let users = other_users(client, queue).await.map_err(unknown)?;
    for TopicChanges { topic, effects, .. } in planned {
        if let Some(group) = users.get(topic).filter(|_| !effects.is_empty()) {
            return Err(reject(format!(
                "group {} also uses topic {topic}, and this changes {}",
                printable(group),
                effects.join(", ")
            )));
        }
    }
    Ok(())
}
