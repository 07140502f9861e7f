use std::collections::BTreeSet;

use futures::future::join_all;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, say};
use raftsman_client::{Client, DeleteAclsFilter};
use raftsman_metadata::{Acl, Operation, Permission, ResourceType};
use raftsman_settings::node;
use raftsman_types::{ErrorCode, listed};
use tokio::time::timeout;

use super::authorization::Authorization;
use super::terms::{ByPattern, Entry, Pattern, creation, filter, halves, known_acl};

/// Creates all ACLs with one request, so that they take effect together.
pub(super) async fn add(client: &Client, wanted: &ByPattern) -> Result<(), Failure> {
    check_effects(client, wanted).await?;
    keep_an_administrator(client, &Vec::from_iter(acls_in(wanted)), &[]).await?;
    let mut creations = Vec::new();
    for (pattern, entries) in wanted {
        let existing = match describe(client, [Some(pattern)]).await {
            // A DENY of Describe does not take away the right to add ACLs.
            Err(Failure::Client(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                BTreeSet::new()
            }
            described => described?.remove(pattern).unwrap_or_default(),
        };
        for entry in entries.intersection(&existing) {
            say!("Acl (pattern={pattern}, entry={entry}) already exists.");
        }
        let new = entries - &existing;
        if !new.is_empty() {
            say!("Adding ACLs for resource `{pattern}`: \n {}\n", lines(&new));
            creations.extend(new.iter().map(|entry| creation(pattern, entry)));
        }
    }
    if !creations.is_empty() {
        client.create_acls(creations).await?;
    }
    if wanted.values().flatten().any(|entry| entry.principal.starts_with("Group:")) {
        warn_of_brokers_without_groups(client).await;
    }
    Ok(())
}

/// Skips the brokers whose settings cannot be read, because adding ACLs needs no permission for that.
async fn warn_of_brokers_without_groups(client: &Client) {
    let key = node::SASL_OAUTHBEARER_GROUPS_CLAIM_NAME.name();
    let lacking = |id: i32| async move {
        let claim = timeout(client.options().connect_timeout, client.broker_config(id, key)).await.ok()?.ok()?;
        claim.is_none_or(|name| name.is_empty()).then_some(id)
    };
    let ids = join_all(client.metadata().brokers.keys().copied().map(lacking)).await;
    let ids = Vec::from_iter(ids.into_iter().flatten());
    if !ids.is_empty() {
        complain!(
            "Warning: a group's DENY applies to all OAuth clients, and its ALLOW to none, on these brokers: {}. Set {key}",
            listed(&ids, 10)
        );
    }
}

/// Kafka accepts ACLs that match nothing. Such an ALLOW opens nothing, but such a DENY leaves open what it names.
async fn check_effects(client: &Client, wanted: &ByPattern) -> Result<(), Failure> {
    let acls = Vec::from_iter(acls_in(wanted));
    // A denied read of the settings would be in the audit log, so it is tried only where it matters.
    let super_users = match acls.iter().any(|acl| acl.permission == Permission::Deny) {
        true => Authorization::read(client).await.known_super_users(),
        false => BTreeSet::new(),
    };
    for acl in acls {
        match (acl.why_ineffective(&super_users), acl.permission) {
            (None, _) => {}
            (Some(why), Permission::Allow) => complain!("Warning: {acl} has no effect: {why}"),
            (Some(why), Permission::Deny) => {
                return Err(Failure::Message(format!("{acl} would deny nothing: {why}. No ACL was added")));
            }
        }
    }
    Ok(())
}

fn acls_in(grouped: &ByPattern) -> impl Iterator<Item = Acl> {
    let all = grouped.iter().flat_map(|(pattern, entries)| entries.iter().map(move |entry| creation(pattern, entry)));
    all.filter_map(|acl| known_acl(&acl))
}

/// Fails if a grant that is to be removed does not exist, while another ACL of its principal grants the same. Kafka's
/// tool succeeds, and the user believes that the access has ended.
async fn check_revocation(client: &Client, wanted: &ByPattern) -> Result<(), Failure> {
    let named = Vec::from_iter(acls_in(wanted).filter(|it| it.permission == Permission::Allow));
    if named.is_empty() {
        return Ok(());
    }
    let present = match describe(client, [None]).await {
        // A DENY of Describe does not take away the right to remove ACLs.
        Err(Failure::Client(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => return Ok(()),
        present => Vec::from_iter(acls_in(&present?)),
    };
    // Roles include Describe and Create, which other grants commonly share.
    for acl in named.iter().filter(|it| !matches!(it.operation, Operation::Describe | Operation::Create)) {
        let grants =
            |it: &&Acl| it.permission == Permission::Allow && it.principal == acl.principal && it.overlaps(acl);
        match present.iter().filter(grants).find(|it| !named.contains(it)) {
            None => {}
            Some(other) if present.contains(acl) => {
                complain!("Warning: {} keeps access through {other}", acl.principal)
            }
            Some(other) => {
                return Err(Failure::Message(format!(
                    "{acl} does not exist, but {other} grants that access. No ACL was removed"
                )));
            }
        }
    }
    Ok(())
}

/// Fails if nobody could change ACLs once these are created, and those that match the filters are gone.
async fn keep_an_administrator(client: &Client, created: &[Acl], filters: &[DeleteAclsFilter]) -> Result<(), Failure> {
    let of_cluster =
        Vec::from_iter(filters.iter().filter(|it| it.resource_type_filter == ResourceType::Cluster.code()));
    let denies = |acl: &Acl| acl.resource_type == ResourceType::Cluster && acl.permission == Permission::Deny;
    if of_cluster.is_empty() && !created.iter().any(denies) {
        return Ok(());
    }
    let mut deleted = Vec::new();
    for filter in of_cluster {
        deleted.extend(client.describe_acls(filter.clone()).await?.iter().filter_map(known_acl));
    }
    let before = Vec::from_iter(acls_in(&describe(client, [None]).await?));
    let after = before.iter().filter(|acl| !deleted.contains(acl)).chain(created);
    if Acl::has_administrator(after)
        || !Acl::has_administrator(before.iter())
        || Authorization::read(client).await.may_have_super_user()
    {
        return Ok(());
    }
    let remedy = "`raftsman acls` with --allow-lockout does it anyway";
    Err(Failure::Message(format!(
        "this takes Alter on the cluster from the last administrator, so nothing was changed; {remedy}"
    )))
}

pub(super) async fn remove(client: &Client, wanted: &ByPattern, is_forced: bool) -> Result<(), Failure> {
    check_revocation(client, wanted).await?;
    let mut filters = Vec::new();
    for (pattern, entries) in wanted {
        let question = match entries.is_empty() {
            true => format!("delete all ACLs for resource filter `{pattern}`"),
            false => format!("remove ACLs: \n {}\n from resource filter `{pattern}`", lines(entries)),
        };
        if is_forced || confirm(&question)? {
            filters.extend(entries.iter().map(|entry| filter(Some(pattern), Some(entry))));
            filters.extend(entries.is_empty().then(|| filter(Some(pattern), None)));
        }
    }
    keep_an_administrator(client, &[], &filters).await?;
    if !filters.is_empty() && client.delete_acls(filters).await? == 0 {
        complain!(
            "No ACL matched, so none was removed. Operation, host and pattern type must be those that --list shows."
        );
    }
    Ok(())
}

fn confirm(question: &str) -> Result<bool, Failure> {
    say!("Are you sure you want to {question}? (y/n)");
    let mut response = String::new();
    match std::io::stdin().read_line(&mut response).map_err(Failure::system("cannot read the answer"))? {
        0 => {
            Err(Failure::Message("there is no answer on standard input, so nothing is removed: add --force".to_owned()))
        }
        _ => Ok(response.trim().eq_ignore_ascii_case("y")),
    }
}

pub(super) async fn list(client: &Client, patterns: &[Pattern], principals: &[String]) -> Result<(), Failure> {
    let found = describe(client, patterns.iter().map(Some).chain(patterns.is_empty().then_some(None))).await?;
    let print = |principal: Option<&String>| {
        for (pattern, entries) in &found {
            let shown = lines(entries.iter().filter(|entry| principal.is_none_or(|it| *it == entry.principal)));
            if !shown.is_empty() {
                say!("Current ACLs for resource `{pattern}`:\n{shown}\n");
            }
        }
    };
    if principals.is_empty() {
        print(None);
    }
    for principal in principals {
        say!("ACLs for principal `{principal}`");
        print(Some(principal));
    }
    Ok(())
}

async fn describe(client: &Client, patterns: impl IntoIterator<Item = Option<&Pattern>>) -> Result<ByPattern, Failure> {
    let mut found = ByPattern::new();
    for pattern in patterns {
        for (pattern, entry) in client.describe_acls(filter(pattern, None)).await?.iter().map(halves) {
            found.entry(pattern).or_default().insert(entry);
        }
    }
    Ok(found)
}

fn lines<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> String {
    entries.into_iter().map(|entry| format!("\t{entry}")).collect::<Vec<_>>().join("\n")
}

/// Puts Kafka's words before the cluster's rejection, and the remedy after it.
pub(super) fn explained(failure: Failure) -> Failure {
    let Failure::Client(error) = &failure else { return failure };
    let remedy = match error.code() {
        Some(ErrorCode::SecurityDisabled) => {
            " (set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer on all nodes)"
        }
        Some(ErrorCode::ClusterAuthorizationFailed) => {
            " (listing needs Describe on the cluster, changing needs Alter; authenticate with --command-config)"
        }
        _ => "",
    };
    Failure::Message(format!("Error while executing ACL command: {failure}{remedy}"))
}
