//! Handles the `raftsman link` commands. If a command is rejected for any of its topics, it changes nothing at all.

use std::sync::Arc;

use raftsman_metadata::{
    CopyFailure, Link, LinkAction, LinkSettings, LinkState, MetadataRecord, Mirror, Operation, Resource,
    SourceProperties, features,
};
use raftsman_protocol::messages::alter_link::AlterLinkRequest;
use raftsman_types::{ErrorCode, Uuid, listed, validate_topic_name};
use rand::{Rng, RngExt};

use super::change::{LinkChange, invalid};
use crate::decide::admin::call::Call;
use crate::decide::context::{RequestError, rejection};

const MAX_LINKS: usize = 100;

/// The maximum size of a link's settings. It is large enough for a bundle of CA certificates in PEM format.
const MAX_SETTINGS_BYTES: usize = 1 << 20;

/// Builds the link that a `create` command describes. If the link already exists, all its settings are replaced. If
/// they were merged, a command could change only the address and have the stored credentials sent there.
pub(super) fn configure(
    call: &Call<'_>,
    request: &AlterLinkRequest,
    existing: Option<&Arc<Link>>,
    rng: &mut impl Rng,
) -> Result<Link, RequestError> {
    let image = call.context.image;
    let name = &request.name;
    let source = &*request.sync.source_cluster_id;
    if request.copies_quotas && !call.is_authorized(Operation::AlterConfigs, Resource::Cluster) {
        let message = "Copying quotas requires the AlterConfigs permission on the cluster.";
        return Err(rejection(ErrorCode::ClusterAuthorizationFailed, message));
    }
    if !call.caller.groups.is_none() && call.context.authorizer.restricts(image, call.caller) {
        let message = "A link acts with its creator's permissions, but cannot know the creator's groups: create it as \
                       a super user, or as a user without groups.";
        return Err(rejection(ErrorCode::ClusterAuthorizationFailed, message));
    }
    for (topic, _) in existing.iter().flat_map(|link| image.mirrors_of(link.id)) {
        authorize(call, Operation::Alter, &topic.name)?;
    }
    let texts = [
        &request.bootstrap_servers,
        &request.topic_pattern,
        &request.group_pattern,
        &request.excluded_topics,
        &request.excluded_groups,
    ];
    let texts = request.properties.iter().flat_map(|it| [&it.key, &it.value]).chain(texts);
    let problem = if validate_topic_name(name).is_err() {
        format!("{name:?} is not a valid link name: use up to 249 ASCII letters, digits, '.', '_' and '-'.")
    } else if image.cluster_id.as_deref() == Some(source) {
        format!("{} has this cluster's ID, {source}: a cluster cannot be linked to itself.", request.bootstrap_servers)
    } else if let Some(other) = existing.map(|link| &*link.source_cluster_id).filter(|id| *id != source) {
        format!("The link {name} follows cluster {other}, not cluster {source}: choose another name.")
    } else if existing.is_none() && image.links.len() >= MAX_LINKS {
        format!("A cluster can have at most {MAX_LINKS} links: delete one first.")
    } else if request.bytes_per_second < 0 {
        "The rate limit must not be negative.".to_owned()
    } else if request.copies_acls && !call.context.authorizer.is_configured() {
        "ACLs cannot be copied, because this cluster has no authorizer: set authorizer.class.name.".to_owned()
    } else if texts.map(|text| text.len() + 8).sum::<usize>() > MAX_SETTINGS_BYTES {
        format!("The settings of a link can have at most {MAX_SETTINGS_BYTES} bytes.")
    } else {
        return Ok(Link {
            id: existing.map_or_else(|| Uuid::from_random(rng.random()), |link| link.id),
            epoch: existing.map_or(0, |link| link.epoch),
            state: existing.map_or(LinkState::Following, |link| link.state),
            source_cluster_id: source.into(),
            owner: call.caller.principal.clone(),
            owner_address: call.caller.address,
            settings: settings(request),
            grown_topics: existing.map(|link| link.grown_topics.clone()).unwrap_or_default(),
            moved_offsets: existing.map(|link| link.moved_offsets.clone()).unwrap_or_default(),
        });
    };
    Err(invalid(problem))
}

