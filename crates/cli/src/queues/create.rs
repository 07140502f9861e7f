//! `raftsman queues create`. The group's offsets are written last, so an interrupted creation can be repeated.

use std::collections::BTreeMap;

use clap::Args;
use raftsman_changes::topics::LogRanges;
use raftsman_cli_support::dialog::Format;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_client::{Client, ClientError, ConfigChange, NewTopic, ResourceKind};
use raftsman_queues::{Queue, default_dead_letter_topic, existing_topic, resource};
use raftsman_settings::{group, node, topic};
use raftsman_types::ErrorCode;

use super::lookup::load;
use super::topic_changes::{TopicChanges, job_settings};
use crate::position::duration_ms;
use crate::topics::lookup::find_partitions;
use crate::units::setting_with_units;

const DEAD_LETTER_RETENTION_MS: i64 = 30 * 86_400_000;
/// Space for the headers that describe the failure.
const DEAD_LETTER_HEADER_BYTES: i32 = 4_096;
/// The clients' default for `max.poll.interval.ms`.
const MAX_POLL_INTERVAL_MS: i64 = 300_000;

#[derive(Debug, Args)]
pub struct Create {
    pub(super) queue: String,
    /// How often a job is tried before it becomes a dead letter. Brokers allow 2 to 10 by default.
    #[arg(long, value_name = "COUNT", default_value_t = 5)]
    attempts: u16,
    /// The wait before the second attempt. It doubles with each further attempt.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms, default_value = "10s")]
    backoff: i64,
    /// The longest wait between attempts. By default, the doubling ends at 5m.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    max_backoff: Option<i64>,
    /// How long a worker has for the jobs of one poll, before they are retried. Brokers allow 15s to 1h by default.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms, default_value = "30s")]
    job_timeout: i64,
    /// Run the jobs of each key one after another, in order.
    #[arg(long)]
    key_order: bool,
    /// Let producers schedule jobs up to this far ahead, with `produce --delay`, `produce --at` or the record's timestamp.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    max_delay: Option<i64>,
    /// Delay every job by this time.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms, conflicts_with = "max_delay")]
    delay: Option<i64>,
    /// The topic for failed jobs. By default, dlq.QUEUE. If it is new, redriven and purged ones expire after 30 days.
    #[arg(long, value_name = "TOPIC")]
    dead_letter_topic: Option<String>,
    /// Number of partitions, which does not limit the number of workers. By default, the cluster's num.partitions.
    #[arg(short, long, value_name = "COUNT")]
    partitions: Option<i32>,
    /// Number of replicas. By default, the cluster's default.replication.factor.
    #[arg(short, long, alias = "replicas", value_name = "COUNT")]
    replication_factor: Option<i16>,
    /// A setting of the queue's topic; may be repeated. A shortened retention.ms also removes unfinished jobs.
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = setting_with_units)]
    config: Vec<(String, String)>,
    /// Use the topic even if it has records. They all become jobs, unless the share group is already past them.
    #[arg(long)]
    use_existing_topic: bool,
    /// Succeed if the queue exists, and leave it unchanged.
    #[arg(long)]
    if_not_exists: bool,
}

impl Create {
    pub(super) fn dead_letter_name(&self) -> String {
        self.dead_letter_topic.clone().unwrap_or_else(|| default_dead_letter_topic(&self.queue))
    }

    fn group_settings(&self) -> Vec<ConfigChange> {
        let settings = [
            (group::SHARE_AUTO_OFFSET_RESET.name(), Some("earliest".to_owned())),
            (group::SHARE_ISOLATION_LEVEL.name(), Some("read_committed".to_owned())),
            (group::SHARE_DELIVERY_COUNT_LIMIT.name(), Some(self.attempts.to_string())),
            // Without any backoff, the group would have Kafka's delivery and assignment.
            (group::SHARE_RETRY_BACKOFF_MS.name(), Some(self.backoff.max(1).to_string())),
            (group::SHARE_RETRY_BACKOFF_MAX_MS.name(), self.max_backoff.map(|ms| ms.max(1).to_string())),
            (group::SHARE_RECORD_LOCK_DURATION_MS.name(), Some(self.job_timeout.to_string())),
            (group::SHARE_DELIVERY_ORDER.name(), self.key_order.then(|| "key".to_owned())),
            (group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME.name(), Some(self.dead_letter_name())),
            (group::ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE.name(), Some("true".to_owned())),
        ];
        let change = |(name, value): (&str, Option<String>)| match value {
            Some(value) => ConfigChange::Set(name.to_owned(), value),
            None => ConfigChange::Delete(name.to_owned()),
        };
        settings.map(change).into()
    }

    fn job_topic(&self, exists: bool, settings: BTreeMap<String, String>) -> NewTopic {
        let policy = (topic::CLEANUP_POLICY.name(), (!exists).then(|| "delete".to_owned()));
        let mut topic = self.topic(self.queue.clone(), &[policy]);
        topic.configs.extend(settings);
        NewTopic { partitions: self.partitions, ..topic }
    }

