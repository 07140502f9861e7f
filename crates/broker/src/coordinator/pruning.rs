//! Deletes obsolete records from `__share_group_state` if the topic is not compacted, as after a takeover from Kafka.
//!
//! Compaction cannot be used, because Kafka writes incremental update records, and compaction would keep only the last
//! update. Instead, one pruning round writes a new snapshot of every share-partition, and the next round deletes the
//! records before those snapshots. The pause between rounds lets the snapshots reach the disks, regardless of the
//! topic's durability setting.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use raftsman_coordinator::share_state::{Action, Key, Request, ShareState};
use raftsman_env::time::sleep;
use raftsman_metadata::StaticSettings;
use raftsman_types::{ErrorCode, Offset};

use super::runtime::Runtime;
use super::shard_driver::ShardDriver;
use super::{RequestContext, SHARE_STATE_TOPIC};
use crate::conditions::operations::PRUNE_SHARE_STATE;

/// The pause between pruning rounds. One round writes new snapshots, and the next deletes the records that they
/// replace. The pause lets the snapshots reach the disks first.
const INTERVAL: Duration = Duration::from_secs(60);
/// The maximum number of share-partition states that are rewritten concurrently.
const MAX_WRITES: usize = 256;

type Driver = Arc<ShardDriver<ShareState>>;

/// Coordinator shards to prune, each with the offset below which its log records are obsolete.
pub(super) type Obsolete = Vec<(Driver, Offset)>;

pub(super) async fn run(runtime: Weak<Runtime<ShareState>>) {
    let mut obsolete = Obsolete::new();
    loop {
        sleep(INTERVAL).await;
        let Some(runtime) = runtime.upgrade() else { return };
        obsolete = round(&runtime, obsolete).await;
    }
}

/// Runs one pruning round. Deletes the records that the previous round made obsolete. Then, in each shard whose log is
/// mostly obsolete, writes a new snapshot of every share-partition. Returns those shards, each with the offset below
/// which the next round may delete.
pub(super) async fn round(runtime: &Runtime<ShareState>, obsolete: Obsolete) -> Obsolete {
    let mut next = Obsolete::new();
    let config = runtime.image().topic_config(SHARE_STATE_TOPIC, None, &StaticSettings::default());
    // Skip pruning if the topic is compacted or its config is invalid. The replica manager logs an invalid config.
    if !config.is_ok_and(|config| !config.cleanup_policy.compact) {
        return next;
    }
    let report =
        |driver: &Driver, error: String| runtime.conditions.failed(&PRUNE_SHARE_STATE, driver.subject(), &error);
    for (driver, offset) in obsolete.into_iter().filter(|(driver, _)| !driver.is_retired()) {
        if let Err(error) = runtime.log.delete_before(driver.at, offset) {
            report(&driver, error.to_string());
        }
    }
    for driver in runtime.drivers() {
        match rewrite(runtime, &driver).await {
            Ok(offset) => next.extend(offset.map(|offset| (driver, offset))),
            Err(error) => report(&driver, error.to_string()),
        }
    }
    next
}

/// Writes a new snapshot of every share-partition if most of the log is obsolete. Returns the offset below which
/// records may be deleted, because every share-partition has a committed snapshot at or above that offset.
async fn rewrite(runtime: &Runtime<ShareState>, driver: &Driver) -> Result<Option<Offset>, ErrorCode> {
    // Read the log end offset before listing the share-partitions. One that is created after the listing gets no new
    // snapshot, but all its records are at or above that offset, so pruning keeps them.
    let Some(log) = runtime.log.state(driver.at) else { return Ok(None) };
    let records = usize::try_from(log.log_end_offset - log.log_start_offset).unwrap_or(0);
    let keys: Option<Vec<Key>> = driver
        .inspect(|state| state.filter(|state| records > 2 * state.len()).map(|state| state.keys().cloned().collect()));
    let Some(keys) = keys else { return Ok(None) };
    let timeout = runtime.response_timeout();
    let writes = stream::iter(keys).map(|key| async move {
        let request = Request { key, action: Action::Rewrite };
        runtime.ask(driver, &RequestContext::this_broker(), &request, Some(timeout)).await?.map(drop)
    });
    writes.buffer_unordered(MAX_WRITES).try_collect::<()>().await?;
    // Wait until the log is committed up to `log_end_offset`. The snapshot writes above imply this, but if no
    // share-partition is left, nothing was written and the last tombstones may still be uncommitted.
    let committed = runtime.log.committed(driver.at, driver.leader_epoch, log.log_end_offset - 1, timeout);
    committed.await.map_err(|error| error.error_code())?;
    Ok(Some(log.log_end_offset))
}
