//! Authorization for subjects. Kafka's ACLs have no such resource type, so the ACLs of a subject's
//! topic apply.

use raftsman_metadata::{Authorizer, MetadataImage, Operation, Resource};
use raftsman_schemas::registry::Right;
use raftsman_types::Caller;

/// The operation that a right on a subject needs, and the name of the topic.
pub(super) fn needed(right: Right, subject: &str) -> (Operation, &str) {
    let operation = match right {
        Right::Read | Right::ReadSettings => Operation::Describe,
        Right::Write => Operation::Write,
        Right::Delete => Operation::Delete,
        Right::ChangeSettings => Operation::AlterConfigs,
    };
    (operation, subject.strip_suffix("-value").or(subject.strip_suffix("-key")).unwrap_or(subject))
}

/// The rights of the caller of one request.
pub(super) struct Permissions<'a> {
    pub authorizer: &'a Authorizer,
    pub image: &'a MetadataImage,
    pub caller: &'a Caller,
    /// What the request names. Only its refusal is logged, and not what a list leaves out.
    pub asked: Option<(Right, Option<&'a str>)>,
}

impl Permissions<'_> {
    /// Without a subject it is about the whole registry or a context, whose settings all may read.
    pub fn allow(&self, right: Right, subject: Option<&str>) -> bool {
        let (operation, resource) = match (subject.map(|subject| needed(right, subject)), right) {
            (Some((operation, topic)), _) => (operation, Resource::Topic(topic)),
            (None, Right::Read | Right::ReadSettings) => return true,
            (None, _) => (Operation::AlterConfigs, Resource::Cluster),
        };
        match self.asked == Some((right, subject)) {
            true => self.authorizer.is_authorized(self.image, self.caller, operation, resource),
            false => self.authorizer.permits(self.image, self.caller, operation, resource),
        }
    }
}
