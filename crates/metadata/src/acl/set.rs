use core::net::IpAddr;
use std::borrow::Cow;
use std::sync::Arc;

use imbl::OrdMap;
use raftsman_types::{Caller, UserGroups, Uuid};

use super::by_name::{NameTree, Rule};
use super::entry::{Acl, GROUP, Hosts, USER, WILDCARD};
use super::filter::AclFilter;
use super::permissions::{Operation, PatternType, Permission, Resource, ResourceType};

/// All ACLs of a metadata image. Clones share their data, which makes cloning and comparing cheap.
#[derive(Debug, Clone, Default)]
pub struct Acls(Arc<Indexes>);

#[derive(Debug, Clone, Default)]
struct Indexes {
    by_id: OrdMap<Uuid, Arc<Acl>>,
    by_principal: OrdMap<Arc<Acl>, Arc<Rule>>,
    /// One tree per resource type, in the order of [`ResourceType::VALUES`].
    by_name: [NameTree; ResourceType::VALUES.len()],
    group_denials: usize,
}

fn denies_group(acl: &Acl) -> bool {
    acl.permission == Permission::Deny && acl.user_group().is_some()
}

/// The result of evaluating the ACLs for one user, operation and resource.
pub(crate) enum Verdict<'a> {
    Allowed,
    Denied(&'a Acl),
    /// The resource has ACLs, but none matches this user, host and operation.
    NotAllowed,
    NoAcl,
}

fn tree_index(resource_type: ResourceType) -> usize {
    resource_type as usize - ResourceType::Topic as usize
}

impl Acls {
    pub fn len(&self) -> usize {
        self.0.by_id.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.by_id.is_empty()
    }

    pub fn get(&self, id: Uuid) -> Option<&Arc<Acl>> {
        self.0.by_id.get(&id)
    }

    pub fn contains(&self, acl: &Acl) -> bool {
        self.0.by_principal.contains_key(acl)
    }

    /// Whether any ACL denies access to a group of users.
    pub fn has_group_denial(&self) -> bool {
        self.0.group_denials > 0
    }

