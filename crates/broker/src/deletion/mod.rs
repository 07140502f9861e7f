//! Suspends retention, compaction, expiry and deletions in object storage while they could destroy needed data.
//!
//! | cause | found by | applies to | ends |
//! |---|---|---|---|
//! | a clock is far from the majority's | the active controller | that node | automatically |
//! | the majority's time leaps ahead | the active controller | all nodes | automatically, or by confirmation |
//! | logs are newer than the metadata | `status`, with the position in `stored` | all nodes | by confirmation |
//! | the object storage has a second writer | `writers` | all nodes | by confirmation |
//!
//! Every second, each broker sends its wall-clock time and the deletion suspensions that it knows to the active
//! controller. The response contains the suspensions of the whole cluster, and the majority's time. The broker passes
//! that time on to the next active controller, which can then detect a leap during the failover.

mod status;
mod stored;
mod writers;

use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::{BootInstant, Instant, sleep, timeout_at};
pub use raftsman_replica_manager::DeletionGuard;

pub use self::status::{Cause, DeletionStatus, Finding};
pub use self::stored::{applied_metadata, stored_suspension, suspend_deletion};
use self::writers::GuardedBucket;
use crate::api::BrokerState;
use crate::cluster::{BrokerStatus, MetadataCache};
use crate::config::{BrokerConfig, NodeServices};

const EXCHANGE_INTERVAL: Duration = Duration::from_secs(1);
/// The first interval between calls of `exchange`. It is short so that a starting broker soon learns the wall-clock
/// time on which a majority of nodes agrees. The interval grows with each call, and is `EXCHANGE_INTERVAL` once that
/// time is known.
const FIRST_EXCHANGE_INTERVAL: Duration = Duration::from_millis(200);
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(3);
/// The delay between a metadata change and writing the new `MetadataPosition` (which identifies the state of the
/// metadata) to the log directories. Without the delay, that write would slow down a leader failover. A new suspension
/// is stored immediately.
const STORE_DELAY: Duration = Duration::from_millis(200);
const STORE_RETRY: Duration = Duration::from_secs(5);

/// A broker's safeguards against unsafe deletion. They track whether deletion is suspended, and detect a second writer,
/// such as a copy of this cluster, in the same object storage.
#[derive(Default)]
pub struct Deletion {
    pub status: Arc<DeletionStatus>,
    bucket: Option<Arc<GuardedBucket>>,
}

impl Deletion {
    /// Loads the deletion status from the log directories. Also wraps the object storage in `services`, so that no
    /// objects are deleted while a second writer, such as a copy of this cluster, uses the same storage.
    pub(crate) fn open(
        config: &BrokerConfig,
        services: &mut NodeServices,
        broker: &Arc<BrokerStatus>,
        metadata: &MetadataCache,
    ) -> Deletion {
        let status = Arc::new(DeletionStatus::load(config.node_id, &config.log_dirs));
        let guard = |remote| Arc::new(GuardedBucket::new(config, remote, &status, broker, metadata));
        let bucket = services.remote.as_ref().map(guard);
        if let Some((remote, guarded)) = services.remote.as_mut().zip(bucket.clone()) {
            remote.bucket = guarded;
        }
        Deletion { status, bucket }
    }

    /// Reports object storage that does not work. The checks for a second writer notice that before uploads time out.
    pub(crate) fn bucket_outage(&self) -> Option<Condition> {
        self.bucket.as_ref()?.outage(Instant::now())
    }
}

/// Runs until the broker shuts down. Exchanges deletion suspensions (reasons to stop deleting data) with the active
/// controller, and stores them on disk. Also checks whether a second writer, such as a copy of this cluster, uses the
/// same object storage.
pub(crate) async fn run(state: Arc<BrokerState>) {
    // At startup, the broker compares its logs with the metadata, and suspends deletion if the logs are newer. The
    // status must not be reported before that. The comparison has finished by the time the published metadata has this
    // broker's registration.
    if state.metadata.subscribe().wait_for(|image| state.broker_status.is_registered_in(image)).await.is_err() {
        return;
    }
    let writers = async {
        if let Some(bucket) = &state.deletion.bucket {
            bucket.check_regularly(|| state.replicas.is_in_contact()).await;
        }
    };
    tokio::join!(exchange_regularly(&state), store_changes(&state), writers);
}

