use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_controller::actor::NotDecided;
use raftsman_controller::decide::{Reply, Request};
use raftsman_replica::{IsrChangeFailure, IsrChangeResult};
use raftsman_types::BrokerId;

use super::BrokerProcess;
use super::link::IsrResponse;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{ConnectionId, EndEvent, Endpoint, Frame, NodeTimer};

/// The pause between two attempts to find the active controller.
const REDIAL: Duration = Duration::from_millis(30);

#[derive(Debug, Clone)]
pub(super) enum AskPurpose {
    Register,
    AlterPartition,
    CorruptReplica,
    Places,
    RemoteLogs,
    /// Nothing waits for the reply.
    Ignored,
    /// The transaction coordinator needs an unused producer id.
    ProducerId(u64),
    /// A client's request. The reply goes back on the client's connection.
    Forwarded {
        connection: ConnectionId,
        correlation: u64,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AskFailure {
    /// No controller accepted the request.
    NotTaken,
    /// The request may still take effect.
    Unknown,
}

#[derive(Debug)]
struct ControllerAsk {
    request: Request,
    purpose: AskPurpose,
    /// Whether it may be sent again after its outcome became unknown.
    repeats: bool,
    connection: Option<ConnectionId>,
    /// Whether it was sent, on this connection or an earlier one, and has no response yet.
    sent: bool,
}

/// Open requests to the active controller.
#[derive(Debug)]
pub(super) struct Asks {
    controllers: Vec<i32>,
    next: usize,
    active: Option<i32>,
    open: BTreeMap<u64, ControllerAsk>,
    connections: BTreeMap<ConnectionId, u64>,
    /// Connections that carry one report and close.
    reports: BTreeMap<ConnectionId, BrokerId>,
}

impl Asks {
    pub fn new(controllers: &[i32]) -> Asks {
        Asks {
            controllers: controllers.to_vec(),
            next: 0,
            active: None,
            open: BTreeMap::new(),
            connections: BTreeMap::new(),
            reports: BTreeMap::new(),
        }
    }

    pub fn is_of(&self, connection: ConnectionId) -> bool {
        self.connections.contains_key(&connection) || self.reports.contains_key(&connection)
    }

    /// The controller that is believed to be active, or else each controller in turn.
    pub fn target(&mut self) -> i32 {
        self.active.unwrap_or_else(|| {
            self.next = (self.next + 1) % self.controllers.len();
            self.controllers[self.next]
        })
    }

    /// The controller that is believed to be active, or else the next after `last`. A controller that has just failed
    /// is therefore tried last.
    pub fn target_after(&self, last: i32) -> i32 {
        self.active.or_else(|| self.controllers.iter().copied().find(|id| *id > last)).unwrap_or(self.controllers[0])
    }

    pub fn active(&self) -> Option<i32> {
        self.active
    }

    pub fn on_response(&mut self, controller: i32) {
        self.active = Some(controller);
    }

    pub fn disproved(&mut self) {
        self.active = None;
    }
}

impl BrokerProcess {
    /// Sends a request to the active controller. The outcome is passed to `on_response`.
    pub(super) fn ask(
        &mut self,
        request: Request,
        purpose: AskPurpose,
        (timeout, repeats): (Duration, bool),
        env: &mut Environment,
    ) {
        let id = env.next_number();
        self.asks.open.insert(id, ControllerAsk { request, purpose, repeats, connection: None, sent: false });
        self.set_timer(env, timeout, NodeTimer::AskGivenUp(id));
        self.attempt(id, env);
    }

    pub(super) fn attempt(&mut self, id: u64, env: &mut Environment) {
        let target = self.asks.target();
        let Some(ask) = self.asks.open.get_mut(&id).filter(|ask| ask.connection.is_none()) else { return };
        let connection = env.dial(Endpoint::Broker(self.setup.node), self.setup.life, Endpoint::Controller(target));
        ask.connection = Some(connection);
        self.asks.connections.insert(connection, id);
    }

    pub(super) fn ask_event(&mut self, connection: ConnectionId, what: EndEvent, env: &mut Environment) {
        if let Some(unreachable) = self.asks.reports.remove(&connection) {
            if matches!(what, EndEvent::Connected) {
                env.send(connection, self.me(), Frame::PeerReport { unreachable });
                env.close(connection, self.me());
            }
            return;
        }
        let Some(id) = self.asks.connections.get(&connection).copied() else { return };
        let me = self.me();
        let Some(ask) = self.asks.open.get_mut(&id).filter(|ask| ask.connection == Some(connection)) else {
            self.asks.connections.remove(&connection);
            return;
        };
        match what {
            EndEvent::Connected => {
                ask.sent = true;
                let request = ask.request.clone();
                env.send(connection, me, Frame::Ask(Box::new(request)));
            }
            EndEvent::NotConnected { .. } => self.again(id, connection, env),
            EndEvent::Closed => self.no_response(id, connection, env),
            EndEvent::Frame(Frame::Reply(response)) => {
                let peer = env.peer(connection, me);
                env.close(connection, me);
                self.asks.connections.remove(&connection);
                match response {
                    Ok(reply) => {
                        if let Some(Endpoint::Controller(controller)) = peer {
                            self.asks.on_response(controller);
                        }
                        self.asks.open.remove(&id).into_iter().for_each(|ask| {
                            self.on_response(ask.purpose, Ok(reply.clone()), env);
                        });
                    }
                    Err(NotDecided::Unknown) => self.no_response(id, connection, env),
                    Err(NotDecided::NotActive | NotDecided::Overloaded) => {
                        if ask_is_single(&self.asks, id) {
                            self.unsent(id);
                        }
                        self.again(id, connection, env);
                    }
                }
            }
            EndEvent::Frame(_) => {}
        }
    }

    /// Marks a request as not sent, after a controller has responded that it did nothing.
    fn unsent(&mut self, id: u64) {
        if let Some(ask) = self.asks.open.get_mut(&id) {
            ask.sent = false;
        }
    }

    fn no_response(&mut self, id: u64, connection: ConnectionId, env: &mut Environment) {
        let repeats = self.asks.open.get(&id).is_some_and(|ask| ask.repeats || !ask.sent);
        if repeats {
            self.again(id, connection, env);
        } else if let Some(ask) = self.asks.open.remove(&id) {
            self.asks.connections.remove(&connection);
            self.asks.disproved();
            self.on_response(ask.purpose, Err(AskFailure::Unknown), env);
        }
    }

    fn again(&mut self, id: u64, connection: ConnectionId, env: &mut Environment) {
        self.asks.connections.remove(&connection);
        self.asks.disproved();
        if let Some(ask) = self.asks.open.get_mut(&id) {
            ask.connection = None;
            self.set_timer(env, REDIAL, NodeTimer::AskAgain(id));
        }
    }

    pub(super) fn give_up(&mut self, id: u64, env: &mut Environment) {
        let Some(ask) = self.asks.open.remove(&id) else { return };
        if let Some(connection) = ask.connection {
            self.asks.connections.remove(&connection);
            env.close(connection, self.me());
        }
        self.asks.disproved();
        let failure = if ask.sent { AskFailure::Unknown } else { AskFailure::NotTaken };
        self.on_response(ask.purpose, Err(failure), env);
    }

    fn on_response(&mut self, purpose: AskPurpose, response: Result<Reply, AskFailure>, env: &mut Environment) {
        match purpose {
            AskPurpose::Register => self.on_registration_response(response, env),
            AskPurpose::AlterPartition => self.on_isr_response(response),
            AskPurpose::CorruptReplica => self.repair.on_report_response(isr_response(response)),
            AskPurpose::Places => self.directories_reported(response),
            AskPurpose::RemoteLogs => self.on_remote_logs_response(response, env),
            AskPurpose::Ignored => {}
            AskPurpose::ProducerId(call) => self.producer_id_given(call, response),
            AskPurpose::Forwarded { connection, correlation } => self.forwarded(connection, correlation, response, env),
        }
    }

    /// Reports to the controller the brokers whose replication streams were lost.
    pub(super) fn send_reports(&mut self, env: &mut Environment) {
        for unreachable in self.link.take_unreachable() {
            let target = self.asks.target();
            let connection = env.dial(self.me(), self.setup.life, Endpoint::Controller(target));
            self.asks.reports.insert(connection, unreachable);
        }
    }
}

/// Whether the request is never repeated, so that no earlier attempt can still take effect.
fn ask_is_single(asks: &Asks, id: u64) -> bool {
    asks.open.get(&id).is_some_and(|ask| !ask.repeats)
}

pub(super) fn isr_response(response: Result<Reply, AskFailure>) -> IsrResponse {
    match response {
        Ok(Reply::AlterPartition(Ok(results))) => {
            Ok(results.into_iter().map(|result| IsrChangeResult { at: result.at, error: result.error }).collect())
        }
        Ok(Reply::AlterPartition(Err(error))) => Err(IsrChangeFailure::NotTaken(error.to_string())),
        Ok(_) | Err(AskFailure::Unknown) => Err(IsrChangeFailure::Unknown("no answer".to_owned())),
        Err(AskFailure::NotTaken) => Err(IsrChangeFailure::NotTaken("no active controller".to_owned())),
    }
}
