//! Kafka's ACL operations and resource types, with their codes in requests and records.

use std::fmt;

use raftsman_types::ErrorCode;

use crate::numbered::numbered;

numbered! {
    /// An ACL operation. Its code is also its bit position in the authorized-operations fields. `All` occurs
    /// only in ACLs.
    Operation {
        All = 2 "ALL",
        Read = 3 "READ",
        Write = 4 "WRITE",
        Create = 5 "CREATE",
        Delete = 6 "DELETE",
        Alter = 7 "ALTER",
        Describe = 8 "DESCRIBE",
        ClusterAction = 9 "CLUSTER_ACTION",
        DescribeConfigs = 10 "DESCRIBE_CONFIGS",
        AlterConfigs = 11 "ALTER_CONFIGS",
        IdempotentWrite = 12 "IDEMPOTENT_WRITE",
        CreateTokens = 13 "CREATE_TOKENS",
        DescribeTokens = 14 "DESCRIBE_TOKENS",
        TwoPhaseCommit = 15 "TWO_PHASE_COMMIT",
    }
}

numbered! {
    /// A [`Resource`] without its name.
    ResourceType {
        Topic = 2 "TOPIC",
        Group = 3 "GROUP",
        Cluster = 4 "CLUSTER",
        TransactionalId = 5 "TRANSACTIONAL_ID",
        DelegationToken = 6 "DELEGATION_TOKEN",
        User = 7 "USER",
    }
}

numbered! {
    /// Whether an ACL's name is an exact resource name or a prefix (KIP-290).
    PatternType {
        Literal = 3 "LITERAL",
        Prefixed = 4 "PREFIXED",
    }
}

numbered! {
    Permission {
        Deny = 2 "DENY",
        Allow = 3 "ALLOW",
    }
}

/// The target of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource<'a> {
    Cluster,
    /// A topic, by name.
    Topic(&'a str),
    /// A group, by id.
    Group(&'a str),
    /// A `transactional.id`.
    TransactionalId(&'a str),
    /// A delegation token, by id.
    DelegationToken(&'a str),
    /// The owner of delegation tokens, by its whole principal, as in `User:alice`.
    User(&'a str),
}

/// A permission that a kind of request needs.
pub type Right = (Operation, ResourceType);

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self {
            Resource::Cluster => return f.write_str("the cluster"),
            Resource::Topic(_) => "topic",
            Resource::Group(_) => "group",
            Resource::TransactionalId(_) => "transactional id",
            Resource::DelegationToken(_) => "delegation token",
            Resource::User(_) => "user",
        };
        write!(f, "{kind} {:?}", self.name())
    }
}

impl<'a> Resource<'a> {
    pub fn resource_type(self) -> ResourceType {
        match self {
            Resource::Cluster => ResourceType::Cluster,
            Resource::Topic(_) => ResourceType::Topic,
            Resource::Group(_) => ResourceType::Group,
            Resource::TransactionalId(_) => ResourceType::TransactionalId,
            Resource::DelegationToken(_) => ResourceType::DelegationToken,
            Resource::User(_) => ResourceType::User,
        }
    }

    /// The resource's name in ACLs.
    pub fn name(self) -> &'a str {
        match self {
            Resource::Cluster => "kafka-cluster",
            Resource::Topic(name)
            | Resource::Group(name)
            | Resource::TransactionalId(name)
            | Resource::DelegationToken(name)
            | Resource::User(name) => name,
        }
    }

    /// Returns the error code for a caller that lacks a permission on this resource.
    pub fn rejection(self) -> ErrorCode {
        match self {
            Resource::Cluster => ErrorCode::ClusterAuthorizationFailed,
            Resource::Topic(_) => ErrorCode::TopicAuthorizationFailed,
            Resource::Group(_) => ErrorCode::GroupAuthorizationFailed,
            Resource::TransactionalId(_) => ErrorCode::TransactionalIdAuthorizationFailed,
            Resource::DelegationToken(_) | Resource::User(_) => ErrorCode::DelegationTokenAuthorizationFailed,
        }
    }

    /// Kafka's message for [`Resource::rejection`].
    pub fn denial_message(self) -> &'static str {
        match self {
            Resource::Cluster => "Cluster authorization failed.",
            Resource::Topic(_) => "Topic authorization failed.",
            Resource::Group(_) => "Group authorization failed.",
            Resource::TransactionalId(_) => "Transactional Id authorization failed.",
            Resource::DelegationToken(_) | Resource::User(_) => "Delegation Token authorization failed.",
        }
    }

    /// Returns the operations that Kafka defines for this resource's type.
    pub fn operations(self) -> &'static [Operation] {
        self.resource_type().operations()
    }
}

impl ResourceType {
    /// Kafka's operations on resources of this type.
    pub fn operations(self) -> &'static [Operation] {
        use Operation::*;
        match self {
            ResourceType::Cluster => {
                &[Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite]
            }
            ResourceType::Topic => &[Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs],
            // Groups have `DescribeConfigs` and `AlterConfigs`, because they have dynamic settings (KIP-848).
            ResourceType::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
        }
    }

    /// Returns the operations that `kafka-acls --producer` allows on this resource type.
    pub fn of_producer(self) -> &'static [Operation] {
        match self {
            ResourceType::Topic => &[Operation::Write, Operation::Describe, Operation::Create],
            ResourceType::TransactionalId => &[Operation::Write, Operation::Describe],
            _ => &[],
        }
    }

    /// Returns the operations that `kafka-acls --consumer` allows on this resource type.
    pub fn of_consumer(self) -> &'static [Operation] {
        match self {
            ResourceType::Topic => &[Operation::Read, Operation::Describe],
            ResourceType::Group => &[Operation::Read],
            _ => &[],
        }
    }

    /// Returns the `kafka-acls` option that selects a resource of this type.
    pub fn option(self) -> &'static str {
        match self {
            ResourceType::Cluster => "--cluster",
            ResourceType::Topic => "--topic",
            ResourceType::Group => "--group",
            ResourceType::TransactionalId => "--transactional-id",
            ResourceType::DelegationToken => "--delegation-token",
            ResourceType::User => "--user-principal",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_of_each_resource_are_kafkas() {
        let codes = |resource: Resource<'_>| resource.operations().iter().map(|it| it.code()).collect::<Vec<_>>();
        assert_eq!(codes(Resource::Group("g")), [3, 6, 8, 10, 11]);
        assert_eq!(codes(Resource::Topic("t")), [3, 4, 5, 6, 7, 8, 10, 11]);
        assert_eq!(codes(Resource::Cluster), [5, 7, 8, 9, 10, 11, 12]);
    }
}
