//! Sends the changes of a plan to a cluster, to be validated or made.

use raftsman_cli_support::failure::Failure;
use raftsman_client::{
    AclCreation, Client, ClientError, ConfigChange, ConfigResource, DeleteAclsFilter, NewTopic, QuotaEntity,
    ResourceKind,
};
use raftsman_metadata::{Acl, Operation, Permission, ResourceType};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_cluster::DescribeClusterRequest;
use raftsman_types::ErrorCode;

use super::plan::{Action, Change};
use super::read::is_denied;
use super::spec::{Problem, Subject};
use super::state::State;

const MAX_RESOURCES_PER_REQUEST: usize = 100;
/// Controllers reject a request that makes more than 10,000 metadata records.
const MAX_PARTITIONS_PER_REQUEST: i64 = 2_000;
const MAX_ACLS_PER_REQUEST: usize = 10_000;
/// The size that is assumed for a topic with the cluster's default number of partitions.
const ASSUMED_PARTITIONS: i32 = 100;

/// One request, and the changes that each of its items makes.
pub struct Batch<'a> {
    request: Request,
    items: Vec<&'a [Change]>,
}

enum Request {
    CreateTopics(Vec<NewTopic>),
    Configure(Vec<(ConfigResource, Vec<ConfigChange>)>),
    AddPartitions(String, i32),
    SetQuotas(QuotaEntity, Vec<(String, Option<f64>)>),
    CreateAcls(Vec<Acl>),
    DeleteAcls(Vec<Acl>),
}

pub struct Rejection {
    pub problem: Problem,
    /// Whether the user lacks a permission.
    pub is_denied: bool,
}

/// Orders the changes into requests. ACLs come last, because they can take the user's own permissions away. New ACLs
/// precede removals, so that a client whose ACL is replaced always has one.
pub fn batches<'a>(changes: &'a [Change], state: &State) -> Vec<Batch<'a>> {
    let is_setting = |change: &Change| matches!(change.action, Action::Set { .. });
    let items = Vec::from_iter(changes.chunk_by(|a, b| a.subject == b.subject && is_setting(a) && is_setting(b)));
    let mut batches = topic_batches(&items);
    let configured = Vec::from_iter(items.iter().filter_map(|item| Some((configuration(item)?, *item))));
    for chunk in configured.chunks(MAX_RESOURCES_PER_REQUEST) {
        let (resources, items) = chunk.iter().cloned().unzip();
        batches.push(Batch { request: Request::Configure(resources), items });
    }
    for item in items {
        let request = match (&item[0].subject, &item[0].action) {
            (Subject::Topic(name), Action::AddPartitions { after, .. }) => Request::AddPartitions(name.clone(), *after),
            (Subject::Quota(entity), _) => {
                let rates = settings(item).map(|(name, rate)| (name.clone(), rate.and_then(|rate| rate.parse().ok())));
                Request::SetQuotas(state.quota_spellings.get(entity).unwrap_or(entity).clone(), rates.collect())
            }
            _ => continue,
        };
        batches.push(Batch { request, items: vec![item] });
    }
    batches.extend(acl_batches(changes, &Action::CreateAcl));
    batches.extend(acl_batches(changes, &Action::DeleteAcl));
    batches
}

fn topic_batches<'a>(items: &[&'a [Change]]) -> Vec<Batch<'a>> {
    let mut batches: Vec<Batch<'a>> = Vec::new();
    let mut partitions = 0;
    for item in items {
        let (Subject::Topic(name), Action::CreateTopic(topic)) = (&item[0].subject, &item[0].action) else { continue };
        let new = NewTopic {
            name: name.clone(),
            partitions: topic.partitions,
            replication_factor: topic.replication_factor,
            configs: topic.config.clone(),
            ..NewTopic::default()
        };
        let size = i64::from(topic.partitions.unwrap_or(ASSUMED_PARTITIONS));
        partitions += size;
        match batches.last_mut() {
            Some(Batch { request: Request::CreateTopics(topics), items })
                if topics.len() < MAX_RESOURCES_PER_REQUEST && partitions <= MAX_PARTITIONS_PER_REQUEST =>
            {
                topics.push(new);
                items.push(*item);
            }
            _ => {
                partitions = size;
                batches.push(Batch { request: Request::CreateTopics(vec![new]), items: vec![*item] });
            }
        }
    }
    batches
}

