//! Asks the brokers how large and how busy their replicas are, for the balancer.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use raftsman_balancer::{MAX_BYTES, Space};
use raftsman_env::sync::Mutex;
use raftsman_env::task::{spawn_blocking, yield_now};
use raftsman_env::time::{Instant, timeout};
use raftsman_metadata::{BrokerRegistration, BrokerState, MetadataImage};
use raftsman_net::{Exchange, ExpectedNode, Security};
use raftsman_protocol::messages::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use raftsman_types::{ErrorCode, Rates, TRAFFIC_PERIODS, TopicIdPartition};

use crate::decide::{LoadFigures, MoveKind, PlanRequest, Proposals, RepairPhase, RepairReport, propose_moves};

/// How long replica sizes are cached. Sizes change slowly, and brokers read them from many files.
const VALID_FOR: Duration = Duration::from_secs(60);
/// How long they are cached if a repair may be waiting for missing ones.
const INCOMPLETE_VALID_FOR: Duration = Duration::from_secs(5);
/// No move for evenness starts with older traffic, or it could undo what `raftsman balance` has just done.
const TRAFFIC_VALID_FOR: Duration = Duration::from_secs(3);
/// Longer than the time between two plans.
const REPORT_VALID_FOR: Duration = Duration::from_secs(25);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The size limit for a DescribeLogDirs response. It is enough for 200,000 busy replicas, or a million idle ones.
const MAX_RESPONSE_BYTES: usize = 64 << 20;
/// The first version of DescribeLogDirs that reports total and usable bytes (KIP-827).
const VERSION: i16 = 4;

type Surveyed = (Instant, Arc<LoadFigures>);

/// What the balancer has last found. It expires, because plans end when the balancer is off or another controller is
/// active. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(crate) struct BalancerStatus {
    failure: Arc<Mutex<Option<(Instant, String)>>>,
    repairs: Arc<Mutex<Option<Repairs>>>,
}

type Repairs = (Instant, Vec<RepairReport>);

impl BalancerStatus {
    /// Why the last survey lacks a broker's figures.
    pub fn survey_failure(&self) -> Option<String> {
        self.failure.lock().clone().filter(|(at, _)| at.elapsed() < 2 * VALID_FOR).map(|(_, cause)| cause)
    }

    pub fn repairs(&self) -> Vec<RepairReport> {
        self.repairs
            .lock()
            .clone()
            .filter(|(at, _)| at.elapsed() < REPORT_VALID_FOR)
            .map(|(_, all)| all)
            .unwrap_or_default()
    }

    /// Logs each repair that has entered another phase.
    pub fn set_repairs(&self, reports: Vec<RepairReport>) {
        let known = self.repairs();
        for RepairReport { broker, phase, message, .. } in &reports {
            match phase {
                _ if known.iter().any(|it| it.broker == *broker && it.phase == *phase) => {}
                RepairPhase::Waiting => {}
                RepairPhase::Lost => tracing::warn!("{message}"),
                RepairPhase::Complete => tracing::info!("the lost broker {broker} has no replicas left"),
            }
        }
        *self.repairs.lock() = Some((Instant::now(), reports));
    }
}

/// Collects and caches the brokers' replica sizes and disk usage. Clones share the cache.
#[derive(Clone)]
pub(crate) struct LoadSurvey {
    security: Security,
    last: Arc<Mutex<Option<Surveyed>>>,
    pub status: BalancerStatus,
}

impl LoadSurvey {
    pub fn new(security: Security) -> LoadSurvey {
        LoadSurvey { security, last: Arc::default(), status: BalancerStatus::default() }
    }

    /// Plans the next moves on a thread that may block.
    pub async fn plan(&self, request: PlanRequest) -> Proposals {
        let request = Arc::new(request);
        let plan = || async {
            let (figures, request) = (self.figures(&request).await, Arc::clone(&request));
            spawn_blocking(move || propose_moves(&request, &figures)).await.unwrap_or_else(|error| {
                tracing::error!("the balancer made no plan: {error}");
                Proposals::default()
            })
        };
        let proposals = plan().await;
        let evens_out = proposals.moves.iter().any(|it| it.kind == MoveKind::Balance);
        if evens_out && self.drop_outdated_traffic() { plan().await } else { proposals }
    }

    /// Drops the cached figures if the traffic may have changed since. Returns whether it did.
    fn drop_outdated_traffic(&self) -> bool {
        self.last.lock().take_if(|(at, _)| at.elapsed() > TRAFFIC_VALID_FOR).is_some()
    }

