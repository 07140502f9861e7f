//! The two halves of an ACL as the tool groups and prints them, and their forms in requests. They
//! keep Kafka's numbers, because a newer cluster may have ACLs of kinds that are unknown here.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use raftsman_metadata::{Acl, AclFilter, Operation, PatternType, Permission, ResourceType};
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_acls::AclCreation;
use raftsman_protocol::messages::delete_acls::DeleteAclsFilter;

pub(super) type ByPattern = BTreeMap<Pattern, BTreeSet<Entry>>;

/// Resources. In a filter the pattern type may also be `ANY` or `MATCH`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pattern {
    pub resource_type: i8,
    pub name: String,
    pub pattern_type: i8,
}

/// Who may or may not do what.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    pub principal: String,
    pub host: String,
    pub operation: i8,
    pub permission: i8,
}

pub(super) fn pattern_type_name(code: i8) -> &'static str {
    match code {
        AclFilter::ANY => "ANY",
        AclFilter::MATCH => "MATCH",
        _ => PatternType::from_code(code).map_or("UNKNOWN", PatternType::name),
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let resource_type = ResourceType::from_code(self.resource_type).map_or("UNKNOWN", ResourceType::name);
        let (name, pattern_type) = (&self.name, pattern_type_name(self.pattern_type));
        write!(f, "ResourcePattern(resourceType={resource_type}, name={name}, patternType={pattern_type})")
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Entry { principal, host, .. } = self;
        let operation = Operation::from_code(self.operation).map_or("UNKNOWN", Operation::name);
        let permission = Permission::from_code(self.permission).map_or("UNKNOWN", Permission::name);
        write!(f, "(principal={principal}, host={host}, operation={operation}, permissionType={permission})")
    }
}

pub(super) fn creation(pattern: &Pattern, entry: &Entry) -> AclCreation {
    AclCreation {
        resource_type: pattern.resource_type,
        resource_name: Str::copy_from(&pattern.name),
        resource_pattern_type: pattern.pattern_type,
        principal: Str::copy_from(&entry.principal),
        host: Str::copy_from(&entry.host),
        operation: entry.operation,
        permission_type: entry.permission,
    }
}

/// `None` for an ACL whose codes this release lacks.
pub fn known_acl(acl: &AclCreation) -> Option<Acl> {
    Some(Acl {
        principal: acl.principal.as_str().into(),
        resource_type: ResourceType::from_code(acl.resource_type)?,
        name: acl.resource_name.as_str().into(),
        pattern_type: PatternType::from_code(acl.resource_pattern_type)?,
        host: acl.host.as_str().into(),
        operation: Operation::from_code(acl.operation)?,
        permission: Permission::from_code(acl.permission_type)?,
    })
}

pub(super) fn halves(acl: &AclCreation) -> (Pattern, Entry) {
    let (name, principal, host) = (acl.resource_name.to_string(), acl.principal.to_string(), acl.host.to_string());
    (
        Pattern { resource_type: acl.resource_type, name, pattern_type: acl.resource_pattern_type },
        Entry { principal, host, operation: acl.operation, permission: acl.permission_type },
    )
}

/// A half that is `None` matches everything.
pub(super) fn filter(pattern: Option<&Pattern>, entry: Option<&Entry>) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: pattern.map_or(AclFilter::ANY, |it| it.resource_type),
        resource_name_filter: pattern.map(|it| Str::copy_from(&it.name)),
        pattern_type_filter: pattern.map_or(AclFilter::ANY, |it| it.pattern_type),
        principal_filter: entry.map(|it| Str::copy_from(&it.principal)),
        host_filter: entry.map(|it| Str::copy_from(&it.host)),
        operation: entry.map_or(AclFilter::ANY, |it| it.operation),
        permission_type: entry.map_or(AclFilter::ANY, |it| it.permission),
    }
}
