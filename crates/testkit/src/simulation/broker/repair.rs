//! Performs the disk work and the requests of the replicas' repair task.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raftsman_replica::sim::RepairRequest;
use raftsman_rpc::replica as pb;
use raftsman_types::BrokerId;
use tokio::sync::oneshot;

use super::BrokerProcess;
use super::asks::AskPurpose;
use super::link::IsrResponse;
use super::peers::PeerPurpose;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{ClientRequest, ClientResponse, NodeTimer};

/// What the repair task waits for.
#[derive(Default)]
pub(super) struct RepairWork {
    blocking: VecDeque<Box<dyn FnOnce() + Send>>,
    reads: BTreeMap<u64, oneshot::Sender<Result<pb::ReadRangeReply, String>>>,
    report: Option<oneshot::Sender<IsrResponse>>,
}

impl RepairWork {
    pub fn on_range_response(&mut self, id: u64, response: Option<ClientResponse>) {
        if let (Some(sender), Some(ClientResponse::RangeRead(reply))) = (self.reads.remove(&id), response) {
            // The repair may have timed out.
            drop(sender.send(reply));
        }
    }

    pub fn on_report_response(&mut self, response: IsrResponse) {
        let sender = self.report.take().expect("each report has one response");
        sender.send(response).expect("the repair waits for the controller");
    }
}

impl BrokerProcess {
    pub(super) fn tend_repair(&mut self, env: &mut Environment) {
        for request in self.replicas.poll_repair() {
            match request {
                RepairRequest::Blocking(work) => {
                    self.repair.blocking.push_back(work);
                    let wait = if env.one_in(10) { env.millis(5, 200) } else { env.millis(0, 5) };
                    self.set_timer(env, wait, NodeTimer::Repair);
                }
                RepairRequest::ReadRange(request, sender) => {
                    let (id, peer) = (env.next_number(), BrokerId(request.broker_id));
                    self.repair.reads.insert(id, sender);
                    self.ask_peer(peer, ClientRequest::ReadRange(request), PeerPurpose::Repair(id), env);
                }
            }
        }
        if let Some((changes, sender)) = self.link.take_corruption_report() {
            self.repair.report = Some(sender);
            self.alter_partition(changes, AskPurpose::CorruptReplica, env);
        }
    }

    pub(super) fn run_repair_work(&mut self, env: &mut Environment) {
        if self.stalled {
            self.set_timer(env, Duration::from_millis(50), NodeTimer::Repair);
        } else if let Some(work) = self.repair.blocking.pop_front() {
            work();
        }
    }
}
