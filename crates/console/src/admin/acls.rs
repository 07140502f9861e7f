//! ACL management. ACLs that differ only in their operation are shown as one rule.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::extract::State;
use raftsman_client::{AclCreation, DeleteAclsFilter};
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_metadata::{Acl, AclFilter, Operation, PatternType, Permission, Resource, ResourceType};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{listing, outcome, parse};
use crate::Shared;
use crate::user::ConsoleUser;

/// ACLs in one change.
const CHANGED: usize = 1_000;
const UNKNOWN: &str = "UNKNOWN";

/// Types, operations and permissions have the names that Kafka's tools print.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    principal: String,
    resource: String,
    name: String,
    pattern: String,
    host: String,
    permission: String,
    operations: Vec<String>,
}

fn rules_of(acls: &[AclCreation]) -> impl Iterator<Item = Rule> {
    let mut rules = BTreeMap::<Rule, Vec<String>>::new();
    for acl in acls {
        let rule = Rule {
            principal: acl.principal.to_string(),
            resource: ResourceType::from_code(acl.resource_type).map_or(UNKNOWN, ResourceType::name).to_owned(),
            name: acl.resource_name.to_string(),
            pattern: PatternType::from_code(acl.resource_pattern_type).map_or(UNKNOWN, PatternType::name).to_owned(),
            host: acl.host.to_string(),
            permission: Permission::from_code(acl.permission_type).map_or(UNKNOWN, Permission::name).to_owned(),
            operations: Vec::new(),
        };
        let operation = Operation::from_code(acl.operation).map_or(UNKNOWN, Operation::name);
        rules.entry(rule).or_default().push(operation.to_owned());
    }
    rules.into_iter().map(|(rule, operations)| Rule { operations, ..rule })
}

/// The wildcards of filters, such as `ANY`, are rejected, so a deletion takes only what it names.
fn acls_of(rules: Vec<Rule>) -> Result<Vec<Acl>, Failure> {
    if rules.is_empty() || rules.iter().any(|rule| rule.operations.is_empty()) {
        return Err(Failure::bad_request("choose at least one operation"));
    }
    if rules.iter().map(|rule| rule.operations.len()).sum::<usize>() > CHANGED {
        return Err(Failure::bad_request(format!("change at most {CHANGED} ACLs at a time")));
    }
    let mut acls = Vec::new();
    for rule in rules {
        let common = Acl {
            resource_type: named(ResourceType::VALUES, ResourceType::name, &rule.resource)?,
            name: rule.name.into(),
            pattern_type: named(PatternType::VALUES, PatternType::name, &rule.pattern)?,
            principal: rule.principal.into(),
            host: rule.host.into(),
            permission: named(Permission::VALUES, Permission::name, &rule.permission)?,
            operation: Operation::All,
        };
        for operation in &rule.operations {
            acls.push(Acl { operation: named(Operation::VALUES, Operation::name, operation)?, ..common.clone() });
        }
    }
    Ok(acls)
}

