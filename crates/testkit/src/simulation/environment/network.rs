use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use raftsman_coordinator::groups::Request as GroupRequest;

use super::Environment;
use super::cuts::Cuts;
use super::event::{ClientRequest, ConnectionId, EndEvent, Endpoint, Event, Frame};
use super::time::SimTime;
use crate::simulation::raft::RaftMessage;

/// The port of broker 0. Broker n has this port plus n.
pub(crate) const FIRST_PORT: u16 = 9000;
/// The timeout for a dial that gets no response.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a peer may be silent before its connections break.
const KEEP_ALIVE: Duration = Duration::from_millis(1500);
/// A frame that cannot get through is tried again this often.
const RETRANSMISSION: Duration = Duration::from_millis(40);

/// Connections, which deliver in order, and datagrams, which do not.
#[derive(Debug, Default)]
pub(crate) struct Network {
    /// Blocked directions, from one machine to another.
    pub blocked: BTreeSet<(i32, i32)>,
    /// Machines with a listener that they cannot connect to. Connections in the other direction work.
    pub blocked_ports: BTreeSet<(i32, Endpoint)>,
    /// Cuts between processes on machines that reach each other.
    pub cuts: Cuts,
    /// The endpoints that accept connections, with the `life` of their process.
    pub listening: BTreeMap<Endpoint, u64>,
    /// Machines without power. A dial to them times out instead of being refused.
    pub powered_off: BTreeSet<i32>,
    /// Machines whose process is paused. The kernel accepts connections, but nothing responds.
    pub paused: BTreeSet<i32>,
    connections: BTreeMap<ConnectionId, Connection>,
    /// One in this many datagrams is lost; 0 for none.
    pub lost_one_in: u32,
    /// One in this many datagrams is delivered twice; 0 for none.
    pub repeated_one_in: u32,
    /// The longest a message takes, in microseconds.
    pub max_delay_us: u64,
    /// One in this many requests of groups and transactions arrives after its client has given it up; 0 for none.
    pub late_one_in: u32,
}

#[derive(Debug)]
struct Connection {
    ends: [ConnectionEnd; 2],
    /// The direction from the dialler, and the one to it.
    directions: [Direction; 2],
    stands: bool,
    dialled_at: SimTime,
}

#[derive(Debug)]
struct ConnectionEnd {
    at: Endpoint,
    life: u64,
    closed: bool,
}

#[derive(Debug, Default)]
struct Direction {
    frames: VecDeque<(SimTime, Frame)>,
    arrival_is_due: bool,
}

impl Environment {
    /// Begins to connect.
    pub fn dial(&mut self, from: Endpoint, life: u64, to: Endpoint) -> ConnectionId {
        let id = ConnectionId(self.next_number());
        let end = |at, life| ConnectionEnd { at, life, closed: false };
        let connection = Connection {
            ends: [end(from, life), end(to, 0)],
            directions: [Direction::default(), Direction::default()],
            stands: false,
            dialled_at: self.now(),
        };
        self.network.connections.insert(id, connection);
        let delay = self.delay();
        self.after(delay, Event::Dial(id));
        id
    }

    /// Handles a dial that has arrived at its target. Returns the target if it accepts the connection.
    pub fn dialled(&mut self, id: ConnectionId) -> Option<Endpoint> {
        let delay = self.delay();
        let now = self.now();
        let network = &mut self.network;
        let connection = network.connections.get_mut(&id)?;
        let (from, to) = (connection.ends[0].at, connection.ends[1].at);
        let life = connection.ends[0].life;
        let blocked = &network.blocked;
        let cut = is_blocked(blocked, from, to)
            || is_blocked(blocked, to, from)
            || network.cuts.stop_dial(from, to)
            || network.blocked_ports.contains(&connection.port());
        let (what, wait) = if cut || network.powered_off.contains(&to.host()) {
            let wait = (connection.dialled_at + CONNECT_TIMEOUT) - now;
            (EndEvent::NotConnected { rejected: false }, wait)
        } else if let Some(life) = network.listening.get(&to) {
            connection.ends[1].life = *life;
            connection.stands = true;
            (EndEvent::Connected, delay)
        } else {
            (EndEvent::NotConnected { rejected: true }, delay)
        };
        let is_accepted = matches!(what, EndEvent::Connected);
        if !is_accepted {
            network.connections.remove(&id);
        }
        self.after(wait, Event::End { at: from, life, connection: id, what });
        is_accepted.then_some(to)
    }

