//! Runs the replicas' work on the bucket, and takes their changes of remote logs to the controller.

use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use raftsman_controller::decide::{AlterRemoteLogs, Reply, Request};
use raftsman_replica::sim::RemoteLogCommit;
use raftsman_replica::{BoxFuture, IsrChangeFailure, RemoteConfig};

use super::asks::{AskFailure, AskPurpose};
use super::{BrokerProcess, BrokerSetup};
use crate::simulation::environment::Environment;
use crate::simulation::environment::bucket::BucketClient;
use crate::simulation::environment::event::NodeTimer;

const COMMIT_TIMEOUT: Duration = Duration::from_millis(2000);

/// The settings that all brokers of a run with a bucket have.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BucketSettings {
    task_interval: Duration,
    backup_interval: Option<Duration>,
    pub delete_delay: Duration,
    uploads: usize,
    cache_bytes: usize,
}

impl BucketSettings {
    pub fn random(has_backups: bool, env: &mut Environment) -> BucketSettings {
        BucketSettings {
            task_interval: env.millis(100, 600),
            backup_interval: has_backups.then(|| env.millis(400, 1500)),
            delete_delay: Duration::from_millis(env.between(200, 2000)),
            uploads: env.between(1, 5) as usize,
            // Manifests and indexes take 16 MiB, so the smaller cache has space for 16 blocks.
            cache_bytes: if env.one_in(2) { 17 << 20 } else { 256 << 20 },
        }
    }
}

pub(super) struct BucketWork {
    client: Arc<BucketClient>,
    running: Vec<BoxFuture<'static, ()>>,
    /// The last one is sent next.
    commits: Vec<RemoteLogCommit>,
    /// Whether a response of the controller, or the pause after it, is awaited.
    is_waiting: bool,
    previous: Option<Request>,
}

impl BucketWork {
    pub fn new(setup: &BrokerSetup) -> BucketWork {
        let client = Arc::new(BucketClient::new(setup.node, setup.life, Arc::clone(&setup.clock)));
        BucketWork { client, running: Vec::new(), commits: Vec::new(), is_waiting: false, previous: None }
    }

    pub fn config(&self, settings: BucketSettings) -> RemoteConfig {
        let BucketSettings { task_interval, backup_interval, delete_delay, uploads, cache_bytes } = settings;
        let defaults = RemoteConfig::new(Arc::clone(&self.client) as Arc<_>);
        RemoteConfig { task_interval, backup_interval, delete_delay, uploads, cache_bytes, ..defaults }
    }

    pub fn pause_is_over(&mut self) {
        self.is_waiting = false;
    }
}

impl BrokerProcess {
    pub(super) fn tend_bucket(&mut self, env: &mut Environment) {
        let running = &mut self.bucket.running;
        // Work that ends may free a permit for other work.
        loop {
            running.extend(self.replicas.bucket_work());
            let before = running.len();
            running.retain_mut(|work| work.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
            if running.len() == before {
                break;
            }
        }
        self.bucket.client.send_requests(env);
        if !self.bucket.is_waiting {
            self.commit_remote_logs(env);
        }
    }

    fn commit_remote_logs(&mut self, env: &mut Environment) {
        if self.bucket.commits.is_empty() {
            self.bucket.commits = self.replicas.remote_log_commits();
        }
        let Some(requests) = self.bucket.commits.last().map(RemoteLogCommit::requests) else { return };
        self.bucket.is_waiting = true;
        let request = Request::AlterRemoteLogs(AlterRemoteLogs { sender: self.sender(), requests });
        self.ask(request.clone(), AskPurpose::RemoteLogs, (COMMIT_TIMEOUT, false), env);
        // A request that timed out may arrive after later ones. Faults alone seldom cause that.
        if env.one_in(4)
            && let Some(previous) = self.bucket.previous.replace(request)
        {
            self.ask(previous, AskPurpose::Ignored, (COMMIT_TIMEOUT, false), env);
        }
    }

    pub(super) fn on_remote_logs_response(&mut self, response: Result<Reply, AskFailure>, env: &mut Environment) {
        let Some(commit) = self.bucket.commits.pop() else { return };
        let response = match response {
            Ok(Reply::AlterRemoteLogs(codes)) => codes.map_err(|error| IsrChangeFailure::NotTaken(error.to_string())),
            Ok(_) | Err(AskFailure::Unknown) => Err(IsrChangeFailure::Unknown("no answer".to_owned())),
            Err(AskFailure::NotTaken) => Err(IsrChangeFailure::NotTaken("no active controller".to_owned())),
        };
        self.bucket.is_waiting = !commit.on_response(&response);
        if self.bucket.is_waiting {
            let pause = env.millis(20, 300);
            self.set_timer(env, pause, NodeTimer::CommitAgain);
        }
    }
}
