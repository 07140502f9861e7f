use std::sync::Arc;

use futures::future::join_all;
use raftsman_coordinator::share_partition::{AcknowledgedBatch, Acknowledgement};
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, TopicIdPartition, Uuid};

use super::resolve;
use crate::api::Context;
use crate::share::{Driver, ShareGroupSettings};

/// A member's acknowledgements for one partition.
pub(super) struct PartitionAcknowledgements {
    pub topic: Uuid,
    pub partition: i32,
    pub batches: Vec<AcknowledgedBatch>,
}

/// The outcome of applying a partition's acknowledgements. They are in effect on this broker, but the share coordinator
/// may not have stored them yet.
pub(super) struct AppliedAcknowledgements {
    pub topic: Uuid,
    pub partition: i32,
    outcome: Result<(Arc<Driver>, u64), ErrorCode>,
}

/// Parses the acknowledgements for the offsets `first..=last`. Returns INVALID_REQUEST for an unknown acknowledge type.
pub(super) fn batch(first: i64, last: i64, kinds: &[i8]) -> Result<AcknowledgedBatch, ErrorCode> {
    let kinds: Option<Vec<_>> = kinds.iter().map(|kind| Acknowledgement::from_number(*kind)).collect();
    Ok(AcknowledgedBatch { first, last, kinds: kinds.ok_or(ErrorCode::InvalidRequest)? })
}

/// Rejects acknowledgements of the type RENEW unless the request sets `is_renew_ack`.
pub(super) fn check_renewals(acks: &[PartitionAcknowledgements], is_renewal: bool) -> Result<(), ErrorCode> {
    if !is_renewal && acks.iter().any(|acks| renews(&acks.batches)) { Err(ErrorCode::InvalidRequest) } else { Ok(()) }
}

fn renews(batches: &[AcknowledgedBatch]) -> bool {
    batches.iter().any(|batch| batch.kinds.contains(&Acknowledgement::Renew))
}

/// Applies a member's acknowledgements. Each partition has its own outcome.
pub(super) async fn apply_acknowledgements(
    ctx: &Context,
    group: &Str,
    member: &Str,
    settings: &ShareGroupSettings,
    acks: Vec<PartitionAcknowledgements>,
) -> Vec<AppliedAcknowledgements> {
    let applied = acks.into_iter().map(async |PartitionAcknowledgements { topic, partition, batches }| {
        let outcome = match resolve(ctx, topic, partition) {
            Ok(at) => apply_to_partition(ctx, group, member, settings, at, &batches).await,
            Err(error) => Err(error),
        };
        AppliedAcknowledgements { topic, partition, outcome }
    });
    join_all(applied).await
}

async fn apply_to_partition(
    ctx: &Context,
    group: &Str,
    member: &Str,
    settings: &ShareGroupSettings,
    at: TopicIdPartition,
    batches: &[AcknowledgedBatch],
) -> Result<(Arc<Driver>, u64), ErrorCode> {
    if !settings.allows_renewal && renews(batches) {
        return Err(ErrorCode::InvalidRecordState);
    }
    let driver = ctx.state.share.partition(group, at, settings).await?;
    let (applied, change) = driver.change(|machine, now| {
        machine.expire(now, &settings.limits);
        machine.acknowledge(now, &settings.limits, member, batches)
    });
    applied?;
    ctx.state.share.count_acknowledged(&driver, batches);
    Ok((driver, change))
}

impl AppliedAcknowledgements {
    /// Waits until the share coordinator has stored the change.
    pub async fn stored(&self) -> ErrorCode {
        let stored = match &self.outcome {
            Ok((driver, change)) => driver.stored(*change).await,
            Err(error) => Err(*error),
        };
        stored.err().unwrap_or(ErrorCode::None)
    }
}
