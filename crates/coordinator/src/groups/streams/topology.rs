//! Which topics a topology needs, and how many tasks it has.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreatableTopicConfig};
use raftsman_protocol::messages::streams_group_records::{
    CopartitionGroup, StreamsGroupTopologyValue, Subtopology, TopicInfo,
};
use raftsman_types::listed;

use crate::groups::state::streams::inputs;

/// The maximum number of topics that an error or status message lists by name. Further topics are only counted.
pub(super) const TOPICS_IN_MESSAGES: usize = 10;

/// The tasks of each subtopology.
pub(super) type TaskPlan = BTreeMap<Str, SubtopologyTasks>;

/// The tasks of one subtopology.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SubtopologyTasks {
    pub tasks: i32,
    /// Whether the tasks have state stores, and so can have standbys.
    pub is_stateful: bool,
}

/// Why a topology's tasks cannot be assigned.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum TopologyError {
    /// Source topics are missing. The application's owner has to create them.
    MissingSources(String),
    /// Copartitioned or internal topics have the wrong partition count.
    WronglyPartitioned(String),
    /// These internal topics are missing. The coordinator has to create them.
    MissingInternal(Vec<CreatableTopic>),
    /// The topology is inconsistent, for example because a subtopology has no input topic.
    Invalid(String),
}

/// Computes the number of tasks of each subtopology, which is the highest partition count among its input topics.
pub(super) fn plan(topology: &StreamsGroupTopologyValue, image: &MetadataImage) -> Result<TaskPlan, TopologyError> {
    let mut counts = Counts::new(topology, image);
    let sources = topology.subtopologies.iter().flat_map(|subtopology| &subtopology.source_topics);
    let missing: BTreeSet<&Str> =
        sources.filter(|name| !counts.is_internal(name) && counts.existing(name).is_none()).collect();
    if !missing.is_empty() {
        return Err(TopologyError::MissingSources(format!(
            "Source topics {} are missing.",
            listed(missing, TOPICS_IN_MESSAGES)
        )));
    }
    counts.follow_sources()?;
    counts.align_copartitions()?;
    let mut plan = TaskPlan::new();
    let mut internal = BTreeMap::new();
    for subtopology in &topology.subtopologies {
        let widest = inputs(subtopology).filter_map(|name| counts.of(name)).max();
        let id = &subtopology.subtopology_id;
        let tasks = widest.ok_or_else(|| TopologyError::Invalid(format!("Subtopology {id} reads no topic.")))?;
        plan.insert(
            id.clone(),
            SubtopologyTasks { tasks, is_stateful: !subtopology.state_changelog_topics.is_empty() },
        );
        let repartitioned = subtopology.repartition_source_topics.iter();
        internal.extend(repartitioned.map(|topic| (&topic.name, (topic, counts.of(&topic.name).unwrap_or(tasks)))));
        // A source topic that also serves as a changelog is not an internal topic.
        let changelogs = subtopology.state_changelog_topics.iter();
        let changelogs = changelogs.filter(|topic| !subtopology.source_topics.contains(&topic.name));
        internal.extend(changelogs.map(|topic| (&topic.name, (topic, tasks))));
    }
    let mut missing = Vec::new();
    for (name, (topic, needed)) in internal {
        match counts.existing(name) {
            None => missing.push(creatable(topic, needed)),
            Some(found) if found != needed => {
                let message = format!("The internal topic {name} has {found} partitions, and needs {needed}.");
                return Err(TopologyError::WronglyPartitioned(message));
            }
            Some(_) => {}
        }
    }
    if missing.is_empty() { Ok(plan) } else { Err(TopologyError::MissingInternal(missing)) }
}

