use std::collections::BTreeSet;

use super::event::{Endpoint, Frame};

/// The traffic that is blocked between a broker and the controllers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Traffic {
    All,
    /// Heartbeats and their responses.
    Heartbeats,
    /// Updates of the metadata.
    Metadata,
}

/// Cuts between processes whose machines still reach each other. For example, a node's controller
/// reaches its peers while its broker reaches no controller. Connections stay open, and their
/// frames wait.
#[derive(Debug, Default)]
pub(crate) struct Cuts {
    from_controllers: BTreeSet<(i32, Traffic)>,
    /// Pairs of brokers, each in both orders.
    between_brokers: BTreeSet<(i32, i32)>,
}

impl Cuts {
    /// Blocks traffic between a broker and the controllers.
    pub fn cut_from_controllers(&mut self, broker: i32, traffic: Traffic) {
        self.from_controllers.insert((broker, traffic));
    }

    /// Blocks traffic between two brokers.
    pub fn cut_apart(&mut self, one: i32, other: i32) {
        self.between_brokers.extend([(one, other), (other, one)]);
    }

    /// Removes all cuts of a broker.
    pub fn mend(&mut self, broker: i32) {
        self.from_controllers.retain(|(cut, _)| *cut != broker);
        self.between_brokers.retain(|(one, other)| *one != broker && *other != broker);
    }

    pub fn mend_all(&mut self) {
        *self = Cuts::default();
    }

    /// Whether a dial is blocked.
    pub fn stop_dial(&self, from: Endpoint, to: Endpoint) -> bool {
        self.hold(from, to, Traffic::All)
    }

    /// Whether a frame has to wait.
    pub fn stop_frame(&self, from: Endpoint, to: Endpoint, frame: &Frame) -> bool {
        let traffic = match frame {
            Frame::Heartbeat(_) | Frame::HeartbeatReply(_) => Traffic::Heartbeats,
            Frame::Watch { .. } | Frame::Snapshot(_) | Frame::Entry(_) => Traffic::Metadata,
            _ => Traffic::All,
        };
        self.hold(from, to, traffic)
    }

    fn hold(&self, from: Endpoint, to: Endpoint, traffic: Traffic) -> bool {
        match (from, to) {
            (Endpoint::Broker(one), Endpoint::Broker(other)) => self.between_brokers.contains(&(one, other)),
            (Endpoint::Broker(broker), Endpoint::Controller(_))
            | (Endpoint::Controller(_), Endpoint::Broker(broker)) => {
                [Traffic::All, traffic].iter().any(|cut| self.from_controllers.contains(&(broker, *cut)))
            }
            _ => false,
        }
    }
}
