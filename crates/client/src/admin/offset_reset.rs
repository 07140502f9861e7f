//! Resolves positions into offsets, for the commands, Kafka's tools and the console.

use std::collections::BTreeMap;

use raftsman_env::task::JoinSet;
use raftsman_types::{ErrorCode, TopicPartition};

use super::ByPartition;
use crate::scan::{Cursor, Direction, ScanOptions};
use crate::{Client, ClientError, OffsetAt};

/// How many partitions are checked for records without timestamps at once.
const CONCURRENT_CHECKS: usize = 64;

/// An offset for each partition.
pub type Offsets = BTreeMap<TopicPartition, i64>;

/// The target of an offset reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResetTo {
    /// One offset for all partitions.
    Offset(i64),
    /// An offset that is looked up in each log.
    Log(OffsetAt),
    /// The current offsets, and the log's end where there is none.
    Current,
    /// The current offsets plus this number.
    Shift(i64),
}

/// Why a planned offset differs from the requested one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Adjustment {
    /// No record is recent enough, so the log end offset is used.
    NoRecord,
    BeforeStart {
        wanted: i64,
    },
    AfterEnd {
        wanted: i64,
    },
}

impl std::fmt::Display for Adjustment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Adjustment::NoRecord => f.write_str("no record is that recent"),
            Adjustment::BeforeStart { wanted } => write!(f, "{wanted} is before the start"),
            Adjustment::AfterEnd { wanted } => write!(f, "{wanted} is beyond the end"),
        }
    }
}

/// The new offset of each partition.
pub type OffsetPlan = BTreeMap<TopicPartition, (i64, Option<Adjustment>)>;

#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    #[error("Cannot shift offset for partition {0} since there is no current committed offset")]
    NothingToShift(TopicPartition),
    #[error(transparent)]
    Client(#[from] ClientError),
}

impl Client {
    /// Plans new offsets for a group whose committed offsets are `current`. Commits nothing.
    ///
    /// # Errors
    /// A partition does not exist, has no offset to shift, or its leader does not respond.
    pub async fn plan_reset(
        &self,
        partitions: Vec<TopicPartition>,
        to: ResetTo,
        current: &Offsets,
    ) -> Result<OffsetPlan, PlanError> {
        Ok(match to {
            ResetTo::Log(wanted) => self.plan_at(partitions, wanted).await?,
            ResetTo::Offset(offset) => {
                self.plan_within_logs(partitions.into_iter().map(|at| (at, offset)).collect()).await?
            }
            ResetTo::Shift(by) => {
                let shifted = |at| match current.get(&at) {
                    Some(offset) => Ok((at, offset.saturating_add(by))),
                    None => Err(PlanError::NothingToShift(at)),
                };
                let wanted = partitions.into_iter().map(shifted).collect::<Result<_, _>>()?;
                self.plan_within_logs(wanted).await?
            }
            ResetTo::Current => {
                let (with, without): (Vec<_>, Vec<_>) = partitions.into_iter().partition(|at| current.contains_key(at));
                let mut plan = self.plan_at(without, OffsetAt::Latest).await?;
                plan.extend(with.into_iter().filter_map(|at| current.get(&at).map(|offset| (at, (*offset, None)))));
                plan
            }
        })
    }

    /// Like [`resolve_position`](Client::resolve_position), but fails as a whole.
    ///
    /// # Errors
    /// The position of a partition is unknown.
    pub async fn plan_at(&self, partitions: Vec<TopicPartition>, wanted: OffsetAt) -> Result<OffsetPlan, ClientError> {
        self.resolve_position(partitions, wanted).await.into_iter().map(|(at, found)| Ok((at, found?))).collect()
    }

    /// Looks up `wanted` in each partition. If no record is recent enough, the result is the end that the log had
    /// *before* the lookup, so it is never beyond a record that arrives meanwhile. A time is an error if it would pass
    /// over records of unknown age.
    pub async fn resolve_position(
        &self,
        partitions: Vec<TopicPartition>,
        wanted: OffsetAt,
    ) -> ByPartition<(i64, Option<Adjustment>)> {
        let exactly = |(at, found): (_, Result<i64, ClientError>)| (at, found.map(|offset| (offset, None)));
        if matches!(wanted, OffsetAt::Earliest | OffsetAt::Latest) {
            return self.log_bounds(partitions, wanted).await.into_iter().map(exactly).collect();
        }
        let mut resolved: ByPartition<_> =
            self.log_bounds(partitions, OffsetAt::Latest).await.into_iter().map(exactly).collect();
        let known = Vec::from_iter(resolved.iter().filter(|(_, end)| end.is_ok()).map(|(at, _)| at.clone()));
        for (at, found) in self.list_offsets(known, wanted).await {
            let Some(&Ok((end, _))) = resolved.get(&at) else { continue };
            let position = found.map(|it| it.map_or((end, Some(Adjustment::NoRecord)), |it| (it.offset, None)));
            resolved.insert(at, position);
        }
        if matches!(wanted, OffsetAt::Time(_)) {
            self.reject_unknown_ages(&mut resolved).await;
        }
        resolved
    }

