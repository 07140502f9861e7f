//! Reads the settings of the source's share groups.

use std::collections::BTreeSet;

use raftsman_client::{ConfigSource, ResourceKind};
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_metadata::{Link, NoteKind, Settings};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use raftsman_protocol::messages::describe_links::LinkNote;
use raftsman_types::ErrorCode;

use super::Source;
use super::survey::{DESCRIBE_CONFIGS_VERSION, RESOURCES_PER_REQUEST};
use crate::error::SourceError;
use crate::rules::note;

const DENIED_MESSAGE: &str =
    "Group settings are not copied: grant the link's user DescribeConfigs on the source's group.";

impl Source {
    pub async fn is_raftsman(&self) -> Result<bool, SourceError> {
        Ok(self.client.describe_features().await?.features.contains_key(RAFTSMAN_METADATA_VERSION))
    }

    /// The selected groups that have settings, including groups that have never had a member. `None` unless the link's
    /// user has DescribeConfigs on the cluster.
    pub async fn configured_groups(&self) -> Result<Option<Vec<Str>>, SourceError> {
        let ids = match self.client.list_config_resources(ResourceKind::Group).await {
            Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => return Ok(None),
            listed => listed?,
        };
        let selected = ids.into_iter().filter(|id| self.selection.has_group(id) && !self.selection.excludes_group(id));
        Ok(Some(selected.map(Str::from).collect()))
    }

    /// The share settings that each group overrides. A group whose settings the link may not read gets a note instead.
    pub async fn group_settings(
        &self,
        ids: BTreeSet<Str>,
        notes: &mut Vec<LinkNote>,
    ) -> Result<Vec<(Str, Settings)>, SourceError> {
        let resources = Vec::from_iter(ids.into_iter().map(|resource_name| DescribeConfigsResource {
            resource_type: ResourceKind::Group as i8,
            resource_name,
            configuration_keys: None,
        }));
        let mut groups = Vec::new();
        for resources in resources.chunks(RESOURCES_PER_REQUEST) {
            let request = DescribeConfigsRequest { resources: resources.to_vec(), ..Default::default() };
            let response = self.client.any_connection().await?.request(&request, DESCRIBE_CONFIGS_VERSION).await?;
            for result in response.results {
                let own = result.configs.iter().filter(|it| {
                    ConfigSource(it.config_source) == ConfigSource::GROUP && Link::follows_group_setting(&it.name)
                });
                let settings: Settings =
                    own.filter_map(|it| Some(((&it.name).into(), it.value.as_ref()?.into()))).collect();
                match ErrorCode::from_code(result.error_code) {
                    ErrorCode::None => groups.push((result.resource_name.detached(), settings)),
                    ErrorCode::GroupAuthorizationFailed => {
                        notes.push(note(NoteKind::GroupSettings, &result.resource_name, DENIED_MESSAGE));
                    }
                    code => return Err(SourceError::Rejected { code }),
                }
            }
        }
        Ok(groups)
    }
}
