//! Authorizes requests as Kafka's StandardAuthorizer does. The ACLs come from the metadata image,
//! which all nodes share. The settings are configured per node.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use raftsman_settings::topic;
use raftsman_types::{Caller, Counter, Principal};

use crate::MetadataImage;
use crate::acl::{AccessRequest, Acl, Denial, DenialCause, Operation, Resource, ResourceType, Verdict, WILDCARD};

/// A node's authorization settings. The default denies everything that no ACL allows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuthorizerSettings {
    /// `super.users`, without `User:`.
    pub super_users: BTreeSet<Arc<str>>,
    /// The user names with which this node authenticates to other nodes. No ACL can deny these users the permissions
    /// that inter-node requests need.
    pub own_users: BTreeSet<Arc<str>>,
    /// Whether nodes connect to each other unauthenticated, as `User:ANONYMOUS`. If so, that principal is granted
    /// ClusterAction until the metadata is loaded. Afterwards the ACLs apply to it.
    pub has_anonymous_nodes: bool,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_if_no_acl: bool,
    /// `authorizer.log.only`: denials are reported, but not enforced.
    pub only_logs: bool,
}

/// A node's authorizer. It does not implement `Default`, so that no component can skip authorization by mistake.
#[derive(Clone)]
pub struct Authorizer(Option<Arc<Standard>>);

struct Standard {
    settings: AuthorizerSettings,
    rejections: Counter,
    report: Box<dyn Fn(&Denial<'_>) + Send + Sync>,
}

impl Authorizer {
    /// The authorizer of a node without `authorizer.class.name`. It allows everything.
    pub const NONE: Authorizer = Authorizer(None);

    /// An authorizer that counts its denials, but does not log them.
    pub fn standard(settings: AuthorizerSettings) -> Authorizer {
        Authorizer::reporting(settings, |_| {})
    }

    /// An authorizer that calls `report` for each denial, on the request's thread.
    pub fn reporting(settings: AuthorizerSettings, report: impl Fn(&Denial<'_>) + Send + Sync + 'static) -> Authorizer {
        Authorizer(Some(Arc::new(Standard { settings, rejections: Counter::default(), report: Box::new(report) })))
    }

    pub fn settings(&self) -> Option<&AuthorizerSettings> {
        self.0.as_ref().map(|standard| &standard.settings)
    }

    pub fn is_configured(&self) -> bool {
        self.0.is_some()
    }

    pub fn is_enforcing(&self) -> bool {
        self.settings().is_some_and(|settings| !settings.only_logs)
    }

    /// The number of reported denials, including those that were only logged.
    pub fn rejections(&self) -> u64 {
        self.0.as_ref().map_or(0, |standard| standard.rejections.get())
    }

    /// Whether the caller may perform the operation on the resource. A denial is reported.
    pub fn is_authorized(
        &self,
        image: &MetadataImage,
        caller: &Caller,
        operation: Operation,
        resource: Resource<'_>,
    ) -> bool {
        let Some((standard, asked)) = self.asked(caller, operation) else { return true };
        let Err(cause) = standard.judge(image, asked, resource) else { return true };
        standard.reject(caller, operation, resource.resource_type(), Some(resource.name()), cause)
    }

    /// Like [`Authorizer::is_authorized`], but does not report a denial. Used for resources that the caller has not
    /// asked for by name, such as the items of a list.
    pub fn permits(
        &self,
        image: &MetadataImage,
        caller: &Caller,
        operation: Operation,
        resource: Resource<'_>,
    ) -> bool {
        !self.is_enforcing() || self.has_permission(image, caller, operation, resource)
    }

    /// Whether the caller has at least one of two permissions. If it has neither, only `second` is reported as
    /// denied.
    pub fn is_authorized_by_either(
        &self,
        image: &MetadataImage,
        caller: &Caller,
        first: (Operation, Resource<'_>),
        second: (Operation, Resource<'_>),
    ) -> bool {
        self.has_permission(image, caller, first.0, first.1) || self.is_authorized(image, caller, second.0, second.1)
    }

    /// Whether the caller may perform the operation on some resource of the type, existing or not. A denial
    /// is reported.
    pub fn is_authorized_for_any(
        &self,
        image: &MetadataImage,
        caller: &Caller,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        let Some((standard, asked)) = self.asked(caller, operation) else { return true };
        // First check the empty name, which only wildcard ACLs match. It stands for all resources that have no ACLs of
        // their own. If that name is not allowed, look for an ACL that allows a specific name or prefix.
        let cause = match standard.by_acls(image, asked, resource_type, "") {
            Ok(()) => return true,
            Err(DenialCause::NotAllowed) if image.acls.allow_any(asked, resource_type) => return true,
            Err(cause) => cause,
        };
        standard.reject(caller, operation, resource_type, None, cause)
    }

    /// Returns the authorized-operations bit field for this caller and resource (KIP-430).
    pub fn authorized_operations(&self, image: &MetadataImage, caller: &Caller, resource: Resource<'_>) -> i32 {
        let allowed = resource.operations().iter().filter(|it| self.permits(image, caller, **it, resource));
        allowed.fold(0, |bits, operation| bits | 1 << operation.code())
    }

    /// Whether any operation can be denied to this caller under this image.
    pub fn restricts(&self, image: &MetadataImage, caller: &Caller) -> bool {
        self.asked(caller, Operation::All).is_some_and(|(Standard { settings, .. }, _)| {
            let allows_all = settings.allows_if_no_acl && image.acls.is_empty() && image.cluster_id.is_some();
            !settings.only_logs && !allows_all
        })
    }

    /// Whether an ACL can revoke this caller's ClusterAction permission.
    pub fn may_revoke_cluster_action(&self, caller: &Caller) -> bool {
        self.asked(caller, Operation::ClusterAction).is_some_and(|(Standard { settings, .. }, asked)| {
            !settings.only_logs && !settings.own_users.contains(asked.user)
        })
    }

    /// Whether this ACL change would revoke ClusterAction from nodes that connect as
    /// `User:ANONYMOUS`. Their addresses are unknown, so they need the permission from every host.
    pub fn would_lock_out_nodes(&self, before: &MetadataImage, after: &MetadataImage) -> bool {
        let caller = Caller::of(Principal::anonymous());
        let Some((standard, asked)) = self.asked(&caller, Operation::ClusterAction) else { return false };
        let is_open = |image: &MetadataImage| {
            standard.by_acls(image, asked, ResourceType::Cluster, Resource::Cluster.name()).is_ok()
                && !image.acls.deny_from_some_host(asked, Resource::Cluster)
        };
        standard.settings.has_anonymous_nodes && is_open(before) && !is_open(after)
    }

    fn has_permission(
        &self,
        image: &MetadataImage,
        caller: &Caller,
        operation: Operation,
        resource: Resource<'_>,
    ) -> bool {
        self.asked(caller, operation).is_none_or(|(standard, asked)| standard.judge(image, asked, resource).is_ok())
    }

    /// Returns the authorizer and the access request to evaluate, or `None` if the caller needs no authorization.
    fn asked<'a>(&'a self, caller: &'a Caller, operation: Operation) -> Option<(&'a Standard, AccessRequest<'a>)> {
        let standard = self.0.as_deref()?;
        match &caller.principal {
            Principal::User(user) if !standard.settings.super_users.contains(user) => {
                Some((standard, AccessRequest { user, groups: &caller.groups, address: caller.address, operation }))
            }
            Principal::User(_) | Principal::Node => None,
        }
    }
}

impl Standard {
    fn judge<'a>(
        &self,
        image: &'a MetadataImage,
        asked: AccessRequest<'_>,
        resource: Resource<'_>,
    ) -> Result<(), DenialCause<'a>> {
        let judged = self.by_acls(image, asked, resource.resource_type(), resource.name());
        let is_own = || self.settings.own_users.contains(asked.user);
        let is_anonymous_node = || {
            self.settings.has_anonymous_nodes
                && (asked.operation, resource) == (Operation::ClusterAction, Resource::Cluster)
                && Principal::User(asked.user.into()) == Principal::anonymous()
        };
        match judged {
            Err(_) if is_own() && is_needed_by_nodes(image, asked.operation, resource) => Ok(()),
            Err(DenialCause::NotLoaded) if is_anonymous_node() => Ok(()),
            judged => judged,
        }
    }