    /// Sends a frame to the other end. Does nothing on a closed connection; the sender gets a
    /// separate event for that.
    pub fn send(&mut self, id: ConnectionId, from: Endpoint, frame: Frame) {
        let ready_at = self.now() + self.delay();
        let late = self.network.late_one_in;
        if late == 0 || !may_be_late(from, &frame) || !self.one_in(late) {
            return self.queue(id, from, frame, ready_at);
        }
        let ready_at = ready_at + self.millis(20, 4000);
        self.queue(id, from, frame, ready_at);
        // Either the client's request times out, or a proxy on the way resets the client's side of the connection.
        if !self.one_in(3) {
            let fin_at = ready_at + self.millis(0, 200);
            self.queue(id, from, Frame::Fin, fin_at);
            self.close(id, from);
            let delay = self.delay();
            self.after(delay, Event::End { at: from, life: 0, connection: id, what: EndEvent::Closed });
        }
    }

    fn queue(&mut self, id: ConnectionId, from: Endpoint, frame: Frame, ready_at: SimTime) {
        let Some(connection) = self.network.connections.get_mut(&id) else { return };
        let side = connection.side(from);
        if connection.ends[side].closed {
            return;
        }
        let way = &mut connection.directions[side];
        let ready_at = way.frames.back().map_or(ready_at, |(last, _)| ready_at.max(*last));
        way.frames.push_back((ready_at, frame));
        if !way.arrival_is_due {
            way.arrival_is_due = true;
            self.at(ready_at, Event::Arrival { connection: id, from_dialler: side == 0 });
        }
    }

    /// Delivers a frame that is due. Returns the event for the receiving end.
    pub fn arrive(&mut self, id: ConnectionId, from_dialler: bool) -> Option<(Endpoint, u64, EndEvent)> {
        let now = self.now();
        let side = usize::from(!from_dialler);
        let connection = self.network.connections.get_mut(&id)?;
        let (from, to) = (connection.ends[side].at, connection.ends[1 - side].at);
        let port = connection.port();
        let way = &mut connection.directions[side];
        way.arrival_is_due = false;
        let (ready_at, frame) = way.frames.front()?;
        // A paused process reads nothing, so its frames wait in the kernel.
        let held = is_blocked(&self.network.blocked, from, to)
            || self.network.blocked_ports.contains(&port)
            || self.network.paused.contains(&to.host())
            || self.network.cuts.stop_frame(from, to, frame);
        let next = if *ready_at > now {
            Some(*ready_at)
        } else if held {
            Some(now + RETRANSMISSION)
        } else {
            None
        };
        if let Some(next) = next {
            way.arrival_is_due = true;
            self.at(next, Event::Arrival { connection: id, from_dialler });
            return None;
        }
        let (_, frame) = way.frames.pop_front()?;
        if let Some((next, _)) = way.frames.front() {
            way.arrival_is_due = true;
            let next = *next;
            self.at(next, Event::Arrival { connection: id, from_dialler });
        }
        let connection = self.network.connections.get_mut(&id)?;
        let end = &mut connection.ends[1 - side];
        if end.closed {
            return None;
        }
        let life = end.life;
        if matches!(frame, Frame::Fin) {
            end.closed = true;
            connection.ends[side].closed = true;
            self.network.connections.remove(&id);
            return Some((to, life, EndEvent::Closed));
        }
        Some((to, life, EndEvent::Frame(frame)))
    }

    /// Closes one end. The other end learns of it after all frames that were sent before.
    pub fn close(&mut self, id: ConnectionId, from: Endpoint) {
        self.send(id, from, Frame::Fin);
        if let Some(connection) = self.network.connections.get_mut(&id) {
            let side = connection.side(from);
            connection.ends[side].closed = true;
            connection.directions[1 - side].frames.clear();
            if !connection.stands {
                self.network.connections.remove(&id);
            }
        }
    }

    /// Breaks a connection. Frames in flight are lost, and the two ends notice at different times.
    pub fn break_connection(&mut self, id: ConnectionId) {
        let Some(connection) = self.network.connections.remove(&id) else { return };
        for end in connection.ends.into_iter().filter(|end| !end.closed) {
            let delay = self.delay() + self.delay();
            let what = EndEvent::Closed;
            self.after(delay, Event::End { at: end.at, life: end.life, connection: id, what });
        }
    }

    /// Ends the connections of a process. Its peers are notified only if its kernel is still
    /// running.
    pub fn process_ended(&mut self, host: i32, kernel_lives: bool) {
        self.network.listening.retain(|at, _| at.host() != host);
        let of_it = |(_, c): &(&ConnectionId, &Connection)| c.ends.iter().any(|end| end.at.host() == host);
        let ids: Vec<ConnectionId> = self.network.connections.iter().filter(of_it).map(|(id, _)| *id).collect();
        for id in ids {
            let Some(connection) = self.network.connections.get(&id) else { continue };
            if !connection.stands {
                // A dial to this process that is still in flight is decided when it arrives.
                if connection.ends[0].at.host() == host {
                    self.network.connections.remove(&id);
                }
                continue;
            }
            let side = usize::from(connection.ends[0].at.host() != host);
            let (at, other) = (connection.ends[side].at, &connection.ends[1 - side]);
            let (peer, peer_life, tell) = (other.at, other.life, !other.closed);
            if kernel_lives && self.one_in(2) {
                // What is in the kernel's buffers may still go out.
                self.close(id, at);
            } else if kernel_lives {
                self.break_connection(id);
            } else {
                self.network.connections.remove(&id);
                if tell {
                    let event = Event::End { at: peer, life: peer_life, connection: id, what: EndEvent::Closed };
                    self.after(KEEP_ALIVE, event);
                }
            }
        }
    }

