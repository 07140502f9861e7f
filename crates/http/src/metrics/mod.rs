//! Serves `GET /metrics`. The other crates count and measure; this module formats their values.
//!
//! Reading order: `table` (all metrics), [`text`], `page` (the format).

#[cfg(test)]
mod alerts;
mod backup;
mod broker;
mod cleaner;
mod clients;
mod conditions;
mod controller;
mod deletion;
#[cfg(test)]
mod documentation;
mod integrity;
mod lag;
mod links;
mod memory;
mod page;
mod partition_budget;
mod process;
mod proxy;
mod queues;
mod quotas;
mod registry;
mod remote;
mod table;

use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::time::{Duration, SystemTime};

use axum::body::Body;
use futures::{StreamExt, stream};
use raftsman_broker::api::BrokerState;
use raftsman_conditions::NodeConditions;
use raftsman_conditions::table::DISK_HUNG;
use raftsman_controller::ControllerMetrics;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::timeout;
use raftsman_net::panics::{contain, contained};
use raftsman_net::{NetworkMetrics, ServerTls};
use tokio::sync::Semaphore;

use self::lag::Pieces;
use self::page::Page;
use self::table::{BUILD_INFO, CERTIFICATE_EXPIRY, CLUSTER_INFO, NODE_READY, PANICS, REJECTIONS};
use crate::ProxyMetrics;

/// The content type of [`text`].
pub(crate) const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// How long the response waits for the number of groups, which requires their changes to be committed.
const GROUPS_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the response waits for conditions that need a lock. It exceeds the wait for a loading share coordinator.
const CONDITIONS_TIMEOUT: Duration = Duration::from_millis(1_500);
/// While a disk hangs, the response is limited to the node's own state after this time.
const HUNG_DISK_TIMEOUT: Duration = Duration::from_secs(1);

/// While a disk hangs, only one thread may wait for the locks of its partitions.
static HUNG_DISK_TURN: Semaphore = Semaphore::const_new(1);

/// The parts of a node that are measured.
#[derive(Clone)]
pub struct Measured {
    pub node_id: i32,
    pub conditions: NodeConditions,
    pub started: SystemTime,
    /// When the last backup was taken, in ms since 1970; 0 if this node does not take them.
    pub last_backup_ms: Arc<AtomicI64>,
    pub broker: Option<Arc<BrokerState>>,
    pub networks: Vec<Arc<NetworkMetrics>>,
    /// The listeners with TLS, by name.
    pub certificates: Vec<(String, Arc<ServerTls>)>,
    pub controller: Option<ControllerMetrics>,
    pub proxy: Option<ProxyMetrics>,
}

/// All metrics of the node, in Prometheus' text format. `None` after a panic, or if the node stops.
pub(crate) async fn text(
    node: Measured,
    is_ready: bool,
    cluster_id: Option<Arc<str>>,
    rejections: u64,
) -> Option<Body> {
    let lag = async { Some(raftsman_broker::lag::of_groups(node.broker.as_ref()?).await) };
    let groups = async { timeout(GROUPS_TIMEOUT, node.broker.as_ref()?.coordinator.count_groups()).await.ok() };
    let controller = async {
        match &node.controller {
            Some(controller) => controller.measure().await,
            None => None,
        }
    };
    let followers = async { node.broker.as_ref()?.replicas.replication_lags(None).await };
    let conditions = node.conditions.collect(node.node_id, CONDITIONS_TIMEOUT);
    let (groups, controller, lag, followers, conditions) = tokio::join!(groups, controller, lag, followers, conditions);
    let lag = lag.unwrap_or_default();
    let own_state = || {
        let mut page = own_state(is_ready, cluster_id.as_deref(), rejections);
        conditions::write(&mut page, &conditions);
        page
    };
    let mut page = own_state();
    let Measured { started, broker, networks, certificates, proxy, last_backup_ms, .. } = node;
    // Replicas may be locked while they write, so this must not run on the thread of the
    // supervisor.
    let write = move || {
        process::write(&mut page, started);
        broker::connections(&mut page, &networks);
        for (listener, tls) in &certificates {
            let expiry = tls.expires_at().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
            page.sample(&CERTIFICATE_EXPIRY, [listener.as_str().into()], expiry.as_secs());
        }
        partition_budget::write(&mut page, broker.as_deref(), controller.as_ref());
        if let Some(broker) = broker {
            broker::write(&mut page, &broker, &groups.unwrap_or_default());
            lag::write_omitted(&mut page, &lag);
            lag::write_replication(&mut page, followers.as_ref());
            clients::write(&mut page, &broker.client_metrics);
            deletion::write(&mut page, &broker.deletion.status.findings());
            backup::write(&mut page, broker.services.remote.as_ref(), &last_backup_ms);
            integrity::write(&mut page, &broker.replicas);
            links::write(&mut page, &broker.links.local());
            memory::write(&mut page, &broker, &networks);
            quotas::write(&mut page, &broker.quotas);
            registry::write(&mut page, &broker.schemas);
        }
        if let Some(metrics) = proxy {
            proxy::write(&mut page, &metrics);
        }
        if let Some(controller) = controller {
            controller::write(&mut page, &controller);
        }
        Pieces::new(page, lag)
    };
    let (first, rest) = if conditions.iter().any(|condition| *condition.kind == DISK_HUNG) {
        match despite_hung_disk(write).await {
            Some(written) => written,
            None => return Some(Body::from(own_state().take_text())),
        }
    } else {
        next_piece(write).await?
    };
    Some(body(first, rest))
}

