use std::sync::Arc;
use std::time::Duration;

use raftsman_client::OffsetAt;
use raftsman_client::link_status::is_checked_within;
use raftsman_conditions::Condition;
use raftsman_env::runtime::{BoxFuture, boxed};
use raftsman_env::sync::Mutex;
use raftsman_env::task::JoinSet;
use raftsman_env::time::{Instant, sleep, timeout};
use raftsman_metadata::{LinkAction, LinkSettings, MetadataImage, NoteKind, SourceProperties, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, AlterNote, LinkSync, SourceTopic};
use raftsman_protocol::messages::describe_links::{DescribeLinksRequest, DescribedLink, LinkNote};

use crate::conditions::warnings;
use crate::error::{LinkError, SettingsError, SourceError};
use crate::rules::note;
use crate::rules::positions::{allows_start_position, first_unexpired};
use crate::running::{LinkHost, RunningLink};
use crate::source::{Source, is_used_property};
use crate::status::{add_reports, describe_link, describe_topic};
use crate::{coordinator, leader, rewind};

/// How long `create`, `update` and `rewind` wait for the source cluster.
const CHECK_TIMEOUT: Duration = Duration::from_secs(25);

/// How long `delete` waits for a comparison with the source, and how often it polls for the result.
const ACCOUNT_TIMEOUT: Duration = Duration::from_secs(20);
const ACCOUNT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs a broker's tasks for all cluster links, and serves its link requests. Cheap to clone.
#[derive(Clone)]
pub struct LinkService {
    host: Arc<LinkHost>,
    running: Arc<Mutex<Vec<Arc<RunningLink>>>>,
}

impl LinkService {
    pub fn new(host: LinkHost) -> LinkService {
        LinkService { host: Arc::new(host), running: Arc::default() }
    }