    fn by_acls<'a>(
        &self,
        image: &'a MetadataImage,
        asked: AccessRequest<'_>,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<(), DenialCause<'a>> {
        if image.cluster_id.is_none() {
            return Err(DenialCause::NotLoaded);
        }
        match image.acls.judge(asked, resource_type, name) {
            Verdict::Allowed => Ok(()),
            Verdict::NoAcl if self.settings.allows_if_no_acl => Ok(()),
            Verdict::NoAcl | Verdict::NotAllowed => Err(DenialCause::NotAllowed),
            Verdict::Denied(acl) => Err(DenialCause::Denied(acl)),
        }
    }

    /// Reports a denial. Returns true if the request is allowed anyway (`authorizer.log.only`).
    fn reject(
        &self,
        caller: &Caller,
        operation: Operation,
        resource_type: ResourceType,
        name: Option<&str>,
        cause: DenialCause<'_>,
    ) -> bool {
        self.rejections.add(1);
        (self.report)(&Denial { caller, operation, resource_type, name, cause, is_enforced: !self.settings.only_logs });
        self.settings.only_logs
    }
}

/// Whether nodes need this permission for their requests to each other. Most such requests need ClusterAction. The
/// balancer also needs Describe on the cluster, for log directories. Share groups need Describe on topics, to list
/// offsets, and Write on dead letter topics.
fn is_needed_by_nodes(image: &MetadataImage, operation: Operation, resource: Resource<'_>) -> bool {
    match (operation, resource) {
        (Operation::ClusterAction, Resource::Cluster)
        | (Operation::Describe, Resource::Cluster | Resource::Topic(_)) => true,
        (Operation::Write, Resource::Topic(name)) => {
            image.topic_setting(name, topic::ERRORS_DEADLETTERQUEUE_GROUP_ENABLE) == Some(true)
        }
        _ => false,
    }
}

impl fmt::Debug for Authorizer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Authorizer").field(&self.settings()).finish()
    }
}

impl PartialEq for Authorizer {
    fn eq(&self, other: &Authorizer) -> bool {
        self.settings() == other.settings()
    }
}

impl MetadataImage {
    /// For tests: replaces the ACLs so that everybody may do everything, except that `user` is denied `permissions`.
    /// Also sets a cluster id, because ACLs are not evaluated in an image that has no cluster id.
    pub fn allow_all_but(&mut self, user: &str, permissions: &[(Operation, Resource<'_>)]) {
        let everything = Acl::allow(WILDCARD, Operation::All, Resource::Topic(WILDCARD));
        let allowed = ResourceType::VALUES.iter().map(|&resource_type| Acl { resource_type, ..everything.clone() });
        let denied = permissions.iter().map(|&(operation, resource)| Acl::deny(user, operation, resource));
        self.acls = allowed.chain(denied).collect();
        self.cluster_id.get_or_insert_with(|| "test".into());
    }
}
