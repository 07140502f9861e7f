//! Reads a [`State`] from a cluster, and records what the user may not see.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_changes::topics::is_internal;
use raftsman_changes::values::{Scope, is_operational, normalize_entity};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::visibility::may_describe_any_topic;
use raftsman_client::{Client, ClientError, DeleteAclsFilter, Lane, ResourceKind, link_status};
use raftsman_kafka_tools::acls::{Authorization, known_acl};
use raftsman_metadata::AclFilter;
use raftsman_protocol::EncodeError;
use raftsman_types::{ErrorCode, TopicPartition, listed};
use tokio::time::{Instant, sleep};

use super::risk;
use super::spec::{Settings, Spec, Topic};
use super::state::{Config, State, TopicState};

/// With synonyms, the settings of a topic take about 4 kB of a response.
const MAX_NAMES_PER_REQUEST: usize = 500;
const MAX_LISTED: usize = 10;
/// How long the brokers may be without a controller, as during a rolling restart.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);

pub fn is_denied(error: &ClientError) -> bool {
    use ErrorCode::{ClusterAuthorizationFailed, GroupAuthorizationFailed, TopicAuthorizationFailed};
    matches!(error.code(), Some(TopicAuthorizationFailed | GroupAuthorizationFailed | ClusterAuthorizationFailed))
}

fn is_unsupported(error: &ClientError) -> bool {
    matches!(error, ClientError::Unsupported { .. } | ClientError::Encode(EncodeError::UnsupportedField { .. }))
        || error.code() == Some(ErrorCode::UnsupportedVersion)
}

/// Chooses one broker to read from, so that all responses come from the same metadata.
///
/// # Errors
/// No broker is reachable and in contact with the controller.
pub async fn choose_broker(client: &Client) -> Result<Client, Failure> {
    let deadline = Instant::now() + ELECTION_TIMEOUT;
    loop {
        match find_current_broker(client).await {
            Err(Failure::Message(_)) if Instant::now() < deadline => sleep(client.options().max_retry_backoff).await,
            chosen => return chosen,
        }
    }
}

async fn find_current_broker(client: &Client) -> Result<Client, Failure> {
    let mut cause = "the cluster has no broker".to_owned();
    for node_id in client.metadata().brokers.keys().copied() {
        if let Err(error) = client.connection(node_id, Lane::Ordinary).await {
            cause = Failure::from(error).to_string();
            continue;
        }
        let chosen = client.preferring(node_id);
        match chosen.describe_cluster().await {
            Ok(cluster) if cluster.is_stale => {
                cause = format!("broker {node_id} has no contact with the controller; see `raftsman health`");
            }
            Err(error) if !is_unsupported(&error) => return Err(error.into()),
            _ => return Ok(chosen),
        }
    }
    Err(Failure::Message(format!("no broker has current metadata: {cause}")))
}

pub struct Reader<'a> {
    client: &'a Client,
    pub state: State,
    /// What could not be read, and why.
    pub gaps: Vec<String>,
}

