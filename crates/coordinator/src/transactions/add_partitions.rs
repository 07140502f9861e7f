use std::collections::BTreeSet;

use raftsman_metadata::MetadataImage;
use raftsman_types::{ErrorCode, WallTime};

use super::decision::{Decided, Decision};
use super::{AddPartitions, Reply, Status, Transaction};
use crate::runtime::TransactionalProducer;

/// Adds partitions to the producer's transaction, and opens one if there is none. With `verify_only`, only reports
/// which of the partitions are in the transaction.
pub(super) fn decide_add_partitions(
    stored: Option<&Transaction>,
    request: &AddPartitions,
    image: &MetadataImage,
    now: WallTime,
) -> Decided {
    let stored = stored.ok_or(ErrorCode::InvalidProducerIdMapping)?;
    check_producer(stored, request.producer)?;
    if matches!(stored.status, Status::Ending(_)) {
        return Ok(Decision::AwaitEnd);
    }
    let mut new_topics = BTreeSet::new();
    for partition @ (name, index) in &request.partitions {
        if request.topic_ids.mismatches(name, image) {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        let Some(topic) = image.topic_by_name(name) else { continue };
        if stored.has_deferred(topic.id, *index) {
            return Ok(Decision::AwaitEnd);
        }
        let is_accepted =
            !request.verify_only || stored.status == Status::Ongoing && stored.partitions.contains(partition);
        if is_accepted && !stored.topic_ids.contains(&(name.clone(), topic.id)) {
            new_topics.insert((name.detached(), topic.id));
        }
    }
    let reply = match request.verify_only {
        true => verification_reply(stored, request),
        false => Reply::AddPartitions(
            request.partitions.iter().map(|partition| (partition.clone(), ErrorCode::None)).collect(),
        ),
    };
    let adds_nothing =
        request.verify_only || stored.status == Status::Ongoing && request.partitions.is_subset(&stored.partitions);
    let mut next = match adds_nothing {
        true if new_topics.is_empty() => return Ok(Decision::Reply(reply)),
        // No partition has to be added, but a topic in the transaction has a new topic id, for example because it was
        // recreated. Only that topic id has to be stored.
        true => stored.clone(),
        false => stored.with_partitions(&request.partitions, request.bumps_epoch, now),
    };
    next.topic_ids.extend(new_topics);
    Ok(Decision::Write(next, reply))
}

fn verification_reply(stored: &Transaction, request: &AddPartitions) -> Reply {
    let outcomes = request.partitions.iter().map(|partition| {
        let is_in = stored.status == Status::Ongoing && stored.partitions.contains(partition);
        (partition.clone(), if is_in { ErrorCode::None } else { ErrorCode::TransactionAbortable })
    });
    Reply::AddPartitions(outcomes.collect())
}

/// Checks that the sender has the transactional id's current producer id and epoch.
pub(super) fn check_producer(stored: &Transaction, sender: TransactionalProducer) -> Result<(), ErrorCode> {
    let expected = stored.successor();
    if sender.id != expected.id {
        Err(ErrorCode::InvalidProducerIdMapping)
    } else if sender.epoch != expected.epoch || stored.is_only_fencing() {
        Err(ErrorCode::ProducerFenced)
    } else {
        Ok(())
    }
}
