use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_broker::sim::PendingCall;
use raftsman_coordinator::runtime::TransactionEnd;
use raftsman_coordinator::transactions::{CallResult, Markers, Partition, Transactions};
use raftsman_replica::TransactionMarker;
use raftsman_replica::sim::{CommitState, CommitWait};
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, MonotonicTime, TopicIdPartition};

use super::BrokerProcess;
use super::peers::PeerPurpose;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{ClientRequest, ClientResponse, ConnectionId, Frame};
use crate::simulation::invariants::OFFSETS_TOPIC;

/// How long a leader waits for a marker to be committed. After that the coordinator asks again.
const COMMIT_TIMEOUT: Duration = Duration::from_millis(1400);

/// Transaction markers that are not committed in all their partitions yet.
#[derive(Default)]
pub(super) struct MarkerWrites {
    calls: BTreeMap<u64, MarkerCall>,
    local: Vec<LocalMarkers>,
}

/// A request of this broker's coordinator to write markers.
struct MarkerCall {
    call: PendingCall<Transactions>,
    asked: Markers,
    /// The leaders that have not responded yet, with their partitions.
    open: BTreeMap<BrokerId, Vec<Partition>>,
    outcomes: Vec<(Partition, ErrorCode)>,
}

/// Markers in partitions that this broker leads.
struct LocalMarkers {
    for_whom: MarkerRequester,
    writes: Vec<(Partition, MarkerWrite)>,
    gives_up_at: MonotonicTime,
}

#[derive(Debug, Clone, Copy)]
enum MarkerRequester {
    /// The coordinator on this broker.
    Here(u64),
    /// The coordinator on another broker.
    Peer(ConnectionId, u64),
}

enum MarkerWrite {
    Waits(CommitWait),
    Ended(ErrorCode),
}

impl BrokerProcess {
    /// Asks the partitions' leaders to write markers, as `MarkerWriter` does in the product.
    pub(super) fn write_markers(&mut self, call: PendingCall<Transactions>, asked: Markers, env: &mut Environment) {
        let me = BrokerId(self.setup.node);
        let (mut open, mut outcomes) = (BTreeMap::<BrokerId, Vec<Partition>>::new(), Vec::new());
        for (topic, index) in asked.partitions.iter().cloned() {
            let found = self.groups.told.topic_by_name(&topic).and_then(|topic| topic.partition(index));
            match found.map(|found| found.leader) {
                _ if asked.topic_ids.mismatches(&topic, &self.groups.told) => {
                    outcomes.push(((topic, index), ErrorCode::UnknownTopicId));
                }
                // The partition was deleted and needs no marker.
                None => outcomes.push(((topic, index), ErrorCode::None)),
                Some(None) => outcomes.push(((topic, index), ErrorCode::LeaderNotAvailable)),
                Some(Some(leader)) => open.entry(leader).or_default().push((topic, index)),
            }
        }
        let (id, coordinator_epoch) = (env.next_number(), call.coordinator_epoch());
        let by_leader = open.clone();
        self.markers.calls.insert(id, MarkerCall { call, asked: asked.clone(), open, outcomes });
        for (leader, partitions) in by_leader {
            let markers = Markers { partitions, ..asked.clone() };
            if leader == me {
                self.write_markers_here(&markers, coordinator_epoch, MarkerRequester::Here(id), env);
            } else {
                let request = ClientRequest::WriteTxnMarkers { markers, coordinator_epoch };
                self.ask_peer(leader, request, PeerPurpose::Markers(id), env);
            }
        }
        self.respond_to_marker_call(id);
    }

    /// Writes markers for the coordinator on another broker.
    pub(super) fn write_markers_for_peer(
        &mut self,
        (connection, correlation): (ConnectionId, u64),
        markers: &Markers,
        coordinator_epoch: LeaderEpoch,
        env: &mut Environment,
    ) {
        self.write_markers_here(markers, coordinator_epoch, MarkerRequester::Peer(connection, correlation), env);
    }

