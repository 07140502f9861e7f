//! Compares a file with a cluster. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use raftsman_changes::values::{Scope, is_operational};
use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::output::count;
use raftsman_client::QuotaEntity;
use raftsman_metadata::{Acl, Mirror, PatternType, Permission, ResourceType};
use raftsman_types::listed;

use super::risk::{self, Flag, Protected, Risk};
use super::spec::{ANY_USER, Problem, Settings, Spec, Subject, Topic};
use super::state::{Config, State, TopicState};

#[derive(Debug, Default)]
pub struct Plan {
    pub changes: Vec<Change>,
    /// Differences that `apply` cannot remove.
    pub problems: Vec<Problem>,
    pub warnings: Vec<String>,
    /// The flag that the plan as a whole needs, because it locks the caller out.
    pub lockout: Option<Flag>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub subject: Subject,
    pub action: Action,
    pub risk: Option<Risk>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    CreateTopic(Topic),
    AddPartitions {
        before: i32,
        after: i32,
    },
    /// Changes an override or a quota. `default` applies where a value is `None`.
    Set {
        name: String,
        before: Option<String>,
        after: Option<String>,
        default: Option<String>,
    },
    CreateAcl,
    DeleteAcl,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = &self.subject;
        match &self.action {
            Action::CreateTopic(topic) => {
                let mut details = Vec::from_iter(topic.partitions.map(|count| format!("partitions {count}")));
                details.extend(topic.replication_factor.map(|count| format!("replication-factor {count}")));
                details.extend(topic.config.iter().map(|(name, value)| format!("{name} {}", shown(value))));
                let colon = if details.is_empty() { "" } else { ": " };
                write!(f, "+ {subject}{colon}{}", printable(&details.join(", ")))?;
            }
            Action::AddPartitions { before, after } => write!(f, "~ {subject}: partitions {before} -> {after}")?,
            Action::Set { name, before, after, default } => {
                let side = |value: &Option<String>| match (value, default) {
                    (Some(value), _) => shown(value).to_owned(),
                    (None, Some(default)) => format!("default ({})", shown(default)),
                    (None, None) => "default".to_owned(),
                };
                write!(f, "~ {subject}: {}", printable(&format!("{name} {} -> {}", side(before), side(after))))?;
            }
            Action::CreateAcl => write!(f, "+ {subject}")?,
            Action::DeleteAcl => write!(f, "- {subject}")?,
        }
        self.risk.map_or(Ok(()), |Risk { flag, reason }| write!(f, "  [{}: {reason}]", flag.name()))
    }
}

fn shown(value: &str) -> &str {
    if value.is_empty() { "\"\"" } else { value }
}

/// The topics, groups, quota entities and ACL principals of the file get exactly what it declares. With `prunes`, all
/// other groups, entities and principals lose their settings, quotas and ACLs, if the file has their section.
pub fn plan(spec: &Spec, state: &State, prunes: bool) -> Plan {
    let mut plan = Plan::default();
    if let Some(topics) = &spec.topics {
        plan.topics(topics, state);
    }
    if let Some(groups) = &spec.groups {
        plan.section(groups, &state.groups, prunes, Scope::Group, Subject::Group);
        let is_unused =
            |subject: &Subject| matches!(subject, Subject::Group(name) if state.unused_groups.contains(name));
        plan.changes.iter_mut().filter(|change| is_unused(&change.subject)).for_each(|change| change.risk = None);
    }
    if let Some(quotas) = &spec.quotas {
        plan.section(quotas, &state.quotas, prunes, Scope::Quota, Subject::Quota);
        plan.warn_of_quotas(quotas, state, prunes);
    }
    match (&spec.acls, &state.acls) {
        (Some(wanted), Some(present)) => {
            plan.add_acls(wanted, present, state);
            plan.remove_acls(spec, present.difference(wanted), prunes);
        }
        (Some(wanted), None) => {
            let message = "the cluster has no authorizer. Set authorizer.class.name on all nodes, or remove the ACLs";
            wanted.first().into_iter().for_each(|acl| plan.reject(&Subject::Acl(acl.clone()), "acls", message.into()));
        }
        (None, _) => {}
    }
    plan
}

