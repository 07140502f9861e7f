//! Liveness and readiness endpoints of `health.listener`. `GET /health` returns 200 once the node
//! has started, until it fails; otherwise 503. `GET /serving` returns 200 while clients may be sent
//! to the node, and `GET /ready` if its replicas have also caught up since startup, its controller
//! votes and it has its OAuth signing keys, so that a rolling update may continue. `GET /metrics` returns the metrics.
//!
//! A node with a full disk stays ready: it still serves everything but Produce, and taking it out
//! of service would not help anybody.

use std::path::PathBuf;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HeaderName};
use raftsman_broker::cluster::StatusSnapshot;
use raftsman_config::BearerToken;
use raftsman_metadata::{Authorizer, MetadataImage};
use raftsman_net::SaslServer;
use tokio::sync::watch;

use crate::metrics::{self, Measured};

/// The health of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    /// `None` until the node has formed or joined a cluster.
    pub cluster_id: Option<Arc<str>>,
    /// Whether the node serves clients or, if it has no broker, whether it belongs to a cluster.
    pub is_ready: bool,
    /// Why the node has failed and what to do about it.
    pub failure: Option<String>,
}

/// What the responses are about.
#[derive(Clone)]
pub struct NodeHandles {
    pub status: watch::Receiver<Status>,
    pub measured: Measured,
    pub authorizer: Authorizer,
    pub metrics_token: Option<BearerToken>,
    /// The SASL configurations of the Kafka listeners.
    pub sasl: Vec<Arc<SaslServer>>,
}

impl NodeHandles {
    /// The node's metadata. Empty if it has no broker and its controller has stopped.
    pub(crate) fn image(&self) -> Arc<MetadataImage> {
        match &self.measured.broker {
            Some(broker) => broker.metadata.load(),
            None => Arc::new(self.measured.controller.as_ref().and_then(|it| it.image()).unwrap_or_default()),
        }
    }
}

pub(crate) async fn health(State(node): State<NodeHandles>) -> (StatusCode, String) {
    let full = node.measured.broker.map(|broker| broker.replicas.full_directories()).unwrap_or_default();
    let mut status = node.status.borrow().clone();
    if node.authorizer.is_configured() || node.metrics_token.is_some() {
        // The reason may name a topic.
        status.failure = status.failure.map(|_| "the node's log says why".to_owned());
    }
    respond(&status, &full)
}

pub(crate) async fn serving(State(node): State<NodeHandles>) -> (StatusCode, String) {
    readiness(&node, Some(0), None)
}

pub(crate) async fn ready(State(node): State<NodeHandles>) -> (StatusCode, String) {
    rollout_readiness(&node, true)
}

/// A node keeps its signing keys once it has them, so an outage of the provider fails only nodes that start during it.
pub(crate) fn rollout_readiness(node: &NodeHandles, needs_keys: bool) -> (StatusCode, String) {
    let catching_up = node.measured.broker.as_ref().map_or(Some(0), |broker| broker.replicas.catching_up());
    let response = readiness(node, catching_up, node.measured.controller.as_ref().and_then(|it| it.why_not_voting()));
    if response.0 == StatusCode::OK && needs_keys && node.sasl.iter().any(|server| server.awaits_keys()) {
        return (StatusCode::SERVICE_UNAVAILABLE, "not ready: the node has no OAuth signing keys yet\n".to_owned());
    }
    match node.measured.broker.as_ref().and_then(|broker| broker.replicas.awaited_peer()) {
        Some(peer) if response.0 == StatusCode::OK => {
            (StatusCode::SERVICE_UNAVAILABLE, format!("not ready: broker {peer} has not reached this broker yet\n"))
        }
        _ => response,
    }
}