    /// An existing topic keeps its retention.
    fn dead_letters(&self, exists: bool) -> NewTopic {
        let settings = [
            (topic::ERRORS_DEADLETTERQUEUE_GROUP_ENABLE.name(), Some("true".to_owned())),
            (topic::CLEANUP_POLICY.name(), (!exists).then(|| "delete".to_owned())),
            (topic::RETENTION_MS.name(), (!exists).then(|| DEAD_LETTER_RETENTION_MS.to_string())),
        ];
        NewTopic { partitions: Some(1), ..self.topic(self.dead_letter_name(), &settings) }
    }

    fn topic(&self, name: String, settings: &[(&str, Option<String>)]) -> NewTopic {
        let configs: BTreeMap<_, _> =
            settings.iter().filter_map(|(key, value)| Some(((*key).to_owned(), value.clone()?))).collect();
        NewTopic { name, replication_factor: self.replication_factor, configs, ..NewTopic::default() }
    }
}

pub async fn create(client: &Client, arguments: &Create, format: Format) -> Result<(), Failure> {
    let name = &arguments.queue;
    let settings = job_settings(arguments.delay, arguments.max_delay, &arguments.config)?;
    let queue = load(client, name).await?;
    let has_letters = existing_topic(client, &arguments.dead_letter_name()).await.map(|topic| topic.is_some());
    let is_copy = queue.lacks_offsets && arguments.if_not_exists && matches!(has_letters, Ok(true));
    if is_copy || queue.exists() && !queue.topics().is_empty() && !queue.lacks_offsets {
        if !arguments.if_not_exists {
            let remedy = format!("`raftsman queues alter {name}` changes its settings");
            return Err(Failure::Message(format!("queue {name} already exists; {remedy}")));
        }
        queue.complete(client).await?;
        format.done("Kept", "queue", name);
        return Ok(());
    }
    if let Some(other) = queue.topics().into_iter().find(|topic| topic != name) {
        return Err(Failure::Message(format!("the share group {name} already reads {other}; choose another name")));
    }
    check_dead_letter_name(client, arguments).await?;
    let has_jobs = check_job_topic(client, arguments, &queue).await?;
    let has_letters = has_letters?;
    let topics =
        [(arguments.job_topic(has_jobs, settings), has_jobs), (arguments.dead_letters(has_letters), has_letters)];
    for (topic, _) in topics.iter().filter(|(_, exists)| !exists) {
        client.create_topic(topic, true).await?;
    }
    // The topics of an interrupted creation are the queue's own.
    let kept = topics.iter().filter(|(_, exists)| *exists && !queue.exists()).map(|(topic, _)| topic.name.as_str());
    let configured = configure_group(client, arguments, Vec::from_iter(kept).join(",")).await;
    if let Err(error) = configured {
        return Err(name_flag(client, name, error.into()).await);
    }
    let completed = complete(client, &queue, &topics).await;
    completed.map_err(|why| Failure::Message(format!("{why}. Queue {name} is incomplete; repeat the command")))?;
    format.done("Created", "queue", name);
    complain!("Workers are share consumers of the topic {name} with group.id={name}; see `raftsman queues --help`.");
    advise_on_timeout(arguments.job_timeout);
    Ok(())
}

pub fn advise_on_timeout(job_timeout_ms: i64) {
    if job_timeout_ms > MAX_POLL_INTERVAL_MS {
        complain!("Set the workers' max.poll.interval.ms and connections.max.idle.ms above {job_timeout_ms}.");
    }
}

async fn configure_group(client: &Client, arguments: &Create, kept_topics: String) -> Result<(), ClientError> {
    let group = resource(ResourceKind::Group, &arguments.queue);
    let key = group::SHARE_QUEUE_KEPT_TOPICS.name();
    let mut settings = arguments.group_settings();
    settings.extend((!kept_topics.is_empty()).then(|| ConfigChange::Set(key.to_owned(), kept_topics.clone())));
    match client.alter_configs(&group, &settings).await {
        // Releases before 0.5 do not know the setting.
        Err(error) if error.to_string().contains(key) => {
            complain!(
                "WARN this cluster cannot note that {kept_topics} existed before; delete the queue with --keep-topics"
            );
            client.alter_configs(&group, &arguments.group_settings()).await
        }
        configured => configured,
    }
}

/// Rewrites a broker's rejection in terms of the flag that the user typed. The broker's message names only the setting,
/// and names the limit without giving its value.
pub async fn name_flag(client: &Client, queue: &str, failure: Failure) -> Failure {
    let flags = [
        (group::SHARE_DELIVERY_COUNT_LIMIT.name(), "--attempts"),
        (group::SHARE_RECORD_LOCK_DURATION_MS.name(), "--job-timeout"),
        (group::SHARE_RETRY_BACKOFF_MAX_MS.name(), "--max-backoff"),
        (group::SHARE_RETRY_BACKOFF_MS.name(), "--backoff"),
    ];
    let text = failure.to_string();
    let Some((_, flag)) = flags.into_iter().find(|(setting, _)| text.contains(setting)) else { return failure };
    let limit = async {
        let setting = text.rsplit(' ').next().filter(|word| word.starts_with("group."))?;
        client.broker_config(client.group_coordinator(queue).await.ok()?, setting).await.ok()?
    };
    let limit = limit.await.map(|value| format!(", which is {value}")).unwrap_or_default();
    Failure::Message(format!("{flag}: {text}{limit}; see `raftsman queues create --help`"))
}