fn settings(request: &AlterLinkRequest) -> LinkSettings {
    let mut properties = SourceProperties::default();
    properties.0.extend(request.properties.iter().map(|it| (it.key.to_string(), it.value.to_string())));
    LinkSettings {
        bootstrap_servers: request.bootstrap_servers.to_string(),
        properties,
        topic_pattern: request.topic_pattern.to_string(),
        group_pattern: request.group_pattern.to_string(),
        excluded_topics: request.excluded_topics.to_string(),
        excluded_groups: request.excluded_groups.to_string(),
        skips_schemas: request.skips_schemas,
        copies_acls: request.copies_acls,
        copies_quotas: request.copies_quotas,
        bytes_per_second: request.bytes_per_second,
    }
}

/// Checks a permission on a topic. The error omits the topic name, which the caller may not be allowed to see.
pub(super) fn authorize(call: &Call<'_>, operation: Operation, topic: &str) -> Result<(), RequestError> {
    if call.is_authorized(operation, Resource::Topic(topic)) {
        return Ok(());
    }
    let message = format!("This change requires the {operation:?} permission on every topic that it affects.");
    Err(rejection(ErrorCode::TopicAuthorizationFailed, message))
}

impl LinkChange<'_> {
    /// Handles `update`, which replaces all client properties and nothing else.
    pub fn replace_credentials(&mut self, request: &AlterLinkRequest) -> Result<(), RequestError> {
        for (topic, _) in self.call.context.image.mirrors_of(self.link.id) {
            authorize(self.call, Operation::Alter, &topic.name)?;
        }
        let expected = &self.link.source_cluster_id;
        if *request.sync.source_cluster_id != **expected {
            return Err(invalid(format!(
                "The new credentials have not reached the link's source, cluster {expected}."
            )));
        }
        if request.properties.iter().map(|it| it.key.len() + it.value.len() + 16).sum::<usize>() > MAX_SETTINGS_BYTES {
            return Err(invalid(format!("The settings of a link can have at most {MAX_SETTINGS_BYTES} bytes.")));
        }
        self.link.settings.properties = settings(request).properties;
        self.store_link();
        Ok(())
    }

    pub fn command(&mut self, action: LinkAction, request: &AlterLinkRequest) -> Result<(), RequestError> {
        let image = self.call.context.image;
        let mut chosen = if request.topics.is_empty() { image.mirrors_of(self.link.id) } else { Vec::new() };
        for name in &request.topics {
            authorize(self.call, Operation::Alter, name)?;
            if action == LinkAction::Recopy && self.forget_deleted(name)? {
                continue;
            }
            let found = image.topic_by_name(name).and_then(|topic| Some((topic, image.mirrors.get(&topic.id)?)));
            let unknown = || invalid(format!("{name} is not a topic of the link {}.", self.name));
            chosen.push(found.filter(|(_, mirror)| mirror.link_id == self.link.id).ok_or_else(unknown)?);
        }
        if action == LinkAction::Recopy && request.topics.is_empty() {
            return Err(invalid("Name the topics to copy again with --topic."));
        }
        let mut reported = request.topics.clone();
        let mut promotion = 0;
        match action {
            LinkAction::Promote => promotion = self.join_promotions(&chosen),
            LinkAction::Failover => {}
            _ if request.topics.is_empty() => {}
            _ => reported.extend(self.cancel_promotions(&chosen)),
        }
        for (topic, mirror) in chosen {
            authorize(self.call, Operation::Alter, &topic.name)?;
            let mut changed = self.after(action, request, &topic.name, mirror)?;
            if !changed.state.is_writable() {
                changed.promotion = promotion;
            }
            self.store_mirror(topic.id, changed);
            self.draft.split_if_oversized();
        }
        if request.topics.is_empty() {
            self.link.state = self.link.state.after(action).unwrap_or(self.link.state);
            self.store_link();
            self.close_if_done(false);
        }
        self.report_topics(&reported);
        Ok(())
    }

    /// Handles `recopy` for a former mirror topic that was made writable and then deleted. The link remembers such
    /// topics and does not copy them. This method makes the link forget `topic`, so that it is copied again. Returns
    /// false if `topic` is not such a topic.
    fn forget_deleted(&mut self, topic: &str) -> Result<bool, RequestError> {
        let image = self.call.context.image;
        let link_id = self.link.id;
        let topic = Arc::<str>::from(topic);
        if !image.deleted_mirrors.contains_key(&(link_id, topic.clone())) {
            return Ok(false);
        }
        if !self.link.state.copies() {
            return Err(invalid(format!(
                "Cannot recopy topic {topic}, because the link is {}.",
                self.link.state.name()
            )));
        }
        if image.topic_ids.contains_key(&topic) {
            return Err(invalid(format!(
                "Cannot recopy topic {topic}, because a new topic has its name. Delete that topic first."
            )));
        }
        self.forget_growth(&topic);
        self.draft.push(MetadataRecord::SetDeletedMirror { link_id, topic, mirror: None });
        Ok(true)
    }

    fn after(
        &self,
        action: LinkAction,
        request: &AlterLinkRequest,
        topic: &str,
        before: &Mirror,
    ) -> Result<Mirror, RequestError> {
        let reject =
            |why: &str| invalid(format!("Cannot {} topic {topic}, so nothing was changed. {why}", action.name()));
        let mut mirror = before.clone();
        match (action, before.failures.values().next()) {
            (LinkAction::Promote, Some(failure)) | (LinkAction::Recopy, Some(failure @ CopyFailure::SourceDeleted)) => {
                return Err(reject(&failure.explain(&self.name, topic)));
            }
            (LinkAction::Recopy, _) if !self.call.context.settings.delete_topic => {
                return Err(reject("Topic deletion is disabled: set delete.topic.enable=true on the controllers."));
            }
            (LinkAction::Recopy, _) => authorize(self.call, Operation::Delete, topic)?,
            (LinkAction::Resume, _) if !before.state.is_writable() => {
                // `resume --force` lets a mirror continue although it has missed source records (a gap). Normally the
                // gap must be recorded in `failures`. A topic named with `--topic` is exempt, because the operator may
                // have seen the gap in `link describe` before the metadata records it.
                let is_gap =
                    |it: &CopyFailure| matches!(it, CopyFailure::TombstonesMissed | CopyFailure::SourceExpired);
                mirror.accepts_gaps = request.force
                    && (before.accepts_gaps || !request.topics.is_empty() || before.failures.values().any(is_gap));
            }
            _ => {}
        }
        mirror.state =
            before.state.after(action).ok_or_else(|| reject(&format!("Its state is {}.", before.state.name())))?;
        let starts_failover = action == LinkAction::Failover && mirror.state != before.state;
        if starts_failover && features::has_link_accounts(self.draft.image()) {
            let was_copy = before.state.follows() || before.state == LinkState::Paused;
            mirror.may_have_diverged = request.topics.is_empty() || !was_copy || !before.failures.is_empty();
        }
        if action != LinkAction::Pause {
            mirror.failures.clear();
        }
        if mirror != *before {
            mirror.epoch = self.epoch_after(before.epoch);
        }
        Ok(mirror)
    }

    pub fn delete(&mut self, request: &AlterLinkRequest) -> Result<(), RequestError> {
        if !request.topics.is_empty() {
            return Err(invalid("Only a whole link can be deleted. To detach a topic, promote it or fail it over."));
        }
        let mut mirrors = self.call.context.image.mirrors_of(self.link.id);
        mirrors.retain(|(_, mirror)| !mirror.state.is_writable());
        mirrors.iter().try_for_each(|(topic, _)| authorize(self.call, Operation::Alter, &topic.name))?;
        if !mirrors.is_empty() {
            let name = &self.name;
            let topics = listed(mirrors.iter().map(|(topic, _)| &topic.name), 5);
            return Err(invalid(format!(
                "The link {name} still has read-only topics: {topics}. Run `raftsman link promote {name}` or \
                 `raftsman link failover {name}` first. Neither command changes the source cluster."
            )));
        }
        self.draft.push(MetadataRecord::SetLink { name: self.name.clone(), link: None });
        Ok(())
    }
}