    /// Runs the tasks of the links in the metadata, until the future is dropped.
    pub fn run(self) -> BoxFuture<'static, ()> {
        boxed(async move {
            let (mut images, mut links) = (self.host.images.clone(), Vec::new());
            loop {
                let image = images.borrow_and_update().clone();
                self.start_and_stop(&image, &mut links);
                if images.changed().await.is_err() {
                    return;
                }
            }
        })
    }

    fn start_and_stop(&self, image: &MetadataImage, links: &mut Vec<(Arc<RunningLink>, JoinSet<()>)>) {
        links.retain(|(it, _)| {
            image.links.get(&it.name).is_some_and(|link| link.id == it.link.id && link.settings == it.link.settings)
        });
        for (name, link) in &image.links {
            if links.iter().all(|(running, _)| running.name != *name) {
                let (running, mut tasks) =
                    (Arc::new(RunningLink::new(self.host.clone(), name.clone(), link.clone())), JoinSet::new());
                tasks.spawn(boxed(leader::follow_metadata(running.clone())));
                tasks.spawn(boxed(leader::follow_source(running.clone())));
                tasks.spawn(boxed(coordinator::advance(running.clone())));
                tasks.spawn(boxed(coordinator::synchronize(running.clone())));
                links.push((running, tasks));
            }
        }
        *self.running.lock() = links.iter().map(|(running, _)| running.clone()).collect();
    }

    fn describe_locally(&self, image: &MetadataImage, name: Option<&str>) -> Vec<DescribedLink> {
        let running = self.running.lock().clone();
        let links = image.links.iter().filter(|(other, _)| name.is_none_or(|name| name == &***other));
        links
            .map(|(name, link)| {
                describe_link(image, name, link, running.iter().find(|it| it.link.id == link.id).map(|it| &**it))
            })
            .collect()
    }

    /// All links and their topics, with only the partitions that this broker leads. A link names its
    /// coordinator only if that is this broker.
    pub fn local(&self) -> Vec<DescribedLink> {
        let mut links = self.describe_led(None);
        links.iter_mut().filter(|link| link.coordinator != self.host.node_id.0).for_each(|link| link.coordinator = -1);
        links
    }

    /// The warnings about links. Their problems are a part of their descriptions. Blocks while a replica writes.
    pub fn conditions(&self) -> Vec<Condition> {
        self.local().iter().flat_map(|link| warnings(link, self.host.sync_interval)).collect()
    }

    fn describe_led(&self, name: Option<&str>) -> Vec<DescribedLink> {
        let mut links = self.describe_locally(&self.host.image(), name);
        for topic in links.iter_mut().flat_map(|link| &mut link.topics) {
            topic.partitions.retain(|partition| partition.leader == self.host.node_id.0);
        }
        links
    }

    /// The named link or all links, with the reports of all brokers.
    async fn describe(&self, name: Option<&str>, starts_check: bool) -> Vec<DescribedLink> {
        let image = self.host.image();
        let mut links = self.describe_locally(&image, name);
        add_reports(&self.host, &image, &mut links, starts_check).await;
        links
    }

    fn start_check(&self, name: Option<&str>) {
        for running in self.running.lock().iter().filter(|it| name.is_none_or(|name| name == &*it.name)) {
            running.needs_check.notify_one();
        }
    }

    /// Describes the link after a new comparison with its source, or in its current state if the comparison times out.
    pub fn checked<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Option<DescribedLink>> {
        Box::pin(async move {
            let started = Instant::now();
            loop {
                let waited = started.elapsed();
                self.start_check(Some(name));
                let link = self.describe(Some(name), true).await.pop()?;
                if is_checked_within(&link, waited) || waited > ACCOUNT_TIMEOUT {
                    return Some(link);
                }
                sleep(ACCOUNT_POLL_INTERVAL).await;
            }
        })
    }

    /// The links for a DescribeLinks request. The topics of deleted links are returned in a link without a name.
    pub fn respond<'a>(&'a self, request: &'a DescribeLinksRequest) -> BoxFuture<'a, Vec<DescribedLink>> {
        Box::pin(async move {
            let (name, image) = (request.name.as_deref(), self.host.image());
            if request.starts_check {
                self.start_check(name);
            }
            let mut links = if request.is_local {
                self.describe_led(name)
            } else {
                self.describe(name, request.starts_check).await
            };
            if request.includes_deleted {
                let orphans = image
                    .mirrors
                    .iter()
                    .filter(|(_, it)| image.links.get(&it.link).is_none_or(|link| link.id != it.link_id));
                let topics =
                    orphans.filter_map(|(id, mirror)| Some(describe_topic(image.topic(*id)?, mirror, None))).collect();
                links.push(DescribedLink { topics, ..Default::default() });
            }
            links
        })
    }

    /// Reads the source for `create`, `update` or `rewind`, and adds what the controller needs to the request.
    ///
    /// # Errors
    /// The settings are invalid, or the source cluster cannot be read.
    pub fn prepare<'a>(
        &'a self,
        request: &'a mut AlterLinkRequest,
    ) -> BoxFuture<'a, Result<Vec<AlterNote>, LinkError>> {
        Box::pin(async move {
            let late = |_| SourceError::TimedOut(CHECK_TIMEOUT);
            let reading = async {
                match LinkAction::from_name(&request.action) {
                    Some(LinkAction::Rewind) => rewind::prepare(&self.host, request).await,
                    Some(LinkAction::Update) => self.check_credentials(request).await,
                    _ => self.check(request).await,
                }
            };
            let notes = timeout(CHECK_TIMEOUT, reading).await.map_err(late)??;
            Ok(notes
                .into_iter()
                .map(|LinkNote { kind, subject, message, .. }| AlterNote { kind, subject, message })
                .collect())
        })
    }

    /// Tests new credentials against the link's stored address and scope.
    async fn check_credentials(&self, request: &mut AlterLinkRequest) -> Result<Vec<LinkNote>, LinkError> {
        let image = self.host.image();
        request.sync = LinkSync::default();
        // The controller returns the error for an unknown link.
        let Some(link) = image.links.get(&*request.name) else { return Ok(Vec::new()) };
        let settings = LinkSettings { properties: keep_used_properties(request), ..link.settings.clone() };
        let mut notes = Vec::from_iter(self.host.credentials.protect(&image, request)?);
        let source = Source::connect(&self.host, &request.name, &settings).await?;
        let mirrors = image.mirrors_of(link.id).into_iter().filter(|(_, mirror)| !mirror.state.is_writable());
        let mirrored = Vec::from_iter(mirrors.map(|(topic, _)| Str::copy_from(&topic.name)));
        request.sync.source_cluster_id = source.survey(&mirrored, &mut notes).await?.cluster_id;
        notes.retain(|it| it.is_problem || it.kind == NoteKind::Credentials.name());
        Ok(notes)
    }

    async fn check(&self, request: &mut AlterLinkRequest) -> Result<Vec<LinkNote>, LinkError> {
        let settings = LinkSettings {
            properties: keep_used_properties(request),
            bootstrap_servers: request.bootstrap_servers.to_string(),
            topic_pattern: request.topic_pattern.to_string(),
            group_pattern: request.group_pattern.to_string(),
            excluded_topics: request.excluded_topics.to_string(),
            excluded_groups: request.excluded_groups.to_string(),
            skips_schemas: request.skips_schemas,
            copies_acls: request.copies_acls,
            copies_quotas: request.copies_quotas,
            ..Default::default()
        };
        let image = self.host.image();
        let mut notes = Vec::from_iter(self.host.credentials.protect(&image, request)?);
        let source = Source::connect(&self.host, &request.name, &settings).await?;
        let mut survey = source.survey(&[], &mut notes).await?;
        source.add_promotions(&image, &mut survey, &mut notes).await?;
        if features::has_link_accounts(&image) {
            let is_original =
                |it: &SourceTopic| image.topic_ids.get(&*it.name).is_some_and(|id| id.0 == it.promoted_from);
            let mut returning: Vec<_> = survey.topics.values_mut().filter(|it| is_original(it)).collect();
            let now = self.host.replicas.wall_time();
            source.add_logs(&mut returning, &|topic| first_unexpired(topic, now)).await?;
        }
        if let start_at @ (-1 | 1..) = request.start_at_ms {
            features::check_link_option(&image, "a start position").map_err(SettingsError::MetadataVersion)?;
            let new = survey.topics.values_mut().filter(|it| !image.topic_ids.contains_key(&*it.name));
            let mut late: Vec<_> = new.filter(|it| allows_start_position(it)).collect();
            source.add_logs(&mut late, &|_| OffsetAt::from_timestamp(start_at)).await?;
        }
        let groups = source.groups(false, &mut notes).await?;
        if groups.is_empty() {
            notes.push(note(NoteKind::Group, "", "The source lists no matching groups. The link sees only groups on which its user has the Describe permission."));
        }
        notes.extend(
            groups
                .iter()
                .filter_map(|group| Some(note(NoteKind::Group, &group.id, &group.offsets.as_ref().err()?.to_string()))),
        );
        let topics = survey.topics.into_values().collect();
        request.sync = LinkSync { source_cluster_id: survey.cluster_id, topics, ..Default::default() };
        source.add_access(&settings, &mut request.sync, &mut notes).await?;
        if !request.force {
            self.check_protection(&source, request.sync.acls.is_some()).await?;
        }
        Ok(notes)
    }

    /// Rejects a source that protects its records in a way that this cluster does not.
    async fn check_protection(&self, source: &Source, copies_acls: bool) -> Result<(), LinkError> {
        let own = self.host.protection;
        let without_acls = match own.enforces_acls {
            false => Some(SettingsError::DestinationWithoutAcls),
            true => (own.allows_if_no_acl && !copies_acls).then_some(SettingsError::AclsNotCopied),
        };
        if let Some(error) = without_acls
            && source.has_authorizer().await?
        {
            return Err(error.into());
        }
        let security = &source.client.options().security;
        let authenticates = security.auth().is_some() || security.tls().is_some_and(|tls| tls.has_certificate());
        if authenticates && !own.requires_authentication {
            return Err(SettingsError::DestinationWithoutAuthentication.into());
        }
        Ok(())
    }
}

/// Removes the properties that have no effect from the request, and returns the remaining ones.
fn keep_used_properties(request: &mut AlterLinkRequest) -> SourceProperties {
    request.properties.retain(|property| is_used_property(&property.key));
    SourceProperties(request.properties.iter().map(|it| (it.key.to_string(), it.value.to_string())).collect())
}
