use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftsman_env::runtime::Handle;
use raftsman_env::sync::Mutex;
use raftsman_metadata::{Durability, Generations, LogReport, MetadataImage};
use raftsman_replica_manager::{HeartbeatOutcome, MissingReplicas};
use raftsman_rpc::controller::{BrokerHeartbeatReply, RegisterBrokerReply, RegisterBrokerRequest};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, ErrorCode, IncarnationId, TopicId, TopicIdPartition, Uuid};
use tokio::sync::watch;

use super::fake_controller::{FakeController, Script};
use crate::cluster::session::DuplicateRejections;
use crate::cluster::{
    BrokerStatus, ControllerClient, MetadataCache, Registration, Session, SessionObserver, StatusSnapshot,
};

/// A controller session that runs without the rest of the broker.
struct Running {
    broker_status: Arc<BrokerStatus>,
    cache: MetadataCache,
    epochs: Arc<Epochs>,
    statuses: watch::Receiver<StatusSnapshot>,
    wants_shutdown: watch::Sender<bool>,
    tasks: Vec<raftsman_env::task::JoinHandle<()>>,
}

#[derive(Default)]
struct Epochs {
    seen: Mutex<Vec<BrokerEpoch>>,
    wants_fence: AtomicBool,
    deposed: AtomicBool,
    missing: Mutex<MissingReplicas>,
    /// The number of heartbeat responses.
    responses: watch::Sender<usize>,
}

impl SessionObserver for Epochs {
    fn on_registered(&self, epoch: BrokerEpoch) {
        self.seen.lock().push(epoch);
        *self.missing.lock() = MissingReplicas::default();
    }

    fn on_controller_response(&self, sent: raftsman_env::time::Instant, _response: &HeartbeatOutcome) {
        assert!(sent <= raftsman_env::time::Instant::now());
        self.responses.send_modify(|responses| *responses += 1);
    }

    fn on_deposed(&self) {
        self.deposed.store(true, Ordering::Relaxed);
    }

    fn wants_fence(&self) -> bool {
        self.wants_fence.load(Ordering::Relaxed)
    }

    fn take_longest_flush(&self) -> Option<std::time::Duration> {
        None
    }

    fn condition(&self) -> raftsman_metadata::BrokerCondition {
        Default::default()
    }

    fn has_missing(&self) -> bool {
        *self.missing.lock() != MissingReplicas::default()
    }

    fn missing(&self) -> MissingReplicas {
        self.missing.lock().clone()
    }

    fn generations(&self) -> Generations {
        Generations::new()
    }

    fn has_log_reports(&self) -> bool {
        false
    }

    fn take_log_reports(&self) -> Vec<LogReport> {
        Vec::new()
    }

    fn resend_log_reports(&self) {}
}

impl Drop for Running {
    fn drop(&mut self) {
        self.tasks.iter().for_each(raftsman_env::task::JoinHandle::abort);
    }
}

fn run(controller: &FakeController) -> Running {
    let broker_status = Arc::new(BrokerStatus::new(BrokerId(1), IncarnationId::default(), None));
    let client = ControllerClient::new(
        Handle::current(),
        broker_status.clone(),
        Default::default(),
        vec![controller.endpoint()],
        raftsman_net::Security::Plaintext,
        Duration::from_secs(1),
    );
    let (wants_shutdown, wishes) = watch::channel(false);
    let (cache, epochs) = (MetadataCache::default(), Arc::new(Epochs::default()));
    let session = Session {
        client,
        broker_status: broker_status.clone(),
        cache: cache.clone(),
        conditions: Default::default(),
        registration: Registration {
            listeners: Vec::new(),
            inter_broker_listener: "PLAINTEXT".into(),
            rack: None,
            directories: [2, 3].map(|id| DirectoryId(Uuid([id; 16]))).into(),
            offline_directories: 1,
            boot_id: "boot".to_owned(),
            clean_shutdown_epoch: BrokerEpoch::NONE,
            corrupt: Vec::new(),
            durability: Durability::Flushed,
            is_cordoned: false,
            features: raftsman_metadata::features::SUPPORTED.into(),
        },
        observer: epochs.clone(),
        heartbeat_interval: Duration::from_millis(10),
        session_timeout: Duration::from_millis(200),
        wants_shutdown: wishes,
        unconfirmed_pause: None,
    };
    let statuses = broker_status.status_changes();
    let tasks = vec![raftsman_env::task::spawn(session.run())];
    Running { broker_status, cache, epochs, statuses, wants_shutdown, tasks }
}

