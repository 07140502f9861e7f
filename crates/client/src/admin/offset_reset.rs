//! Plans new offsets for a group. The tools and the console show the plan before they commit it.

use std::collections::BTreeMap;

use raftsman_types::TopicPartition;

use crate::{Client, ClientError, OffsetAt};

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

    /// Looks up `wanted` in each partition. Falls back to the log end offset if no record is recent enough.
    ///
    /// # Errors
    /// A partition does not exist, or its leader does not respond.
    pub async fn plan_at(&self, partitions: Vec<TopicPartition>, wanted: OffsetAt) -> Result<OffsetPlan, ClientError> {
        let mut plan = OffsetPlan::new();
        let mut without = Vec::new();
        for (at, found) in self.list_offsets(partitions, wanted).await {
            match found? {
                Some(found) => drop(plan.insert(at, (found.offset, None))),
                None => without.push(at),
            }
        }
        for (at, found) in self.list_offsets(without, OffsetAt::Latest).await {
            plan.insert(at, (found?.map_or(0, |found| found.offset), Some(Adjustment::NoRecord)));
        }
        Ok(plan)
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