impl Plan {
    fn reject(&mut self, subject: &Subject, key: &str, message: String) {
        self.problems.push(Problem { subject: Some(subject.clone()), key: Some(key.to_owned()), message });
    }

    fn topics(&mut self, topics: &BTreeMap<String, Topic>, state: &State) {
        let mut new_names = BTreeMap::new();
        for (name, topic) in topics {
            let subject = Subject::Topic(name.clone());
            if let Some(present) = state.topics.get(name) {
                self.alter_topic(&subject, topic, present);
            } else if let Some(other) = new_names.insert(name.replace('.', "_"), name) {
                // A broker finds this collision only once the other topic exists.
                self.reject(&subject, "name", format!("collides with {other}, because metrics treat . and _ alike"));
            } else {
                self.changes.push(Change { subject, action: Action::CreateTopic(topic.clone()), risk: None });
            }
        }
    }

    fn alter_topic(&mut self, subject: &Subject, topic: &Topic, present: &TopicState) {
        let before = present.partitions;
        match topic.partitions {
            Some(after) if after > before => {
                let action = Action::AddPartitions { before, after };
                self.changes.push(Change { subject: subject.clone(), action, risk: Some(risk::NEW_PARTITIONS) });
            }
            Some(after) if after < before => {
                let message = format!(
                    "has {before} partitions, and their number can only grow. Write {before}, or use a new topic"
                );
                self.reject(subject, "partitions", message);
            }
            _ => {}
        }
        let factors = &present.replication_factors;
        match topic.replication_factor.and_then(|wanted| usize::try_from(wanted).ok()) {
            // A partition with fewer replicas than the file promises is a difference, even if the others have enough.
            Some(wanted) if factors.first() != Some(&wanted) => {
                let message = format!(
                    "has partitions with {} replicas, and apply moves no replicas. Give all {wanted} with \
                     kafka-reassign-partitions first, or remove replication-factor",
                    listed(factors, 5)
                );
                self.reject(subject, "replication-factor", message);
            }
            Some(_) if factors.len() > 1 => {
                self.warnings.push(format!("{subject} has partitions with {} replicas", listed(factors, 5)));
            }
            _ => {}
        }
        let is_kept = |name: &str| is_operational(name) || (present.is_mirror && Mirror::follows_setting(name));
        self.settings(subject, Scope::Topic, &topic.config, &present.config, &is_kept);
    }

    fn section<K: Ord + Clone>(
        &mut self,
        wanted: &BTreeMap<K, Settings>,
        present: &BTreeMap<K, Config>,
        prunes: bool,
        scope: Scope,
        subject: fn(K) -> Subject,
    ) {
        let unconfigured = Config::default();
        for (key, settings) in wanted {
            let config = present.get(key).unwrap_or(&unconfigured);
            self.settings(&subject(key.clone()), scope, settings, config, &|_| false);
        }
        for (key, config) in present.iter().filter(|(key, _)| prunes && !wanted.contains_key(key)) {
            self.settings(&subject(key.clone()), scope, &Settings::new(), config, &|_| false);
        }
    }

    /// `is_kept` selects the overrides that stay although the file omits them.
    fn settings(
        &mut self,
        subject: &Subject,
        scope: Scope,
        wanted: &Settings,
        present: &Config,
        is_kept: &dyn Fn(&str) -> bool,
    ) {
        let omitted = present.overrides.keys().filter(|name| !wanted.contains_key(*name) && !is_kept(name));
        for name in wanted.keys().chain(omitted) {
            let [before, after, default] = [&present.overrides, wanted, &present.defaults].map(|it| it.get(name));
            if present.hidden.contains_key(name) {
                let message = format!("{name} is sensitive, so it cannot be compared. Set it with kafka-configs");
                self.reject(subject, name, message);
            } else if !before.zip(after).is_some_and(|(before, after)| scope.is_same(name, before, after)) {
                let risk = risk::of_setting(scope, name, present, after.map(String::as_str));
                let [before, after, default] = [before, after, default].map(Option::<&String>::cloned);
                let action = Action::Set { name: name.clone(), before, after, default };
                self.changes.push(Change { subject: subject.clone(), action, risk });
            }
        }
    }