#[tokio::test]
async fn a_broker_registers_and_tells_how_far_its_metadata_is() {
    let fenced = BrokerHeartbeatReply { fenced: true, ..Default::default() };
    let controller = FakeController::start(Script { heartbeat: Some(fenced), ..Script::default() });
    let mut running = run(&controller);
    running.statuses.wait_for(|status| status.epoch != BrokerEpoch::NONE).await.unwrap();
    assert_eq!(
        (running.broker_status.epoch(), running.broker_status.cluster_id().as_deref()),
        (BrokerEpoch(5), Some("c"))
    );
    running.epochs.responses.subscribe().wait_for(|responses| *responses > 0).await.unwrap();
    assert!(!running.statuses.borrow().unfenced);
    running.cache.publish(Arc::new(MetadataImage { version: 7, ..MetadataImage::default() }));
    controller.until(|script| script.heartbeats.last().is_some_and(|beat| beat.metadata_version == 7)).await;
    controller.script(|script| script.heartbeat = Some(BrokerHeartbeatReply::default()));
    running.statuses.wait_for(|status| status.unfenced).await.unwrap();
    let sender = controller.script(|script| script.heartbeats.last().unwrap().sender.clone().unwrap());
    assert_eq!((&*sender.cluster_id, sender.broker_id, sender.broker_epoch), ("c", 1, 5));
}

#[tokio::test]
async fn a_broker_whose_epoch_is_stale_registers_again_as_one_that_never_stopped() {
    let controller = FakeController::start(Script::default());
    let mut running = run(&controller);
    running.statuses.wait_for(|status| status.unfenced).await.unwrap();
    controller.script(|script| {
        script.registration.broker_epoch = 9;
        let error_code = i32::from(ErrorCode::StaleBrokerEpoch.code());
        script.heartbeat = Some(BrokerHeartbeatReply { error_code, ..Default::default() });
    });
    controller.until(|script| script.registrations.len() >= 2).await;
    controller.script(|script| script.heartbeat = Some(BrokerHeartbeatReply::default()));
    controller.until(|s| s.heartbeats.last().is_some_and(|b| b.sender.as_ref().unwrap().broker_epoch == 9)).await;
    let (first, second) = controller.script(|s| (s.registrations[0].clone(), s.registrations[1].clone()));
    assert_eq!((first.clean_shutdown_epoch, second.clean_shutdown_epoch), (-1, 5));
    assert_eq!(first.boot_id, "boot");
    assert_eq!(running.epochs.seen.lock()[..2], [BrokerEpoch(5), BrokerEpoch(9)]);
    assert!(running.epochs.deposed.load(Ordering::Relaxed), "its leaders stop at once");
}

#[tokio::test]
async fn a_session_outlives_a_controller_that_is_silent_for_a_while() {
    let controller = FakeController::start(Script::default());
    let running = run(&controller);
    let mut responses = running.epochs.responses.subscribe();
    responses.wait_for(|responses| *responses > 0).await.unwrap();
    controller.script(|script| script.heartbeat = None);
    let sent = controller.script(|script| script.heartbeats.len());
    // The broker abandons the unresponsive heartbeat stream and opens a new one.
    controller.until(|script| script.heartbeats.len() > sent + 30).await;
    let before = *responses.borrow_and_update();
    controller.script(|script| script.heartbeat = Some(BrokerHeartbeatReply::default()));
    responses.wait_for(|responses| *responses > before).await.unwrap();
    assert_eq!(controller.script(|script| script.registrations.len()), 1, "the session went on");
}

#[tokio::test]
async fn a_controlled_shutdown_waits_for_the_controllers_word() {
    let controller = FakeController::start(Script::default());
    let mut running = run(&controller);
    running.statuses.wait_for(|status| status.unfenced).await.unwrap();
    running.wants_shutdown.send_replace(true);
    controller.until(|script| script.heartbeats.last().is_some_and(|beat| beat.wants_shutdown)).await;
    assert!(!running.statuses.borrow().may_shut_down);
    let may = BrokerHeartbeatReply { may_shut_down: true, ..Default::default() };
    controller.script(|script| script.heartbeat = Some(may));
    running.statuses.wait_for(|status| status.may_shut_down).await.unwrap();
}

