//! Reads the source's topics with their settings, and its ACLs and quotas.

use raftsman_client::{ClientError, DeleteAclsFilter};
use raftsman_metadata::{AclFilter, ConfigResourceType, LinkSettings, LinkState, MetadataImage, NoteKind, Operation};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{LinkSync, SourceAcl, SourceQuota, SourceQuotaEntity, SourceTopic};
use raftsman_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use raftsman_protocol::messages::describe_links::{DescribeLinksRequest, LinkNote};
use raftsman_types::{ErrorCode, TopicId};

use super::Source;
use crate::error::SourceError;
use crate::rules::account::Survey;
use crate::rules::note;
use crate::rules::positions::may_rewind;
use crate::rules::topics::copied_settings;

pub(super) const DESCRIBE_CONFIGS_VERSION: i16 = 4;
pub(super) const RESOURCES_PER_REQUEST: usize = 500;

/// A filter for the ACLs of one principal, or of all.
fn acls_of(principal: Option<Str>) -> DeleteAclsFilter {
    let any = AclFilter::ANY;
    DeleteAclsFilter {
        resource_type_filter: any,
        resource_name_filter: None,
        pattern_type_filter: any,
        principal_filter: principal,
        host_filter: None,
        operation: any,
        permission_type: any,
    }
}

impl Survey {
    fn skip(&mut self, name: &str, code: i16, notes: &mut Vec<LinkNote>) {
        let is_denied = code == ErrorCode::TopicAuthorizationFailed.code();
        self.topics.remove(name);
        let kind = if is_denied { NoteKind::Permission } else { NoteKind::Topic };
        notes.push(note(kind, name, &SourceError::from_code(code).to_string()));
    }
}

impl Source {
    /// Reads the selected topics and their settings. The `mirrored` topics, which must be sorted, are included even if
    /// the pattern no longer matches them.
    pub async fn survey(&self, mirrored: &[Str], notes: &mut Vec<LinkNote>) -> Result<Survey, SourceError> {
        let all = self.metadata(None, false).await?;
        let mut survey = Survey { cluster_id: all.cluster_id.unwrap_or_default().detached(), ..Default::default() };
        let mut names = mirrored.to_vec();
        for topic in all.topics {
            let name = topic.name.unwrap_or_default();
            survey.has_offline_groups |=
                name == "__consumer_offsets" && topic.partitions.iter().any(|it| it.leader_id < 0);
            let is_visible = !topic.is_internal || name == crate::rules::topics::SCHEMAS_TOPIC;
            if is_visible && self.selection.has_topic(&name) && mirrored.binary_search(&name).is_err() {
                if self.selection.excludes_topic(&name) {
                    notes.push(note(NoteKind::Excluded, &name, "The topic is excluded from the link."));
                } else {
                    names.push(name);
                }
            }
        }
        // Only a request by name distinguishes a deleted topic from a denied one.
        for topic in self.metadata(Some(names), true).await?.topics {
            let name = topic.name.unwrap_or_default().detached();
            let operations = topic.topic_authorized_operations;
            match ErrorCode::from_code(topic.error_code) {
                ErrorCode::UnknownTopicOrPartition => {
                    survey.topic_ids.insert(name, None);
                }
                ErrorCode::None if operations > 0 && operations & (1 << Operation::Read.code()) == 0 => {
                    survey.skip(&name, ErrorCode::TopicAuthorizationFailed.code(), notes);
                }
                ErrorCode::None => {
                    let (topic_id, partitions) = (topic.topic_id, topic.partitions.len() as i32);
                    let replicas = topic.partitions.iter().map(|it| it.replica_nodes.len() as i16).min().unwrap_or(0);
                    survey.topic_ids.insert(name.clone(), Some(TopicId(topic_id)));
                    survey.topics.insert(
                        name.clone(),
                        SourceTopic { name, topic_id, partitions, replicas, ..Default::default() },
                    );
                }
                _ => survey.skip(&name, topic.error_code, notes),
            }
        }
        self.add_settings(&mut survey, notes).await?;
        Ok(survey)
    }

    async fn add_settings(&self, survey: &mut Survey, notes: &mut Vec<LinkNote>) -> Result<(), ClientError> {
        let resource = |name: &Str| DescribeConfigsResource {
            resource_type: ConfigResourceType::Topic.code(),
            resource_name: name.clone(),
            configuration_keys: None,
        };
        let resources: Vec<_> = survey.topics.keys().map(resource).collect();
        for resources in resources.chunks(RESOURCES_PER_REQUEST) {
            let request = DescribeConfigsRequest { resources: resources.to_vec(), ..Default::default() };
            for result in self.client.any_connection().await?.request(&request, DESCRIBE_CONFIGS_VERSION).await?.results
            {
                if result.error_code != 0 {
                    survey.skip(&result.resource_name, result.error_code, notes);
                } else if let Some(topic) = survey.topics.get_mut(&result.resource_name) {
                    topic.configs = copied_settings(&topic.name, &result.configs, notes);
                }
            }
        }
        survey.topics.retain(|_, topic| !topic.configs.is_empty());
        Ok(())
    }

