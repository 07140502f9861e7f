//! What callers may do. Kafka's handlers, gRPC services and HTTP routes ask the same function,
//! [`MetadataImage::is_authorized`], each with the metadata of its node.

use raftsman_types::{Caller, ErrorCode, Principal};

use crate::MetadataImage;

/// Kafka's ACL operations, with their numbers in bit fields of authorized operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
#[allow(missing_docs, reason = "the names are Kafka's")]
pub enum Operation {
    Read = 3,
    Write = 4,
    Create = 5,
    Delete = 6,
    Alter = 7,
    Describe = 8,
    ClusterAction = 9,
    DescribeConfigs = 10,
    AlterConfigs = 11,
    IdempotentWrite = 12,
}

/// What an operation is done to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource<'a> {
    /// The cluster as a whole.
    Cluster,
    /// A topic, by name.
    Topic(&'a str),
    /// A group, by id.
    Group(&'a str),
    /// A `transactional.id`.
    TransactionalId(&'a str),
}

/// A [`Resource`] without its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResourceType {
    Cluster,
    Topic,
    Group,
    TransactionalId,
}

/// A right that a kind of request needs.
pub type Right = (Operation, ResourceType);

impl Resource<'_> {
    pub fn resource_type(self) -> ResourceType {
        match self {
            Resource::Cluster => ResourceType::Cluster,
            Resource::Topic(_) => ResourceType::Topic,
            Resource::Group(_) => ResourceType::Group,
            Resource::TransactionalId(_) => ResourceType::TransactionalId,
        }
    }

    /// Kafka's error for a caller that lacks a right on such a resource.
    pub fn refusal(self) -> ErrorCode {
        match self {
            Resource::Cluster => ErrorCode::ClusterAuthorizationFailed,
            Resource::Topic(_) => ErrorCode::TopicAuthorizationFailed,
            Resource::Group(_) => ErrorCode::GroupAuthorizationFailed,
            Resource::TransactionalId(_) => ErrorCode::TransactionalIdAuthorizationFailed,
        }
    }

    /// Kafka's operations on such a resource.
    pub fn operations(self) -> &'static [Operation] {
        match self {
            Resource::Cluster => CLUSTER_OPERATIONS,
            Resource::Topic(_) => TOPIC_OPERATIONS,
            Resource::Group(_) => GROUP_OPERATIONS,
            Resource::TransactionalId(_) => TRANSACTIONAL_ID_OPERATIONS,
        }
    }
}

const CLUSTER_OPERATIONS: &[Operation] = &[
    Operation::Create,
    Operation::Alter,
    Operation::Describe,
    Operation::ClusterAction,
    Operation::DescribeConfigs,
    Operation::AlterConfigs,
    Operation::IdempotentWrite,
];

const TOPIC_OPERATIONS: &[Operation] = &[
    Operation::Read,
    Operation::Write,
    Operation::Create,
    Operation::Delete,
    Operation::Alter,
    Operation::Describe,
    Operation::DescribeConfigs,
    Operation::AlterConfigs,
];

const GROUP_OPERATIONS: &[Operation] = &[
    Operation::Read,
    Operation::Delete,
    Operation::Describe,
    // Groups have settings of their own (KIP-848).
    Operation::DescribeConfigs,
    Operation::AlterConfigs,
];

const TRANSACTIONAL_ID_OPERATIONS: &[Operation] = &[Operation::Write, Operation::Describe];

/// Forbids a user one operation on one resource. No record adds one, so every cluster allows
/// everything. Tests add them to an image, to see that each request is refused as Kafka refuses it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Denial {
    pub user: &'static str,
    pub operation: Operation,
    pub resource: Resource<'static>,
}

impl MetadataImage {
    /// Whether a caller may do that. Without a [`Denial`] it may, as in Kafka without an
    /// authorizer.
    pub fn is_authorized(&self, caller: &Caller, operation: Operation, resource: Resource<'_>) -> bool {
        match &caller.principal {
            Principal::Node => true,
            Principal::User(user) => {
                !self.denials.iter().any(|d| d.user == &**user && d.operation == operation && d.resource == resource)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Kafka's codes of the operations, as bits of a field.
    fn bits(operations: &[Operation]) -> i32 {
        operations.iter().fold(0, |bits, operation| bits | 1 << (*operation as u8))
    }

    #[test]
    fn operations_of_each_resource_are_kafkas() {
        let codes = |codes: &[u8]| codes.iter().fold(0, |bits, code| bits | 1 << code);
        assert_eq!(bits(Resource::Group("g").operations()), codes(&[3, 6, 8, 10, 11]));
        assert_eq!(bits(Resource::Topic("t").operations()), codes(&[3, 4, 5, 6, 7, 8, 10, 11]));
        assert_eq!(bits(Resource::Cluster.operations()), codes(&[5, 7, 8, 9, 10, 11, 12]));
    }
}