impl<'a> Reader<'a> {
    pub fn new(client: &'a Client) -> Reader<'a> {
        Reader { client, state: State::default(), gaps: Vec::new() }
    }

    /// Reads only what the plan for `spec` depends on, so that the user needs no further permissions.
    pub async fn read_for(client: &'a Client, spec: &Spec, prunes: bool) -> Result<Reader<'a>, Failure> {
        let mut reader = Reader::new(client);
        if let Some(topics) = &spec.topics {
            reader.read_declared_topics(topics).await?;
        }
        if let Some(groups) = &spec.groups {
            let mut names = if prunes { reader.list_groups().await? } else { Vec::new() };
            names.retain(|name| !groups.contains_key(name));
            names.extend(groups.keys().cloned());
            reader.read_groups(&names).await?;
            reader.find_unused_groups(groups).await;
        }
        if let Some(acls) = spec.acls.as_ref().filter(|acls| prunes || !acls.is_empty()) {
            reader.read_acls().await?;
            if reader.state.acls.as_ref().is_some_and(|present| !acls.is_subset(present)) {
                let authorization = Authorization::read(client).await;
                reader.state.allows_everyone = authorization.allows_everyone;
                reader.state.super_users = authorization.known_super_users();
            }
        }
        if spec.quotas.as_ref().is_some_and(|quotas| prunes || !quotas.is_empty()) {
            reader.read_quotas().await?;
        }
        Ok(reader)
    }

    async fn read_declared_topics(&mut self, topics: &BTreeMap<String, Topic>) -> Result<(), Failure> {
        let names = Vec::from_iter(topics.keys().cloned());
        self.read_topics(&names, &|name, factors| {
            let wanted = topics.get(name).and_then(|topic| usize::try_from(topic.replication_factor?).ok());
            wanted.is_some_and(|wanted| factors.iter().any(|factor| *factor > wanted))
        })
        .await?;
        let has_other_overrides = |(name, present): (&String, &TopicState)| {
            let is_declared = |key: &String| topics.get(name).is_some_and(|topic| topic.config.contains_key(key));
            present.config.overrides.keys().any(|key| !is_declared(key) && !is_operational(key))
        };
        if !self.state.topics.iter().any(has_other_overrides) {
            return Ok(());
        }
        let links = match self.client.describe_links(None).await {
            // The controller still rejects changes to the settings that a link copies.
            Err(error) if is_unsupported(&error) || is_denied(&error) => Vec::new(),
            links => links?,
        };
        for mirror in links.iter().flat_map(|link| &link.topics) {
            if let Some(topic) = self.state.topics.get_mut(mirror.name.as_str()) {
                topic.is_mirror |= !link_status::is_writable(&mirror.state);
            }
        }
        Ok(())
    }

    /// The names of all topics but the internal ones. Metadata responses silently omit what the user may not describe.
    pub async fn list_topics(&mut self) -> Result<Vec<String>, Failure> {
        let mut names = match self.client.list_config_resources(ResourceKind::Topic).await {
            Ok(names) => names,
            Err(error) if is_denied(&error) || is_unsupported(&error) => {
                if is_denied(&error) {
                    self.gaps.push("topics may be missing: listing all needs DescribeConfigs on the cluster".into());
                } else if !may_describe_any_topic(self.client).await? {
                    self.gaps.push("topics may be missing: listing all needs Describe on the topic *".into());
                }
                self.client.describe_topics(None).await?.topics.keys().map(ToString::to_string).collect()
            }
            Err(error) => return Err(error.into()),
        };
        names.retain(|name| !is_internal(name));
        Ok(names)
    }

    /// Reads those of the topics that exist. `may_be_moving` says whether a reassignment can explain replica counts.
    pub async fn read_topics(
        &mut self,
        names: &[String],
        may_be_moving: &dyn Fn(&str, &BTreeSet<usize>) -> bool,
    ) -> Result<(), Failure> {
        let mut denied = Vec::new();
        let mut replicas = self.count_replicas(names, &mut denied).await?;
        if replicas.iter().any(|(name, counts)| may_be_moving(name, &distinct(counts))) {
            // A reassignment can begin or end between any two requests.
            let mut targets = self.reassignment_targets().await?;
            denied.clear();
            replicas = self.count_replicas(names, &mut denied).await?;
            targets.extend(self.reassignment_targets().await?);
            for (at, target) in targets {
                let index = usize::try_from(at.partition).ok();
                if let Some(count) = index.and_then(|index| replicas.get_mut(&*at.topic)?.get_mut(index)) {
                    *count = target;
                }
            }
        }
        self.note_denied("Describe on the topics", &denied);
        let names = Vec::from_iter(replicas.keys().cloned());
        let mut configs = self.read_configs(ResourceKind::Topic, &names).await?;
        for (name, counts) in replicas {
            let Some(config) = configs.remove(&name) else { continue };
            let partitions = i32::try_from(counts.len()).unwrap_or(i32::MAX);
            let topic = TopicState { partitions, replication_factors: distinct(&counts), is_mirror: false, config };
            self.state.topics.insert(name, topic);
        }
        Ok(())
    }

    /// The number of replicas of each partition, by topic.
    async fn count_replicas(
        &self,
        names: &[String],
        denied: &mut Vec<String>,
    ) -> Result<BTreeMap<String, Vec<usize>>, Failure> {
        let mut replicas = BTreeMap::new();
        for names in names.chunks(MAX_NAMES_PER_REQUEST) {
            let names = Vec::from_iter(names.iter().map(String::as_str));
            for (name, topic) in self.client.describe_topics(Some(&names)).await?.topics {
                let counts = Vec::from_iter(topic.partitions.iter().map(|partition| partition.replicas.len()));
                match topic.error {
                    ErrorCode::None => drop(replicas.insert(name.to_string(), counts)),
                    ErrorCode::UnknownTopicOrPartition => {}
                    ErrorCode::TopicAuthorizationFailed => denied.push(name.to_string()),
                    code => return Err(Failure::Message(format!("cannot describe topic {name} ({code})"))),
                }
            }
        }
        Ok(replicas)
    }

    /// How many replicas the partitions that are being moved will have. Empty without Describe on the cluster.
    async fn reassignment_targets(&self) -> Result<Vec<(TopicPartition, usize)>, Failure> {
        let moves = match self.client.list_reassignments().await {
            Err(error) if is_denied(&error) || is_unsupported(&error) => Vec::new(),
            moves => moves?,
        };
        Ok(moves.into_iter().map(|it| (it.at, it.replicas.len().saturating_sub(it.removing.len()))).collect())
    }

    /// The groups that have settings, with or without members.
    pub async fn list_groups(&mut self) -> Result<Vec<String>, Failure> {
        let gap = match self.client.list_config_resources(ResourceKind::Group).await {
            Ok(names) => return Ok(names),
            Err(error) if is_denied(&error) => "listing the groups with settings needs DescribeConfigs on the cluster",
            Err(error) if is_unsupported(&error) => {
                let described = self.client.describe_configs_of_many(ResourceKind::Group, &["any"]).await?;
                let is_rejected = |error: &ClientError| error.code() == Some(ErrorCode::InvalidRequest);
                // Kafka 3 has no group settings.
                if described.iter().any(|result| result.as_ref().is_err_and(is_rejected)) {
                    return Ok(Vec::new());
                }
                "listing the groups with settings needs Kafka 4.1 or later"
            }
            Err(error) => return Err(error.into()),
        };
        self.gaps.push(gap.to_owned());
        Ok(Vec::new())
    }

    pub async fn read_groups(&mut self, names: &[String]) -> Result<(), Failure> {
        self.state.groups = self.read_configs(ResourceKind::Group, names).await?;
        Ok(())
    }

    /// Finds the groups that have no share group yet. Only groups whose first settings would require a flag are looked
    /// up. If a lookup fails for another reason, the group is assumed to be in use.
    async fn find_unused_groups(&mut self, wanted: &BTreeMap<String, Settings>) {
        for (name, settings) in wanted {
            let Some(present) = self.state.groups.get(name).filter(|it| it.overrides.is_empty()) else { continue };
            if !settings.iter().any(|(key, value)| risk::of_setting(Scope::Group, key, present, Some(value)).is_some())
            {
                continue;
            }
            let described = self.client.describe_share_group(name).await;
            if described.is_err_and(|error| error.code() == Some(ErrorCode::GroupIdNotFound)) {
                self.state.unused_groups.insert(name.clone());
            }
        }
    }

    async fn read_configs(
        &mut self,
        kind: ResourceKind,
        names: &[String],
    ) -> Result<BTreeMap<String, Config>, Failure> {
        let (scope, noun) = if kind == ResourceKind::Topic { (Scope::Topic, "topic") } else { (Scope::Group, "group") };
        let mut configs = BTreeMap::new();
        let mut denied = Vec::new();
        for names in names.chunks(MAX_NAMES_PER_REQUEST) {
            let names = Vec::from_iter(names.iter().map(String::as_str));
            for (name, result) in names.iter().zip(self.client.describe_configs_of_many(kind, &names).await?) {
                match result {
                    Ok(entries) => drop(configs.insert((*name).to_owned(), Config::from_entries(scope, &entries))),
                    Err(error) if is_denied(&error) => denied.push((*name).to_owned()),
                    // The topic has just been deleted.
                    Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
                    Err(error) => {
                        return Err(Failure::Message(format!("cannot read the settings of {noun} {name}: {error}")));
                    }
                }
            }
        }
        self.note_denied(&format!("DescribeConfigs on the {noun}s"), &denied);
        Ok(configs)
    }

    fn note_denied(&mut self, permission: &str, names: &[String]) {
        if !names.is_empty() {
            self.gaps.push(format!("the user lacks {permission} {}", listed(names, MAX_LISTED)));
        }
    }

    pub async fn read_acls(&mut self) -> Result<(), Failure> {
        let everything = DeleteAclsFilter {
            resource_type_filter: AclFilter::ANY,
            resource_name_filter: None,
            pattern_type_filter: AclFilter::ANY,
            principal_filter: None,
            host_filter: None,
            operation: AclFilter::ANY,
            permission_type: AclFilter::ANY,
        };
        match self.client.describe_acls(everything).await {
            Ok(described) => {
                self.state.acls.get_or_insert_default().extend(described.iter().filter_map(known_acl));
                if described.iter().any(|acl| known_acl(acl).is_none()) {
                    self.gaps.push("some ACLs have an operation or resource type that this release lacks".into());
                }
            }
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => {}
            Err(error) if is_denied(&error) => self.gaps.push("listing ACLs needs Describe on the cluster".into()),
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    pub async fn read_quotas(&mut self) -> Result<(), Failure> {
        let quotas = match self.client.describe_quotas(&[]).await {
            Err(error) if is_denied(&error) => {
                self.gaps.push("listing quotas needs DescribeConfigs on the cluster".into());
                Vec::new()
            }
            quotas => quotas?,
        };
        for (spelling, rates) in quotas.into_iter().filter(|(_, rates)| !rates.is_empty()) {
            let entity = normalize_entity(spelling.clone());
            let overrides: BTreeMap<_, _> = rates.into_iter().map(|(name, rate)| (name, rate.to_string())).collect();
            self.state.quotas.insert(entity.clone(), Config { overrides, ..Config::default() });
            self.state.quota_spellings.insert(entity, spelling);
        }
        Ok(())
    }
}

fn distinct(counts: &[usize]) -> BTreeSet<usize> {
    let mut distinct = BTreeSet::new();
    distinct.extend(counts);
    distinct
}