    /// The start or the end of each log. Every log has both.
    async fn log_bounds(&self, partitions: Vec<TopicPartition>, bound: OffsetAt) -> ByPartition<i64> {
        let mut bounds = ByPartition::new();
        for (at, found) in self.list_offsets(partitions, bound).await {
            bounds.insert(at, found.and_then(|it| Ok(it.ok_or_else(|| self.empty_response("ListOffsets"))?.offset)));
        }
        bounds
    }

    /// A lookup by time passes over records without timestamps, however new they are.
    async fn reject_unknown_ages(&self, resolved: &mut ByPartition<(i64, Option<Adjustment>)>) {
        let passing = resolved.iter().filter(|(_, found)| matches!(found, Ok((1.., _))));
        let starts = self.log_bounds(Vec::from_iter(passing.map(|(at, _)| at.clone())), OffsetAt::Earliest).await;
        let mut starts = starts.into_iter();
        let mut checks = JoinSet::new();
        loop {
            while checks.len() < CONCURRENT_CHECKS
                && let Some((at, start)) = starts.next()
            {
                let Some(&Ok((position, _))) = resolved.get(&at) else { continue };
                let client = self.clone();
                checks.spawn(async move {
                    let checked = async { client.check_age_before(&at, start?, position).await }.await;
                    checked.err().map(|error| (at, Err(error)))
                });
            }
            match checks.join_next().await {
                Some(Ok(failed)) => resolved.extend(failed),
                Some(Err(error)) => std::panic::resume_unwind(error.into_panic().unwrap_or_else(|| Box::new(()))),
                None => return,
            }
        }
    }

    /// If the last record before `position` has a timestamp, all earlier records were written before an old one.
    async fn check_age_before(&self, at: &TopicPartition, start: i64, position: i64) -> Result<(), ClientError> {
        let options = ScanOptions { direction: Direction::Back, ..ScanOptions::default() };
        let mut cursor = Cursor::new(at.clone(), position, start);
        let mut is_known = true;
        while !cursor.is_done(Direction::Back) {
            let piece = match cursor.peek(&options, self).await {
                Ok(piece) => piece,
                // The records have been deleted meanwhile.
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => break,
                Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                    let message = format!("a time needs Read, to check that the records have timestamps: {error}");
                    return Err(ClientError::Server { code: ErrorCode::TopicAuthorizationFailed, message });
                }
                Err(error) => return Err(error),
            };
            if let Some((last, _)) = piece.records.first() {
                is_known = last.timestamp_ms >= 0;
                break;
            }
            cursor.advance(&piece, 0, Direction::Back);
        }
        if is_known {
            return Ok(());
        }
        let message = format!(
            "{at} has records without timestamps before offset {position}, so their age is unknown; give an offset \
             instead of a time"
        );
        Err(ClientError::Server { code: ErrorCode::InvalidTimestamp, message })
    }

    /// Clamps each offset to the range of its log.
    ///
    /// # Errors
    /// A partition does not exist, or its leader does not respond.
    pub async fn plan_within_logs(&self, wanted: Offsets) -> Result<OffsetPlan, ClientError> {
        let partitions: Vec<TopicPartition> = wanted.keys().cloned().collect();
        let starts = self.plan_at(partitions.clone(), OffsetAt::Earliest).await?;
        let ends = self.plan_at(partitions, OffsetAt::Latest).await?;
        let limit = |(at, wanted): (TopicPartition, i64)| match (starts.get(&at), ends.get(&at)) {
            (_, Some(&(end, _))) if wanted > end => (at, (end, Some(Adjustment::AfterEnd { wanted }))),
            (Some(&(start, _)), _) if wanted < start => (at, (start, Some(Adjustment::BeforeStart { wanted }))),
            _ => (at, (wanted, None)),
        };
        Ok(wanted.into_iter().map(limit).collect())
    }
}