fn creatable(topic: &TopicInfo, num_partitions: i32) -> CreatableTopic {
    let configs = topic.topic_configs.iter();
    let configs =
        configs.map(|config| CreatableTopicConfig { name: config.key.clone(), value: Some(config.value.clone()) });
    CreatableTopic {
        name: topic.name.clone(),
        num_partitions,
        // A topology requests the cluster's default replication factor with 0, but CreateTopics uses -1.
        replication_factor: if topic.replication_factor > 0 { topic.replication_factor } else { -1 },
        configs: configs.collect(),
        ..CreatableTopic::default()
    }
}

/// Derives the partition counts of a topology's repartition topics from its source topics and copartition groups.
struct Counts<'a> {
    topology: &'a StreamsGroupTopologyValue,
    image: &'a MetadataImage,
    /// The partition count of each repartition topic. An unspecified count is `None` until it is derived from the
    /// subtopologies that write to the topic.
    between: BTreeMap<&'a Str, Option<i32>>,
}

impl<'a> Counts<'a> {
    fn new(topology: &'a StreamsGroupTopologyValue, image: &'a MetadataImage) -> Counts<'a> {
        let topics = topology.subtopologies.iter().flat_map(|subtopology| &subtopology.repartition_source_topics);
        let between: BTreeMap<_, _> = topics.map(|topic| (&topic.name, fixed(topic))).collect();
        Counts { topology, image, between }
    }

    fn is_internal(&self, name: &Str) -> bool {
        self.between.contains_key(name)
    }

    fn existing(&self, name: &str) -> Option<i32> {
        self.image.topic_by_name(name).map(|topic| i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX))
    }

    fn of(&self, name: &Str) -> Option<i32> {
        self.between.get(name).copied().unwrap_or_else(|| self.existing(name))
    }

    /// Gives each repartition topic as many partitions as the largest input topic of the subtopologies that write to
    /// it.
    fn follow_sources(&mut self) -> Result<(), TopologyError> {
        let mut writers: BTreeMap<&Str, Vec<&'a Subtopology>> = BTreeMap::new();
        for subtopology in &self.topology.subtopologies {
            subtopology
                .repartition_sink_topics
                .iter()
                .for_each(|topic| writers.entry(topic).or_default().push(subtopology));
        }
        loop {
            let open: Vec<&'a Str> =
                self.between.iter().filter(|(_, count)| count.is_none()).map(|(name, _)| *name).collect();
            if open.is_empty() {
                return Ok(());
            }
            let widest = |name: &&'a Str, needs_all: bool| {
                let inputs = writers.get(*name)?.iter().flat_map(|writer| inputs(writer)).map(|input| self.of(input));
                let inputs: Vec<Option<i32>> = inputs.collect();
                let is_known = !needs_all || inputs.iter().all(Option::is_some);
                Some((*name, inputs.into_iter().flatten().max().filter(|_| is_known)?))
            };
            let mut found: Vec<(&'a Str, i32)> = open.iter().filter_map(|name| widest(name, true)).collect();
            if found.is_empty() {
                // The remaining topics depend on each other in a cycle, so use only the partition counts known so far.
                found = open.iter().filter_map(|name| widest(name, false)).collect();
            }
            if found.is_empty() {
                let topics = listed(open, TOPICS_IN_MESSAGES);
                return Err(TopologyError::Invalid(format!(
                    "Cannot determine the number of partitions of these topics: {topics}."
                )));
            }
            self.between.extend(found.into_iter().map(|(name, count)| (name, Some(count))));
        }
    }

    /// Gives copartitioned topics the same partition count. Counts that the topology sets explicitly are not changed.
    fn align_copartitions(&mut self) -> Result<(), TopologyError> {
        for subtopology in &self.topology.subtopologies {
            for group in &subtopology.copartition_groups {
                self.align(subtopology, group)?;
            }
        }
        Ok(())
    }

    fn align(&mut self, subtopology: &'a Subtopology, group: &CopartitionGroup) -> Result<(), TopologyError> {
        let out_of_range = || {
            let id = &subtopology.subtopology_id;
            TopologyError::Invalid(format!("A copartition group of subtopology {id} names a topic that is not there."))
        };
        let mut sources = BTreeMap::new();
        let mut between = Vec::new();
        for index in &group.source_topics {
            let name = usize::try_from(*index).ok().and_then(|index| subtopology.source_topics.get(index));
            let name = name.ok_or_else(out_of_range)?;
            sources.insert(name, self.of(name));
        }
        for index in &group.repartition_source_topics {
            let topic = usize::try_from(*index).ok().and_then(|index| subtopology.repartition_source_topics.get(index));
            between.push(topic.ok_or_else(out_of_range)?);
        }
        let source = sources.values().next().copied().flatten();
        if let Some(count) = source.filter(|_| sources.values().all(|count| *count == source)) {
            let mut asked = between.iter().filter_map(|topic| Some((&topic.name, fixed(topic)?)));
            if let Some((name, asked)) = asked.find(|(_, asked)| *asked != count) {
                // Keep Kafka's exact wording, because applications match on this message.
                return Err(TopologyError::WronglyPartitioned(format!(
                    "Number of partitions [{asked}] of repartition topic [{name}] doesn't match number of partitions [{count}] of \
                     the source topic."
                )));
            }
        }
        let enforced = between.iter().filter_map(|topic| Some((&topic.name, Some(fixed(topic)?))));
        let all_fixed: BTreeMap<&Str, Option<i32>> = sources.into_iter().chain(enforced).collect();
        let widest = between.iter().filter_map(|topic| self.of(&topic.name)).max();
        let Some(common) = all_fixed.values().next().copied().flatten().or(widest) else { return Ok(()) };
        if all_fixed.values().any(|count| *count != Some(common)) {
            let each = all_fixed.iter().map(|(name, count)| format!("{name} has {}", count.unwrap_or_default()));
            let each = each.collect::<Vec<_>>().join(", ");
            let message = format!("Copartitioned topics need the same number of partitions: {each}.");
            return Err(TopologyError::WronglyPartitioned(message));
        }
        self.between.extend(between.into_iter().map(|topic| (&topic.name, Some(common))));
        Ok(())
    }
}

