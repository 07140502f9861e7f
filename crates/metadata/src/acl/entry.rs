use core::net::IpAddr;
use std::fmt;
use std::sync::Arc;

use ipnet::IpNet;

use super::permissions::{Operation, PatternType, Permission, Resource, ResourceType};

/// Matches any resource name (in a literal pattern), host or user.
pub(crate) const WILDCARD: &str = "*";
pub(super) const USER: &str = "User:";
pub(super) const GROUP: &str = "Group:";

/// Allows or denies a principal an operation on resources. ACLs are ordered by principal first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl {
    /// The principal with its type, as in `User:alice`.
    pub principal: Arc<str>,
    pub resource_type: ResourceType,
    pub name: Arc<str>,
    pub pattern_type: PatternType,
    /// `*`, an IP address, or a network as in `10.0.0.0/8`. Anything else matches no client.
    pub host: Arc<str>,
    pub operation: Operation,
    pub permission: Permission,
}

impl Acl {
    /// Creates an ACL that allows `user` to perform an operation on one resource from any host.
    /// `user` has no `User:` prefix.
    pub fn allow(user: &str, operation: Operation, resource: Resource<'_>) -> Acl {
        Acl {
            principal: format!("{USER}{user}").into(),
            resource_type: resource.resource_type(),
            name: resource.name().into(),
            pattern_type: PatternType::Literal,
            host: WILDCARD.into(),
            operation,
            permission: Permission::Allow,
        }
    }

    /// Like [`Acl::allow`], but creates a DENY ACL.
    pub fn deny(user: &str, operation: Operation, resource: Resource<'_>) -> Acl {
        Acl { permission: Permission::Deny, ..Acl::allow(user, operation, resource) }
    }

    /// The name in a principal of the form `Group:NAME`.
    pub fn user_group(&self) -> Option<&str> {
        self.principal.strip_prefix(GROUP)
    }

    /// Whether an ACL with this host can match a client.
    pub fn is_valid_host(host: &str) -> bool {
        !matches!(Hosts::parse(host), Hosts::None)
    }

    /// Whether the ACL's pattern matches this resource name.
    pub fn covers(&self, name: &str) -> bool {
        match self.pattern_type {
            PatternType::Literal => *self.name == *name || *self.name == *WILDCARD,
            PatternType::Prefixed => name.starts_with(&*self.name),
        }
    }

    /// Whether the ACL applies to this operation. An ALLOW also covers implied operations, for example Read implies
    /// Describe. A DENY does not.
    pub(super) fn includes(&self, operation: Operation) -> bool {
        use Operation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
        let is_implied = matches!(
            (self.operation, operation),
            (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs)
        );
        self.operation == All || self.operation == operation || (is_implied && self.permission == Permission::Allow)
    }
}

/// Formats the ACL as Kafka's Java classes do.
impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Acl { principal, resource_type, name, pattern_type, host, operation, permission } = self;
        let [resource_type, pattern_type] = [resource_type.name(), pattern_type.name()];
        let [operation, permission] = [operation.name(), permission.name()];
        write!(
            f,
            "(pattern=ResourcePattern(resourceType={resource_type}, name={name}, patternType={pattern_type}), \
             entry=(principal={principal}, host={host}, operation={operation}, permissionType={permission}))"
        )
    }
}

/// The client addresses that an ACL applies to, parsed in advance from its `host`. `None` is an invalid host.
#[derive(Debug, Clone, Copy)]
pub(super) enum Hosts {
    All,
    Network(IpNet),
    None,
}

impl Hosts {
    pub(super) fn parse(host: &str) -> Hosts {
        if host == WILDCARD {
            return Hosts::All;
        }
        // Ignore an interface suffix, as in `fe80::1%eth0`. Java adds that suffix when it prints a link-local address.
        let address = host.split('%').next().and_then(|address| address.parse::<IpAddr>().ok());
        let network = address.map(|address| address.to_canonical().into()).or_else(|| host.parse().ok());
        network.map_or(Hosts::None, Hosts::Network)
    }

    pub(super) fn contain(self, address: Option<IpAddr>) -> bool {
        match self {
            Hosts::All => true,
            Hosts::Network(network) => address.is_some_and(|address| network.contains(&address.to_canonical())),
            Hosts::None => false,
        }
    }
}
