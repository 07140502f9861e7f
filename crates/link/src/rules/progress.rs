//! How the link coordinator advances a mirror topic, from the reports of its partitions' leaders.

use raftsman_metadata::{BrokerState, CopyFailure, LinkState, MetadataImage, Mirror};
use raftsman_protocol::messages::alter_link::{MirrorUpdate, UpdatedEnd, UpdatedFailure};
use raftsman_protocol::messages::describe_links::DescribedMirrorPartition as Report;
use raftsman_types::{BrokerId, TopicId};

/// `complete_at` is stored this many times per `delete.retention.ms`, but at most once a second.
const UPDATES_PER_RETENTION: i64 = 10;

/// The broker that coordinates all links: the unfenced one with the lowest ID.
pub fn link_coordinator(image: &MetadataImage) -> Option<BrokerId> {
    image.brokers.values().find(|broker| broker.state == BrokerState::Unfenced).map(|broker| broker.id)
}

pub fn are_ready(reports: &[Report]) -> bool {
    reports.iter().all(|report| report.is_ready && !report.is_failed)
}

/// An update that changes nothing.
pub fn unchanged(topic_id: TopicId, mirror: &Mirror) -> MirrorUpdate {
    MirrorUpdate { topic_id: topic_id.0, mirror_epoch: mirror.epoch, state: mirror.state.code(), ..Default::default() }
}

/// An update to the `next` state, with the reports that justify it.
pub fn advanced(topic_id: TopicId, mirror: &Mirror, next: LinkState, reports: &[Report]) -> MirrorUpdate {
    let end = |report: &Report| UpdatedEnd {
        leader_epoch: report.leader_epoch,
        end_offset: report.end_offset,
        source_end_offset: report.source_end_offset,
        open_transactions: report.open_transactions.clone(),
    };
    MirrorUpdate {
        state: next.code(),
        complete_at_ms: complete_at_ms(reports),
        ends: reports.iter().map(end).collect(),
        ..unchanged(topic_id, mirror)
    }
}

fn complete_at_ms(reports: &[Report]) -> i64 {
    reports.iter().map(|report| report.complete_at_ms).min().unwrap_or(0)
}

/// The next update of a mirror topic, if it needs nothing from the source cluster. The transitions from `Sealing` to
/// `Promoted` and out of `Recopying` do need the source.
pub fn local_step(
    topic_id: TopicId,
    mirror: &Mirror,
    tombstone_retention_ms: Option<i64>,
    reports: &[Report],
) -> Option<MirrorUpdate> {
    let new_failure = |report: &Report| {
        let failure = failure_of(mirror, report).filter(|_| mirror.failure(report.index).is_none())?;
        Some(UpdatedFailure { partition: report.index, failure: failure.code() })
    };
    let failures: Vec<_> = reports.iter().filter_map(new_failure).collect();
    let has_grown = |report: &Report| report.end_offset >= 0 && report.source_end_offset > report.end_offset;
    let next = match mirror.state {
        _ if !failures.is_empty() => return Some(MirrorUpdate { failures, ..unchanged(topic_id, mirror) }),
        LinkState::Sealing if reports.iter().any(has_grown) => Some(LinkState::Promoting),
        _ if !are_ready(reports) => None,
        LinkState::Promoting => Some(LinkState::Sealing),
        LinkState::FailingOver => Some(LinkState::Aborting),
        LinkState::Aborting => Some(LinkState::FailedOver),
        LinkState::Stopping => Some(LinkState::Truncating),
        LinkState::Adopting | LinkState::Truncating => Some(LinkState::Following),
        _ => None,
    };
    next.map(|next| advanced(topic_id, mirror, next, reports)).or_else(|| {
        let (complete_at_ms, interval_ms) = (complete_at_ms(reports), tombstone_retention_ms? / UPDATES_PER_RETENTION);
        let is_due = complete_at_ms.saturating_sub(mirror.complete_at.0) > interval_ms.max(1000);
        is_due.then(|| MirrorUpdate { complete_at_ms, ..unchanged(topic_id, mirror) })
    })
}

fn failure_of(mirror: &Mirror, report: &Report) -> Option<CopyFailure> {
    if mirror.state == LinkState::Adopting && report.is_ready {
        let expected = mirror.ends.get(report.index as usize).map(|end| end.offset);
        return (expected != Some(report.end_offset) || !report.open_transactions.is_empty())
            .then_some(CopyFailure::Diverged);
    }
    // The coordinator itself sets and clears the failures of whole topics.
    CopyFailure::from_name(&report.state)
        .filter(|it| !matches!(it, CopyFailure::SourceDeleted | CopyFailure::SourceRecreated))
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::LinkState::{Aborting, Adopting, FailedOver, FailingOver, Following, Promoting, Sealing};
    use raftsman_metadata::MirrorEnd;
    use raftsman_types::{Uuid, WallTime};

    use super::*;

    #[test]
    fn a_topic_advances_only_when_all_partitions_allow_it() {
        let ready = Report { is_ready: true, end_offset: 5, source_end_offset: 5, ..Default::default() };
        let (silent, behind) = (Report::default(), Report { source_end_offset: 6, is_ready: false, ..ready.clone() });
        let longer = Report { end_offset: 6, ..ready.clone() };
        let failed = Report { state: "diverged".into(), is_failed: true, ..ready.clone() };
        for (state, second, expected) in [
            (Following, &ready, None),
            (Promoting, &ready, Some((Sealing, 0))),
            (Promoting, &silent, None),
            (Promoting, &failed, Some((Promoting, 1))),
            (Sealing, &ready, None),
            (Sealing, &behind, Some((Promoting, 0))),
            (FailingOver, &ready, Some((Aborting, 0))),
            (Aborting, &silent, None),
            (Aborting, &ready, Some((FailedOver, 0))),
            (Adopting, &ready, Some((Following, 0))),
            (Adopting, &longer, Some((Adopting, 1))),
        ] {
            let mirror = Mirror {
                link: "old".into(),
                link_id: Uuid::ZERO,
                source_topic_id: TopicId::ZERO,
                state,
                epoch: 1,
                failures: [].into(),
                complete_at: WallTime(0),
                accepts_gaps: false,
                may_have_diverged: false,
                promotion: 0,
                offsets: Vec::new(),
                ends: vec![MirrorEnd { offset: 5, source_offset: -1, aborted_producers: Vec::new() }],
            };
            let update = local_step(TopicId::ZERO, &mirror, None, &[ready.clone(), second.clone()]);
            let step = update.map(|it| (LinkState::from_code(it.state).unwrap(), it.failures.len()));
            assert_eq!(step, expected, "{state:?} {second:?}");
        }
    }
}
