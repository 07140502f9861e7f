//! Periodically samples states that are a problem only if they persist.

use std::time::Duration;

use raftsman_broker::BrokerHandle;
use raftsman_conditions::table::{NETWORK_MEMORY, NOT_VOTING, PANIC, REQUESTS_BLOCKED, TASK_FAILING, TOO_FEW_BROKERS};
use raftsman_conditions::{Condition, Kind, NodeConditions};
use raftsman_controller::ControllerMetrics;
use raftsman_http::HttpThread;
use raftsman_metadata::MetadataImage;
use raftsman_net::panics;
use raftsman_net::tick::sleep_until_tick;
use raftsman_settings::node;

use super::services::Service;

const INTERVAL: Duration = Duration::from_secs(5);
/// A problem is reported if all samples of this period show it.
const GRACE: Duration = Duration::from_secs(20);
/// Longer than the balancer caches a survey, so that a broker's restart during one survey is not reported.
const BALANCER_GRACE: Duration = Duration::from_secs(90);
const PANIC_SHOWN: Duration = Duration::from_secs(3600);

pub(crate) struct Sampler<'a> {
    pub conditions: &'a NodeConditions,
    pub node: i32,
    pub broker: Option<&'a BrokerHandle>,
    pub controller: Option<&'a ControllerMetrics>,
    /// The console, the schema registry and the REST proxy.
    pub http: &'a [Option<HttpThread>; 3],
}

impl Sampler<'_> {
    /// Never returns.
    pub async fn run(self) {
        let mut reported_panics = 0;
        loop {
            sleep_until_tick(INTERVAL).await;
            self.sample_memory();
            self.sample_broker_count();
            self.sample_controller();
            for (service, thread) in [Service::Console, Service::Registry, Service::Proxy].into_iter().zip(self.http) {
                if thread.as_ref().is_some_and(HttpThread::has_stopped) {
                    service.report_down(self.conditions, self.node, "it has stopped after a panic");
                }
            }
            let count = panics::contained();
            if std::mem::replace(&mut reported_panics, count) < count {
                let message =
                    format!("a request or task on node {} ended in a panic ({count} since its start)", self.node);
                self.conditions.raise_for(PANIC_SHOWN, "", Condition::new(&PANIC, message));
            }
        }
    }

    fn sample_memory(&self) {
        let Some(broker) = self.broker else { return };
        let lacks_request_memory = broker.network_threads().is_some_and(|threads| threads.lacks_request_memory());
        for (setting, is_exhausted) in [
            (node::QUEUED_MAX_REQUEST_BYTES.name(), lacks_request_memory),
            (node::QUEUED_MAX_RESPONSE_BYTES.name(), broker.state().responses.is_exhausted()),
        ] {
            let message = is_exhausted.then(|| format!("{setting} stays exhausted on broker {}", self.node));
            self.report(&NETWORK_MEMORY, setting, GRACE, message);
        }
        let wait = broker.network_threads().and_then(|threads| threads.longest_memory_wait());
        match wait.filter(|wait| *wait >= GRACE) {
            Some(wait) => {
                let message = format!(
                    "broker {} cannot read requests, because {} is exhausted",
                    self.node,
                    node::QUEUED_MAX_REQUEST_BYTES
                );
                self.conditions.raise("", Condition::new(&REQUESTS_BLOCKED, message).aged(wait));
            }
            None => self.conditions.clear(&REQUESTS_BLOCKED, ""),
        }
    }

    /// The grace period lets the brokers of a new cluster register.
    fn sample_broker_count(&self) {
        let Some(broker) = self.broker.map(BrokerHandle::state) else { return };
        let wanted = broker.config.groups.offsets_topic_replication_factor;
        let message = too_few_brokers(&broker.metadata.load(), self.node, wanted);
        self.report(&TOO_FEW_BROKERS, "", GRACE, message);
    }

    fn sample_controller(&self) {
        let Some(controller) = self.controller else { return };
        let node = self.node;
        // Without a leader no controller catches up, and health checks report the lost quorum instead.
        let reason = controller.why_not_voting().filter(|_| controller.has_leader());
        self.report(&NOT_VOTING, "", GRACE, reason.map(|reason| format!("controller {node} does not vote: {reason}")));
        let cause = controller.why_balancer_lacks_sizes();
        let message =
            cause.map(|cause| format!("the balancer on controller {node} lacks the replica sizes of {cause}"));
        self.report(&TASK_FAILING, "balancer", BALANCER_GRACE, message);
    }

    fn report(&self, kind: &'static Kind, subject: &str, grace: Duration, message: Option<String>) {
        match message {
            Some(message) => self.conditions.raise_after(grace, subject, Condition::new(kind, message)),
            None => self.conditions.clear(kind, subject),
        }
    }
}

fn too_few_brokers(image: &MetadataImage, node: i32, replication_factor: i16) -> Option<String> {
    let brokers = image.brokers.len();
    let is_short = (1..usize::try_from(replication_factor).ok()?).contains(&brokers);
    (is_short && image.topic_by_name("__consumer_offsets").is_none()).then(|| {
        let key = node::OFFSETS_TOPIC_REPLICATION_FACTOR;
        format!("broker {node} has {key}={replication_factor}, but the number of brokers is {brokers}")
    })
}
