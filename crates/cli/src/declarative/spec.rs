//! What a file declares.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use raftsman_cli_support::dialog::printable;
use raftsman_client::QuotaEntity;
use raftsman_metadata::{Acl, Operation, PatternType, ResourceType};

/// The types in a [`QuotaEntity`], in the order in which they are shown.
pub const ENTITY_TYPES: [&str; 3] = ["user", "client-id", "ip"];

pub const ANY_USER: &str = "User:*";

/// The top-level key that marks a filtered export. Release 0.4.0 ignores it, because of its prefix.
pub const PARTIAL_KEY: &str = "x-raftsman-partial";

/// Normalized values by name.
pub type Settings = BTreeMap<String, String>;

/// A section that is `None` is not managed, even with `--prune`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Spec {
    pub topics: Option<BTreeMap<String, Topic>>,
    pub groups: Option<BTreeMap<String, Settings>>,
    pub acls: Option<BTreeSet<Acl>>,
    pub quotas: Option<BTreeMap<QuotaEntity, Settings>>,
}

impl Spec {
    pub fn merge(&mut self, other: Spec) {
        fn add<T: Default + IntoIterator + Extend<T::Item>>(section: &mut Option<T>, entries: Option<T>) {
            if let Some(entries) = entries {
                section.get_or_insert_default().extend(entries);
            }
        }
        add(&mut self.topics, other.topics);
        add(&mut self.groups, other.groups);
        add(&mut self.acls, other.acls);
        add(&mut self.quotas, other.quotas);
    }

    pub fn has_entries(&self) -> bool {
        self.topics.iter().flatten().next().is_some()
            || self.groups.iter().flatten().next().is_some()
            || self.acls.iter().flatten().next().is_some()
            || self.quotas.iter().flatten().next().is_some()
    }
}

/// A count that is `None` is the cluster's default for a new topic, and is not managed afterwards.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topic {
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    pub config: Settings,
}

/// What an entry of a file or a change is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Topic(String),
    Group(String),
    Quota(QuotaEntity),
    Acl(Acl),
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Subject::Topic(name) => format!("topic {name}"),
            Subject::Group(name) => format!("group {name}"),
            Subject::Quota(entity) => {
                let parts = ENTITY_TYPES.iter().filter_map(|kind| match entity.get(*kind)? {
                    Some(name) => Some(format!("{kind} {name}")),
                    None => Some(format!("the default {kind}")),
                });
                format!("quota of {}", Vec::from_iter(parts).join(" and "))
            }
            Subject::Acl(acl) => {
                let key = resource_key(acl.resource_type);
                let resource = match (acl.resource_type, acl.pattern_type) {
                    (ResourceType::Cluster, _) => "the cluster".to_owned(),
                    (_, PatternType::Literal) => format!("{key} {}", acl.name),
                    (_, PatternType::Prefixed) => format!("{key} prefix {}", acl.name),
                };
                let host = if &*acl.host == "*" { String::new() } else { format!(" from {}", acl.host) };
                let permission = acl.permission.name().to_lowercase();
                format!("ACL {permission} {} {} on {resource}{host}", acl.principal, operation_name(acl.operation))
            }
        };
        f.write_str(&printable(&text))
    }
}

/// Why a file cannot be applied to a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub subject: Option<Subject>,
    /// The setting or key within the subject's entry.
    pub key: Option<String>,
    pub message: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.subject {
            Some(subject) => write!(f, "{subject}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// The line of each entry in a file, and of the keys within it.
#[derive(Debug, Default)]
pub struct Lines {
    pub entries: BTreeMap<Subject, usize>,
    pub keys: BTreeMap<(Subject, String), usize>,
    /// The sections that `--prune` applies to and that have a key but no list, for example because their last entry was
    /// removed.
    pub blank_sections: BTreeMap<&'static str, usize>,
    /// The line of [`PARTIAL_KEY`].
    pub partial: Option<usize>,
}

impl Lines {
    pub fn of(&self, problem: &Problem) -> Option<usize> {
        let subject = problem.subject.as_ref()?;
        let of_key = problem.key.as_ref().and_then(|key| self.keys.get(&(subject.clone(), key.clone())));
        of_key.or_else(|| self.entries.get(subject)).copied()
    }
}

/// The key that names a resource of this type in an ACL. It is the flag of `kafka-acls`.
pub fn resource_key(resource_type: ResourceType) -> &'static str {
    resource_type.option().trim_start_matches('-')
}

/// The spelling of `kafka-acls`, such as `DescribeConfigs`.
pub fn operation_name(operation: Operation) -> String {
    operation.name().split('_').map(|word| word[..1].to_owned() + &word[1..].to_lowercase()).collect()
}
