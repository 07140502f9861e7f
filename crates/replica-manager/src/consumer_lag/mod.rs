//! Consumer lag: the number of unconsumed records, and the age of the oldest one.
//!
//! The replica's offsets give an upper bound. A scan of the first unread batches corrects it and finds the timestamp. The
//! scan's result comes from the tail cache, from `LagScans`, or from the page cache. Otherwise the batches are read from
//! disk after the response, and the result is cached for the next request. If the consumer has advanced a little by the
//! next request, the cached timestamp serves as an estimate.

mod followers;
mod remote;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::Instant;
use raftsman_net::panics::contain;
use raftsman_records::ConsumerLag;
use raftsman_types::{BrokerId, Offset, TopicIdPartition};
use tokio::sync::oneshot;

use crate::bookkeeping::lag_scans::{LagScans, Position};
use crate::partition::Partition;
use crate::partition::core::Core;
use crate::replicas::Replicas;
use crate::subscriptions::fetch_state::LeaderAddress;

pub use self::followers::ReplicationLags;
pub(crate) use self::followers::replication_lags;
pub(crate) use self::remote::{positions_from_pb, reply_to_pb};

/// The time limit for looking up record timestamps in log files during one consumer lag request. It is well below the
/// timeout that a broker uses when it asks a leader for consumer lag.
const FILE_LOOKUPS: Duration = Duration::from_millis(200);
/// The time limit for the disk reads that follow a consumer lag response. They cache the record timestamps that the
/// response lacked, for the next request.
const LATE_LOOKUPS: Duration = Duration::from_millis(500);

/// A partition and the offsets to scan in it.
type Unread = (TopicIdPartition, Range<Offset>);

/// One consumer lag measurement that is split into several calls, to limit its memory use.
pub struct LagSurvey {
    parts: u32,
    has_begun: bool,
    /// The leaders that have failed to respond, and are not asked again.
    silent: BTreeSet<BrokerId>,
}

impl LagSurvey {
    pub fn in_parts(parts: usize) -> LagSurvey {
        LagSurvey { parts: parts.try_into().unwrap_or(u32::MAX), has_begun: false, silent: BTreeSet::new() }
    }

    /// Begins the next call, and returns the number by which that call's time limits are divided. The first call gets
    /// the full time limits, because it covers the active consumer groups. The time for those groups therefore does not
    /// shrink as the number of old groups grows.
    fn begin_part(&mut self) -> u32 {
        if std::mem::replace(&mut self.has_begun, true) { self.parts } else { 1 }
    }
}

/// See [`ReplicaManager::survey_lag`](crate::ReplicaManager::survey_lag).
pub(crate) async fn survey_lag(
    replicas: &Arc<Replicas>,
    survey: &mut LagSurvey,
    positions: Vec<Position>,
) -> Vec<Option<ConsumerLag>> {
    let parts = survey.begin_part();
    let image = replicas.core.image();
    let me = replicas.core.me();
    let mut responses = vec![None; positions.len()];
    let mut here = Vec::new();
    let mut local = Vec::new();
    let mut elsewhere = BTreeMap::<BrokerId, Vec<usize>>::new();
    for (index, (at, offset)) in positions.iter().enumerate() {
        let Some(partition) = image.partition(*at) else { continue };
        let Some(leader) = partition.leader else { continue };
        // Compute the lag locally if this broker is in the ISR: its high watermark is at most slightly behind the
        // leader's.
        match replicas.partitions.responsive(*at).filter(|_| partition.isr.contains(&me)) {
            Some(replica) => {
                here.push(index);
                local.push(Some((replica, *offset)));
            }
            None if survey.silent.contains(&leader) => {}
            None => elsewhere.entry(leader).or_default().push(index),
        }
    }
    let own = consumer_lag_of(replicas, local, parts);
    let others = elsewhere.iter().filter_map(|(leader, indexes)| {
        let asked: Vec<Position> = indexes.iter().map(|index| positions[*index]).collect();
        let address = LeaderAddress::of(&image, *leader)?;
        Some(async move {
            (
                *leader,
                indexes,
                remote::ask(&replicas.core, &replicas.lag_channels, *leader, &address, &asked, parts).await,
            )
        })
    });
    let (own, others) = tokio::join!(own, join_all(others));
    for (broker, indexes, lag) in others.into_iter().chain([(me, &here, Some(own))]) {
        survey.silent.extend(lag.is_none().then_some(broker));
        for (index, lag) in indexes.iter().zip(lag.unwrap_or_default()) {
            responses[*index] = lag;
        }
    }
    responses
}