    /// Returns the caller without its [unread](UserGroups::UNREAD) groups, if no ACL denies access to a group.
    pub fn effective_caller<'a>(&self, caller: &'a Caller) -> Cow<'a, Caller> {
        match caller.groups == UserGroups::UNREAD && !self.has_group_denial() {
            true => Cow::Owned(Caller { groups: UserGroups::NONE, ..caller.clone() }),
            false => Cow::Borrowed(caller),
        }
    }

    /// Iterates over all ACLs in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = (Uuid, &Arc<Acl>)> {
        self.0.by_id.iter().map(|(id, acl)| (*id, acl))
    }

    /// The ACLs that a filter selects. The lookup uses an index, unless the filter has neither a name nor a principal.
    pub fn matching<'a>(&'a self, filter: AclFilter<'a>) -> impl Iterator<Item = (Uuid, &'a Arc<Acl>)> {
        let candidates: Box<dyn Iterator<Item = &'a Rule> + 'a> = match (filter.name, filter.principal) {
            (Some(name), _) => {
                Box::new(self.0.by_name.iter().flat_map(move |tree| tree.covering(name)).flat_map(|rules| rules.all()))
            }
            (None, Some(principal)) => Box::new(self.of_principal(principal.into())),
            (None, None) => Box::new(self.0.by_principal.values().map(|rule| &**rule)),
        };
        candidates.filter(move |rule| filter.matches(&rule.acl)).map(|rule| (rule.id, &rule.acl))
    }

    /// Adds an ACL, unless its id or an equal ACL already exists.
    pub(crate) fn insert(&mut self, id: Uuid, acl: &Arc<Acl>) {
        if self.get(id).is_some() || self.contains(acl) {
            return;
        }
        let rule = Arc::new(Rule { id, acl: acl.clone(), hosts: Hosts::parse(&acl.host) });
        let indexes = Arc::make_mut(&mut self.0);
        indexes.by_name[tree_index(acl.resource_type)].insert(&rule);
        indexes.by_principal.insert(acl.clone(), rule);
        indexes.by_id.insert(id, acl.clone());
        indexes.group_denials += usize::from(denies_group(acl));
    }

    pub(crate) fn remove(&mut self, id: Uuid) {
        let indexes = Arc::make_mut(&mut self.0);
        if let Some(rule) = indexes.by_id.remove(&id).and_then(|acl| indexes.by_principal.remove(&*acl)) {
            indexes.by_name[tree_index(rule.acl.resource_type)].remove(&rule);
            indexes.group_denials -= usize::from(denies_group(&rule.acl));
        }
    }

    pub(crate) fn judge(&self, asked: AccessRequest<'_>, resource_type: ResourceType, name: &str) -> Verdict<'_> {
        let mut verdict = Verdict::NoAcl;
        for rules in self.0.by_name[tree_index(resource_type)].covering(name) {
            if matches!(verdict, Verdict::NoAcl) {
                verdict = Verdict::NotAllowed;
            }
            for rule in rules.of(asked.user).filter(|rule| asked.is_subject_of(rule)) {
                match rule.acl.permission {
                    Permission::Deny => return Verdict::Denied(&rule.acl),
                    Permission::Allow => verdict = Verdict::Allowed,
                }
            }
            if asked.groups.is_none() {
                continue;
            }
            let find = |permission| rules.of_groups(asked.groups, permission).find(|rule| asked.is_subject_of(rule));
            if let Some(rule) = find(Permission::Deny) {
                return Verdict::Denied(&rule.acl);
            }
            if !matches!(verdict, Verdict::Allowed) && find(Permission::Allow).is_some() {
                verdict = Verdict::Allowed;
            }
        }
        verdict
    }

    /// Whether any DENY ACL matches the user, operation and resource, ignoring the ACL's host.
    pub(crate) fn deny_from_some_host(&self, asked: AccessRequest<'_>, resource: Resource<'_>) -> bool {
        let lists = self.0.by_name[tree_index(resource.resource_type())].covering(resource.name());
        let mut rules = lists.flat_map(|rules| rules.of(asked.user));
        rules.any(|rule| rule.acl.permission == Permission::Deny && rule.acl.includes(asked.operation))
    }

    /// Whether the ACLs allow the request on at least one resource of this type, taking DENY ACLs into account.
    pub(crate) fn allow_any(&self, asked: AccessRequest<'_>, resource_type: ResourceType) -> bool {
        let is_overruled = |allow: &Acl| {
            let is_one_name = allow.pattern_type == PatternType::Literal && *allow.name != *WILDCARD;
            let covers_all = |deny: &Acl| match deny.pattern_type {
                PatternType::Literal => is_one_name || *deny.name == *WILDCARD,
                PatternType::Prefixed => is_one_name || allow.pattern_type == PatternType::Prefixed,
            };
            let lists = self.0.by_name[tree_index(resource_type)].covering(&allow.name);
            let rules =
                lists.flat_map(|rules| rules.of(asked.user).chain(rules.of_groups(asked.groups, Permission::Deny)));
            let mut rules = rules.filter(|rule| asked.is_subject_of(rule));
            rules.any(|rule| rule.acl.permission == Permission::Deny && covers_all(&rule.acl))
        };
        let own = self.of_principal(format!("{USER}{WILDCARD}").into()).chain(self.naming(asked.user, asked.groups));
        own.filter(|rule| rule.acl.resource_type == resource_type && rule.acl.permission == Permission::Allow)
            .any(|rule| asked.is_subject_of(rule) && !is_overruled(&rule.acl))
    }

    /// Whether an ALLOW names this user or one of these groups. `User:*` names nobody.
    pub fn allow_by_name(&self, user: &str, groups: &UserGroups) -> bool {
        user != WILDCARD && self.naming(user, groups).any(|rule| rule.acl.permission == Permission::Allow)
    }

    fn naming<'a>(&'a self, user: &str, groups: &'a UserGroups) -> impl Iterator<Item = &'a Rule> {
        let groups = groups.names().iter().map(|group| format!("{GROUP}{group}"));
        std::iter::once(format!("{USER}{user}")).chain(groups).flat_map(move |name| self.of_principal(name.into()))
    }

    fn of_principal(&self, principal: Arc<str>) -> impl Iterator<Item = &Rule> {
        let first =
            Acl { principal: principal.clone(), host: "".into(), ..Acl::deny("", Operation::All, Resource::Topic("")) };
        let from_first = self.0.by_principal.range::<_, Acl>(first..);
        from_first.take_while(move |(acl, _)| acl.principal == principal).map(|(_, rule)| &**rule)
    }
}

/// The user, address and operation of an authorization check.
#[derive(Clone, Copy)]
pub(crate) struct AccessRequest<'a> {
    pub user: &'a str,
    pub groups: &'a UserGroups,
    pub address: Option<IpAddr>,
    pub operation: Operation,
}

impl AccessRequest<'_> {
    /// Whether `rule` applies to this request's operation and address. The caller has already matched the user.
    fn is_subject_of(self, rule: &Rule) -> bool {
        rule.acl.includes(self.operation) && rule.hosts.contain(self.address)
    }
}

impl PartialEq for Acls {
    fn eq(&self, other: &Acls) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.by_id == other.0.by_id
    }
}

/// Assigns sequential ids, for tests and benchmarks. A cluster's ACLs have random ids.
impl FromIterator<Acl> for Acls {
    fn from_iter<I: IntoIterator<Item = Acl>>(all: I) -> Acls {
        let mut acls = Acls::default();
        for (number, acl) in (1u128..).zip(all) {
            acls.insert(Uuid(number.to_be_bytes()), &Arc::new(acl));
        }
        acls
    }
}
