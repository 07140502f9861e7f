//! Describes links, from the metadata and from what each leader knows.

use futures::future::join_all;
use raftsman_metadata::{BrokerState, CopyFailure, Link, LinkState, MetadataImage, Mirror, NoteKind, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_links::{
    DescribeLinksRequest, DescribedLink, DescribedMirror, DescribedMirrorPartition,
};
use raftsman_types::TopicIdPartition;

use crate::rules::account::{SourceUse, source_use};
use crate::rules::note;
use crate::rules::progress::link_coordinator;
use crate::running::{LinkHost, RunningLink};

/// Describes a link with all its partitions. Partitions that other brokers lead are `unavailable`.
pub(crate) fn describe_link(
    image: &MetadataImage,
    name: &str,
    link: &Link,
    running: Option<&RunningLink>,
) -> DescribedLink {
    let (settings, sync) = (&link.settings, running.and_then(|it| it.sync.lock().clone()).unwrap_or_default());
    let (mirrors, mut notes) = (image.mirrors_of(link.id), sync.notes);
    if mirrors.iter().any(|(_, mirror)| mirror.state.is_rewinding()) {
        notes.extend(running.into_iter().flat_map(|it| it.rewind_notes.lock().clone()));
    }
    let late = mirrors.iter().filter(|(_, mirror)| mirror.offsets.iter().any(|it| it.start > 0));
    notes
        .extend(late.map(|(topic, _)| note(NoteKind::Start, &topic.name, "Records before --start-at are not copied.")));
    DescribedLink {
        name: Str::copy_from(name),
        state: link.state.name().into(),
        bootstrap_servers: Str::copy_from(&settings.bootstrap_servers),
        source_cluster_id: Str::copy_from(&link.source_cluster_id),
        topic_pattern: Str::copy_from(&settings.topic_pattern),
        group_pattern: Str::copy_from(&settings.group_pattern),
        skips_schemas: settings.skips_schemas,
        copies_acls: settings.copies_acls,
        copies_quotas: settings.copies_quotas,
        bytes_per_second: settings.bytes_per_second,
        copied_bytes: running.map_or(0, |it| it.copied_bytes.get() as i64),
        coordinator: link_coordinator(image).map_or(-1, |id| id.0),
        last_sync_age_ms: sync.synced_at.map_or(-1, |at| at.elapsed().as_millis() as i64),
        sync_error: sync.error.map(Str::from),
        notes,
        excluded_topics: Str::copy_from(&settings.excluded_topics),
        excluded_groups: Str::copy_from(&settings.excluded_groups),
        check_age_ms: match source_use(image, link) {
            SourceUse::None => 0,
            _ => sync.checked_at.map_or(-1, |at| at.elapsed().as_millis() as i64),
        },
        following_groups: sync.following_groups,
        topics: mirrors.into_iter().map(|(topic, mirror)| describe_topic(topic, mirror, running)).collect(),
    }
}

pub(crate) fn describe_topic(topic: &TopicImage, mirror: &Mirror, running: Option<&RunningLink>) -> DescribedMirror {
    let mut partitions = Vec::new();
    for (index, partition) in &topic.partitions {
        let offsets = mirror.offsets_of(*index);
        let mut status = DescribedMirrorPartition {
            index: *index,
            leader: partition.leader.map_or(-1, |id| id.0),
            complete_at_ms: mirror.complete_at.0,
            start_offset: offsets.start,
            common_end_offset: offsets.common_end,
            old_end_offset: offsets.old_end,
            new_end_offset: offsets.new_end,
            ..Default::default()
        };
        if mirror.state.is_writable() {
            let Some(end) = mirror.ends.get(*index as usize) else { break };
            (status.state, status.end_offset, status.source_end_offset) =
                (mirror.state.name().into(), end.offset, end.source_offset);
            status.open_transactions.clone_from(&end.aborted_producers);
        } else {
            let why = if partition.leader.is_some() {
                "the partition's leader has not reported its state"
            } else {
                "the partition has no leader in this cluster"
            };
            (status.state, status.message) = ("unavailable".into(), Some(why.into()));
            let at = TopicIdPartition { topic_id: topic.id, partition: *index };
            let found = running
                .filter(|it| partition.leader == Some(it.host.node_id))
                .and_then(|it| describe_copy(it, at, mirror, &mut status));
            if let Some(failure) = mirror.failure(*index).or(found) {
                (status.state, status.is_failed, status.is_verified, status.lag) =
                    (failure.name().into(), true, false, -1);
                status.message = Some(failure.explain(&mirror.link, &topic.name).into());
            }
        }
        partitions.push(status);
    }
    let state = if partitions.iter().any(|it| it.is_failed) { "failed" } else { mirror.state.name() };
    DescribedMirror {
        name: Str::copy_from(&topic.name),
        state: state.into(),
        source_topic_id: mirror.source_topic_id.0,
        mirror_epoch: mirror.epoch,
        partitions,
    }
}

/// Fills in the state of a partition that this broker leads, and returns its failure. State from another mirror epoch
/// is not reported, because the link coordinator acts on the report.
fn describe_copy(
    link: &RunningLink,
    at: TopicIdPartition,
    mirror: &Mirror,
    status: &mut DescribedMirrorPartition,
) -> Option<CopyFailure> {
    let log = link.host.replicas.mirror_log(at);
    if log.is_some_and(|log| log.has_open_transaction) {
        let producers = link.host.replicas.active_producers(at).ok()?;
        status.open_transactions = producers.iter().filter(|it| it.transaction_start >= 0).map(|it| it.id.0).collect();
    }
    let partitions = link.partitions.lock();
    let Some(led) = partitions.get(&at).filter(|led| led.copy.mirror_epoch() == mirror.epoch) else {
        status.state = "checking".into();
        return None;
    };
    led.copy.describe(link.now().monotonic, log.as_ref(), status);
    led.copy.failure().or_else(|| led.copy.adoption_failure(&log?))
}

/// Completes the descriptions with the reports of the other brokers.
pub(crate) async fn add_reports(
    host: &LinkHost,
    image: &MetadataImage,
    links: &mut [DescribedLink],
    starts_check: bool,
) {
    let name = match links {
        [] => return,
        [only] => Some(only.name.clone()),
        _ => None,
    };
    let request = DescribeLinksRequest { name, is_local: true, starts_check, ..Default::default() };
    let others: Vec<_> = image
        .brokers
        .values()
        .filter(|it| it.id != host.node_id && it.state != BrokerState::Fenced)
        .map(|it| it.id)
        .collect();
    let asked: Vec<_> = others.iter().map(|id| host.cluster.describe(*id, request.clone())).collect();
    for (response, broker) in join_all(asked).await.into_iter().zip(others) {
        for link in &mut *links {
            match &response {
                Ok(response) => {
                    if let Some(report) = response.links.iter().find(|it| it.name == link.name) {
                        merge(link, broker.0, report);
                    }
                }
                Err(error) if link.coordinator == broker.0 => {
                    link.sync_error = Some(format!("the link coordinator does not respond: {error}").into())
                }
                // The broker's partitions stay `unavailable`.
                Err(_) => {}
            }
        }
    }
}

fn merge(link: &mut DescribedLink, broker: i32, report: &DescribedLink) {
    link.copied_bytes += report.copied_bytes;
    if link.coordinator == broker {
        (link.last_sync_age_ms, link.sync_error, link.notes) =
            (report.last_sync_age_ms, report.sync_error.clone(), report.notes.clone());
        (link.check_age_ms, link.following_groups) = (report.check_age_ms, report.following_groups.clone());
    }
    let is_writable = |state: &Str| LinkState::from_name(state).is_some_and(LinkState::is_writable);
    for reported in &report.topics {
        let Ok(position) = link.topics.binary_search_by(|it| it.name.cmp(&reported.name)) else { continue };
        let topic = &mut link.topics[position];
        // A topic is reported as writable only once every broker knows it, because users then start their producers.
        if is_writable(&topic.state) && reported.mirror_epoch < topic.mirror_epoch {
            (topic.state, link.state) = (reported.state.clone(), report.state.clone());
        }
        for status in &reported.partitions {
            let Some(known) = topic.partitions.get_mut(status.index as usize).filter(|it| it.leader == broker) else {
                continue;
            };
            if reported.mirror_epoch == topic.mirror_epoch && (status.is_failed || !known.is_failed) {
                known.clone_from(status);
            } else if known.state == "unavailable" {
                known.state = "checking".into();
            }
            if known.is_failed {
                topic.state = "failed".into();
            }
        }
    }
}
