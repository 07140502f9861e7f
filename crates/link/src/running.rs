//! The state that the tasks of a link share.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::NodeConditions;
use raftsman_env::runtime::BoxFuture;
use raftsman_env::sync::Mutex;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::Instant;
use raftsman_metadata::{Link, MetadataImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, AlterLinkResponse};
use raftsman_protocol::messages::commit_link_offsets::{CommitLinkOffsetsRequest, CommitLinkOffsetsResponse};
use raftsman_protocol::messages::describe_links::{DescribeLinksRequest, DescribeLinksResponse, LinkNote};
use raftsman_replica_manager::{Clock, ReplicaManager, SystemClock};
use raftsman_types::{BrokerId, Counter, Offset, TopicId, TopicIdPartition};
use tokio::sync::{Notify, watch};

use crate::credentials::CredentialSettings;
use crate::error::ClusterError;
use crate::rules::copy::{Now, PartitionCopy};

/// Sends requests within this broker's own cluster, as a node.
pub trait LocalCluster: Send + Sync {
    /// Sends the request to the active controller, and waits until this broker's metadata has the change.
    fn alter(&self, request: AlterLinkRequest) -> BoxFuture<'_, Result<AlterLinkResponse, ClusterError>>;

    fn describe(
        &self,
        broker: BrokerId,
        request: DescribeLinksRequest,
    ) -> BoxFuture<'_, Result<DescribeLinksResponse, ClusterError>>;

    fn commit(
        &self,
        broker: BrokerId,
        request: CommitLinkOffsetsRequest,
    ) -> BoxFuture<'_, Result<CommitLinkOffsetsResponse, ClusterError>>;

    fn group_coordinator(&self, group_id: &str) -> Option<BrokerId>;

    /// A partition's log start offset, if its leader reports it.
    fn log_start(&self, leader: BrokerId, topic: Str, partition: i32) -> BoxFuture<'_, Option<Offset>>;
}

/// The parts of a broker that links use.
pub struct LinkHost {
    pub node_id: BrokerId,
    /// `link.sync.interval.ms`.
    pub sync_interval: Duration,
    pub credentials: CredentialSettings,
    pub protection: Protection,
    pub images: watch::Receiver<Arc<MetadataImage>>,
    pub replicas: ReplicaManager,
    pub cluster: Box<dyn LocalCluster>,
    pub conditions: NodeConditions,
}

/// How a broker protects its records.
#[derive(Debug, Clone, Copy)]
pub struct Protection {
    /// Whether any of its listeners does. The others may be reachable only by nodes.
    pub requires_authentication: bool,
    /// Whether it has an authorizer that is not in log-only mode.
    pub enforces_acls: bool,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_if_no_acl: bool,
}

impl LinkHost {
    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        self.images.borrow().clone()
    }
}

/// A link on one broker. It is replaced when the link's settings change.
pub(crate) struct RunningLink {
    pub host: Arc<LinkHost>,
    pub name: Arc<str>,
    /// The link's metadata when its tasks started. Only the IDs and the settings are still current.
    pub link: Arc<Link>,
    /// The partitions that this broker leads. Never lock a replica while holding this lock.
    pub partitions: Mutex<BTreeMap<TopicIdPartition, LedPartition>>,
    /// The addresses in the source's last metadata. They are tried after the bootstrap servers.
    pub source_addresses: Arc<Mutex<Vec<String>>>,
    /// Notified when the source's leaders should be looked up.
    pub needs_lookup: Notify,
    /// `None` unless this broker is the link coordinator.
    pub sync: Mutex<Option<SyncStatus>>,
    /// Notified when a user waits for the link coordinator's next comparison with the source.
    pub needs_check: Notify,
    /// The reasons why the link coordinator cannot end a rewind yet.
    pub rewind_notes: Mutex<Vec<LinkNote>>,
    pub copied_bytes: Counter,
    /// When the rate limit allows the next fetch.
    pub next_fetch: Mutex<Instant>,
    clock: SystemClock,
}

pub(crate) struct LedPartition {
    pub topic: Str,
    pub source_topic_id: TopicId,
    pub copy: PartitionCopy,
}

#[derive(Clone, Default)]
pub(crate) struct SyncStatus {
    /// The end of this broker's last complete round. `None` while there is nothing to copy.
    pub synced_at: Option<Instant>,
    /// The start of the first round after the last complete round.
    pub incomplete_since: Option<Instant>,
    /// The start of the last round that has ended, with or without an error.
    pub checked_at: Option<Instant>,
    pub following_groups: Vec<Str>,
    pub error: Option<String>,
    pub notes: Vec<LinkNote>,
}

impl RunningLink {
    pub fn new(host: Arc<LinkHost>, name: Arc<str>, link: Arc<Link>) -> RunningLink {
        RunningLink {
            host,
            name,
            link,
            partitions: Mutex::default(),
            source_addresses: Arc::default(),
            needs_lookup: Notify::new(),
            sync: Mutex::default(),
            needs_check: Notify::new(),
            rewind_notes: Mutex::default(),
            copied_bytes: Counter::default(),
            next_fetch: Mutex::new(Instant::now()),
            clock: SystemClock::start(),
        }
    }

    pub fn now(&self) -> Now {
        Now { monotonic: self.clock.monotonic(), wall: self.clock.wall() }
    }
}

/// Runs `work`, which may block on disk I/O, on a blocking thread. Never completes if the broker is stopping.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let (sender, result) = tokio::sync::oneshot::channel();
    let work: Box<dyn FnOnce() + Send> = Box::new(move || drop(sender.send(work())));
    spawn_blocking(work);
    match result.await {
        Ok(result) => result,
        Err(_) => std::future::pending().await,
    }
}