/// The partition count that the topology sets for an internal topic, or `None` if the coordinator must derive it.
fn fixed(topic: &TopicInfo) -> Option<i32> {
    (topic.partitions > 0).then_some(topic.partitions)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use raftsman_metadata::{PartitionImage, TopicImage};
    use raftsman_types::{TopicId, Uuid};

    use super::*;

    fn image(topics: &[(&str, i32)]) -> MetadataImage {
        let mut image = MetadataImage::default();
        for (position, (name, count)) in topics.iter().enumerate() {
            let id = TopicId(Uuid([position as u8 + 1; 16]));
            let partitions = (0..*count).map(|index| (index, Arc::new(PartitionImage::default()))).collect();
            image.topics.insert(id, Arc::new(TopicImage { id, name: (*name).into(), partitions }));
            image.topic_ids.insert((*name).into(), id);
        }
        image
    }

    /// Parses a subtopology from `source topics ; repartition sinks ; repartition sources ; changelogs`. `name=3` sets
    /// a topic's partition count. If the line ends with `joined`, all input topics form one copartition group.
    fn subtopology((position, line): (usize, &&'static str)) -> Subtopology {
        let (line, is_joined) = line.strip_suffix(" joined").map_or((*line, false), |line| (line, true));
        let mut parts = line.split(';').map(|part| part.split_whitespace().map(Str::copy_from).collect::<Vec<_>>());
        let mut part = || parts.next().unwrap_or_default();
        let info = |names: Vec<Str>| {
            let topic = |name: Str| {
                let (name, partitions) = name.split_once('=').unwrap_or((&name, "0"));
                TopicInfo {
                    name: Str::copy_from(name),
                    partitions: partitions.parse().unwrap(),
                    ..TopicInfo::default()
                }
            };
            names.into_iter().map(topic).collect::<Vec<_>>()
        };
        let (source_topics, repartition_sink_topics) = (part(), part());
        let (repartition_source_topics, state_changelog_topics) = (info(part()), info(part()));
        let group = CopartitionGroup {
            source_topics: (0..source_topics.len() as i16).collect(),
            repartition_source_topics: (0..repartition_source_topics.len() as i16).collect(),
            ..CopartitionGroup::default()
        };
        Subtopology {
            subtopology_id: position.to_string().into(),
            source_topics,
            repartition_sink_topics,
            repartition_source_topics,
            state_changelog_topics,
            copartition_groups: if is_joined { vec![group] } else { Vec::new() },
            ..Subtopology::default()
        }
    }

    fn planned(lines: &[&'static str], topics: &[(&str, i32)]) -> String {
        let subtopologies = lines.iter().enumerate().map(subtopology).collect();
        match plan(&StreamsGroupTopologyValue { epoch: 0, subtopologies }, &image(topics)) {
            Ok(plan) => plan.values().map(|work| work.tasks.to_string()).collect::<Vec<_>>().join(" "),
            Err(TopologyError::MissingInternal(topics)) => {
                let topics = topics.iter().map(|topic| format!("{}={}", topic.name, topic.num_partitions));
                format!("creates {}", topics.collect::<Vec<_>>().join(" "))
            }
            Err(
                TopologyError::MissingSources(message)
                | TopologyError::WronglyPartitioned(message)
                | TopologyError::Invalid(message),
            ) => message,
        }
    }

    #[test]
    fn numbers_of_partitions_follow_the_inputs() {
        let existing = [("in", 3), ("wide", 5), ("r", 3), ("log", 3)];
        let cases: &[(&[&str], &str)] = &[
            (&["in"], "3"),
            (&["in wide"], "5"),
            (&["in ; r", "; ; r ; log"], "3 3"),
            (&["in ; new", "; ; new ; newlog"], "creates new=3 newlog=3"),
            (&["in wide ; new", "; ; new ; newlog"], "creates new=5 newlog=5"),
            // A source topic that serves as a changelog is not created.
            (&["in ; ; ; in"], "3"),
            // Partition counts propagate through subtopologies that are listed out of order.
            (&["; c ; b", "; b ; a", "in ; a", "; ; c"], "creates a=3 b=3 c=3"),
            // Topic `a` is in a cycle, so it gets the partition count of `in`, which feeds the cycle.
            (&["in ; a", "; a ; a"], "creates a=3"),
            (&["in ; a", "; ; a=7"], "creates a=7"),
            // A repartition topic that is joined with a source topic gets the source topic's partition count.
            (&["wide ; a", "in ; ; a joined"], "creates a=3"),
            (&["wide ; a", "in ; b", "; ; a b joined"], "creates a=5 b=5"),
            (&["wide ; a", "in ; b", "; ; a b=4 joined"], "creates a=4 b=4"),
        ];
        for (lines, expected) in cases {
            assert_eq!(planned(lines, &existing), *expected, "{lines:?}");
        }
    }

    #[test]
    fn topology_errors_name_their_cause() {
        let existing = [("in", 3), ("wide", 5), ("r", 4)];
        let cases: &[(&[&str], &str)] = &[
            (&["in none", "also"], "Source topics also, none are missing."),
            (&["in ; r", "; ; r"], "The internal topic r has 4 partitions, and needs 3."),
            (&["in wide joined"], "Copartitioned topics need the same number of partitions: in has 3, wide has 5."),
            (
                &["in ; ; a=2 joined"],
                "Number of partitions [2] of repartition topic [a] doesn't match number of partitions [3] of the source topic.",
            ),
            (&["in ; ; a"], "Cannot determine the number of partitions of these topics: a."),
            (&[""], "Subtopology 0 reads no topic."),
        ];
        for (lines, expected) in cases {
            assert_eq!(planned(lines, &existing), *expected, "{lines:?}");
        }
    }
}