    fn write_markers_here(
        &mut self,
        markers: &Markers,
        coordinator_epoch: LeaderEpoch,
        for_whom: MarkerRequester,
        env: &mut Environment,
    ) {
        let mut writes = Vec::new();
        for partition in &markers.partitions {
            let written = self.write_marker(markers, partition, coordinator_epoch);
            let node = self.setup.node;
            env.trace.say(env.now(), || {
                let Markers { transactional_id, producer, end, .. } = markers;
                let outcome = written.as_ref().err();
                format!("broker {node} ends {transactional_id} {producer:?} in {partition:?}: {end:?}, {outcome:?}")
            });
            writes.push((partition.clone(), written.map_or_else(MarkerWrite::Ended, MarkerWrite::Waits)));
        }
        let gives_up_at = self.now() + COMMIT_TIMEOUT;
        self.markers.local.push(LocalMarkers { for_whom, writes, gives_up_at });
    }

    fn write_marker(
        &mut self,
        markers: &Markers,
        (topic, partition): &Partition,
        coordinator_epoch: LeaderEpoch,
    ) -> Result<CommitWait, ErrorCode> {
        if markers.topic_ids.mismatches(topic, &self.groups.told) {
            return Err(ErrorCode::UnknownTopicId);
        }
        let found = self.groups.told.topic_by_name(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let at = TopicIdPartition { topic_id: found.id, partition: *partition };
        let Markers { producer, end, bumps_epoch, .. } = *markers;
        let marker = TransactionMarker {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            committed: end == TransactionEnd::Committed,
            coordinator_epoch: coordinator_epoch.0,
            bumps_epoch,
        };
        if **topic == *OFFSETS_TOPIC {
            // The group coordinator writes this marker, because it decides the pending offsets.
            return self.groups.coordinator.end_transaction(at, &marker, &self.replicas);
        }
        self.replicas.end_transaction(at, &marker).map_err(|error| error.error_code())
    }

    /// Responds to the requests whose markers are committed by now.
    pub(super) fn respond_to_markers(&mut self, env: &mut Environment) {
        let (now, me) = (self.now(), self.me());
        let mut written = Vec::new();
        self.markers.local.retain_mut(|local| {
            let is_late = now >= local.gives_up_at;
            for (_, write) in &mut local.writes {
                let MarkerWrite::Waits(wait) = write else { continue };
                *write = match wait.state() {
                    CommitState::Waiting if is_late => MarkerWrite::Ended(ErrorCode::RequestTimedOut),
                    CommitState::Waiting => continue,
                    CommitState::Committed => MarkerWrite::Ended(ErrorCode::None),
                    CommitState::Failed(error) => MarkerWrite::Ended(error.error_code()),
                };
            }
            let outcome = |(partition, write): &(Partition, MarkerWrite)| match write {
                MarkerWrite::Waits(_) => None,
                MarkerWrite::Ended(error) => Some((partition.clone(), *error)),
            };
            let outcomes: Option<Vec<(Partition, ErrorCode)>> = local.writes.iter().map(outcome).collect();
            outcomes.map(|outcomes| written.push((local.for_whom, outcomes))).is_none()
        });
        for (for_whom, outcomes) in written {
            match for_whom {
                MarkerRequester::Here(call) => self.markers_written(call, BrokerId(self.setup.node), outcomes),
                MarkerRequester::Peer(connection, correlation) => {
                    let response = ClientResponse::TxnMarkersWritten(outcomes);
                    env.send(connection, me, Frame::Response { correlation, response });
                }
            }
        }
    }

    /// Records a leader's response. `outcomes` is empty if the leader did not respond.
    pub(super) fn markers_written(&mut self, id: u64, leader: BrokerId, outcomes: Vec<(Partition, ErrorCode)>) {
        let Some(call) = self.markers.calls.get_mut(&id) else { return };
        for partition in call.open.remove(&leader).unwrap_or_default() {
            let outcome = outcomes.iter().find(|(of, _)| *of == partition).map(|(_, error)| *error);
            call.outcomes.push((partition, outcome.unwrap_or(ErrorCode::NetworkException)));
        }
        self.respond_to_marker_call(id);
    }

    /// Gives the coordinator its response once all leaders have responded.
    fn respond_to_marker_call(&mut self, id: u64) {
        if self.markers.calls.get(&id).is_some_and(|call| call.open.is_empty())
            && let Some(MarkerCall { call, asked, outcomes, .. }) = self.markers.calls.remove(&id)
        {
            self.transactions.coordinator.on_call_result(call, CallResult::Markers(asked, outcomes));
        }
    }
}
