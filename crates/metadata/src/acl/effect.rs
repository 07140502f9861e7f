//! What an ACL can match, for the tools that create and delete ACLs.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_types::validate_topic_name;

use super::entry::{Acl, GROUP, Hosts, USER, WILDCARD};
use super::permissions::{Operation, PatternType, Permission, Resource, ResourceType};

impl Acl {
    /// Why the ACL does not match what it seems to name. Brokers accept such an ACL, as Kafka's do.
    /// `super_users` are the known ones, without `User:`.
    pub fn why_ineffective(&self, super_users: &BTreeSet<Arc<str>>) -> Option<&'static str> {
        self.why_no_principal().or_else(|| self.why_no_resource()).or_else(|| {
            if !Acl::is_valid_host(&self.host) {
                Some("a host must be an IP address, a network such as 10.0.0.0/8, or *")
            } else if self.operation != Operation::All && !self.resource_type.operations().contains(&self.operation) {
                Some("this type of resource has no such operation")
            } else if self.permission == Permission::Deny && self.is_of_one_of(super_users) {
                Some("the user is in super.users, and no DENY applies to a super user")
            } else {
                None
            }
        })
    }

    /// Whether the principal is one of these users, whose names lack `User:`.
    pub fn is_of_one_of(&self, users: &BTreeSet<Arc<str>>) -> bool {
        self.principal.strip_prefix(USER).is_some_and(|name| users.contains(name))
    }

    /// Whether one of the ACLs lets somebody change ACLs, and is not overruled by another.
    pub fn has_administrator<'a>(acls: impl Iterator<Item = &'a Acl>) -> bool {
        let is_of_cluster =
            |acl: &Acl| acl.resource_type == ResourceType::Cluster && acl.covers(Resource::Cluster.name());
        let (allows, denials): (Vec<&Acl>, Vec<&Acl>) = acls
            .filter(|acl| is_of_cluster(acl) && acl.includes(Operation::Alter))
            .partition(|acl| acl.permission == Permission::Allow);
        let is_overruled =
            |allow: &Acl| denials.iter().any(|it| it.is_of_same_subject(allow) && it.covers_hosts_of(allow));
        allows.into_iter().any(|allow| !is_overruled(allow))
    }

    fn why_no_principal(&self) -> Option<&'static str> {
        let Some(name) = self.principal.strip_prefix(USER).or(self.user_group()) else {
            return Some("a principal begins with User: or Group:, in this spelling");
        };
        let is_user = self.user_group().is_none();
        let starts_attribute = |text: &str| {
            text.split_once('=')
                .is_some_and(|(key, _)| !key.is_empty() && key.bytes().all(|it| it.is_ascii_uppercase()))
        };
        let is_list = [USER, GROUP].iter().any(|kind| name.split(',').skip(1).any(|it| it.trim().starts_with(kind)));
        if name.is_empty() || name.trim() != name {
            Some("the principal's name is empty, or has a blank before or after it")
        } else if name == WILDCARD {
            (!is_user).then_some("Group:* is not a wildcard. For everybody, write User:*")
        } else if name.replace("*.", "").contains('*') {
            // The subject of a wildcard certificate, such as `CN=*.example.com`, is a real name.
            Some("* is a wildcard only as the whole name of a user. For several users, write several entries")
        } else if is_list || (is_user && name.contains(',') && !name.contains('=')) {
            Some("a principal is one name. For several, write several entries")
        } else if is_user && starts_attribute(name) && name.split(", ").skip(1).any(starts_attribute) {
            Some("the principal of a certificate has no blank after its commas")
        } else {
            None
        }
    }

    fn why_no_resource(&self) -> Option<&'static str> {
        if self.is_for_all_names() {
            None
        } else if self.name.contains('*') && self.resource_type != ResourceType::User {
            Some("* is a wildcard only as a whole literal name. For a prefix, omit the * and make the ACL prefixed")
        } else if self.resource_type == ResourceType::Topic
            && ![".", ".."].contains(&&*self.name)
            && validate_topic_name(&self.name).is_err()
        {
            Some("no topic can have this name. For several topics, write several entries")
        } else if self.resource_type == ResourceType::Cluster && !self.covers(Resource::Cluster.name()) {
            Some("the name of the cluster resource is always kafka-cluster")
        } else {
            None
        }
    }

    /// Whether this ACL applies to at least one request that `other` names, whatever their permissions. The members of
    /// groups are unknown, so a group and a user never overlap.
    pub fn overlaps(&self, other: &Acl) -> bool {
        self.is_of_same_subject(other)
            && (self.includes(other.operation) || other.operation == Operation::All)
            && (self.covers_names_of(other) || other.covers_names_of(self))
            && (self.covers_hosts_of(other) || other.covers_hosts_of(self))
    }

    /// Whether this ACL applies to every request that `other` names, whatever their permissions.
    pub fn subsumes(&self, other: &Acl) -> bool {
        self.is_of_same_subject(other)
            && self.includes(other.operation)
            && self.covers_names_of(other)
            && self.covers_hosts_of(other)
    }

    fn is_of_same_subject(&self, other: &Acl) -> bool {
        let is_for_everybody = self.principal.strip_prefix(USER) == Some(WILDCARD);
        self.resource_type == other.resource_type && (is_for_everybody || self.principal == other.principal)
    }

    fn is_for_all_names(&self) -> bool {
        self.pattern_type == PatternType::Literal && *self.name == *WILDCARD
    }

    fn covers_names_of(&self, other: &Acl) -> bool {
        let is_one_name = other.pattern_type == PatternType::Literal;
        self.is_for_all_names()
            || (!other.is_for_all_names()
                && (is_one_name || self.pattern_type == PatternType::Prefixed)
                && self.covers(&other.name))
    }

    fn covers_hosts_of(&self, other: &Acl) -> bool {
        match (Hosts::parse(&self.host), Hosts::parse(&other.host)) {
            (Hosts::All, Hosts::All | Hosts::Network(_)) => true,
            (Hosts::Network(own), Hosts::Network(other)) => own.contains(&other),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn super_users() -> BTreeSet<Arc<str>> {
        ["admin".into()].into()
    }

    fn acl(principal: &str, operation: Operation, name: &str, host: &str) -> Acl {
        let prefix = name.strip_suffix("...");
        Acl {
            principal: principal.into(),
            pattern_type: if prefix.is_some() { PatternType::Prefixed } else { PatternType::Literal },
            host: host.into(),
            ..Acl::allow("", operation, Resource::Topic(prefix.unwrap_or(name)))
        }
    }

    #[test]
    fn entries_that_match_nothing_are_found() {
        let of_principal = |principal| acl(principal, Operation::Read, "t", "*").why_ineffective(&super_users());
        for principal in ["User:*", "User:a b", "User:CN=*.example.com,O=a\\, b", "Group:a, b", "User:a@b.c"] {
            assert_eq!(of_principal(principal), None, "{principal}");
        }
        for principal in [
            "ann",
            "user:ann",
            "User:",
            "User: a",
            "Group:*",
            "User:app-*",
            "User:a,b",
            "Group:a,Group:b",
            "User:CN=a, O=b",
        ] {
            assert!(of_principal(principal).is_some(), "{principal}");
        }
        for (name, is_effective) in [
            ("*", true),
            ("....", true),
            ("a.b", true),
            ("*.secret", false),
            ("*...", false),
            ("a b", false),
            ("a,b", false),
        ] {
            assert_eq!(
                acl("User:a", Operation::Read, name, "*").why_ineffective(&super_users()).is_none(),
                is_effective,
                "{name}"
            );
        }
        let cluster = Acl::allow("a", Operation::Alter, Resource::Cluster);
        assert_eq!(cluster.why_ineffective(&super_users()), None);
        for ineffective in [
            Acl { name: "production".into(), ..cluster.clone() },
            Acl { host: "db.example.com".into(), ..cluster },
            Acl::deny("a", Operation::Write, Resource::Group("g")),
            Acl::deny("admin", Operation::Read, Resource::Group("g")),
            Acl::deny("a", Operation::Read, Resource::Group("*-audit")),
        ] {
            assert!(ineffective.why_ineffective(&super_users()).is_some(), "{ineffective}");
        }
    }

    #[test]
    fn an_administrator_has_alter_on_the_cluster_and_no_denial() {
        let allow = Acl::allow("a", Operation::All, Resource::Cluster);
        let deny = |user| Acl::deny(user, Operation::Alter, Resource::Cluster);
        assert!(Acl::has_administrator([&allow, &deny("b")].into_iter()));
        assert!(!Acl::has_administrator([&allow, &deny("*")].into_iter()));
        assert!(!Acl::has_administrator([&Acl { operation: Operation::Describe, ..allow }].into_iter()));
    }

    #[test]
    fn an_entry_overlaps_or_subsumes_another() {
        use Operation::{All, Describe, Read, Write};
        let named = acl("User:a", Write, "pay...", "10.0.0.0/16");
        for (other, overlaps, subsumes) in [
            (acl("User:*", All, "*", "*"), true, true),
            (acl("User:a", Write, "p...", "10.0.0.0/8"), true, true),
            (acl("User:a", Write, "pay", "*"), true, false),
            (acl("User:a", Write, "pay.eu...", "*"), true, false),
            (acl("User:a", Write, "*", "10.0.0.7"), true, false),
            (acl("User:a", Write, "*", "10.1.0.7"), false, false),
            (acl("User:a", Write, "p", "*"), false, false),
            (acl("User:a", Read, "*", "*"), false, false),
            (acl("User:b", Write, "*", "*"), false, false),
        ] {
            assert_eq!((other.overlaps(&named), other.subsumes(&named)), (overlaps, subsumes), "{other}");
        }
        assert!(named.subsumes(&Acl { operation: Describe, ..named.clone() }));
        assert!(named.overlaps(&Acl { operation: All, ..named.clone() }));
    }
}
