//! `raftsman acls`: grants, lists and revokes permissions.

mod effect;

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::{ArgGroup, Args, Subcommand};
use raftsman_changes::principals::principal;
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::dialog::{Format, confirm, printable};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_cli_support::output::{complain, count, say};
use raftsman_client::{Client, DeleteAclsFilter};
use raftsman_kafka_tools::acls::{Authorization, known_acl};
use raftsman_metadata::{Acl, AclFilter, Operation, PatternType, Permission, Resource, ResourceType};
use raftsman_types::ErrorCode;
use serde_json::{Value, json};

use crate::declarative::{Subject, acl_creation, acl_filter, operation_name, resource_key};
use crate::denial::{explained, quoted};

const COLUMNS: [&str; 7] = ["PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST"];

#[derive(Debug, Args)]
#[command(
    after_help = "A principal without a type is a user. The name * means all topics, groups or transactional IDs.

Examples:
  raftsman acls create shop --producer --topic orders
  raftsman acls create billing --consumer --topic orders --group billing
  raftsman acls create Group:support --operation Read,Describe --topic payments. --prefixed
  raftsman acls list billing
  raftsman acls delete billing --all"
)]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    format: Format,
    #[command(flatten, next_help_heading = "Connection")]
    cluster: ClusterArguments,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List ACLs.
    #[command(alias = "ls")]
    List {
        /// Only the ACLs that name this principal.
        #[arg(value_parser = principal)]
        principal: Option<String>,
        /// Only the ACLs that apply to this topic.
        #[arg(short, long)]
        topic: Option<String>,
    },
    /// Allow or deny a role or operations.
    #[command(group = ArgGroup::new("what").args(["producer", "consumer", "operation"]).required(true).multiple(true))]
    Create {
        #[command(flatten)]
        grant: Grant,
        /// Create a DENY even if you cannot change ACLs afterwards.
        #[arg(long)]
        allow_lockout: bool,
        /// Do not ask before a DENY.
        #[arg(short, long)]
        yes: bool,
    },
    /// Delete the ACLs that `create` makes with the same flags, or all of a principal.
    #[command(group = ArgGroup::new("what").args(["producer", "consumer", "operation", "all"]).required(true).multiple(true))]
    Delete(Revocation),
}

#[derive(Debug, Args)]
struct Revocation {
    #[command(flatten)]
    grant: Grant,
    /// Delete all ACLs that name the principal, including its DENY entries.
    #[arg(long, conflicts_with_all = [
        "producer", "consumer", "operation", "topic", "group", "transactional_id", "cluster", "prefixed", "deny", "host",
    ])]
    all: bool,
    /// Delete the ACLs even if the principal keeps the access in another way, as when a new ACL replaces them.
    #[arg(long)]
    allow_remaining_access: bool,
    /// Delete the ACLs even if you cannot change ACLs afterwards.
    #[arg(long)]
    allow_lockout: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

#[derive(Debug, Args)]
struct Grant {
    /// Such as billing, User:billing or Group:support.
    #[arg(value_parser = principal)]
    principal: String,
    /// Write, Describe and Create on the topics, and Write and Describe on the transactional IDs.
    #[arg(long, requires = "topic", conflicts_with_all = ["operation", "deny"])]
    producer: bool,
    /// Read and Describe on the topics, and Read on the groups.
    #[arg(long, requires_all = ["topic", "group"], conflicts_with_all = ["operation", "deny"])]
    consumer: bool,
    /// Operations, such as Read,Describe or All.
    #[arg(short, long, value_delimiter = ',', value_parser = operation)]
    operation: Vec<Operation>,
    /// Topics, separated by commas.
    #[arg(short, long, value_delimiter = ',')]
    topic: Vec<String>,
    /// Consumer or share groups, separated by commas.
    #[arg(short, long, value_delimiter = ',')]
    group: Vec<String>,
    /// A transactional ID; may be repeated.
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// The cluster.
    #[arg(long)]
    cluster: bool,
    /// The names are prefixes.
    #[arg(long)]
    prefixed: bool,
    /// Deny the operations, which overrules every ALLOW.
    #[arg(long)]
    deny: bool,
    /// Only from this IP address or network.
    #[arg(long, value_name = "ADDRESS", value_parser = host)]
    host: Option<String>,
}

fn operation(text: &str) -> Result<Operation, String> {
    let wanted = text.trim().replace(['-', '_'], "");
    let found = Operation::VALUES.iter().find(|it| operation_name(**it).eq_ignore_ascii_case(&wanted));
    let names = || Vec::from_iter(Operation::VALUES.iter().map(|it| operation_name(*it))).join(", ");
    found.copied().ok_or_else(|| format!("expected one of {}", names()))
}

fn host(text: &str) -> Result<String, &'static str> {
    Acl::is_valid_host(text).then(|| text.to_owned()).ok_or("expected an IP address, or a network such as 10.0.0.0/8")
}