    fn warn_of_quotas(&mut self, wanted: &BTreeMap<QuotaEntity, Settings>, state: &State, prunes: bool) {
        for entity in wanted.keys().filter(|entity| !state.quotas.contains_key(*entity)) {
            let is_mistaken = |name: &Option<String>| matches!(name.as_deref(), Some("*" | "<default>"));
            if let Some((kind, _)) = entity.iter().find(|(_, name)| is_mistaken(name)) {
                let subject = Subject::Quota(entity.clone());
                self.warnings.push(format!("{subject}: this is one name. For the default, write default-{kind}: true"));
            }
        }
        let others = state.quotas.keys().filter(|entity| !wanted.contains_key(*entity)).count();
        if others > 0 {
            let others = count(others, "quota");
            self.warnings.push(match prunes {
                true => format!("--prune removes {others} that the file omits"),
                false => format!("keeping {others} that the file omits; see --prune"),
            });
        }
    }

    fn add_acls(&mut self, wanted: &BTreeSet<Acl>, present: &BTreeSet<Acl>, state: &State) {
        let protected = Protected::by(present);
        for acl in wanted {
            let subject = Subject::Acl(acl.clone());
            match acl.why_ineffective(&state.super_users) {
                Some(why) if acl.permission == Permission::Deny && !present.contains(acl) => {
                    self.reject(&subject, "name", format!("it has no effect: {why}"));
                }
                // An exported file has the cluster's ineffective entries too.
                why => self.warnings.extend(why.map(|why| format!("{subject} has no effect: {why}"))),
            }
            if !present.contains(acl) {
                let risk = risk::of_new_acl(acl, &protected, state.allows_everyone);
                self.changes.push(Change { subject, action: Action::CreateAcl, risk });
            }
        }
    }

    /// Reviews the removals of DENY ACLs for `User:*`. All teams share that principal, so such an ACL may belong to
    /// another team's file. Warns of each such removal and, if `keeps` is set, drops it from the plan.
    pub fn review_shared_denies(&mut self, spec: &Spec, keeps: bool) {
        let resources = owned_resources(spec);
        self.changes.retain(|Change { subject, action, .. }| {
            let (Subject::Acl(acl), Action::DeleteAcl) = (subject, action) else { return true };
            let is_shared = &*acl.principal == ANY_USER && acl.permission == Permission::Deny;
            if !is_shared || resources.contains(&(acl.resource_type, acl.pattern_type, &*acl.name)) {
                return true;
            }
            self.warnings.push(match keeps {
                true => format!("keeping {subject}, which may be another team's"),
                false => format!("{subject} may be another team's; --allow-new-denies keeps it"),
            });
            !keeps
        });
    }

    fn remove_acls<'a>(&mut self, spec: &Spec, omitted: impl Iterator<Item = &'a Acl>, prunes: bool) {
        let mut principals = BTreeSet::new();
        principals.extend(spec.acls.iter().flatten().map(|acl| &acl.principal));
        let mut others = 0;
        for acl in omitted {
            let subject = Subject::Acl(acl.clone());
            if !prunes && !principals.contains(&acl.principal) {
                others += 1;
            } else {
                self.changes.push(Change { subject, action: Action::DeleteAcl, risk: Some(risk::of_removed_acl(acl)) });
            }
        }
        if others > 0 {
            self.warnings
                .push(format!("keeping {} of principals that the file omits; see --prune", count(others, "ACL")));
        }
    }
}

/// An ACL for a single user is no sign of ownership, because teams read each other's topics.
fn owned_resources(spec: &Spec) -> BTreeSet<(ResourceType, PatternType, &str)> {
    let shared = spec.acls.iter().flatten().filter(|acl| &*acl.principal == ANY_USER);
    let literal = PatternType::Literal;
    let mut resources = BTreeSet::new();
    resources.extend(shared.map(|acl| (acl.resource_type, acl.pattern_type, &*acl.name)));
    resources.extend(spec.topics.iter().flatten().map(|(name, _)| (ResourceType::Topic, literal, name.as_str())));
    resources.extend(spec.groups.iter().flatten().map(|(name, _)| (ResourceType::Group, literal, name.as_str())));
    resources
}
