//! Allocates producer ids in blocks (KIP-730). A block is in the log before any of its ids is used.

use std::ops::Range;

use raftsman_metadata::MetadataRecord;
use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode};
use rand::{Rng, RngExt};

use crate::decide::context::{
    BrokerReference, Decision, DecisionContext, Draft, RequestError, check_sender, rejection,
};

const BLOCK: i32 = 1000;

/// The range of the first id of a cluster, chosen at random. It is above the ids of Kafka's
/// clusters: a log from another cluster remembers the last batches of its producers, and would take
/// those of a new producer with the same id for repetitions. It is below 2⁵³ because some clients
/// store ids as floating-point numbers.
const FIRST_IDS: Range<i64> = 1 << 40..1 << 52;

/// The range of the number of ids that are skipped before a block, chosen at random. Metadata that
/// is restored from a backup would otherwise hand out the ids again that logs remember from before.
const SKIPPED_IDS: Range<i64> = 0..1 << 24;

/// A block of producer ids for one broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerIdBlock {
    pub first_producer_id: i64,
    pub count: i32,
}

pub(in crate::decide) fn allocate(
    context: &DecisionContext<'_>,
    sender: BrokerReference,
    rng: &mut impl Rng,
) -> Result<Decision<ProducerIdBlock>, RequestError> {
    check_sender(context.image, sender)?;
    let has_foreign_logs = context.image.origin.is_some() || !context.image.mirrors.is_empty();
    let first_producer_id = match context.image.next_producer_id {
        0 => rng.random_range(FIRST_IDS),
        next if next < FIRST_IDS.start && has_foreign_logs => rng.random_range(FIRST_IDS),
        next => next.saturating_add(rng.random_range(SKIPPED_IDS)),
    };
    let Some(next_producer_id) = first_producer_id.checked_add(i64::from(BLOCK)) else {
        return Err(rejection(ErrorCode::UnknownServerError, "producer ids are exhausted"));
    };
    let mut draft = Draft::new(context.image);
    draft.push(MetadataRecord::AllocateProducerIds {
        broker: sender.broker,
        broker_epoch: sender.broker_epoch,
        next_producer_id,
    });
    Ok(draft.finish(ProducerIdBlock { first_producer_id, count: BLOCK }))
}

/// Makes sure that no block from now on has an id below `next_producer_id`, because restored logs
/// remember their producers. The blocks that brokers hold already may stay: they began at random, so
/// one of them overlaps a given block of another cluster with a probability below 10⁻¹².
pub(in crate::decide) fn raise_to(draft: &mut Draft, next_producer_id: i64) -> Result<(), RequestError> {
    if next_producer_id > 2 * FIRST_IDS.end {
        return Err(rejection(ErrorCode::InvalidRequest, format!("No cluster has producer id {next_producer_id}.")));
    }
    // The first block stays where chance puts it, if that is high enough.
    let floor = if draft.image().next_producer_id == 0 { FIRST_IDS.start } else { draft.image().next_producer_id };
    if next_producer_id > floor {
        let (broker, broker_epoch) = (BrokerId::NONE, BrokerEpoch::NONE);
        draft.push(MetadataRecord::AllocateProducerIds { broker, broker_epoch, next_producer_id });
    }
    Ok(())
}