/// Like [`consumer_lag`](crate::ReplicaManager::consumer_lag), from this broker's replicas only.
pub(crate) async fn local_consumer_lag(
    replicas: &Arc<Replicas>,
    positions: Vec<Position>,
    parts: u32,
) -> Vec<Option<ConsumerLag>> {
    let local = positions.into_iter().map(|(at, offset)| Some((replicas.partitions.responsive(at)?, offset)));
    consumer_lag_of(replicas, local.collect(), parts).await
}

async fn consumer_lag_of(
    replicas: &Arc<Replicas>,
    positions: Vec<Option<(Arc<Partition>, Offset)>>,
    parts: u32,
) -> Vec<Option<ConsumerLag>> {
    let nothing = vec![None; positions.len()];
    if positions.is_empty() {
        return nothing;
    }
    let (sender, receiver) = oneshot::channel();
    let inner = Arc::downgrade(replicas);
    let shared = Arc::clone(replicas);
    let measure = move || {
        let (lag, missing) =
            measure_positions(&shared.core, &shared.lag_scans, &positions, FILE_LOOKUPS / parts.max(1));
        drop((shared, positions));
        // Ignore a failed send, which means that the caller has stopped waiting.
        let _ = sender.send(lag);
        let deadline = Instant::now() + LATE_LOOKUPS / parts.max(1);
        for unread in missing {
            match inner.upgrade() {
                Some(inner) if Instant::now() < deadline => scan_from_disk(&inner, unread),
                _ => return,
            }
        }
    };
    spawn_blocking(|| contain("measuring consumer lag", measure));
    // The channel closes without a result if the broker is shutting down or the measurement has panicked.
    receiver.await.unwrap_or(nothing)
}

/// Computes the lag at each position. Also returns the offsets that have to be scanned on disk.
fn measure_positions(
    core: &Core,
    lag_scans: &LagScans,
    positions: &[Option<(Arc<Partition>, Offset)>],
    time_limit: Duration,
) -> (Vec<Option<ConsumerLag>>, Vec<Unread>) {
    let now = core.now();
    let wall = core.wall_time();
    let scans = lag_scans;
    scans.forget_old(now);
    let deadline = Instant::now() + time_limit;
    let mut missing = Vec::new();
    let mut estimated = Vec::new();
    let mut look = |partition: &Partition, offset: Offset| {
        let ahead = partition.ahead_of(offset)?;
        let (lag, local) = (ahead.lag, ahead.local);
        if local.is_empty() {
            return Some(lag);
        }
        let first = (partition.at, local.start);
        let scanned = ahead.recent.or_else(|| scans.get(first, local.end, now)).or_else(|| {
            if let Some(Ok(scanned)) = (Instant::now() < deadline).then(|| partition.scan_lag(&local)) {
                scans.put(first, local.end, scanned, now);
                return Some(scanned);
            }
            let estimate = scans.estimate(first, local.end);
            let pending = if estimate.is_some() { &mut estimated } else { &mut missing };
            pending.push((partition.at, local.clone()));
            estimate
        });
        Some(lag.corrected(scanned.unwrap_or_default(), wall))
    };
    let lag = positions.iter().map(|position| position.as_ref().and_then(|(at, offset)| look(at, *offset)));
    let lag = lag.collect();
    // Read the positions that have no timestamp at all before those that have an estimate, because the disk reads
    // stop after `LATE_LOOKUPS`.
    missing.extend(estimated);
    (lag, missing)
}

/// Caches the scan for the next request.
fn scan_from_disk(replicas: &Replicas, (at, unread): Unread) {
    let Some(partition) = replicas.partitions.responsive(at) else { return };
    let scanned = partition.scan_lag_from_disk(&unread);
    replicas.lag_scans.put((at, unread.start), unread.end, scanned, replicas.core.now());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_part_of_a_survey_shares_its_time_with_no_other() {
        let mut survey = LagSurvey::in_parts(50);
        assert_eq!([survey.begin_part(), survey.begin_part(), survey.begin_part()], [1, 50, 50]);
    }
}