#[tokio::test]
async fn a_failed_directory_is_told_at_once_and_left_out_of_the_next_registration() {
    let controller = FakeController::start(Script::default());
    let mut running = run(&controller);
    running.statuses.wait_for(|status| status.epoch != BrokerEpoch::NONE).await.unwrap();
    running.broker_status.directory_offline(DirectoryId(Uuid([3; 16])));
    controller.until(|s| s.heartbeats.last().is_some_and(|beat| beat.offline_directories.len() == 1)).await;
    controller.script(|script| {
        script.registration.broker_epoch = 9;
        let error_code = i32::from(ErrorCode::StaleBrokerEpoch.code());
        script.heartbeat = Some(BrokerHeartbeatReply { error_code, ..Default::default() });
    });
    controller.until(|script| script.registrations.len() >= 2).await;
    // A second directory has failed since startup, so the new registration reports both as offline.
    let directories =
        |registration: &RegisterBrokerRequest| (registration.directories.len(), registration.offline_directories);
    let told: Vec<_> = controller.script(|s| s.registrations.iter().take(2).map(directories).collect());
    assert_eq!(told, [(2, 1), (1, 2)]);
}

#[tokio::test]
async fn a_broker_with_missing_replicas_registers_again() {
    let controller = FakeController::start(Script::default());
    let mut running = run(&controller);
    // A registration clears `missing`. Wait for the first heartbeat response, which follows the first registration,
    // before setting `missing` below.
    running.epochs.responses.subscribe().wait_for(|responses| *responses > 0).await.unwrap();
    let at = |partition| TopicIdPartition { topic_id: TopicId(Uuid([7; 16])), partition };
    *running.epochs.missing.lock() = MissingReplicas { gone: [at(0)].into(), unconfirmed: [at(1)].into() };
    controller.until(|script| script.registrations.len() >= 2).await;
    let told = |request: &RegisterBrokerRequest| (request.corrupt.len(), request.missing.len());
    let told: Vec<_> = controller.script(|script| script.registrations.iter().take(2).map(told).collect());
    assert_eq!(told, [(0, 0), (1, 1)]);
    running.statuses.wait_for(|status| status.unfenced).await.unwrap();
    assert_eq!(controller.script(|script| script.registrations.len()), 2, "once is enough");
}

#[tokio::test]
async fn a_broker_whose_disk_stalls_asks_to_be_fenced_until_it_is_well() {
    let controller = FakeController::start(Script::default());
    let running = run(&controller);
    running.epochs.wants_fence.store(true, Ordering::Relaxed);
    controller.until(|script| script.heartbeats.last().is_some_and(|beat| beat.wants_fence)).await;
    running.epochs.wants_fence.store(false, Ordering::Relaxed);
    controller.until(|script| script.heartbeats.last().is_some_and(|beat| !beat.wants_fence)).await;
}

#[tokio::test]
async fn a_broker_of_another_cluster_fails_with_the_controllers_message() {
    let registration = RegisterBrokerReply {
        error_code: i32::from(ErrorCode::InconsistentClusterId.code()),
        error_message: "this is cluster c".to_owned(),
        ..Default::default()
    };
    let controller = FakeController::start(Script { registration, ..Script::default() });
    let mut running = run(&controller);
    let status = running.statuses.wait_for(|status| status.failure.is_some()).await.unwrap().clone();
    assert_eq!(status.failure.as_deref(), Some("this is cluster c"));
}

#[test]
fn time_without_an_active_controller_does_not_prove_a_duplicate() {
    let (began, mut rejections) = (raftsman_env::time::Instant::now(), DuplicateRejections::default());
    let mut proves = |ms: u64| rejections.proves_duplicate(began + Duration::from_millis(ms), Duration::from_secs(1));
    assert!(!proves(0));
    assert!(!(8_000..=13_000).step_by(50).any(&mut proves));
    assert!(proves(13_050));
}
