use std::collections::{BTreeMap, HashMap};

use super::{Effect, Machine, Record, RequestId, WriteId};

/// The minimum capacity that `DeferredResponses::uncommitted` keeps when it shrinks.
const SUBJECTS_KEPT: usize = 256;

/// A response, or a request to another broker, that is held until the records it depends on are committed.
#[derive(Debug)]
pub(super) enum Outgoing<M: Machine> {
    Reply(RequestId, M::Reply),
    Call(M::Call),
}

impl<M: Machine> Outgoing<M> {
    /// The request that this message responds to, or `None` for an [`Outgoing::Call`].
    pub fn request(&self) -> Option<RequestId> {
        match self {
            Outgoing::Reply(request, _) => Some(*request),
            Outgoing::Call(_) => None,
        }
    }
}

impl<M: Machine> From<Outgoing<M>> for Effect<M> {
    fn from(outgoing: Outgoing<M>) -> Effect<M> {
        match outgoing {
            Outgoing::Reply(request, reply) => Effect::Reply { request, reply },
            Outgoing::Call(call) => Effect::Call(call),
        }
    }
}

/// Responses and calls that wait until the records they depend on are committed.
#[derive(Debug)]
pub(super) struct DeferredResponses<M: Machine> {
    last: WriteId,
    committed: WriteId,
    /// For each [`Record::Subject`] with uncommitted writes, the id of its latest write.
    uncommitted: HashMap<<M::Record as Record>::Subject, WriteId>,
    parked: BTreeMap<WriteId, Vec<Outgoing<M>>>,
}

impl<M: Machine> Default for DeferredResponses<M> {
    fn default() -> DeferredResponses<M> {
        DeferredResponses {
            last: WriteId::default(),
            committed: WriteId::default(),
            uncommitted: HashMap::new(),
            parked: BTreeMap::new(),
        }
    }
}

impl<M: Machine> DeferredResponses<M> {
    /// The id that the next write will have.
    pub fn next_write(&self) -> WriteId {
        WriteId(self.last.0 + 1)
    }

    pub fn start_write(&mut self) -> WriteId {
        self.last = self.next_write();
        self.last
    }

    /// Records that the entity that `record` changes (its [`Record::Subject`]) has uncommitted changes until `write` is
    /// committed.
    pub fn touch(&mut self, record: &M::Record, write: WriteId) {
        self.uncommitted.insert(record.subject(), write);
    }

    pub fn last_write_to(&self, subject: &<M::Record as Record>::Subject) -> WriteId {
        self.uncommitted.get(subject).copied().unwrap_or_default()
    }

    pub fn last_write(&self) -> WriteId {
        self.last
    }

    /// Holds each message until the write that it depends on is committed. If that write is already committed, the
    /// message is added to `effects` immediately.
    pub fn park(&mut self, outgoing: Vec<(Outgoing<M>, WriteId)>, effects: &mut Vec<Effect<M>>) {
        for (message, after) in outgoing {
            if after <= self.committed {
                effects.push(message.into());
            } else {
                self.parked.entry(after).or_default().push(message);
            }
        }
    }

    pub fn on_committed(&mut self, write: WriteId, effects: &mut Vec<Effect<M>>) {
        let write = write.min(self.last);
        if write <= self.committed {
            return;
        }
        self.committed = write;
        self.uncommitted.retain(|_, last| *last > write);
        // `retain` scans the map's whole capacity, so shrink the map, or one large write would slow all later commits.
        self.uncommitted.shrink_to(SUBJECTS_KEPT);
        let waiting = self.parked.split_off(&WriteId(write.0 + 1));
        let released = std::mem::replace(&mut self.parked, waiting).into_values().flatten();
        effects.extend(released.map(Effect::from));
    }

    /// Removes all waiting responses and returns their requests.
    pub fn drain(&mut self) -> impl Iterator<Item = RequestId> {
        std::mem::take(&mut self.parked).into_values().flatten().filter_map(|outgoing| outgoing.request())
    }
}