/// `catching_up` is the number of replicas to wait for; `None` if that is not known yet.
fn readiness(node: &NodeHandles, catching_up: Option<usize>, not_voting: Option<&str>) -> (StatusCode, String) {
    let broker = node.measured.broker.as_ref().map(|broker| broker.broker_status.snapshot());
    let reason = match (why_not_ready(&node.status.borrow(), broker.as_ref()), catching_up, not_voting) {
        (Some(reason), ..) => reason.to_owned(),
        (None, _, Some(reason)) => format!("the controller does not vote: {reason}"),
        (None, None, None) => "the node is starting".to_owned(),
        (None, Some(0), None) => return (StatusCode::OK, "ready\n".to_owned()),
        (None, Some(replicas), None) => format!("{replicas} of its replicas are still catching up"),
    };
    (StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {reason}\n"))
}

/// Why clients should not be sent to the node now.
fn why_not_ready(status: &Status, broker: Option<&StatusSnapshot>) -> Option<&'static str> {
    match broker {
        _ if status.failure.is_some() => Some("the node has failed, /health says why"),
        _ if !status.is_ready => Some("the node is starting"),
        Some(broker) if broker.stopping => Some("the broker is stopping"),
        Some(broker) if !broker.unfenced => Some("the controller has fenced the broker"),
        _ => None,
    }
}

pub(crate) async fn metrics(
    State(node): State<NodeHandles>,
) -> Result<([(HeaderName, &'static str); 1], Body), StatusCode> {
    let Status { is_ready, cluster_id, .. } = node.status.borrow().clone();
    let text = metrics::text(node.measured, is_ready, cluster_id, node.authorizer.rejections())
        .await
        .ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok(([(CONTENT_TYPE, metrics::CONTENT_TYPE)], text))
}

fn respond(status: &Status, full_directories: &[PathBuf]) -> (StatusCode, String) {
    let cluster_id = status.cluster_id.as_deref().unwrap_or("unknown");
    let (code, mut text) = match (&status.failure, status.is_ready) {
        (None, true) => (StatusCode::OK, format!("ready\ncluster.id={cluster_id}\n")),
        (None, false) => (StatusCode::SERVICE_UNAVAILABLE, format!("starting\ncluster.id={cluster_id}\n")),
        (Some(failure), _) => (StatusCode::SERVICE_UNAVAILABLE, format!("failed\n{failure}\n")),
    };
    for directory in full_directories {
        text += &format!(
            "full: the disk of log directory {} has no more free space than log.dirs.reserved.bytes: Produce to the replicas in it \
             is refused until there is more; free some, for example by a shorter retention.ms\n",
            directory.display()
        );
    }
    (code, text)
}

#[cfg(test)]
mod tests {
    use raftsman_types::BrokerEpoch;

    use super::*;

    #[test]
    fn clients_are_only_sent_to_a_broker_that_is_part_of_the_cluster() {
        let ready = Status { is_ready: true, ..Status::default() };
        let broker = |unfenced, stopping| StatusSnapshot {
            epoch: BrokerEpoch(1),
            unfenced,
            admitted: true,
            stopping,
            may_shut_down: false,
            failure: None,
        };
        assert_eq!(why_not_ready(&ready, None), None, "a controller");
        assert_eq!(why_not_ready(&ready, Some(&broker(true, false))), None);
        let reasons = [
            why_not_ready(&Status::default(), Some(&broker(true, false))),
            why_not_ready(&ready, Some(&broker(false, false))),
            why_not_ready(&ready, Some(&broker(true, true))),
            why_not_ready(&Status { failure: Some("why".to_owned()), ..ready }, None),
        ];
        for (reason, word) in reasons.iter().zip(["starting", "fenced", "stopping", "failed"]) {
            assert!(reason.is_some_and(|reason| reason.contains(word)), "{reason:?}");
        }
    }

    #[test]
    fn a_node_with_a_full_disk_reports_it_and_stays_ready() {
        let ready = Status { cluster_id: Some("c".into()), is_ready: true, failure: None };
        assert_eq!(respond(&ready, &[]), (StatusCode::OK, "ready\ncluster.id=c\n".to_owned()));
        let (code, text) = respond(&ready, &["/data/a".into(), "/data/b".into()]);
        assert_eq!(code, StatusCode::OK);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[..2], ["ready", "cluster.id=c"]);
        for (line, directory) in lines[2..].iter().zip(["/data/a ", "/data/b "]) {
            for word in ["full: ", directory, "Produce", "refused", "retention.ms"] {
                assert!(line.contains(word), "{word:?} is missing in {line:?}");
            }
        }
        assert_eq!(lines.len(), 4);
        let failed = Status { failure: Some("why".to_owned()), ..ready };
        assert_eq!(respond(&failed, &[]), (StatusCode::SERVICE_UNAVAILABLE, "failed\nwhy\n".to_owned()));
    }
}
