use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_types::{BrokerId, ErrorCode};

use super::BrokerProcess;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ConnectionId, EndEvent, Endpoint, Frame, NodeTimer,
};

const TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PeerPurpose {
    /// Asks a transaction's coordinator to verify or add a partition.
    Join(u64),
    /// Reads or writes at a share coordinator.
    ShareState(u64),
    /// Asks a leader to write markers for this broker's coordinator.
    Markers(u64),
    /// Reads batches that a corrupt replica lacks.
    Repair(u64),
    /// Asks whether the broker has a controller.
    Probe,
}

/// Requests to other brokers, each over a connection of its own. In the product requests to one
/// broker share connections and frames.
#[derive(Default)]
pub(super) struct Peers {
    open: BTreeMap<ConnectionId, (PeerPurpose, BrokerId, Option<ClientRequest>)>,
}

impl Peers {
    pub fn is_of(&self, connection: ConnectionId) -> bool {
        self.open.contains_key(&connection)
    }
}

impl BrokerProcess {
    /// Asks another broker. The response goes to `peer_answered`, `None` if there is none.
    pub(super) fn ask_peer(
        &mut self,
        peer: BrokerId,
        request: ClientRequest,
        purpose: PeerPurpose,
        env: &mut Environment,
    ) {
        let connection = env.dial(self.me(), self.setup.life, Endpoint::Broker(peer.0));
        self.peers.open.insert(connection, (purpose, peer, Some(request)));
        self.set_timer(env, TIMEOUT, NodeTimer::PeerGivenUp(connection));
    }

    pub(super) fn peer_event(&mut self, connection: ConnectionId, what: EndEvent, env: &mut Environment) {
        let me = self.me();
        match what {
            EndEvent::Connected => {
                let request = self.peers.open.get_mut(&connection).and_then(|(_, _, request)| request.take());
                if let Some(request) = request {
                    env.send(connection, me, Frame::Request { correlation: 0, request });
                }
            }
            EndEvent::Frame(Frame::Response { response, .. }) => self.end_peer(connection, Some(response), env),
            EndEvent::Frame(_) => {}
            EndEvent::NotConnected { rejected: false } => self.end_peer(connection, None, env),
            EndEvent::NotConnected { rejected: true } | EndEvent::Closed => {
                let open = self.peers.open.get(&connection).map(|(purpose, peer, _)| (*purpose, *peer));
                self.end_peer(connection, None, env);
                if let Some((PeerPurpose::Probe, stopped)) = open {
                    self.redirect.on_probe_result(stopped, false);
                }
            }
        }
    }

    /// Ends a request to another broker. `response` is `None` if it failed or timed out.
    pub(super) fn end_peer(
        &mut self,
        connection: ConnectionId,
        response: Option<ClientResponse>,
        env: &mut Environment,
    ) {
        let Some((purpose, peer, _)) = self.peers.open.remove(&connection) else { return };
        env.close(connection, self.me());
        match (purpose, response) {
            (PeerPurpose::Probe, Some(ClientResponse::Metadata(view))) => {
                self.redirect.on_probe_result(peer, !view.is_stale);
            }
            (PeerPurpose::Probe, _) => self.redirect.on_probe_result(peer, true),
            (PeerPurpose::Repair(id), response) => self.repair.on_range_response(id, response),
            (PeerPurpose::Join(join), Some(ClientResponse::Transaction(reply))) => self.joined(join, Some(*reply), env),
            (PeerPurpose::Join(join), _) => self.joined(join, None, env),
            (PeerPurpose::Markers(call), Some(ClientResponse::TxnMarkersWritten(outcomes))) => {
                self.markers_written(call, peer, outcomes);
            }
            (PeerPurpose::ShareState(ask), Some(ClientResponse::ShareState(reply))) => {
                self.on_share_state_response(ask, reply, env);
            }
            (PeerPurpose::ShareState(ask), _) => {
                self.on_share_state_response(ask, Err(ErrorCode::NetworkException), env);
            }
            (PeerPurpose::Markers(call), _) => self.markers_written(call, peer, Vec::new()),
        }
    }
}
