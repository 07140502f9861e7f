//! Whether a plan leaves the caller unable to change ACLs, and therefore to undo the plan. Pure.

use std::collections::BTreeSet;

use raftsman_cli_support::dialog::printable;
use raftsman_metadata::{Acl, Operation, Permission, Resource, ResourceType};
use raftsman_types::listed;

use super::plan::{Action, Change, Plan};
use super::risk::Flag;
use super::spec::{ANY_USER, Subject};
use super::state::{Identity, State};

const ANY_HOST: &str = "*";

/// The ACLs that apply to the cluster resource.
#[derive(Clone)]
struct ClusterAcls<'a> {
    acls: Vec<&'a Acl>,
    allows_everyone: bool,
}

impl ClusterAcls<'_> {
    /// `ANY_USER` and `ANY_HOST` represent the principals and hosts that no ACL names.
    fn permits(&self, principal: &str, host: &str, operation: Operation) -> bool {
        let has = |permission, operations: &[Operation]| {
            self.acls.iter().any(|acl| {
                acl.permission == permission
                    && (acl.operation == Operation::All || operations.contains(&acl.operation))
                    && [principal, ANY_USER].contains(&&*acl.principal)
                    && [host, ANY_HOST].contains(&&*acl.host)
            })
        };
        // Alter implies Describe.
        let is_allowed = has(Permission::Allow, &[operation, Operation::Alter]);
        (is_allowed && !has(Permission::Deny, &[operation])) || (self.acls.is_empty() && self.allows_everyone)
    }
}

fn is_of_cluster(acl: &Acl) -> bool {
    acl.resource_type == ResourceType::Cluster && acl.covers(Resource::Cluster.name())
}

pub fn cluster_acl(change: &Change) -> Option<&Acl> {
    match &change.subject {
        Subject::Acl(acl) if is_of_cluster(acl) => Some(acl),
        _ => None,
    }
}

/// Whether the change certainly locks the caller out, or may do so and leaves no ACL for an administrator.
pub fn locks_out(present: &BTreeSet<Acl>, created: &BTreeSet<Acl>, deleted: &BTreeSet<Acl>, caller: &Identity) -> bool {
    let change = |acl: &Acl, action| Change { subject: Subject::Acl(acl.clone()), action, risk: None };
    let creations = created.iter().map(|acl| change(acl, Action::CreateAcl));
    let changes = creations.chain(deleted.iter().map(|acl| change(acl, Action::DeleteAcl))).collect();
    let mut plan = Plan { changes, ..Plan::default() };
    check(&mut plan, &State { acls: Some(present.clone()), ..State::default() }, caller);
    let has_administrator = Acl::has_administrator(present.union(created).filter(|acl| !deleted.contains(*acl)));
    plan.lockout.is_some() || !(plan.warnings.is_empty() || has_administrator)
}

/// Warns if the plan may lock the caller out. If the lockout is certain, the plan requires a flag.
pub fn check(plan: &mut Plan, state: &State, caller: &Identity) {
    if caller.is_exempt == Some(true) {
        return;
    }
    let changed = |action| plan.changes.iter().filter(move |change| change.action == action).filter_map(cluster_acl);
    let before = ClusterAcls {
        acls: state.acls.iter().flatten().filter(|acl| is_of_cluster(acl)).collect(),
        allows_everyone: caller.allows_everyone != Some(false),
    };
    let mut after = before.clone();
    after.acls.extend(changed(Action::CreateAcl));
    let mut principals = BTreeSet::from([ANY_USER]);
    principals.extend(after.acls.iter().map(|acl| &*acl.principal));
    let mut hosts = BTreeSet::from([ANY_HOST]);
    hosts.extend(after.acls.iter().map(|acl| &*acl.host));
    changed(Action::DeleteAcl).for_each(|deleted| after.acls.retain(|acl| *acl != deleted));
    // An unknown `allow.everyone.if.no.acl.found` is assumed to be the worst.
    after.allows_everyone = caller.allows_everyone == Some(true);

    // The caller's address is always unknown, and its principal may be unknown too. In that case, the caller is assumed
    // to be one of the principals that may currently change ACLs.
    let could_alter = |principal: &str| hosts.iter().any(|host| before.permits(principal, host, Operation::Alter));
    let groups =
        Vec::from_iter(principals.iter().copied().filter(|it| caller.may_have_groups && it.starts_with("Group:")));
    let mut candidates = match caller.principal.as_deref().filter(|principal| could_alter(principal)) {
        Some(principal) => vec![principal],
        None => principals.into_iter().filter(|principal| could_alter(principal)).collect(),
    };
    let other_groups = Vec::from_iter(groups.iter().filter(|group| !candidates.contains(group)));
    candidates.extend(other_groups);
    // The DENY of one group overrules the ALLOW of the user, and that of any other group.
    let is_newly_denied = |principal: &str| {
        let denies_alter = |acl: &Acl| {
            acl.permission == Permission::Deny && matches!(acl.operation, Operation::Alter | Operation::All)
        };
        groups.contains(&principal)
            && changed(Action::CreateAcl).any(|acl| *acl.principal == *principal && denies_alter(acl))
    };
    let loses = |principal: &str, host: &str| {
        before.permits(principal, host, Operation::Alter) && !after.permits(principal, host, Operation::Alter)
    };
    let losers = Vec::from_iter(
        candidates
            .iter()
            .filter(|principal| is_newly_denied(principal) || hosts.iter().any(|host| loses(principal, host))),
    );
    if losers.is_empty() {
        return;
    }
    let may_keep = |operation| {
        caller.is_exempt.is_none()
            || (after.acls.is_empty() && caller.allows_everyone.is_none())
            || candidates.iter().any(|principal| hosts.iter().any(|host| after.permits(principal, host, operation)))
    };
    let flag = match (may_keep(Operation::Alter), may_keep(Operation::Describe)) {
        (true, _) => None,
        (false, true) => Some(Flag::AccessLoss),
        (false, false) => Some(Flag::Lockout),
    };
    plan.warnings.push(format!(
        "the plan {} you out: it takes Alter on the cluster from {}. You need that permission to undo the plan",
        if flag.is_some() { "locks" } else { "may lock" },
        printable(&listed(&losers, 10))
    ));
    plan.lockout = flag;
}