fn creation(acl: Acl) -> AclCreation {
    AclCreation {
        resource_type: acl.resource_type.code(),
        resource_name: acl.name.into(),
        resource_pattern_type: acl.pattern_type.code(),
        principal: acl.principal.into(),
        host: acl.host.into(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    }
}

fn named<T: Copy>(values: &[T], name: fn(T) -> &'static str, text: &str) -> Result<T, Failure> {
    values.iter().copied().find(|value| name(*value).eq_ignore_ascii_case(text)).ok_or_else(|| {
        let names: Vec<&str> = values.iter().copied().map(name).collect();
        Failure::bad_request(format!("{text:?} is not one of {}", names.join(", ")))
    })
}

/// For each type of resource: its operations, and those that a producer and a consumer need.
fn operations() -> Value {
    let names = |operations: &[Operation]| operations.iter().map(|it| it.name()).collect::<Value>();
    let of_type = |it: &ResourceType| {
        let [all, producer, consumer] = [it.operations(), it.of_producer(), it.of_consumer()].map(names);
        (it.name(), json!({ "all": all, "producer": producer, "consumer": consumer }))
    };
    ResourceType::VALUES.iter().map(of_type).collect()
}

/// All rules, or those that apply to the parameter `topic`, or those of exactly this `principal`.
pub(crate) async fn list(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let topic = query.get("topic");
    let filter = DeleteAclsFilter {
        resource_type_filter: topic.map_or(AclFilter::ANY, |_| ResourceType::Topic.code()),
        resource_name_filter: topic.map(|name| name.to_owned().into()),
        pattern_type_filter: AclFilter::MATCH,
        principal_filter: query.get("principal").map(|name| name.to_owned().into()),
        host_filter: None,
        operation: AclFilter::ANY,
        permission_type: AclFilter::ANY,
    };
    let settings = console.authorizer.settings();
    let acls = if settings.is_some() { user.client.describe_acls(filter).await? } else { Vec::new() };
    let mut view = listing(rules_of(&acls).map(|rule| json!(rule)), &query);
    view["authorizer"] =
        settings.map(|it| json!({ "onlyLogs": it.only_logs, "allowsIfNoAcl": it.allows_if_no_acl })).into();
    view["operations"] = operations();
    Ok(Json(view))
}

pub(crate) async fn create(State(console): State<Shared>, user: ConsoleUser, body: Body) -> HandlerResult {
    let acls = acls_of(parse(body).await?)?;
    let super_users = console.authorizer.settings().map(|it| it.super_users.clone()).unwrap_or_default();
    if let Some(why) = acls.iter().find_map(|acl| acl.why_ineffective(&super_users)) {
        // Only an administrator may learn who is a super user.
        console.authorize(&user.caller, Operation::Alter, Resource::Cluster)?;
        return Err(Failure::bad_request(format!("the rule would match no client: {why}")));
    }
    keep_an_administrator(&console, &user, &acls, &[])?;
    outcome(user.client.create_acls(acls.into_iter().map(creation).collect()).await)
}

pub(crate) async fn delete(State(console): State<Shared>, user: ConsoleUser, body: Body) -> HandlerResult {
    let exactly = |acl: Acl| DeleteAclsFilter {
        resource_type_filter: acl.resource_type.code(),
        resource_name_filter: Some(acl.name.into()),
        pattern_type_filter: acl.pattern_type.code(),
        principal_filter: Some(acl.principal.into()),
        host_filter: Some(acl.host.into()),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    };
    let acls = acls_of(parse(body).await?)?;
    keep_an_administrator(&console, &user, &[], &acls)?;
    let filters = acls.into_iter().map(exactly).collect();
    match user.client.delete_acls(filters).await {
        Ok(0) => Err(Failure::not_found("there is no such ACL; it may have been deleted")),
        deleted => outcome(deleted.map(drop)),
    }
}

/// Rejects a change after which neither the user nor any ACL's principal could undo it.
fn keep_an_administrator(
    console: &Shared,
    user: &ConsoleUser,
    created: &[Acl],
    deleted: &[Acl],
) -> Result<(), Failure> {
    let image = console.metadata.load();
    let before = || image.acls.iter().map(|(_, acl)| &**acl);
    let after = before().filter(|acl| !deleted.contains(acl)).chain(created);
    if !console.authorizer.restricts(&image, &user.caller)
        || Acl::has_administrator(after)
        || !Acl::has_administrator(before())
    {
        return Ok(());
    }
    console.authorize(&user.caller, Operation::Alter, Resource::Cluster)?;
    Err(Failure::bad_request(
        "this takes Alter on the cluster from the last administrator: grant it to somebody else first",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_is_an_acl_for_each_operation_and_never_a_filter() {
        let rule = json!({
            "principal": "User:a", "resource": "TOPIC", "name": "t", "pattern": "PREFIXED", "host": "*",
            "permission": "DENY", "operations": ["READ", "WRITE"],
        });
        let acls = |rule: &Value| acls_of(vec![serde_json::from_value(rule.clone()).unwrap()]);
        let both = Vec::from_iter(acls(&rule).unwrap().into_iter().map(creation));
        assert_eq!((both.len(), json!(rules_of(&both).collect::<Vec<_>>())), (2, json!([rule])));
        for (field, value) in [
            ("resource", json!("ANY")),
            ("pattern", json!("MATCH")),
            ("permission", json!("ANY")),
            ("operations", json!(["ANY"])),
            ("operations", json!([])),
            ("operations", json!(vec!["READ"; CHANGED + 1])),
        ] {
            let mut wrong = rule.clone();
            wrong[field] = value;
            assert!(acls(&wrong).is_err(), "{wrong}");
        }
    }
}