impl Grant {
    fn acls(&self) -> Result<BTreeSet<Acl>, String> {
        let mut resources = Vec::from_iter(self.topic.iter().map(|name| Resource::Topic(name.trim())));
        resources.extend(self.group.iter().map(|name| Resource::Group(name.trim())));
        resources.extend(self.transactional_id.iter().map(|name| Resource::TransactionalId(name)));
        resources.extend(self.cluster.then_some(Resource::Cluster));
        let mut acls = BTreeSet::new();
        for resource in resources {
            if resource.name().is_empty() {
                return Err("a name is empty".to_owned());
            }
            let is_prefix = self.prefixed && resource != Resource::Cluster;
            acls.extend(self.operations_on(resource)?.into_iter().map(|operation| Acl {
                principal: self.principal.as_str().into(),
                pattern_type: if is_prefix { PatternType::Prefixed } else { PatternType::Literal },
                host: self.host.as_deref().unwrap_or("*").into(),
                permission: if self.deny { Permission::Deny } else { Permission::Allow },
                ..Acl::allow("", operation, resource)
            }));
        }
        if acls.is_empty() { Err("add --topic, --group, --transactional-id or --cluster".to_owned()) } else { Ok(acls) }
    }

    fn operations_on(&self, resource: Resource<'_>) -> Result<Vec<Operation>, String> {
        let kind = resource.resource_type();
        if let Some(other) = self.operation.iter().find(|it| **it != Operation::All && !kind.operations().contains(it))
        {
            return Err(format!("{resource} has no operation {}", operation_name(*other)));
        }
        let mut operations = self.operation.clone();
        operations.extend(kind.of_producer().iter().filter(|_| self.producer));
        operations.extend(kind.of_consumer().iter().filter(|_| self.consumer));
        if operations.is_empty() { Err(format!("this role needs nothing on {resource}")) } else { Ok(operations) }
    }
}

impl Revocation {
    /// Those of the named ACLs whose access must end. Roles share their other ACLs, such as Describe.
    fn access(&self, named: &BTreeSet<Acl>) -> BTreeSet<Acl> {
        let is_meant = |acl: &&Acl| match acl.operation {
            _ if !self.grant.operation.is_empty() => true,
            operation if self.all => operation != Operation::Describe,
            operation => {
                acl.resource_type == ResourceType::Topic && matches!(operation, Operation::Read | Operation::Write)
            }
        };
        named.iter().filter(is_meant).cloned().collect()
    }
}

pub fn run(Arguments { action, format, cluster }: &Arguments) -> Result<ExitCode, Failure> {
    let target = cluster.resolve()?;
    let named = match action {
        Action::Create { grant, .. } | Action::Delete(Revocation { grant, all: false, .. }) => {
            grant.acls().map_err(Failure::Usage)?
        }
        Action::List { .. } | Action::Delete(_) => BTreeSet::new(),
    };
    block_on(async {
        let client = &target.admin_for(matches!(action, Action::List { .. })).await?;
        let servers = target.connection.bootstrap_server()?;
        let (operation, outcome) = match action {
            Action::List { principal, topic } => {
                (Operation::Describe, list(client, principal.as_deref(), topic.as_deref(), *format).await)
            }
            Action::Create { grant, allow_lockout, yes } => {
                let authorization =
                    if grant.deny { Authorization::read(client).await } else { Authorization::default() };
                effect::check_new(&named, &authorization)?;
                if grant.deny {
                    check_denials(client, &named, *allow_lockout).await?;
                    confirm(*yes, &format!("Deny this to {} on {servers}", printable(&grant.principal)))?;
                }
                (Operation::Alter, create(client, &grant.principal, &named, *format).await)
            }
            Action::Delete(revocation) => {
                (Operation::Alter, delete(client, revocation, &named, servers, *format).await)
            }
        };
        explained(client, &[(operation, Resource::Cluster)], outcome).await.map(|()| ExitCode::SUCCESS)
    })
}

pub async fn acls_of(client: &Client, principal: Option<&str>) -> Result<BTreeSet<Acl>, Failure> {
    let filter = DeleteAclsFilter {
        resource_type_filter: AclFilter::ANY,
        resource_name_filter: None,
        pattern_type_filter: AclFilter::ANY,
        principal_filter: principal.map(|it| it.to_owned().into()),
        host_filter: None,
        operation: AclFilter::ANY,
        permission_type: AclFilter::ANY,
    };
    let described = client.describe_acls(filter).await?;
    if described.iter().any(|acl| known_acl(acl).is_none()) {
        complain!("WARN some ACLs are left out, because this release lacks their operation or resource type");
    }
    Ok(described.iter().filter_map(known_acl).collect())
}

fn row(acl: &Acl) -> Value {
    json!({
        "principal": &*acl.principal,
        "permission": acl.permission.name().to_lowercase(),
        "operation": operation_name(acl.operation),
        "resource": resource_key(acl.resource_type),
        "name": &*acl.name,
        "pattern": acl.pattern_type.name().to_lowercase(),
        "host": &*acl.host,
    })
}

