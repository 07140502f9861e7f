//! Authorization for schema subjects. Kafka's ACLs have no resource type for subjects, so a subject such as
//! `orders-value` uses the ACLs of its topic, `orders`.

use raftsman_metadata::{Authorizer, MetadataImage, Operation, Resource};
use raftsman_schemas::registry::Right;
use raftsman_types::Caller;

/// The ACL operation and the topic name that a permission on a subject maps to.
pub(super) fn needed(right: Right, subject: &str) -> (Operation, &str) {
    let operation = match right {
        Right::Read | Right::ReadSettings => Operation::Describe,
        Right::Write => Operation::Write,
        Right::Delete => Operation::Delete,
        Right::ChangeSettings => Operation::AlterConfigs,
    };
    (operation, subject.strip_suffix("-value").or(subject.strip_suffix("-key")).unwrap_or(subject))
}

/// The permissions of one request's caller.
pub(super) struct Permissions<'a> {
    pub authorizer: &'a Authorizer,
    pub image: &'a MetadataImage,
    pub caller: &'a Caller,
    /// The permission and subject that the request explicitly asks for. Only a denial of this pair is logged. Subjects
    /// that are merely filtered out of a listing cause no log lines.
    pub asked: Option<(Right, Option<&'a str>)>,
}

impl Permissions<'_> {
    /// Whether the caller has the permission `right` on `subject`. `None` stands for the whole registry or a schema
    /// context, which anyone may read, but which only callers with AlterConfigs on the cluster may change.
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