async fn check_dead_letter_name(client: &Client, arguments: &Create) -> Result<(), Failure> {
    let name = arguments.dead_letter_name();
    if name == arguments.queue {
        return Err(Failure::Usage("--dead-letter-topic must differ from the queue's name".to_owned()));
    }
    let setting = node::ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX.name();
    let prefix = match client.broker_config(client.group_coordinator(&arguments.queue).await?, setting).await {
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => None,
        prefix => prefix?,
    };
    match prefix {
        Some(prefix) if !name.starts_with(&prefix) => {
            return Err(Failure::Usage(format!("--dead-letter-topic must begin with {prefix:?} ({setting})")));
        }
        None if !name.starts_with(&default_dead_letter_topic("")) => {
            complain!("WARN cannot check whether {name} begins with the brokers' {setting}");
        }
        _ => {}
    }
    Ok(())
}

/// Returns whether the topic exists, for example because a client has created it automatically.
async fn check_job_topic(client: &Client, arguments: &Create, queue: &Queue) -> Result<bool, Failure> {
    let name = &arguments.queue;
    let Some(found) = existing_topic(client, name).await? else { return Ok(false) };
    let reject = |why: String| Err(Failure::Message(format!("topic {name} already exists, and {why}")));
    let partitions = found.partitions.len();
    let replicas = found.partitions.first().map_or(0, |partition| partition.replicas.len());
    if arguments.partitions.is_some_and(|wanted| wanted as usize != partitions)
        || arguments.replication_factor.is_some_and(|wanted| wanted as usize != replicas)
    {
        return reject(format!("has -p {partitions} -r {replicas}; leave out these flags, or choose another name"));
    }
    let policies = client.topic_config(&[name], topic::CLEANUP_POLICY.name()).await?;
    if policies.values().any(|policy| policy.contains("compact")) {
        return reject("is compacted, which would remove jobs; choose another name".to_owned());
    }
    let ranges = LogRanges::ask(client, find_partitions(client, name, &[]).await?).await?;
    ranges.check_complete()?;
    if ranges.ends.values().any(|end| *end > 0) && !arguments.use_existing_topic && !queue.lacks_offsets {
        return reject("is in use; --use-existing-topic makes all its records jobs".to_owned());
    }
    Ok(true)
}

/// `topics` are those for the jobs and the dead letters, each with whether it exists.
async fn complete(client: &Client, queue: &Queue, topics: &[(NewTopic, bool); 2]) -> Result<(), Failure> {
    for (topic, exists) in topics {
        if *exists {
            TopicChanges::plan(client, &topic.name, &topic.configs).await?.apply(client).await?;
        } else {
            client.create_topic(topic, false).await?;
        }
    }
    let [jobs, letters] = topics.each_ref().map(|(topic, _)| topic.name.as_str());
    let mut ranges = LogRanges::ask(client, find_partitions(client, jobs, &[]).await?).await?;
    ranges.check_complete()?;
    fit_dead_letters(client, jobs, letters, topics[1].1).await?;
    // The offsets make the backlog known before the first worker. Running workers set them automatically.
    if let Some(group) = &queue.group {
        if ranges.starts.iter().any(|(at, start)| group.committed.get(at).is_some_and(|it| it.offset > *start)) {
            complain!(
                "WARN the share group has already finished or skipped some records. To run them too, stop the \
                 workers and run: raftsman groups reset {jobs} --to start"
            );
        }
        ranges.starts.retain(|at, _| group.described.members.is_empty() && !group.committed.contains_key(at));
    }
    if !ranges.starts.is_empty() {
        client.alter_share_offsets(&queue.name, &ranges.starts).await?;
    }
    Ok(())
}

/// Lets the dead-letter topic accept the largest job.
pub async fn fit_dead_letters(
    client: &Client,
    jobs: &str,
    letters: &str,
    may_have_readers: bool,
) -> Result<(), Failure> {
    let setting = topic::MAX_MESSAGE_BYTES.name();
    let limits = client.topic_config(&[jobs, letters], setting).await?;
    let limit = |topic: &str| limits.get(topic)?.parse::<i32>().ok();
    let needed = limit(jobs).map(|bytes| bytes.saturating_add(DEAD_LETTER_HEADER_BYTES));
    if let Some(bytes) = needed.filter(|_| needed > limit(letters)) {
        let change = ConfigChange::Set(setting.to_owned(), bytes.to_string());
        client.alter_configs(&resource(ResourceKind::Topic, letters), &[change]).await?;
        if may_have_readers {
            complain!("WARN raised {setting} of topic {letters} to {bytes}, so that it accepts every failed job");
        }
    }
    Ok(())
}
