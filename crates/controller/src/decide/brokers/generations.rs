//! Records the generations of log directories. A generation is a counter stored in the directory that only increases,
//! so a lower value reveals a directory that was restored from an older copy.

use std::collections::BTreeSet;

use raftsman_metadata::{Generations, MetadataImage, MetadataRecord, features};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId};

use super::registration_request::RegisterBroker;
use crate::decide::context::{BrokerReports, Decision, DecisionContext, Draft};

/// How many former log directories of a broker keep their generation in the metadata. If such a directory comes back,
/// its generation shows whether it is an outdated copy.
const MAX_ABSENT_DIRECTORIES: usize = 64;

/// The highest generations that a broker's directories are known to have reached.
fn remembered(image: &MetadataImage, reports: &dyn BrokerReports, id: BrokerId) -> Generations {
    let mut remembered = image.generations.get(&id).map_or_else(Generations::new, |recorded| (**recorded).clone());
    for (directory, generation) in reports.generations(id).into_iter().flatten() {
        let highest = remembered.entry(*directory).or_default();
        *highest = (*highest).max(*generation);
    }
    remembered
}

/// Writes the log directory generations that brokers have reported to the metadata, if they are new. Runs when any
/// broker is fenced or unfenced, and covers all brokers. During a cluster shutdown, the quorum may be gone by the time
/// the other brokers stop, so their generations could not be recorded then.
pub(super) fn record(context: &DecisionContext<'_>, draft: &mut Draft) {
    for id in context.image.brokers.keys() {
        record_broker(context, draft, *id);
        draft.may_split();
    }
}

fn record_broker(context: &DecisionContext<'_>, draft: &mut Draft, id: BrokerId) {
    let image = draft.image();
    let Some(broker) = image.broker(id).filter(|_| features::has_generations(image)) else { return };
    let mut generations = remembered(image, context.reports, id);
    let absent = generations.iter().filter(|(directory, _)| !broker.directories.contains(directory));
    let mut absent: Vec<(u64, DirectoryId)> = absent.map(|(directory, generation)| (*generation, *directory)).collect();
    // Remember at most `MAX_ABSENT_DIRECTORIES` directories that the broker no longer has. Forget those with the lowest
    // generations first, because they were used least. An example is a directory that was created on a mount point
    // while the disk was not mounted.
    absent.sort_unstable();
    for (_, directory) in absent.iter().rev().skip(MAX_ABSENT_DIRECTORIES) {
        generations.remove(directory);
    }
    if !generations.is_empty() && image.generations.get(&id).is_none_or(|recorded| **recorded != generations) {
        draft.push(MetadataRecord::SetGenerations { broker: id, generations: generations.into() });
    }
}

pub(in crate::decide) fn record_all(context: &DecisionContext<'_>) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    record(context, &mut draft);
    draft.finish(())
}

/// The directories of a registering broker that were rolled back, for example by restoring a disk snapshot.
pub fn stale_directories(
    image: &MetadataImage,
    reports: &dyn BrokerReports,
    request: &RegisterBroker,
) -> BTreeSet<DirectoryId> {
    let previous_start = image.broker(request.broker).filter(|broker| broker.incarnation != request.incarnation);
    let Some(previous_start) = previous_start else { return BTreeSet::new() };
    let remembered = remembered(image, reports, request.broker);
    let stopped_earlier =
        request.clean_shutdown_epoch != BrokerEpoch::NONE && request.clean_shutdown_epoch < previous_start.broker_epoch;
    let is_stale = |(directory, generation): &(&DirectoryId, &u64)| match remembered.get(directory) {
        Some(remembered) => *generation < remembered,
        // No generation is known, for example below `raftsman.metadata.version` 4. The only sign of a rollback is then
        // a clean-shutdown marker whose broker epoch is older than that of the last registration.
        None => stopped_earlier && previous_start.directories.contains(directory),
    };
    request.generations.iter().filter(is_stale).map(|(directory, _)| *directory).collect()
}
