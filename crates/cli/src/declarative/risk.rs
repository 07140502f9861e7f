//! Which changes need a flag.

use std::collections::BTreeSet;

use raftsman_changes::values::{Scope, integer};
use raftsman_metadata::{Acl, PatternType, Permission, ResourceType};
use raftsman_settings::{Guard, group, topic};

use super::state::Config;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Flag {
    DataLoss,
    AccessLoss,
    NewDenies,
    NewPartitions,
    Lockout,
}

impl Flag {
    pub fn name(self) -> &'static str {
        match self {
            Flag::DataLoss => "--allow-data-loss",
            Flag::AccessLoss => "--allow-access-loss",
            Flag::NewDenies => "--allow-new-denies",
            Flag::Lockout => "--allow-lockout",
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

/// Checks a change of the setting's effective value against the `Guard` in the setting's definition. `wanted` is `None`
/// if the override is removed.
pub fn of_setting(scope: Scope, name: &str, present: &Config, wanted: Option<&str>) -> Option<Risk> {
    let key = scope.key(name)?;
    let (danger, reason) = match key.handling.guard {
        Guard::Records(danger, reason) => (danger, reason),
        Guard::Jobs(danger, reason) if may_have_waiting_jobs(scope, name, present) => (danger, reason),
        Guard::Jobs(..) | Guard::Never => return None,
    };
    // Brokers do not describe an unlisted setting while it has its default.
    let built_in = key.default.filter(|_| key.synonyms.is_empty());
    let mut default = present.defaults.get(name).map(String::as_str).or(built_in);
    if name == group::SHARE_RETRY_BACKOFF_MAX_MS.name() {
        // Unlike an override, the default maximum does not shorten the first wait.
        let first_wait = present.overrides.get(group::SHARE_RETRY_BACKOFF_MS.name()).map(String::as_str);
        default = default.into_iter().chain(first_wait).max_by_key(|ms| integer(ms));
    }
    let before = present.overrides.get(name).map(String::as_str).or(default);
    danger.is_in_change(before, wanted.or(default)).then_some(Risk { flag: Flag::DataLoss, reason })
}

/// Whether jobs may be waiting because of this setting. Only an existing override can make jobs wait, so adding a
/// further setting to a queue needs no flag.
fn may_have_waiting_jobs(scope: Scope, name: &str, present: &Config) -> bool {
    match scope {
        Scope::Topic => topic::DELIVERY_DELAY_MS.set_in(&present.overrides).is_some_and(|ms| ms >= 0),
        Scope::Group if name == group::SHARE_RETRY_BACKOFF_MAX_MS.name() => {
            group::SHARE_RETRY_BACKOFF_MS.set_in(&present.overrides).is_some_and(|ms| ms > 0)
        }
        Scope::Group => present.overrides.contains_key(name),
        Scope::Quota => false,
    }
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
    let denial =
        (acl.permission == Permission::Deny).then_some(Risk { flag: Flag::NewDenies, reason: "denies access" });
    let reason = match allows_everyone {
        Some(false) => return denial,
        _ if protected.includes(acl) => return denial,
        Some(true) => "the first ACL of a resource locks out everyone else",
        None => "allow.everyone.if.no.acl.found cannot be read, so a resource's first ACL may lock out everyone else",
    };
    Some(Risk { flag: denial.map_or(Flag::AccessLoss, |risk| risk.flag), reason })
}
