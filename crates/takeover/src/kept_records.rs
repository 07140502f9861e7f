//! Records that Raftsman keeps beyond `retention.ms`, and that Kafka would delete after a rollback: unfinished jobs,
//! unhandled dead letters and restored records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_metadata::{ConfigResourceType, MetadataImage, StaticSettings, TopicImage};
use raftsman_settings::topic;
use raftsman_types::{BrokerId, WallTime};

use crate::Findings;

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

/// Returns an obstacle if only this broker's `file` shows that retention waits for the jobs of a topic. The export
/// cannot know that.
pub(crate) fn jobs_kept_by_file(image: &MetadataImage, broker: BrokerId, file: &StaticSettings) -> Option<String> {
    let kept = job_topics(image).filter(|topic| {
        brokers(topic).contains(&broker)
            && !keeps_jobs_by_metadata(image, topic)
            && !image.expires_jobs(&topic.name, broker, file)
    });
    let names = names(kept);
    (!names.is_empty()).then(|| {
        format!(
            "Kafka would delete the unfinished jobs and dead letters of {names}: start Raftsman, and set \
             retention.ms=-1 on these topics"
        )
    })
}

/// Reports the share groups that retention waits for, but that are not named after a topic. The metadata does not say
/// which topics they read.
pub(crate) fn report_unbound_groups(image: &MetadataImage, findings: &mut Findings) {
    let (queues, others): (Vec<&str>, Vec<&str>) = groups_with_jobs(image)
        .filter(|group| image.topic_by_name(group).is_none())
        .partition(|group| image.has_queue_settings(group));
    findings.obstacles.extend((!queues.is_empty()).then(|| {
        format!(
            "Kafka would delete the unfinished jobs of the groups {}, whose topics are unknown here: start Raftsman, \
             set retention.ms=-1 on their topics and dead-letter topics, and then delete the groups' \
             share.retry.backoff.ms and share.delivery.order",
            queues.join(", ")
        )
    }));
    findings.losses.extend((!others.is_empty()).then(|| {
        format!("Kafka's retention does not wait for the groups {}: check that of their topics", others.join(", "))
    }));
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
