//! Judges a change of ACLs by its effect on access, before it is made.

use std::collections::BTreeSet;

use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::failure::Failure;
use raftsman_client::Client;
use raftsman_kafka_tools::acls::Authorization;
use raftsman_metadata::{Acl, Operation, Permission, ResourceType};

use crate::declarative::{Subject, locks_out, read_identity};

/// Fails if one of the entries would match nothing.
pub fn check_new(acls: &BTreeSet<Acl>, authorization: &Authorization) -> Result<(), Failure> {
    let super_users = authorization.known_super_users();
    let ineffective = acls.iter().find_map(|acl| Some((Subject::Acl(acl.clone()), acl.why_ineffective(&super_users)?)));
    ineffective
        .map_or(Ok(()), |(subject, why)| Err(Failure::Usage(format!("the {subject} would have no effect: {why}"))))
}

/// Fails if the caller could not undo the change.
pub async fn check_lockout(
    client: &Client,
    present: &BTreeSet<Acl>,
    created: &BTreeSet<Acl>,
    deleted: &BTreeSet<Acl>,
) -> Result<(), Failure> {
    if !locks_out(present, created, deleted, &read_identity(client).await?) {
        return Ok(());
    }
    let why = "this takes Alter on the cluster from you or from the last administrator, so you could not undo it";
    Err(Failure::Message(format!("{why}. Nothing was changed; --allow-lockout does it anyway")))
}

/// Fails if the `revoked` entries would still be in effect once only the `remaining` ones exist.
pub async fn check_revocation(
    client: &Client,
    revoked: &BTreeSet<Acl>,
    remaining: &BTreeSet<Acl>,
) -> Result<(), Failure> {
    let Some(why) = remaining_effect(revoked, remaining, &Authorization::read(client).await) else { return Ok(()) };
    Err(Failure::Message(format!("{why}. Nothing was deleted; --allow-remaining-access deletes the named ACLs anyway")))
}

/// Fails if deleting a role's last group or transactional ID would also end the principal's work on other topics.
pub fn check_shared_parts(deleted: &BTreeSet<Acl>, remaining: &BTreeSet<Acl>) -> Result<(), Failure> {
    for (shared, operation) in
        [(ResourceType::Group, Operation::Read), (ResourceType::TransactionalId, Operation::Write)]
    {
        let Some(part) = deleted.iter().find(|it| it.resource_type == shared) else { continue };
        let kept = |kind| {
            let is_grant =
                |it: &&Acl| it.permission == Permission::Allow && [operation, Operation::All].contains(&it.operation);
            remaining.iter().filter(is_grant).find(|it| it.principal == part.principal && it.resource_type == kind)
        };
        if let (Some(topic), None) = (kept(ResourceType::Topic), kept(shared)) {
            return Err(Failure::Message(format!(
                "the {} is also needed for topic {}. Nothing was deleted; name all topics, or use --operation",
                Subject::Acl(part.clone()),
                printable(&topic.name)
            )));
        }
    }
    Ok(())
}

fn remaining_effect(
    revoked: &BTreeSet<Acl>,
    remaining: &BTreeSet<Acl>,
    authorization: &Authorization,
) -> Option<String> {
    revoked.iter().find_map(|named| {
        let (principal, is_grant) = (printable(&named.principal), named.permission == Permission::Allow);
        if is_grant && named.is_of_one_of(&authorization.known_super_users()) {
            return Some(format!("{principal} would keep its access, because it is in super.users"));
        } else if is_grant && remaining.iter().any(|it| it.permission == Permission::Deny && it.subsumes(named)) {
            return None;
        }
        if let Some(other) = remaining.iter().find(|it| it.permission == named.permission && it.overlaps(named)) {
            let effect = if is_grant { "keep its access" } else { "still be denied" };
            return Some(format!("{principal} would {effect}, because of the {}", Subject::Acl(other.clone())));
        }
        let protects = |it: &Acl| it.resource_type == named.resource_type && it.covers(&named.name);
        (authorization.allows_everyone == Some(true) && !remaining.iter().any(protects)).then(|| {
            let name = printable(&named.name);
            format!("{name} would have no ACL, and allow.everyone.if.no.acl.found would open it to everybody")
        })
    })
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::Operation::{All, Read, Write};
    use raftsman_metadata::Resource::Topic;

    use super::*;

    #[test]
    fn a_revocation_must_end_the_access_that_it_names() {
        let (named, closed) = (Acl::allow("shop", Write, Topic("orders")), Authorization::default());
        let effect = |remaining: &[Acl], authorization: &Authorization| {
            remaining_effect(&[named.clone()].into(), &remaining.iter().cloned().collect(), authorization)
        };
        let reader = Acl::allow("shop", Read, Topic("orders"));
        assert_eq!(effect(&[reader.clone(), Acl::allow("other", All, Topic("*"))], &closed), None);
        for other in [Acl { host: "10.0.0.1".into(), ..named.clone() }, Acl::allow("*", All, Topic("*"))] {
            assert!(effect(std::slice::from_ref(&other), &closed).unwrap().contains("keep its access"), "{other}");
            assert_eq!(effect(&[other, Acl::deny("shop", All, Topic("orders"))], &closed), None);
        }
        let open = Authorization { allows_everyone: Some(true), ..Authorization::default() };
        assert!(effect(&[], &open).unwrap().contains("open it to everybody"));
        assert_eq!(effect(&[reader], &open), None);
        let with_super_user = Authorization { super_users: Some(["shop".into()].into()), ..Authorization::default() };
        assert!(effect(&[], &with_super_user).unwrap().contains("super.users"));
    }
}
