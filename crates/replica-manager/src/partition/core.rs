use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_conditions::{Failures, Operation, Subject};
use raftsman_env::sync::{Condvar, Mutex, RwLock};
use raftsman_env::time::Instant;
use raftsman_metadata::{BrokerState, MetadataImage};
use raftsman_types::{BrokerEpoch, BrokerId, MonotonicTime, TopicIdPartition, TopicPartition, WallTime};

use crate::activity::Activity;
use crate::conditions::events::Events;
use crate::conditions::retries::OPEN_FILE;
use crate::contact::catch_up::CatchUp;
use crate::contact::heartbeats::{Contact, HeartbeatOutcome};
use crate::contact::job_guard::JobGuard;
use crate::contact::link::ControllerLink;
use crate::disk::directory::{self, DirectoryOwner};
use crate::incidents::{Incident, Incidents};
use crate::integrity::findings::Findings;
use crate::integrity::scrub::Scrubber;
use crate::metrics::ReplicaMetrics;
use crate::partition::Partition;
use crate::partition::isr_queue::IsrQueue;
use crate::partition::remote::Remote;
use crate::settings::{CurrentImage, DeletionPermit};
use crate::subscriptions::credit::CreditBudget;
use crate::subscriptions::follower_streams::FollowerStreams;
use crate::subscriptions::replica::{StreamOwner, TicksStreams};
use crate::subscriptions::{fetch_stream, send_stream};
use crate::throttle::Throttle;
use crate::{Clock, ReplicaConfig};

pub(crate) type Directories = crate::disk::directories::Directories<Core>;
pub(crate) type Directory = directory::Directory<Core>;
pub(crate) type FetchStream = fetch_stream::FetchStream<Core>;
pub(crate) type SendStream = send_stream::SendStream<Core>;

/// The state that all replicas of a broker share. It owns no partitions.
pub(crate) struct Core {
    pub config: ReplicaConfig,
    pub link: Arc<dyn ControllerLink>,
    pub isr_queue: IsrQueue,
    pub housekeeping: HousekeepingQueue,
    pub throttle: Throttle,
    pub scrubber: Scrubber,
    pub contact: Contact,
    pub catch_up: CatchUp,
    pub followers: FollowerStreams<Core>,
    pub credit: Arc<CreditBudget>,
    pub metrics: ReplicaMetrics,
    pub incidents: Incidents,
    pub failures: Failures,
    pub events: Events,
    /// When the running housekeeping last made progress, or `None` between its runs.
    pub housekeeping_progress: Mutex<Option<MonotonicTime>>,
    pub findings: Findings,
    /// The corrupt objects in tiered storage, keyed by partition and first offset. They are counted in the same metrics
    /// as the corrupt local segments in `findings`.
    pub object_findings: Findings,
    pub activity: Activity<Partition>,
    pub remote: Option<Arc<Remote>>,
    pub job_guard: RwLock<Option<Arc<dyn JobGuard>>>,
    /// The last applied metadata image. It is empty until an image with this broker's registration has arrived.
    image: RwLock<Arc<MetadataImage>>,
    /// The same image as `image`, or `None` if no image has been applied under this broker's current registration.
    current: RwLock<Option<Arc<CurrentImage>>>,
    broker_epoch: AtomicI64,
    pub clock: Arc<dyn Clock>,
    next_id: AtomicU64,
}

impl Core {
    pub fn new(config: ReplicaConfig, link: Arc<dyn ControllerLink>, clock: Arc<dyn Clock>) -> Core {
        let contact = Contact::new(clock.monotonic(), config.session_timeout);
        Core {
            remote: config.remote.clone().map(|remote| Arc::new(Remote::new(remote))),
            credit: CreditBudget::new(config.extra_credit_bytes),
            config,
            link,
            isr_queue: IsrQueue::default(),
            housekeeping: HousekeepingQueue::default(),
            throttle: Throttle::default(),
            scrubber: Scrubber::default(),
            contact,
            catch_up: CatchUp::default(),
            followers: FollowerStreams::new(),
            metrics: ReplicaMetrics::default(),
            incidents: Incidents::default(),
            failures: Failures::default(),
            events: Events::default(),
            housekeeping_progress: Mutex::default(),
            findings: Findings::default(),
            object_findings: Findings::default(),
            activity: Activity::default(),
            job_guard: RwLock::default(),
            image: RwLock::default(),
            current: RwLock::default(),
            broker_epoch: AtomicI64::new(BrokerEpoch::NONE.0),
            clock,
            next_id: AtomicU64::new(1),
        }
    }