    /// Returns the replica sizes and disk usage of all brokers that respond. A partition's size is the size of its
    /// largest reported replica. Returns nothing if the plan does not depend on them.
    async fn figures(&self, request: &PlanRequest) -> Arc<LoadFigures> {
        let (image, is_repairing) = (&request.image, request.has_lost_brokers());
        if !is_repairing && !image.balancer().is_enabled {
            return Arc::default();
        }
        if let Some((at, figures)) = &*self.last.lock()
            && at.elapsed() < if is_repairing && !figures.cover(image) { INCOMPLETE_VALID_FOR } else { VALID_FOR }
        {
            return figures.clone();
        }
        let present = image.brokers.values().filter(|broker| broker.state == BrokerState::Unfenced);
        let asked = present.map(async |broker| match timeout(RESPONSE_TIMEOUT, self.ask(image, broker)).await {
            Ok(response) => (broker, response.map_err(|error| error.to_string())),
            Err(_) => (broker, Err("no response".to_owned())),
        });
        let mut figures = LoadFigures { traffic_periods: TRAFFIC_PERIODS, ..LoadFigures::default() };
        let mut failure = None;
        for (broker, response) in join_all(asked).await {
            let response = match response {
                Ok(response) => response,
                Err(cause) => {
                    tracing::warn!(broker = %broker.id, "the balancer does not know the sizes of replicas: {cause}");
                    failure = Some((Instant::now(), format!("broker {}: {cause}", broker.id)));
                    figures.traffic_periods = 0;
                    continue;
                }
            };
            add(&mut figures, image, broker, &response);
            // Yield after each broker's response, so that this loop does not delay the streams that send metadata to
            // the brokers. They run on the same thread.
            yield_now().await;
        }
        *self.status.failure.lock() = failure;
        let figures = Arc::new(figures);
        *self.last.lock() = Some((Instant::now(), figures.clone()));
        figures
    }

    async fn ask(&self, image: &MetadataImage, broker: &BrokerRegistration) -> io::Result<DescribeLogDirsResponse> {
        let listener = broker.inter_broker().ok_or_else(|| invalid("it has no inter-broker listener"))?;
        let stream = raftsman_net::connect(&listener.host, listener.port, &self.security).await?;
        let mut exchange = Exchange::new(stream, Some("balancer".into()), MAX_RESPONSE_BYTES);
        exchange.negotiate(ExpectedNode { cluster_id: image.cluster_id.as_deref(), node_id: broker.id }).await?;
        let periods = if image.balancer().is_enabled { TRAFFIC_PERIODS as i32 } else { -1 };
        let response =
            exchange.ask(&DescribeLogDirsRequest { topics: None, traffic_periods: periods }, VERSION).await?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => Ok(response),
            rejected => Err(invalid(rejected)),
        }
    }
}

fn invalid(error: impl ToString) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error.to_string())
}

fn add(
    figures: &mut LoadFigures,
    image: &MetadataImage,
    broker: &BrokerRegistration,
    response: &DescribeLogDirsResponse,
) {
    let online = || response.results.iter().filter(|directory| directory.error_code == ErrorCode::None.code());
    let mut sizes: BTreeMap<TopicIdPartition, u64> = BTreeMap::new();
    for topic in online().flat_map(|directory| &directory.topics) {
        let Some(topic_id) = image.topic_ids.get(topic.name.as_str()).copied() else { continue };
        for replica in topic.partitions.iter().filter(|replica| !replica.is_future_key) {
            let at = TopicIdPartition { topic_id, partition: replica.partition_index };
            sizes.insert(at, u64::try_from(replica.partition_size).unwrap_or(0).min(MAX_BYTES));
        }
    }
    let told = online().map(|d| Some((u64::try_from(d.total_bytes).ok()?, u64::try_from(d.usable_bytes).ok()?)));
    if let Some(space) = told.collect::<Option<Vec<_>>>().and_then(Space::of) {
        figures.disks.insert(broker.id, (space, sizes.values().sum()));
    }
    for (at, bytes) in sizes {
        // Use the largest replica's size, because a replica that is still being copied is smaller than the others.
        let size = figures.bytes.entry(at).or_default();
        *size = bytes.max(*size);
    }
    figures.traffic_periods = figures.traffic_periods.min(usize::try_from(response.traffic_periods).unwrap_or(0));
    for it in &response.traffic {
        let Some(topic_id) = image.topic_ids.get(it.topic.as_str()).copied() else { continue };
        let sum = figures.traffic.entry(TopicIdPartition { topic_id, partition: it.partition }).or_default();
        sum.add(&Rates::from_wire(it.written, it.read, &it.history));
    }
}