    /// Blocks traffic from one machine to the other. Their connections break when they notice.
    pub fn block(&mut self, from: i32, to: i32) {
        if self.network.blocked.insert((from, to)) {
            let wait = KEEP_ALIVE + self.delay();
            self.after(wait, Event::KeepAlive(from, to));
        }
    }

    /// Blocks the connections from a machine to a listener. They break when their ends notice.
    pub fn block_port(&mut self, from: i32, to: Endpoint) {
        if self.network.blocked_ports.insert((from, to)) {
            let wait = KEEP_ALIVE + self.delay();
            self.after(wait, Event::KeepAlive(from, to.host()));
        }
    }

    /// Marks a process as paused. Its peers may notice.
    pub fn paused(&mut self, host: i32) {
        self.network.paused.insert(host);
        self.after(KEEP_ALIVE, Event::KeepAlive(host, host));
    }

    /// Breaks the connections between two machines if they no longer reach each other.
    pub fn keep_alive(&mut self, one: i32, other: i32) {
        let network = &self.network;
        let ids: Vec<ConnectionId> = if one == other {
            let stopped = network.paused.contains(&one);
            let of_it = |c: &Connection| c.ends.iter().any(|end| end.at.host() == one);
            network.connections.iter().filter(|(_, c)| stopped && of_it(c)).map(|(id, _)| *id).collect()
        } else {
            let is_cut =
                |c: &Connection| network.blocked.contains(&(one, other)) || network.blocked_ports.contains(&c.port());
            let between = |c: &Connection| {
                let hosts = [c.ends[0].at.host(), c.ends[1].at.host()];
                hosts == [one, other] || hosts == [other, one]
            };
            network.connections.iter().filter(|(_, c)| is_cut(c) && between(c)).map(|(id, _)| *id).collect()
        };
        for id in ids {
            self.break_connection(id);
        }
    }

    /// All established connections.
    pub fn standing_connections(&self) -> Vec<ConnectionId> {
        self.network.connections.iter().filter(|(_, c)| c.stands).map(|(id, _)| *id).collect()
    }

    /// The endpoint at the other end of a connection.
    pub fn peer(&self, id: ConnectionId, of: Endpoint) -> Option<Endpoint> {
        let connection = self.network.connections.get(&id)?;
        Some(connection.ends[1 - connection.side(of)].at)
    }

    /// How long one message takes.
    pub fn delay(&mut self) -> Duration {
        let max = self.network.max_delay_us;
        // Mostly short, now and then up to the maximum.
        let us = if self.one_in(12) { self.between(max / 4, max) } else { self.between(20, (max / 8).max(21)) };
        Duration::from_micros(us)
    }

    /// Sends a datagram, which may be lost, late or repeated.
    pub fn send_raft(&mut self, from: i32, to: i32, message: &RaftMessage) {
        let (dialler, listener) = if message.is_response { (to, from) } else { (from, to) };
        let port = (dialler, Endpoint::Controller(listener));
        if self.network.blocked.contains(&(from, to)) || self.network.blocked_ports.contains(&port) {
            return;
        }
        let lost = self.network.lost_one_in;
        if lost > 0 && self.one_in(lost) {
            return;
        }
        let repeated = self.network.repeated_one_in;
        let copies = if repeated > 0 && self.one_in(repeated) { 2 } else { 1 };
        for _ in 0..copies {
            let delay = self.delay();
            self.after(delay, Event::Raft { to, from, message: message.clone() });
        }
    }
}

fn may_be_late(from: Endpoint, frame: &Frame) -> bool {
    let (Endpoint::Client(_), Frame::Request { request, .. }) = (from, frame) else { return false };
    match request {
        ClientRequest::Group(request) => matches!(**request, GroupRequest::OffsetCommit(_)),
        ClientRequest::Produce { transaction, .. } => transaction.is_some(),
        request => matches!(request, ClientRequest::Transaction(..) | ClientRequest::TxnOffsetCommit { .. }),
    }
}

fn is_blocked(blocked: &BTreeSet<(i32, i32)>, from: Endpoint, to: Endpoint) -> bool {
    blocked.contains(&(from.host(), to.host()))
}

impl Connection {
    /// The machine that has dialled, and the listener.
    fn port(&self) -> (i32, Endpoint) {
        (self.ends[0].at.host(), self.ends[1].at)
    }

    fn side(&self, at: Endpoint) -> usize {
        usize::from(self.ends[0].at != at)
    }
}
