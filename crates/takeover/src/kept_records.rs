//! Records that Raftsman keeps beyond `retention.ms`, and that Kafka would delete after a rollback: unfinished jobs,
//! unhandled dead letters and restored records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_metadata::{ConfigResourceType, MetadataImage, StaticSettings, TopicImage};
use raftsman_settings::topic;
use raftsman_types::{BrokerId, WallTime};

use crate::{Findings, SharePosition};

/// Returns the topics that need an unlimited `retention.ms` under Kafka.
pub(crate) fn kept_topics(image: &MetadataImage, now: WallTime, findings: &mut Findings) -> BTreeSet<Arc<str>> {
    let own_retention_ms = |name: &str| image.topic_setting(name, topic::RETENTION_MS);
    let of_queues = job_topics(image).filter(|topic| keeps_jobs_by_metadata(image, topic));
    let restored = image.topics.values().map(|topic| &**topic).filter(|topic| {
        let restored_ms = image.topic_setting(&topic.name, topic::RESTORE_TIMESTAMP_MS).filter(|ms| *ms >= 0);
        // A retention that the topic inherits may be in a broker's file, which is unknown here.
        restored_ms.is_some_and(|ms| own_retention_ms(&topic.name).is_none_or(|own| now.0.saturating_sub(ms) <= own))
    });
    let mut all = BTreeSet::new();
    for (what, mut topics) in [
        ("unfinished jobs and dead letters", Vec::from_iter(of_queues)),
        ("restored records", Vec::from_iter(restored)),
    ] {
        topics.retain(|topic| own_retention_ms(&topic.name).is_none_or(|ms| ms >= 0));
        findings.losses.extend((!topics.is_empty()).then(|| {
            format!(
                "retention.ms=-1 is written to {}, because Kafka would delete their {what}: set a limit again when \
                 those are no longer needed",
                names(topics.iter().copied())
            )
        }));
        all.extend(topics.iter().map(|topic| topic.name.clone()));
    }
    all
}

/// Returns an obstacle if retention waits for jobs of which the export cannot know, because only this broker's `file`
/// or the `positions` in its logs show that.
pub(crate) fn unexported_jobs(
    image: &MetadataImage,
    broker: BrokerId,
    file: &StaticSettings,
    positions: &BTreeSet<SharePosition>,
) -> Option<String> {
    let by_name = BTreeMap::from_iter(job_topics(image).map(|topic| (&topic.name, topic)));
    let by_file = by_name.values().copied().filter(|topic| brokers(topic).contains(&broker));
    let by_position = positions.iter().filter(|it| image.has_job_settings(&it.group));
    let by_position = by_position.filter_map(|it| image.topic(it.topic_id)).map(|topic| &**topic);
    let is_exported = |topic: &TopicImage| by_name.contains_key(&topic.name) && keeps_jobs_by_metadata(image, topic);
    let endangered = by_file.chain(by_position).filter(|topic| {
        !is_exported(topic)
            && image.topic_setting(&topic.name, topic::RETENTION_MS).is_none_or(|ms| ms >= 0)
            && !image.expires_jobs(&topic.name, broker, file)
    });
    let names = names(BTreeMap::from_iter(endangered.map(|topic| (&topic.name, topic))).into_values());
    (!names.is_empty()).then(|| {
        format!(
            "Kafka would delete the unfinished jobs and dead letters of {names}: start Raftsman, and set \
             retention.ms=-1 on these topics"
        )
    })
}

fn groups_with_jobs(image: &MetadataImage) -> impl Iterator<Item = &str> {
    image.configs_of(ConfigResourceType::Group).map(|(name, _)| &**name).filter(|group| image.has_job_settings(group))
}

/// The topics that have the names of queues, and the queues' dead-letter topics.
fn job_topics(image: &MetadataImage) -> impl Iterator<Item = &TopicImage> {
    let topics = groups_with_jobs(image)
        .flat_map(|group| [image.topic_by_name(group).map(|topic| &**topic), image.kept_dead_letter_topic(group)]);
    BTreeMap::from_iter(topics.flatten().map(|topic| (&topic.name, topic))).into_values()
}

fn keeps_jobs_by_metadata(image: &MetadataImage, topic: &TopicImage) -> bool {
    brokers(topic).into_iter().any(|broker| !image.expires_jobs(&topic.name, broker, &StaticSettings::new()))
}

fn brokers(topic: &TopicImage) -> BTreeSet<BrokerId> {
    topic.partitions.values().flat_map(|partition| partition.replicas.iter().copied()).collect()
}

fn names<'a>(topics: impl Iterator<Item = &'a TopicImage>) -> String {
    Vec::from_iter(topics.map(|topic| &*topic.name)).join(", ")
}
