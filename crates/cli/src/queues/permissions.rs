//! The permissions that the actions on a queue need.

use raftsman_metadata::Operation::{AlterConfigs, Create, Delete, Describe, DescribeConfigs, Read, Write};
use raftsman_metadata::Resource::{Cluster, Group, Topic};
use raftsman_protocol::redrive::RECORD_SUFFIX;
use raftsman_queues::default_dead_letter_topic;

use super::Action;
use crate::denial::Need;

/// The names of a queue's parts. A denied user cannot look them up, so they are the defaults.
pub struct Names<'a> {
    queue: &'a str,
    dead_letters: String,
    redrives: String,
}

impl<'a> Names<'a> {
    pub fn of(action: &'a Action) -> Option<Names<'a>> {
        let queue = match action {
            Action::List => return None,
            Action::Describe { queue } => queue,
            Action::Create(arguments) => &arguments.queue,
            Action::Redrive(arguments) => &arguments.queue,
            Action::Alter(arguments) => &arguments.queue,
            Action::Purge(arguments) => &arguments.queue,
            Action::Delete(arguments) => &arguments.queue,
        };
        let dead_letters = match action {
            Action::Create(arguments) => arguments.dead_letter_name(),
            _ => default_dead_letter_topic(queue),
        };
        Some(Names { queue, dead_letters, redrives: format!("{queue}{RECORD_SUFFIX}") })
    }

    pub fn needs(&self, action: &Action) -> Vec<Need<'_>> {
        let (topic, group) = (Topic(self.queue), Group(self.queue));
        let (letters, redrives) = (Topic(&self.dead_letters), Group(&self.redrives));
        let own = match action {
            Action::List | Action::Describe { .. } => {
                vec![(Describe, topic), (DescribeConfigs, topic), (Describe, letters), (Describe, redrives)]
            }
            Action::Create(_) => vec![
                (AlterConfigs, group),
                (Read, group),
                (Create, topic),
                (Read, topic),
                (DescribeConfigs, topic),
                (Create, letters),
                (Write, letters),
                (AlterConfigs, letters),
            ],
            Action::Redrive(_) => vec![(Write, topic), (Read, letters), (Read, redrives)],
            Action::Alter(alter) => {
                let of_group = (!alter.group_settings().is_empty()).then_some((AlterConfigs, group));
                let of_topic = alter.changes_topic().then_some([(Describe, topic), (AlterConfigs, topic)]);
                of_group.into_iter().chain(of_topic.into_iter().flatten()).collect()
            }
            Action::Purge(purge) if purge.dead_letters => vec![(Read, letters), (Read, redrives)],
            Action::Purge(_) => vec![(Read, group), (Read, topic)],
            Action::Delete(_) => {
                vec![
                    (Delete, group),
                    (AlterConfigs, group),
                    (Delete, redrives),
                    (Describe, Group("*")),
                    (Describe, Cluster),
                    (Delete, topic),
                    (DescribeConfigs, topic),
                    (Delete, letters),
                    (DescribeConfigs, letters),
                ]
            }
        };
        [vec![(Describe, group), (DescribeConfigs, group)], own].concat()
    }
}