    pub fn me(&self) -> BrokerId {
        self.config.broker_id
    }

    pub fn now(&self) -> MonotonicTime {
        self.clock.monotonic()
    }

    /// Returns this node's wall-clock time, or the time of the majority of nodes if this node's clock is far off. Other
    /// nodes expire records by these timestamps, so a wrong local clock must not be used.
    pub fn wall_time(&self) -> WallTime {
        self.wall_times().0
    }

    /// Returns [`wall_time`](Self::wall_time) and the time of this node's own clock.
    pub fn wall_times(&self) -> (WallTime, WallTime) {
        let own = self.clock.wall();
        (self.config.deletion_guard.as_ref().map_or(own, |guard| guard.trusted_time(own)), own)
    }

    pub fn image(&self) -> Arc<MetadataImage> {
        Arc::clone(&self.image.read())
    }

    pub fn current_image(&self) -> Option<Arc<CurrentImage>> {
        self.current.read().clone()
    }

    pub fn deletion_permit(&self) -> Option<DeletionPermit> {
        self.current_image()?.confirm(&self.contact, self.config.deletion_guard.as_deref(), self.now())
    }

    /// Whether the metadata is known to be older than this broker's logs.
    pub fn is_metadata_outdated(&self) -> bool {
        self.config.deletion_guard.as_deref().is_some_and(|guard| guard.is_metadata_outdated())
    }

    pub fn may_delete_objects(&self) -> bool {
        self.config.deletion_guard.as_ref().is_none_or(|guard| guard.may_delete_objects())
    }

    pub fn set_image(&self, image: &Arc<CurrentImage>) {
        *self.image.write() = Arc::<MetadataImage>::clone(image);
        *self.current.write() = Some(Arc::clone(image));
    }

    /// Marks the metadata image as stale, because the broker registration under which it was applied has ended. Returns
    /// false if there was no current image.
    pub fn invalidate_image(&self) -> bool {
        self.current.write().take().is_some()
    }

    /// Whether the published metadata no longer has this partition.
    pub fn is_deleted(&self, at: TopicIdPartition) -> bool {
        let image = self.image.read();
        // At startup the image is empty and has version 0. It lacks every partition, so it proves no deletion.
        image.version > 0 && image.partition(at).is_none()
    }

    pub fn broker_epoch(&self) -> BrokerEpoch {
        BrokerEpoch(self.broker_epoch.load(Ordering::Acquire))
    }

    /// Sets the broker epoch of the current registration. Returns whether it changed.
    pub fn set_broker_epoch(&self, epoch: BrokerEpoch) -> bool {
        self.broker_epoch.swap(epoch.0, Ordering::AcqRel) != epoch.0
    }

    /// Records the controller's response to a heartbeat that was sent at `sent`. Returns false if the response says
    /// that this broker is fenced, but the local metadata does not show that yet. Such a response does not renew the
    /// session, because other brokers may already lead this broker's partitions.
    pub fn on_controller_response(&self, sent: MonotonicTime, response: &HeartbeatOutcome) -> bool {
        let believes = |image: &MetadataImage| {
            let registration = image.broker(self.me()).filter(|r| r.broker_epoch == self.broker_epoch());
            registration.is_some_and(|registration| registration.state != BrokerState::Fenced)
        };
        let is_behind = response.fenced && believes(&self.image.read());
        if is_behind {
            self.contact.depose()
        } else {
            self.contact.on_heartbeat_response(sent, response)
        }
        !is_behind
    }

    /// Records an incident of one partition for an aggregated log line. `example` returns the
    /// partition's name and any details.
    pub fn incident(&self, incident: Incident, example: impl FnOnce() -> String) {
        self.count_incident(None, incident, example);
    }