/// The metrics that need no lock.
fn own_state(is_ready: bool, cluster_id: Option<&str>, rejections: u64) -> Page {
    let mut page = Page::default();
    page.value(&NODE_READY, u8::from(is_ready));
    page.sample(&BUILD_INFO, [raftsman_types::version::NUMBER.into(), raftsman_types::version::commit().into()], 1);
    if let Some(cluster_id) = cluster_id {
        page.sample(&CLUSTER_INFO, [cluster_id.into()], 1);
    }
    page.value(&PANICS, contained());
    page.value(&REJECTIONS, rejections);
    page
}

/// Like [`next_piece`], but gives up if `pieces` waits for a lock that the hung write holds.
async fn despite_hung_disk(pieces: impl FnOnce() -> Pieces + Send + 'static) -> Option<(String, Pieces)> {
    let writing = async {
        let turn = HUNG_DISK_TURN.acquire().await.ok()?;
        next_piece(move || {
            let _turn = turn;
            pieces()
        })
        .await
    };
    timeout(HUNG_DISK_TIMEOUT, writing).await.ok()?
}

fn body(first: String, rest: Pieces) -> Body {
    if rest.is_finished() {
        return Body::from(first);
    }
    let rest = stream::try_unfold(rest, async |rest| match rest.is_finished() {
        true => Ok(None),
        false => next_piece(|| rest).await.map(Some).ok_or("the metrics could not be written"),
    });
    Body::from_stream(stream::iter([Ok(first)]).chain(rest))
}

async fn next_piece(pieces: impl FnOnce() -> Pieces + Send + 'static) -> Option<(String, Pieces)> {
    let write = || {
        let mut pieces = pieces();
        (pieces.next_piece(), pieces)
    };
    spawn_blocking(|| contain("a request for metrics", write)).await.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use raftsman_conditions::Condition;

    use super::*;

    #[tokio::test]
    async fn a_page_that_waits_for_a_hung_disk_is_given_up_and_occupies_one_thread() {
        static HAS_RUN: AtomicBool = AtomicBool::new(false);
        let empty = || Pieces::new(Page::default(), Default::default());
        let (_release, released) = std::sync::mpsc::channel::<()>();
        let hung = despite_hung_disk(move || {
            released.recv().unwrap_err();
            empty()
        });
        let next = despite_hung_disk(move || {
            HAS_RUN.store(true, Ordering::Relaxed);
            empty()
        });
        let (hung, next) = tokio::join!(biased; hung, next);
        assert!(hung.is_none() && next.is_none() && !HAS_RUN.load(Ordering::Relaxed));
    }

    #[tokio::test]
    async fn a_node_without_broker_and_controller_reports_itself() {
        let node = Measured {
            node_id: 1,
            conditions: NodeConditions::default(),
            started: SystemTime::now(),
            last_backup_ms: Arc::default(),
            broker: None,
            networks: Vec::new(),
            certificates: Vec::new(),
            controller: None,
            proxy: None,
        };
        let read = async |body: Option<Body>| {
            String::from_utf8(axum::body::to_bytes(body.unwrap(), usize::MAX).await.unwrap().into()).unwrap()
        };
        let joined = read(text(node.clone(), true, Some("c".into()), 0).await).await;
        assert!(joined.contains("\nraftsman_cluster_info{raftsman_cluster_id=\"c\"} 1\n"), "{joined}");
        assert!(!joined.contains("raftsman_condition"), "{joined}");
        for directory in ["/a", "/b"] {
            node.conditions.raise(directory, Condition::new(&DISK_HUNG, directory));
        }
        let text = read(text(node, false, None, 0).await).await;
        assert!(text.contains("\nraftsman_condition{condition=\"disk-hung\",severity=\"critical\"} 2\n"), "{text}");
        assert!(!text.contains("\nraftsman_cluster_info"), "{text}");
        assert!(text.lines().any(|line| line == "raftsman_node_ready 0"), "{text}");
        assert!(!text.contains("{directory=") && !text.contains("\nraftsman_transactions"), "{text}");
    }
}