    /// Needs no permission, because only an authorizer denies the request. The number of ACLs is irrelevant, because
    /// an authorizer denies access to a topic without any.
    pub async fn has_authorizer(&self) -> Result<bool, SourceError> {
        // The filter only keeps the response small.
        match self.client.describe_acls(acls_of(Some("User:ANONYMOUS".into()))).await {
            Ok(_) | Err(ClientError::Server { code: ErrorCode::ClusterAuthorizationFailed, .. }) => Ok(true),
            Err(ClientError::Server { code: ErrorCode::SecurityDisabled, .. } | ClientError::Unsupported { .. }) => {
                Ok(false)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Adds the ACLs and quotas that the link copies. If the source rejects a request, the ACLs or quotas that were
    /// copied earlier are kept.
    pub async fn add_access(
        &self,
        settings: &LinkSettings,
        sync: &mut LinkSync,
        notes: &mut Vec<LinkNote>,
    ) -> Result<(), SourceError> {
        let mut skip = |kind, permission: &str, error: ClientError| {
            if error.code().is_none() {
                return Err(error);
            }
            notes.push(note(
                kind,
                "",
                &format!("Not copied: {error}. The link's user needs {permission} on the source cluster."),
            ));
            Ok(())
        };
        let mut lacks_authorizer = false;
        if settings.copies_acls {
            let acl = |it: raftsman_client::AclCreation| SourceAcl {
                resource_type: it.resource_type,
                resource_name: it.resource_name,
                pattern_type: it.resource_pattern_type,
                principal: it.principal,
                host: it.host,
                operation: it.operation,
                permission_type: it.permission_type,
            };
            match self.client.describe_acls(acls_of(None)).await {
                Ok(acls) => sync.acls = Some(acls.into_iter().map(acl).collect()),
                Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => lacks_authorizer = true,
                Err(error) => skip(NoteKind::Acl, "Describe", error)?,
            }
        }
        if settings.copies_quotas {
            let quotas = self.client.describe_quotas(&[]).await;
            for (entity, values) in
                quotas.or_else(|error| skip(NoteKind::Quota, "DescribeConfigs", error).map(|()| Vec::new()))?
            {
                let entity: Vec<_> = entity
                    .into_iter()
                    .map(|(kind, name)| SourceQuotaEntity {
                        entity_type: kind.into(),
                        entity_name: name.map(Str::from),
                    })
                    .collect();
                sync.quotas.extend(values.into_iter().map(|(key, value)| SourceQuota {
                    entity: entity.clone(),
                    key: key.into(),
                    value,
                }));
            }
        }
        notes.extend(
            lacks_authorizer.then(|| note(NoteKind::Acl, "--acls", "The source has no authorizer, so it has no ACLs.")),
        );
        Ok(())
    }

    /// Marks the topics that the source once copied from another cluster, so that this cluster can adopt its originals.
    pub async fn add_promotions(
        &self,
        image: &MetadataImage,
        survey: &mut Survey,
        notes: &mut Vec<LinkNote>,
    ) -> Result<(), SourceError> {
        if !survey.topics.keys().any(|name| may_rewind(image, name)) {
            return Ok(());
        }
        let links = match self
            .client
            .describe_links_with(DescribeLinksRequest { includes_deleted: true, ..Default::default() })
            .await
        {
            Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => Vec::new(),
            Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                notes.push(note(NoteKind::Permission, "", "To continue topics that were promoted from this cluster, the link's user needs Describe on the source cluster."));
                Vec::new()
            }
            links => links?,
        };
        for mirror in links.iter().flat_map(|link| &link.topics) {
            let Some(topic) = survey.topics.get_mut(&mirror.name) else { continue };
            if LinkState::from_name(&mirror.state).is_some_and(LinkState::is_writable) {
                topic.promoted_from = mirror.source_topic_id;
                topic.promoted_ends = mirror.partitions.iter().map(|it| it.end_offset).collect();
                topic.promoted_ms = mirror.partitions.first().map_or(0, |it| it.complete_at_ms);
                if mirror.partitions.iter().any(|it| it.start_offset > 0) {
                    topic.promoted_starts = mirror.partitions.iter().map(|it| it.start_offset).collect();
                }
            } else {
                topic.follows = mirror.source_topic_id;
            }
        }
        Ok(())
    }
}
