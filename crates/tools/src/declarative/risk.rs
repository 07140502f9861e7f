//! Which changes need a flag.

use std::collections::BTreeSet;

use raftsman_metadata::{Acl, PatternType, Permission, ResourceType};
use raftsman_settings::{group, topic};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Flag {
    DataLoss,
    AccessLoss,
    NewPartitions,
}

impl Flag {
    pub fn name(self) -> &'static str {
        match self {
            Flag::DataLoss => "--allow-data-loss",
            Flag::AccessLoss => "--allow-access-loss",
            Flag::NewPartitions => "--allow-new-partitions",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Risk {
    pub flag: Flag,
    pub reason: &'static str,
}

pub const NEW_PARTITIONS: Risk = Risk { flag: Flag::NewPartitions, reason: "moves keys to other partitions" };

/// Which change of a setting's effective value is dangerous.
#[derive(Clone, Copy)]
enum Danger {
    /// A lower number. Negative numbers mean no limit.
    Lower,
    Becomes(&'static str),
    AnyChange,
    /// A share group may begin at a later offset in the partitions that it has not read yet.
    LaterStart,
}

const DELETES: &str = "can delete records";
const COMPACTS: &str = "compaction removes records sooner";
const WEAKENS: &str = "a failure can lose acknowledged records";
const DROPS_JOBS: &str = "failed jobs are no longer saved";

const GUARDED: [(&str, Danger, &str); 15] = [
    (topic::RETENTION_MS.name(), Danger::Lower, DELETES),
    (topic::RETENTION_BYTES.name(), Danger::Lower, DELETES),
    (topic::CLEANUP_POLICY.name(), Danger::AnyChange, DELETES),
    (topic::REMOTE_STORAGE_ENABLE.name(), Danger::Becomes("false"), "deletes the records in object storage"),
    (topic::DELETE_RETENTION_MS.name(), Danger::Lower, COMPACTS),
    (topic::MIN_COMPACTION_LAG_MS.name(), Danger::Lower, COMPACTS),
    (topic::MAX_COMPACTION_LAG_MS.name(), Danger::Lower, COMPACTS),
    (topic::MIN_INSYNC_REPLICAS.name(), Danger::Lower, WEAKENS),
    (topic::UNCLEAN_LEADER_ELECTION_ENABLE.name(), Danger::Becomes("true"), WEAKENS),
    (topic::DURABILITY.name(), Danger::Becomes("written"), WEAKENS),
    (topic::ERRORS_DEADLETTERQUEUE_GROUP_ENABLE.name(), Danger::Becomes("false"), DROPS_JOBS),
    (group::SHARE_AUTO_OFFSET_RESET.name(), Danger::LaterStart, "can skip jobs that are waiting"),
    (group::SHARE_DELIVERY_COUNT_LIMIT.name(), Danger::Lower, "jobs are given up sooner"),
    (group::ERRORS_DEADLETTERQUEUE_TOPIC_NAME.name(), Danger::Becomes(""), DROPS_JOBS),
    (group::ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE.name(), Danger::Becomes("false"), DROPS_JOBS),
];

/// The settings for which [`of_setting`] needs the inherited value.
pub fn guarded_settings() -> impl Iterator<Item = &'static str> {
    GUARDED.iter().map(|(name, ..)| *name)
}

/// Compares the effective values of a setting. An unknown value is assumed to be the worst.
pub fn of_setting(name: &str, before: Option<&str>, after: Option<&str>) -> Option<Risk> {
    let (_, danger, reason) = GUARDED.iter().find(|(guarded, ..)| *guarded == name)?;
    let limit = |text: Option<&str>| Some(u64::try_from(text?.parse::<i64>().ok()?).unwrap_or(u64::MAX));
    let is_dangerous = match *danger {
        Danger::Lower => limit(after).unwrap_or(0) < limit(before).unwrap_or(u64::MAX),
        Danger::Becomes(value) => before != Some(value) && after.is_none_or(|after| after == value),
        Danger::AnyChange => before.is_none() || before != after,
        Danger::LaterStart => {
            before != Some("latest") && after != Some("earliest") && (before.is_none() || before != after)
        }
    };
    is_dangerous.then_some(Risk { flag: Flag::DataLoss, reason })
}

pub fn of_removed_acl(acl: &Acl) -> Risk {
    let reason = if acl.permission == Permission::Allow { "revokes a permission" } else { "lifts a restriction" };
    Risk { flag: Flag::AccessLoss, reason }
}

/// The resources that have ACLs.
pub struct Protected<'a>(BTreeSet<(ResourceType, PatternType, &'a str)>);

impl<'a> Protected<'a> {
    pub fn by(acls: &'a BTreeSet<Acl>) -> Protected<'a> {
        let mut patterns = BTreeSet::new();
        patterns.extend(acls.iter().map(|acl| (acl.resource_type, acl.pattern_type, &*acl.name)));
        Protected(patterns)
    }

    /// Whether every resource that `acl` matches already has an ACL.
    fn includes(&self, acl: &Acl) -> bool {
        let has = |pattern_type, name: &str| self.0.contains(&(acl.resource_type, pattern_type, name));
        let is_literal = acl.pattern_type == PatternType::Literal;
        let mut prefixes = (1..=acl.name.len()).filter_map(|end| acl.name.get(..end));
        has(PatternType::Literal, "*")
            || (is_literal && has(PatternType::Literal, &acl.name))
            || (!(is_literal && &*acl.name == "*") && prefixes.any(|prefix| has(PatternType::Prefixed, prefix)))
    }
}

/// `allows_everyone` is `allow.everyone.if.no.acl.found`, if it is known.
pub fn of_new_acl(acl: &Acl, protected: &Protected<'_>, allows_everyone: Option<bool>) -> Option<Risk> {
    let reason = match allows_everyone {
        _ if acl.permission == Permission::Deny => "denies access",
        Some(false) => return None,
        _ if protected.includes(acl) => return None,
        Some(true) => "the first ACL of a resource locks out everyone else",
        None => "allow.everyone.if.no.acl.found cannot be read, so a resource's first ACL may lock out everyone else",
    };
    Some(Risk { flag: Flag::AccessLoss, reason })
}