async fn exchange_regularly(state: &BrokerState) {
    let status = &state.deletion.status;
    let mut logged = Vec::new();
    let mut was_outdated = true;
    let mut pause = FIRST_EXCHANGE_INTERVAL;
    loop {
        if let Err(error) = exchange(state, EXCHANGE_TIMEOUT).await {
            tracing::debug!("cannot check whether deletion is suspended: {error}");
        }
        log_changes(&mut logged, &status.findings());
        let is_outdated = status.is_metadata_outdated();
        if was_outdated && !is_outdated {
            let replicas = state.replicas.clone();
            if let Err(error) = spawn_blocking(move || replicas.set_retained_aside()).await {
                tracing::error!("the replicas that were moved to other brokers were not set aside: {error}");
            }
        }
        was_outdated = is_outdated;
        match pause {
            EXCHANGE_INTERVAL => raftsman_net::tick::sleep_until_tick(pause).await,
            _ => sleep(pause).await,
        }
        pause = if status.knows_time() { EXCHANGE_INTERVAL } else { (pause * 5 / 4).min(EXCHANGE_INTERVAL) };
    }
}

/// Logs a warning for each new cause of a deletion suspension, and logs when deletion resumes. `logged` holds the
/// causes that were already logged.
fn log_changes(logged: &mut Vec<Cause>, findings: &[Finding]) {
    let had_any = !logged.is_empty();
    logged.retain(|cause| findings.iter().any(|finding| finding.cause == *cause));
    for Finding { cause, message } in findings {
        if !logged.contains(cause) {
            logged.push(*cause);
            let command = if cause.needs_confirmation() { ", then run raftsman resume-deletion" } else { "" };
            tracing::warn!("deletion is suspended: {message}{command}");
        }
    }
    if had_any && logged.is_empty() {
        tracing::info!("deletion is resumed");
    }
}

/// Sends this broker's wall-clock time and deletion suspensions to the active controller. Merges the cluster's
/// suspensions from the response into the local status, and waits until new ones are stored or `timeout` has passed.
pub(crate) async fn exchange(state: &BrokerState, timeout: Duration) -> Result<(), String> {
    let status = &state.deletion.status;
    let sent = BootInstant::now();
    let deadline = Instant::now() + timeout;
    let (suspensions, majority) = status.suspensions_and_time();
    let reply = state.controller.check_deletion(suspensions, move || majority.map(|it| it.expected()), timeout).await;
    let reply = reply.map_err(|error| error.to_string())?;
    // Ignore a response that is handled long after the timeout. This process must have been paused or asleep, so the
    // wall-clock time in the response is stale.
    if sent.elapsed() <= 2 * timeout {
        status.take_reply(reply);
    }
    // A stalled disk must not hold up the exchange with the other brokers.
    let _ = timeout_at(deadline, status.await_stored()).await;
    Ok(())
}

async fn store_changes(state: &Arc<BrokerState>) {
    let status = &state.deletion.status;
    let mut has_failed = false;
    loop {
        let due = async move {
            match has_failed {
                true => sleep(STORE_RETRY).await,
                false => status.changed().await,
            }
            sleep(STORE_DELAY).await;
        };
        tokio::select! {
            biased;
            () = status.raised() => {}
            () = due => {}
        }
        let stored = store_off_thread(state).await;
        if let (Err(error), false) = (&stored, has_failed) {
            tracing::warn!("cannot store the metadata position, trying again: {error}");
        }
        has_failed = stored.is_err();
    }
}

/// Writes the metadata position and the deletion suspensions to the online log directories. Blocks on disk I/O.
pub(crate) fn store(state: &BrokerState) -> Result<(), String> {
    state.deletion.status.store(&state.replicas.online_file_systems())
}

async fn store_off_thread(state: &Arc<BrokerState>) -> Result<(), String> {
    let state = Arc::clone(state);
    spawn_blocking(move || store(&state)).await.map_err(|error| error.to_string())?
}

/// Lifts the deletion suspensions of the whole cluster on an operator's confirmation. Returns the suspensions that were
/// in effect before.
pub(crate) async fn confirm(state: &Arc<BrokerState>) -> Result<Vec<Finding>, String> {
    let deletion = &state.deletion;
    let unreachable = |why| format!("no active controller responds: {why}");
    exchange(state, EXCHANGE_TIMEOUT).await.map_err(unreachable)?;
    let findings = deletion.status.findings();
    if !findings.iter().any(|finding| finding.cause.needs_confirmation()) {
        return Ok(findings);
    }
    let markers = match &deletion.bucket {
        Some(bucket) => bucket.marker_ids().await,
        None => Vec::new(),
    };
    deletion.status.confirm_all(markers);
    // The operator has confirmed that deletion may resume. Resume it even if the confirmation cannot be written to
    // disk: the disk may be full, and then only retention can free space.
    if let Err(error) = store_off_thread(state).await {
        tracing::warn!("cannot store the confirmation yet: {error}");
    }
    exchange(state, EXCHANGE_TIMEOUT).await.map_err(unreachable)?;
    Ok(findings)
}