    /// Like [`incident`](Self::incident), for an incident that may occur repeatedly in partition `at`. The aggregated
    /// log line counts the partition once, however often the incident occurred there.
    pub fn incident_in(&self, at: TopicIdPartition, incident: Incident, example: impl FnOnce() -> String) {
        self.count_incident(Some(at), incident, example);
    }

    fn count_incident(&self, at: Option<TopicIdPartition>, incident: Incident, example: impl FnOnce() -> String) {
        if let Some((event, at)) = incident.event().zip(at) {
            self.events.record(self.now(), event, at, String::new());
        }
        if self.incidents.count(self.now(), at, incident, example) {
            self.housekeeping.wake();
        }
    }

    pub fn failed(&self, operation: &'static Operation, subject: Subject, cause: &dyn std::fmt::Display) {
        let now = self.now();
        self.failures.failed(now..now, operation, subject, cause);
    }

    pub fn ran_out_of_files(&self, error: &dyn std::fmt::Display) {
        self.failed(&OPEN_FILE, Subject::Node, error);
    }

    pub fn succeeded(&self, operation: &Operation, subject: &Subject) {
        self.failures.succeeded(self.now(), operation, subject);
    }

    /// Logs a broken replication stream to or from `broker`. If either broker is stopping or fenced, the loss is
    /// expected and is logged at debug level.
    pub fn connection_lost(&self, broker: BrokerId, cause: &str) {
        let image = self.image();
        let now = self.now();
        let is_expected = !image.is_active(broker) || !image.is_active(self.me());
        self.incidents.connection_lost(now, broker, cause, is_expected, self.contact.is_live(now));
    }

    /// The epoch of `peer`, if a connection to it should work: neither it nor this broker is fenced or stopping.
    pub fn watched_epoch(&self, peer: BrokerId) -> Option<BrokerEpoch> {
        let image = self.image();
        image.broker_epoch(peer).filter(|_| image.is_active(peer) && image.is_active(self.me()))
    }

    pub fn connection_opened(&self, broker: BrokerId) {
        self.incidents.connection_opened(self.now(), broker);
    }

    /// An id that no other stream or waiter of this process has.
    pub fn next_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }
}

impl DirectoryOwner for Core {
    type Replica = Partition;

    fn config(&self) -> &ReplicaConfig {
        &self.config
    }

    fn now(&self) -> MonotonicTime {
        Core::now(self)
    }

    fn deletion_permit(&self) -> Option<DeletionPermit> {
        Core::deletion_permit(self)
    }

    fn incident(&self, incident: Incident, example: impl FnOnce() -> String) {
        Core::incident(self, incident, example);
    }

    fn replica_set_aside(&self, name: Option<TopicPartition>, reason: &'static str) {
        self.events.record_set_aside(Core::now(self), reason, name);
    }

    fn ran_out_of_files(&self, error: &dyn std::fmt::Display) {
        Core::ran_out_of_files(self, error);
    }

    fn directory_failed(&self, directory: Arc<Directory>) {
        self.link.directory_offline(directory.id);
        self.housekeeping.add(|work| work.failed.push(directory));
        self.housekeeping.changed.notify_one();
    }
}

impl StreamOwner for Core {
    type Replica = Partition;

    fn config(&self) -> &ReplicaConfig {
        &self.config
    }

    fn throttle(&self) -> &Throttle {
        &self.throttle
    }

    fn now(&self) -> MonotonicTime {
        Core::now(self)
    }

    fn is_contact_stale(&self) -> bool {
        self.contact.is_stale(Core::now(self))
    }
}

impl TicksStreams<SendStream> for Core {
    fn tick_later(&self, stream: Arc<SendStream>) {
        self.housekeeping.add(|work| work.send_streams.push(stream));
    }
}

impl TicksStreams<FetchStream> for Core {
    fn tick_later(&self, stream: Arc<FetchStream>) {
        self.housekeeping.add(|work| work.streams.push(stream));
    }
}

