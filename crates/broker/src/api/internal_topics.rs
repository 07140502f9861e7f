//! Creates the internal topics of the group, transaction and share coordinators on first use.

use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_conditions::table::INTERNAL_TOPIC_MISSING;
use raftsman_env::time::{Instant, timeout};
use raftsman_metadata::{MetadataImage, features};
use raftsman_settings::{Setting, node};
use raftsman_types::Recurrence;
use tokio::sync::Mutex;

use crate::api::Context;
use crate::api::admin::auto_topics;
use crate::coordinator::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};

/// The minimum time between two log lines about a topic that cannot be created.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// How long a request waits for enough brokers to register and for the internal topic to be created. The request waits
/// rather than fails, because some clients do not retry.
const WAIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The backoff before retrying a failed topic creation.
const RETRY: Duration = Duration::from_millis(250);

/// A coordinator's internal topic.
struct InternalTopic {
    name: &'static str,
    replication_factor: i16,
    /// The broker setting that `replication_factor` comes from. The error log names it if there are too few brokers.
    setting: Setting<i16>,
    /// The feature that is unavailable without the topic, for log messages.
    keeps: &'static str,
}

/// Creates `__consumer_offsets` if it is missing.
pub(crate) async fn create_offsets_topic(ctx: &Context) {
    let topic = InternalTopic {
        name: OFFSETS_TOPIC,
        replication_factor: ctx.state.config.groups.offsets_topic_replication_factor,
        setting: node::OFFSETS_TOPIC_REPLICATION_FACTOR,
        keeps: "consumer groups",
    };
    create(ctx, &topic, ctx.state.coordinator.creation()).await;
}

/// Creates `__transaction_state` if it is missing.
pub(crate) async fn create_transactions_topic(ctx: &Context) {
    let topic = InternalTopic {
        name: TRANSACTIONS_TOPIC,
        replication_factor: ctx.state.config.transactions.topic_replication_factor,
        setting: node::TRANSACTION_STATE_LOG_REPLICATION_FACTOR,
        keeps: "transactions",
    };
    create(ctx, &topic, ctx.state.transactions.creation()).await;
}

/// Creates `__share_group_state` if it is missing.
pub(crate) async fn create_share_state_topic(ctx: &Context) {
    let topic = InternalTopic {
        name: SHARE_STATE_TOPIC,
        replication_factor: ctx.state.config.share.topic_replication_factor,
        setting: node::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR,
        keeps: "share groups",
    };
    create(ctx, &topic, ctx.state.share_states.creation()).await;
}

/// Logs a rate-limited warning that names the brokers whose release does not support transactions.
pub(crate) async fn warn_about_old_brokers(ctx: &Context) {
    let mut last_logged = ctx.state.transactions.creation().lock().await;
    if last_logged.is_none_or(|last| last.elapsed() > LOG_INTERVAL) {
        *last_logged = Some(Instant::now());
        let old = features::brokers_without(&ctx.state.metadata.load(), features::TRANSACTION_VERSION);
        let old: Vec<String> = old.iter().map(ToString::to_string).collect();
        tracing::warn!(
            "transactions are not available: these brokers run a version without transaction support: {}; upgrade \
             them, or remove those that are gone with kafka-cluster.sh unregister --id",
            old.join(", ")
        );
    }
}

/// Creates a topic if it is missing, and waits up to `WAIT_TIMEOUT` until it exists. After one request has waited in
/// vain, later requests try once and return, because a waiting request blocks its client's connection.
async fn create(ctx: &Context, topic: &InternalTopic, creation: &Mutex<Option<Instant>>) {
    let InternalTopic { name, setting, keeps, replication_factor: wanted } = topic;
    let exists = |image: &Arc<MetadataImage>| image.topic_by_name(name).is_some();
    if exists(&ctx.state.metadata.load()) {
        return;
    }
    let asked_at = Instant::now();
    let mut images = ctx.state.metadata.subscribe();
    // Many clients ask concurrently when a cluster starts. The lock lets one request create the topic while the rest
    // wait.
    let mut last_logged = creation.lock().await;
    while !exists(&ctx.state.metadata.load()) {
        // Fenced brokers count towards the replication factor, because they can be assigned replicas, as in KRaft.
        let registered = ctx.state.metadata.load().brokers.len();
        let has_brokers = !usize::try_from(*wanted).is_ok_and(|wanted| registered < wanted);
        if has_brokers && asked_at.elapsed() < WAIT_TIMEOUT {
            auto_topics::create(&ctx.state, &raftsman_types::Caller::NODE, &[(*name).into()]).await;
        }
        if !exists(&ctx.state.metadata.load()) && (last_logged.is_some() || asked_at.elapsed() >= WAIT_TIMEOUT) {
            let why = match has_brokers {
                true => "could not be created".to_owned(),
                false => format!(
                    "needs {wanted} brokers and there are {registered}; start more, or set {setting}={registered}"
                ),
            };
            if last_logged.is_none_or(|last| last.elapsed() > LOG_INTERVAL) {
                *last_logged = Some(Instant::now());
                tracing::error!("{keeps} are not available: {name} {why}");
            }
            let message = format!("{keeps} are not available on broker {}: {name} {why}", ctx.state.config.node_id);
            let mut condition = Condition::new(&INTERNAL_TOPIC_MISSING, message);
            if has_brokers {
                condition = condition.with_remedy("Find `auto-creat` in the broker's log, which has the cause");
            }
            // The condition ends when clients stop asking, or when another broker has created the topic.
            return ctx.state.services.conditions.raise_for(Recurrence::RETRIES.max_gap, name, condition);
        }
        // The backoff ends early if the topic appears, because another broker may create it.
        let _ = timeout(RETRY, images.wait_for(exists)).await;
    }
    ctx.state.services.conditions.clear(&INTERNAL_TOPIC_MISSING, name);
}
