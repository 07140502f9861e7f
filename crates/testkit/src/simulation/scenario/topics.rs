use std::sync::Arc;

use raftsman_types::is_internal_topic;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::Scenario;
use crate::simulation::environment::Environment;

/// The brokers' defaults. Every topic overrides them, so a replica that acts on them breaks a rule.
pub(crate) const DESTRUCTIVE_DEFAULTS: [(&str, &str); 2] =
    [("log.cleanup.policy", "compact,delete"), ("log.retention.ms", "1")];

/// The topic in which the features of `Scenario::changelog` meet.
pub(crate) const CHANGELOG_TOPIC: &str = "changelog";

/// A topic that clients create, and create again after each deletion.
#[derive(Debug, Clone)]
pub(crate) struct TopicPlan {
    pub name: Arc<str>,
    pub partitions: i32,
    /// Its `min.insync.replicas` in the beginning.
    pub min_insync: i32,
    pub cleanup: Cleanup,
    pub tiering: Tiering,
    /// Whether its records have keys even if it is not compacted.
    pub has_keys: bool,
    /// The `retention.bytes` of a compacted topic.
    pub size_limit: Option<u64>,
    /// Its other settings.
    pub settings: Vec<(Arc<str>, Arc<str>)>,
}

/// Which records a topic keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cleanup {
    /// All but those that DeleteRecords removes.
    All,
    /// The newest ones; retention removes the others.
    Newest,
    /// The newest of each key: it is compacted.
    Keys,
}

/// When a topic has `remote.storage.enable`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tiering {
    Never,
    Always,
    /// It is switched off and on, which deletes the records that only the bucket has.
    Switched,
}

impl TopicPlan {
    /// A topic with large segments that keeps all records.
    pub fn new(name: impl Into<Arc<str>>, partitions: i32, min_insync: i32) -> TopicPlan {
        let settings = [("segment.bytes", "1048576"), ("cleanup.policy", "delete"), ("retention.ms", "604800000")];
        let settings = settings.map(|(key, value)| (key.into(), value.into())).into();
        TopicPlan {
            name: name.into(),
            partitions,
            min_insync,
            cleanup: Cleanup::All,
            tiering: Tiering::Never,
            has_keys: false,
            size_limit: None,
            settings,
        }
    }

    /// Gives the topic small segments, and the settings for `cleanup`.
    pub fn living(mut self, cleanup: Cleanup, env: &mut Environment) -> TopicPlan {
        self.cleanup = cleanup;
        // A segment is full after a few index entries.
        self.set("index.interval.bytes", env.between(100, 500));
        self.set("segment.index.bytes", 48);
        self.set("file.delete.delay.ms", env.between(0, 1500));
        match cleanup {
            Cleanup::All => {}
            Cleanup::Newest => match env.one_in(4) {
                true => self.set("retention.ms", env.between(500, 8000)),
                false => self.set("retention.bytes", env.between(300, 4000)),
            },
            Cleanup::Keys => {
                self.set("cleanup.policy", "compact");
                self.set("min.cleanable.dirty.ratio", if env.one_in(2) { "0.01" } else { "0.4" });
                self.set("delete.retention.ms", env.between(0, 2000));
            }
        }
        self
    }

    /// Gives the topic small segments that soon leave the disks. Its cleanup must not be compaction.
    pub fn tiered(self, tiering: Tiering, env: &mut Environment) -> TopicPlan {
        let cleanup = self.cleanup;
        let mut plan = TopicPlan { cleanup, tiering, ..self.living(Cleanup::All, env) };
        plan.set("remote.storage.enable", true);
        plan.set("remote.log.delete.on.disable", true);
        // So the last records are copied, too.
        plan.set("segment.ms", env.between(500, 2000));
        let (unit, local, whole) = match env.one_in(3) {
            true => ("ms", env.between(100, 1500), env.between(2000, 8000)),
            false => ("bytes", env.between(0, 1500), env.between(1500, 15_000)),
        };
        plan.set(&format!("local.retention.{unit}"), local);
        if cleanup == Cleanup::Newest {
            plan.set(&format!("retention.{unit}"), whole);
        }
        plan
    }

    /// Whether its `cleanup.policy` allows DeleteRecords.
    pub fn allows_deletion(&self) -> bool {
        self.settings.iter().any(|(key, value)| **key == *"cleanup.policy" && value.contains("delete"))
    }

    pub fn set(&mut self, key: &str, value: impl ToString) {
        self.settings.retain(|(other, _)| **other != *key);
        self.settings.push((key.into(), value.to_string().into()));
    }
}

impl Scenario {
    /// Draws each topic's durability and size limit. A separate generator keeps the other values of a seed unchanged.
    pub(crate) fn draw_topic_settings<'a>(&self, plans: impl Iterator<Item = &'a mut TopicPlan>) {
        let mut rng = StdRng::seed_from_u64(self.seed ^ 0x5eed_0000_0000_000e);
        let written_share = if rng.random_bool(0.25) { 1.0 } else { 0.5 };
        for plan in plans {
            if rng.random_bool(written_share) && self.written {
                plan.set("durability", "written");
            }
            let bytes = rng.random_range(500..5000);
            if self.limits_size && plan.cleanup == Cleanup::Keys && !is_internal_topic(&plan.name) {
                plan.size_limit = Some(bytes);
                plan.set("cleanup.policy", "compact,delete");
                plan.set("retention.bytes", bytes);
            }
        }
    }
}