/// Work for the housekeeping thread, which sleeps while there is none.
#[derive(Default)]
pub(crate) struct HousekeepingQueue {
    work: Mutex<HousekeepingWork>,
    /// Local follower replicas that have no record in common with their leaders, and are waiting to be replaced.
    diverged: Mutex<Vec<Weak<Partition>>>,
    changed: Condvar,
}

#[derive(Default)]
pub(crate) struct HousekeepingWork {
    /// The replicas that need a `tick` call from the housekeeping thread. Most of them are leaders.
    pub leaders: Vec<Arc<Partition>>,
    /// Streams to followers that still have to send the current high watermark, or that wait for replication quota.
    pub send_streams: Vec<Arc<SendStream>>,
    /// The streams to leaders that have at least one throttled subscription.
    pub streams: Vec<Arc<FetchStream>>,
    /// Replicas whose new log start offsets have to be checkpointed.
    pub log_starts: Vec<Arc<Partition>>,
    /// Replicas that need a checkpoint of all their offsets before the next checkpoint interval.
    pub early_checkpoints: Vec<Arc<Partition>>,
    /// Log directories that failed and whose partitions have to go offline.
    pub failed: Vec<Arc<Directory>>,
    /// Set to wake the housekeeping thread without giving it work, so that it recomputes its next deadline.
    is_woken: bool,
    pub stop: bool,
}

impl HousekeepingQueue {
    pub fn leader(&self, partition: Arc<Partition>) {
        self.add(|work| work.leaders.push(partition));
    }

    pub fn checkpoint(&self, replica: Arc<Partition>) {
        self.add(|work| work.early_checkpoints.push(replica));
    }

    pub fn diverged(&self, follower: &Arc<Partition>) {
        self.diverged.lock().push(Arc::downgrade(follower));
        self.wake();
    }

    pub fn take_diverged(&self) -> Vec<Arc<Partition>> {
        self.diverged.lock().drain(..).filter_map(|follower| follower.upgrade()).collect()
    }

    pub fn log_start(&self, replica: Arc<Partition>) {
        self.add(|work| work.log_starts.push(replica));
    }

    pub fn wake(&self) {
        self.add(|work| work.is_woken = true);
    }

    /// Stops the housekeeping thread and drops the queued work.
    pub fn stop(&self) {
        let left = std::mem::replace(&mut *self.work.lock(), HousekeepingWork { stop: true, ..Default::default() });
        drop(left);
        self.changed.notify_one();
    }

    fn add(&self, add: impl FnOnce(&mut HousekeepingWork)) {
        let mut work = self.work.lock();
        if work.stop {
            return;
        }
        let idle = work.is_empty();
        add(&mut work);
        drop(work);
        if idle {
            self.changed.notify_one();
        }
    }

    #[cfg(test)]
    pub fn take(&self) -> HousekeepingWork {
        self.work.lock().take()
    }

    /// Waits up to `idle` for work, and returns it. Urgent work is returned immediately. If there is only other work,
    /// the call first waits one `tick`, so that more can accumulate.
    pub fn wait(&self, tick: Duration, idle: Duration) -> HousekeepingWork {
        let mut work = self.work.lock();
        if work.is_empty() {
            self.changed.wait_for(&mut work, idle);
        }
        if !work.is_urgent() && !work.is_empty() {
            let until = Instant::now() + tick;
            while !work.is_urgent() && !self.changed.wait_until(&mut work, until).timed_out() {}
        }
        work.take()
    }
}

impl HousekeepingWork {
    fn take(&mut self) -> HousekeepingWork {
        let stop = self.stop;
        std::mem::replace(self, HousekeepingWork { stop, ..Default::default() })
    }

    fn is_empty(&self) -> bool {
        let no_ticks = self.leaders.is_empty() && self.send_streams.is_empty() && self.streams.is_empty();
        let no_checkpoints = self.log_starts.is_empty() && self.early_checkpoints.is_empty();
        no_ticks && no_checkpoints && !self.is_woken && !self.is_urgent()
    }

    /// Whether there is work that cannot wait for the next tick.
    fn is_urgent(&self) -> bool {
        self.stop || !self.failed.is_empty()
    }
}