fn settings(item: &[Change]) -> impl Iterator<Item = (&String, Option<&String>)> {
    item.iter().filter_map(|change| match &change.action {
        Action::Set { name, after, .. } => Some((name, after.as_ref())),
        _ => None,
    })
}

fn configuration(item: &[Change]) -> Option<(ConfigResource, Vec<ConfigChange>)> {
    let (kind, name) = match (&item[0].subject, &item[0].action) {
        (Subject::Topic(name), Action::Set { .. }) => (ResourceKind::Topic, name),
        (Subject::Group(name), Action::Set { .. }) => (ResourceKind::Group, name),
        _ => return None,
    };
    let changes = settings(item).map(|(name, value)| match value {
        Some(value) => ConfigChange::Set(name.clone(), value.clone()),
        None => ConfigChange::Delete(name.clone()),
    });
    Some((ConfigResource { kind, name: name.clone() }, changes.collect()))
}

/// Splits ACL changes into requests. DENY ACLs are created first and deleted last, so that even between two requests an
/// ALLOW never exists without the DENY that restricts it.
fn acl_batches<'a>(changes: &'a [Change], action: &Action) -> Vec<Batch<'a>> {
    let mut acls = Vec::from_iter(changes.iter().filter_map(|change| match &change.subject {
        Subject::Acl(acl) if change.action == *action => Some((acl, std::slice::from_ref(change))),
        _ => None,
    }));
    let creates = *action == Action::CreateAcl;
    acls.sort_by_key(|(acl, _)| {
        let is_later = (acl.permission == Permission::Allow) == creates;
        (acl.resource_type == ResourceType::Cluster, is_later)
    });
    let batches = acls.chunks(MAX_ACLS_PER_REQUEST).map(|chunk| {
        let (acls, items) = chunk.iter().map(|(acl, item)| ((*acl).clone(), *item)).unzip();
        Batch { request: if creates { Request::CreateAcls(acls) } else { Request::DeleteAcls(acls) }, items }
    });
    batches.collect()
}