async fn list(client: &Client, principal: Option<&str>, topic: Option<&str>, format: Format) -> Result<(), Failure> {
    let mut acls = acls_of(client, principal).await?;
    acls.retain(|acl| topic.is_none_or(|name| acl.resource_type == ResourceType::Topic && acl.covers(name)));
    format.rows(&COLUMNS, &Vec::from_iter(acls.iter().map(row)));
    Ok(())
}

fn report(verb: &str, acls: &BTreeSet<Acl>, format: Format) {
    for acl in acls {
        match format.json {
            true => say!("{}", Format::json_line(&json!({ "acl": row(acl), "result": verb.to_lowercase() }))),
            false => say!("{verb} {}.", Subject::Acl(acl.clone())),
        }
    }
}

async fn check_denials(client: &Client, named: &BTreeSet<Acl>, allows_lockout: bool) -> Result<(), Failure> {
    if allows_lockout || named.iter().all(|acl| acl.resource_type != ResourceType::Cluster) {
        return Ok(());
    }
    effect::check_lockout(client, &acls_of(client, None).await?, named, &BTreeSet::new()).await
}

async fn create(client: &Client, principal: &str, acls: &BTreeSet<Acl>, format: Format) -> Result<(), Failure> {
    let results = client.create_each_acl(acls.iter().map(acl_creation).collect()).await?;
    let created = acls.iter().zip(&results).filter(|(_, result)| result.is_ok()).map(|(acl, _)| acl.clone());
    report("Created", &created.collect(), format);
    match results.into_iter().find_map(Result::err) {
        Some(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Err(Failure::Message(format!(
            "the cluster has no ACLs, so {} may do everything. `raftsman secure` sets up a cluster with ACLs",
            printable(principal)
        ))),
        error => error.map_or(Ok(()), |error| Err(error.into())),
    }
}

/// Deletes all ACLs of the principal if none is `named`.
async fn delete(
    client: &Client,
    revocation: &Revocation,
    named: &BTreeSet<Acl>,
    servers: &str,
    format: Format,
) -> Result<(), Failure> {
    let principal = &*revocation.grant.principal;
    let present = acls_of(client, None).await?;
    let is_named = |acl: &Acl| *acl.principal == *principal && (named.is_empty() || named.contains(acl));
    let (acls, remaining): (BTreeSet<Acl>, BTreeSet<Acl>) = present.iter().cloned().partition(is_named);
    if acls.is_empty() {
        let principal = quoted(principal);
        return Err(Failure::Message(format!("there is no such ACL; see `raftsman acls list {principal}`")));
    }
    if !revocation.allow_remaining_access {
        effect::check_revocation(client, &revocation.access(if named.is_empty() { &acls } else { named }), &remaining)
            .await?;
    }
    if revocation.grant.consumer || revocation.grant.producer {
        effect::check_shared_parts(&acls, &remaining)?;
    }
    if !revocation.allow_lockout && acls.iter().any(|acl| acl.resource_type == ResourceType::Cluster) {
        effect::check_lockout(client, &present, &BTreeSet::new(), &acls).await?;
    }
    let denials = acls.iter().filter(|acl| acl.permission == Permission::Deny).count();
    let of_denials = if denials > 0 { format!(", {denials} of them DENY entries,") } else { String::new() };
    let what = format!("{} of {}{of_denials}", count(acls.len(), "ACL"), printable(principal));
    confirm(revocation.yes, &format!("Delete {what} from {servers}"))?;
    client.delete_acls(acls.iter().map(acl_filter).collect()).await?;
    report("Deleted", &acls, format);
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        grant: Grant,
    }

    #[test]
    fn flags_become_acls_or_say_why_not() {
        for (line, expected) in [
            ("a --consumer -t x -g g", "User:a Read on topic x|Describe on topic x|Read on group g"),
            (
                "group:a -o describe-configs -t x. --prefixed --cluster",
                "Group:a DescribeConfigs on topic prefix x.|the cluster",
            ),
            ("a -o Write -g g", "has no operation Write"),
            ("a --producer -t x -g g", "needs nothing on group"),
            ("a -o Read -t x*", "make the ACL prefixed"),
            ("a -o Write -t *.secret --deny", "would have no effect"),
            ("a -o Read", "add --topic"),
        ] {
            let acls = Line::parse_from(format!("acls {line}").split(' ')).grant.acls();
            let check =
                |acls| effect::check_new(&acls, &Authorization::default()).map(|()| acls).map_err(|it| it.to_string());
            let acls = acls.and_then(check);
            let text =
                acls.map_or_else(|why| why, |acls| acls.into_iter().map(|it| Subject::Acl(it).to_string()).collect());
            assert!(expected.split('|').all(|part| text.contains(part)), "{line}: {text}");
        }
    }
}
