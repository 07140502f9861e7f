//! Allocates producer ids in blocks (KIP-730). A block is committed to the metadata log before any of its ids is used.

use std::ops::Range;

use raftsman_metadata::MetadataRecord;
use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode};
use rand::{Rng, RngExt};

use crate::decide::context::{
    BrokerReference, Decision, DecisionContext, Draft, RequestError, check_sender, rejection,
};

const BLOCK: i32 = 1000;

/// The range from which a cluster's first producer ID is chosen at random.
///
/// The range starts above the IDs that Kafka allocates. A log imported from Kafka keeps its producer state, so a new
/// producer that reused an ID could have its batches dropped as duplicates. The range ends below 2⁵³, because some
/// clients store IDs as floating-point numbers.
const FIRST_IDS: Range<i64> = 1 << 40..1 << 52;

/// Before each block of producer IDs, a random number of IDs from this range is skipped. Otherwise, after a metadata
/// backup is restored, the controller would allocate the same IDs again while the logs still have state for them.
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

/// Ensures that future blocks contain no ID below `next_producer_id`. Used when logs are restored from a backup,
/// because they still have producer state for the lower IDs. Blocks that brokers already hold stay valid: they start at
/// random IDs, so the probability that one overlaps a given block of the backed-up cluster is below 10⁻¹².
pub(in crate::decide) fn raise_to(draft: &mut Draft, next_producer_id: i64) -> Result<(), RequestError> {
    if next_producer_id > 2 * FIRST_IDS.end {
        return Err(rejection(ErrorCode::InvalidRequest, format!("No cluster has producer id {next_producer_id}.")));
    }
    // `floor` is the lowest ID that the next block can have. Before the first block, that is the start of `FIRST_IDS`.
    // A record is needed only if `next_producer_id` is higher.
    let floor = if draft.image().next_producer_id == 0 { FIRST_IDS.start } else { draft.image().next_producer_id };
    if next_producer_id > floor {
        let broker = BrokerId::NONE;
        let broker_epoch = BrokerEpoch::NONE;
        draft.push(MetadataRecord::AllocateProducerIds { broker, broker_epoch, next_producer_id });
    }
    Ok(())
}
