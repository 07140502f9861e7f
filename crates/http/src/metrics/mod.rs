//! Serves `GET /metrics`. The other crates count and measure; this module formats their values.
//!
//! Reading order: `table` (all metrics), [`text`], `page` (the format).

mod backup;
mod broker;
mod cleaner;
mod clients;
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
use raftsman_controller::ControllerMetrics;
use raftsman_net::panics::{contain, contained};
use raftsman_net::{NetworkMetrics, ServerTls};

use self::lag::Pieces;
use self::page::Page;
use self::table::{BUILD_INFO, CERTIFICATE_EXPIRY, CLUSTER_INFO, NODE_READY, PANICS, REJECTIONS};
use crate::proxy::ProxyMetrics;

/// The content type of [`text`].
pub(crate) const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// How long the response waits for the number of groups, which requires their changes to be committed.
const GROUPS_TIMEOUT: Duration = Duration::from_secs(1);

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
    let groups =
        async { tokio::time::timeout(GROUPS_TIMEOUT, node.broker.as_ref()?.coordinator.count_groups()).await.ok() };
    let controller = async {
        match &node.controller {
            Some(controller) => controller.measure().await,
            None => None,
        }
    };
    let (groups, controller, lag) = tokio::join!(groups, controller, lag);
    let lag = lag.unwrap_or_default();
    let Measured { started, broker, networks, certificates, proxy, last_backup_ms, .. } = node;
    // Replicas may be locked while they write, so this must not run on the thread of the
    // supervisor.
    let write = move || {
        let mut page = Page::default();
        page.value(&NODE_READY, u8::from(is_ready));
        page.sample(&BUILD_INFO, [raftsman_types::version::NUMBER.into(), raftsman_types::version::commit().into()], 1);
        if let Some(cluster_id) = cluster_id.as_deref() {
            page.sample(&CLUSTER_INFO, [cluster_id.into()], 1);
        }
        page.value(&PANICS, contained());
        page.value(&REJECTIONS, rejections);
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
            clients::write(&mut page, &broker.client_metrics);
            deletion::write(&mut page, &broker.deletion.status.findings());
            backup::write(&mut page, broker.config.remote.as_ref(), &last_backup_ms);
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
    let (first, rest) = next_piece(write).await?;
    if rest.is_finished() {
        return Some(Body::from(first));
    }
    let rest = stream::try_unfold(rest, async |rest| match rest.is_finished() {
        true => Ok(None),
        false => next_piece(|| rest).await.map(Some).ok_or("the metrics could not be written"),
    });
    Some(Body::from_stream(stream::iter([Ok(first)]).chain(rest)))
}

async fn next_piece(pieces: impl FnOnce() -> Pieces + Send + 'static) -> Option<(String, Pieces)> {
    let write = || {
        let mut pieces = pieces();
        (pieces.next_piece(), pieces)
    };
    tokio::task::spawn_blocking(|| contain("a request for metrics", write)).await.ok()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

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
        let text = read(text(node, false, None, 0).await).await;
        assert!(!text.contains("\nraftsman_cluster_info"), "{text}");
        assert!(text.lines().any(|line| line == "raftsman_node_ready 0"), "{text}");
        assert!(!text.contains("{directory=") && !text.contains("\nraftsman_transactions"), "{text}");
    }
}