impl Batch<'_> {
    pub fn change_count(&self) -> usize {
        self.items.iter().map(|item| item.len()).sum()
    }

    /// Returns what the cluster has rejected.
    ///
    /// # Errors
    /// The cluster did not respond.
    pub async fn send(&self, client: &Client, validate_only: bool) -> Result<Vec<Rejection>, Failure> {
        let results = match &self.request {
            Request::CreateTopics(topics) => client.create_topics(topics, validate_only).await?,
            Request::Configure(resources) => client.alter_configs_of_many(resources, validate_only).await?,
            Request::AddPartitions(name, count) if validate_only => {
                vec![client.validate_partitions(name, *count).await]
            }
            Request::AddPartitions(name, count) => vec![client.create_partitions(name, *count).await],
            Request::SetQuotas(entity, rates) => {
                let rates = Vec::from_iter(rates.iter().map(|(name, rate)| (name.as_str(), *rate)));
                vec![match validate_only {
                    true => client.validate_quotas(entity, &rates).await,
                    false => client.alter_quotas(entity, &rates).await,
                }]
            }
            Request::CreateAcls(_) | Request::DeleteAcls(_) if validate_only => {
                return check_acl_permission(client).await;
            }
            Request::CreateAcls(acls) => create_all_or_none(client, acls).await?,
            Request::DeleteAcls(acls) => {
                client.delete_acls(acls.iter().map(filter).collect()).await.map_err(acl_failure)?;
                Vec::new()
            }
        };
        let mut rejections = Vec::new();
        for (item, result) in self.items.iter().zip(results) {
            match result {
                Ok(()) => {}
                // A response was lost, or another client was faster. The comparison afterwards tells which.
                Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => {}
                Err(error) if error.code().is_some() => rejections.push(rejection(item, error)),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(rejections)
    }
}

/// A controller accepts or rejects each ACL by itself, which could leave an ALLOW without the DENY that restricts it.
async fn create_all_or_none(client: &Client, acls: &[Acl]) -> Result<Vec<Result<(), ClientError>>, Failure> {
    let mut results = client.create_each_acl(acls.iter().map(creation).collect()).await.map_err(acl_failure)?;
    let errors = Vec::from_iter(results.iter().filter_map(|result| result.as_ref().err()).map(ToString::to_string));
    let Some(cause) = errors.first() else { return Ok(results) };
    let created = acls.iter().zip(&results).filter(|(_, result)| result.is_ok());
    let created = Vec::from_iter(created.map(|(acl, _)| filter(acl)));
    if !created.is_empty() {
        client.delete_acls(created).await.map_err(|error| {
            Failure::Message(format!("some new ACLs were rejected ({cause}), and the others stay in effect: {error}"))
        })?;
    } else if errors.len() > 1 && errors.iter().all(|error| error == cause) {
        // The request as a whole was rejected, so no line of the file is at fault.
        results.swap_remove(0).map_err(acl_failure)?;
    }
    Ok(results)
}

fn acl_failure(error: ClientError) -> Failure {
    Failure::Message(format!("cannot change the ACLs: {}", Failure::from(error)))
}

/// The ACL requests have no `validate_only`.
async fn check_acl_permission(client: &Client) -> Result<Vec<Rejection>, Failure> {
    let request = DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
    let operations = match client.any_connection().await?.request(&request, 0).await {
        Err(ClientError::Unsupported { .. }) => return Ok(Vec::new()),
        response => response?.cluster_authorized_operations,
    };
    let is_reported = operations != i32::MIN;
    let is_denied = is_reported && operations & (1 << Operation::Alter.code()) == 0;
    let problem = Problem { subject: None, key: None, message: "changing ACLs needs Alter on the cluster".to_owned() };
    Ok(Vec::from_iter(is_denied.then_some(Rejection { problem, is_denied })))
}

fn rejection(item: &[Change], error: ClientError) -> Rejection {
    let is_denied = is_denied(&error);
    let code = error.code();
    let mut message = Failure::from(error).to_string();
    let mut names = Vec::from_iter(settings(item).map(|(name, _)| name));
    let permission = match (&item[0].subject, &item[0].action) {
        (_, Action::CreateTopic(topic)) => {
            names.extend(topic.config.keys());
            "Create on the topic"
        }
        (_, Action::AddPartitions { .. }) => "Alter on the topic",
        (Subject::Acl(_), _) => "Alter on the cluster",
        (Subject::Quota(_), _) => "AlterConfigs on the cluster",
        (Subject::Group(_), _) => "AlterConfigs on the group",
        _ => "AlterConfigs on the topic",
    };
    let key = match code {
        Some(ErrorCode::InvalidPartitions) => Some("partitions".to_owned()),
        Some(ErrorCode::InvalidReplicationFactor) => Some("replication-factor".to_owned()),
        // The first setting that the message names. `retention.ms` is also part of `local.retention.ms`.
        _ => {
            let named = names.into_iter().filter_map(|name| Some((message.find(name)?, usize::MAX - name.len(), name)));
            named.min().map(|(.., name)| name.clone())
        }
    };
    if is_denied {
        message += &format!(" (the change needs {permission})");
    }
    Rejection { problem: Problem { subject: Some(item[0].subject.clone()), key, message }, is_denied }
}

pub(crate) fn creation(acl: &Acl) -> AclCreation {
    AclCreation {
        resource_type: acl.resource_type.code(),
        resource_name: Str::copy_from(&acl.name),
        resource_pattern_type: acl.pattern_type.code(),
        principal: Str::copy_from(&acl.principal),
        host: Str::copy_from(&acl.host),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    }
}

/// Matches only this ACL.
pub(crate) fn filter(acl: &Acl) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: acl.resource_type.code(),
        resource_name_filter: Some(Str::copy_from(&acl.name)),
        pattern_type_filter: acl.pattern_type.code(),
        principal_filter: Some(Str::copy_from(&acl.principal)),
        host_filter: Some(Str::copy_from(&acl.host)),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    }
}
