use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;

use raftsman_coordinator::Incident;
use raftsman_coordinator::runtime::{
    Budgets, Connection, DeletedTopic, Effect, Event, Machine, Now, Origin, Record, RequestId, Shard, Stored,
    TransactionEnd, WriteId,
};
use raftsman_metadata::MetadataImage;
use raftsman_types::{ErrorCode, MonotonicTime, ProducerId, WallTime};
use rand::TryRng;

/// Wall time at monotonic zero.
pub const EPOCH_MS: i64 = 1_000_000;

/// A counter in place of random numbers, so that ids are predictable.
#[derive(Debug, Default)]
pub struct CountingRng(u64);

impl TryRng for CountingRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        self.0 += 1;
        Ok(self.0 as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        self.0 += 1;
        Ok(self.0)
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        self.0 += 1;
        bytes.fill(0);
        let count = self.0.to_be_bytes();
        let start = bytes.len() - count.len();
        bytes[start..].copy_from_slice(&count);
        Ok(())
    }
}

/// The outcome of a request.
#[derive(Debug)]
pub enum RequestOutcome<M: Machine> {
    Reply(Box<M::Reply>),
    Rejected(ErrorCode),
}

/// An effect that is visible outside the shard.
#[derive(Debug)]
pub enum Seen<M: Machine> {
    Wrote(M::Record),
    NotWritten(M::Record),
    Responded(RequestId, RequestOutcome<M>),
    /// The shard has sent a request to another broker. The value is the request's index in `Bench::calls`.
    Called(usize),
    Reloaded,
}

/// An entry of the bench's in-memory log: a record with its transactional producer, if any, or a transaction marker.
#[derive(Debug)]
pub enum Entry<R> {
    Record(R, Option<ProducerId>),
    Marker(ProducerId, TransactionEnd),
}

/// A shard with an in-memory log. Appends succeed and commit immediately, unless a test sets `reject_next` or clears
/// `commits`.
pub struct Bench<M: Machine> {
    pub shard: Shard<M>,
    pub config: Arc<M::Config>,
    pub budgets: Arc<Budgets>,
    pub log: Vec<Entry<M::Record>>,
    pub commits: bool,
    pub reject_next: Option<ErrorCode>,
    /// Requests to other brokers that have no response yet.
    pub calls: Vec<M::Call>,
    /// The cluster metadata, which holds the topics and the per-group settings.
    pub image: Arc<MetadataImage>,
    pub max_record_bytes: usize,
    pub incidents: Vec<Incident>,
    /// When the connection of the next requests was opened. The default is the time of the last load.
    pub connected_ms: Option<u64>,
    loaded_ms: u64,
    now_ms: u64,
    next_request: u64,
    committed: WriteId,
    rng: CountingRng,
}

impl<M: Machine> Bench<M> {
    pub fn new(config: M::Config) -> Bench<M> {
        let config = Arc::new(config);
        let budgets = Arc::default();
        Bench {
            shard: Shard::load(Arc::clone(&config), Arc::clone(&budgets), Stored::default(), now(0)),
            config,
            budgets,
            log: Vec::new(),
            commits: true,
            reject_next: None,
            calls: Vec::new(),
            image: Arc::default(),
            max_record_bytes: usize::MAX,
            incidents: Vec::new(),
            connected_ms: None,
            loaded_ms: 0,
            now_ms: 0,
            next_request: 1,
            committed: WriteId(0),
            rng: CountingRng::default(),
        }
    }

    /// Sends a request and returns its immediate effects.
    pub fn ask(&mut self, version: i16, client_id: &'static str, request: &M::Request) -> (RequestId, Vec<Seen<M>>) {
        let id = RequestId(self.next_request);
        self.next_request += 1;
        let opened_at = MonotonicTime::from_millis(self.connected_ms.unwrap_or(self.loaded_ms));
        let connection = Some(Connection { opened_at, predates_load: opened_at.as_millis() < self.loaded_ms });
        let client_host = "/127.0.0.1".into();
        let keeps_positions = client_id == "py";
        let origin =
            Origin { request: id, version, client_id: client_id.into(), client_host, keeps_positions, connection };
        if let Some(demand) = self.shard.demand(&origin, request).filter(|demand| !self.budgets.admits(demand)) {
            return (id, vec![Seen::Responded(id, RequestOutcome::Rejected(demand.error))]);
        }
        (id, self.step(Event::Request(&origin, request)))
    }

    /// Sends a request that must get its response immediately.
    pub fn respond(&mut self, version: i16, client_id: &'static str, request: &M::Request) -> M::Reply {
        let (id, seen) = self.ask(version, client_id, request);
        let response = seen.into_iter().find_map(|seen| match seen {
            Seen::Responded(responded, RequestOutcome::Reply(reply)) if responded == id => Some(*reply),
            _ => None,
        });
        response.unwrap_or_else(|| panic!("{request:?} was not answered at once"))
    }

    /// Delivers the result of a call.
    pub fn respond_to_call(&mut self, response: M::CallResult) -> Vec<Seen<M>> {
        self.step(Event::CallResult(response))
    }

    /// Advances the clock to `ms`, and fires each timer at its deadline. Returns the effects, grouped by time.
    pub fn pass_to(&mut self, ms: u64) -> Vec<(u64, Vec<Seen<M>>)> {
        let mut all: Vec<(u64, Vec<Seen<M>>)> = Vec::new();
        while let Some(due) = self.shard.next_deadline().filter(|due| due.as_millis() <= ms) {
            self.now_ms = self.now_ms.max(due.as_millis());
            let seen = self.step(Event::Tick);
            match all.last_mut().filter(|(at, _)| *at == self.now_ms) {
                Some((_, earlier)) => earlier.extend(seen),
                None => all.push((self.now_ms, seen)),
            }
        }
        self.now_ms = ms;
        all
    }

    pub fn next_request(&self) -> RequestId {
        RequestId(self.next_request)
    }

    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    pub fn delete_topics(&mut self, topics: &[DeletedTopic]) -> Vec<Seen<M>> {
        self.step(Event::TopicsDeleted(topics))
    }

    pub fn change_topics(&mut self, image: MetadataImage) -> Vec<Seen<M>> {
        self.image = Arc::new(image);
        self.tell_topics()
    }

    fn tell_topics(&mut self) -> Vec<Seen<M>> {
        let image = Arc::clone(&self.image);
        self.step(Event::TopicsChanged(&image))
    }

    /// Commits everything appended so far.
    pub fn commit(&mut self) -> Vec<Seen<M>> {
        self.committed = self.shard.last_write();
        self.step(Event::Committed(self.committed))
    }

    /// Writes a marker that ends a producer's transaction.
    pub fn end_transaction(&mut self, producer: ProducerId, end: TransactionEnd) -> Vec<Seen<M>> {
        self.log.push(Entry::Marker(producer, end));
        let mut seen = self.step(Event::TransactionEnded(producer, end));
        if self.commits {
            seen.extend(self.commit());
        }
        seen
    }

    /// Drops the shard, as when its partition moves to another broker.
    pub fn abandon(&mut self, error: ErrorCode) -> Vec<Seen<M>> {
        self.calls.clear();
        self.step(Event::Abandoned(error))
    }

    /// The state that another broker would load from the encoded log.
    pub fn replayed(&self) -> Stored<M> {
        let mut stored = Stored::default();
        self.replay_from(0, &mut stored);
        stored
    }

    /// Replays the log into `stored`, starting at the entry with index `first`.
    pub fn replay_from(&self, first: usize, stored: &mut Stored<M>) {
        for entry in &self.log[first..] {
            match entry {
                Entry::Record(record, transaction) => {
                    stored.replay(&through_bytes(record), *transaction);
                }
                Entry::Marker(producer, end) => drop(stored.end_transaction(*producer, *end)),
            }
        }
    }

    /// The state that another broker would load from the compacted log. No transaction may be open.
    pub fn compacted(&self) -> M::State {
        let mut ends: HashMap<ProducerId, TransactionEnd> = HashMap::new();
        let mut newest = HashMap::new();
        for (position, entry) in self.log.iter().enumerate().rev() {
            match entry {
                Entry::Marker(producer, end) => drop(ends.insert(*producer, *end)),
                Entry::Record(record, transaction) => {
                    let counts = transaction.is_none_or(|producer| ends[&producer] == TransactionEnd::Committed);
                    if counts {
                        newest.entry(record.key()).or_insert((position, record));
                    }
                }
            }
        }
        let mut records: Vec<_> = newest.into_values().collect();
        records.sort_by_key(|(position, _)| *position);
        let mut state = M::State::default();
        records.into_iter().for_each(|(_, record)| M::replay(&mut state, record));
        state
    }

    /// Loads the shard again from its log.
    pub fn reload(&mut self) -> Vec<Seen<M>> {
        // A broker also drops the old shard first, which releases its part of the budgets.
        self.shard = Shard::load(Arc::clone(&self.config), Arc::default(), Stored::default(), now(0));
        self.shard =
            Shard::load(Arc::clone(&self.config), Arc::clone(&self.budgets), self.replayed(), now(self.now_ms));
        self.loaded_ms = self.now_ms;
        self.committed = WriteId(0);
        self.calls.clear();
        self.tell_topics()
    }

    fn step(&mut self, event: Event<'_, M>) -> Vec<Seen<M>> {
        let mut seen = Vec::new();
        let mut effects = Vec::new();
        self.shard.limit_records(self.max_record_bytes);
        self.shard.step(now(self.now_ms), event, &mut self.rng, &mut effects);
        self.carry_out(effects, &mut seen);
        seen
    }

    fn carry_out(&mut self, effects: Vec<Effect<M>>, seen: &mut Vec<Seen<M>>) {
        for effect in effects {
            match effect {
                Effect::Append { write, transaction, records } => {
                    self.append(write, transaction.map(|producer| producer.id), &records, seen);
                }
                Effect::Call(call) => {
                    seen.push(Seen::Called(self.calls.len()));
                    self.calls.push(call);
                }
                Effect::Reply { request, reply } => {
                    seen.push(Seen::Responded(request, RequestOutcome::Reply(Box::new(reply))))
                }
                Effect::Reject { request, error } => {
                    seen.push(Seen::Responded(request, RequestOutcome::Rejected(error)))
                }
                Effect::Report(incident) => self.incidents.push(incident),
            }
        }
    }

    fn append(
        &mut self,
        write: WriteId,
        transaction: Option<ProducerId>,
        records: &[M::Record],
        seen: &mut Vec<Seen<M>>,
    ) {
        if let Some(error) = self.reject_next.take() {
            seen.extend(records.iter().cloned().map(Seen::NotWritten));
            seen.extend(self.step(Event::NotAppended(error)));
            return;
        }
        self.log.extend(records.iter().map(|record| Entry::Record(record.clone(), transaction)));
        seen.extend(records.iter().cloned().map(Seen::Wrote));
        let early = self.step(Event::Appended);
        assert!(early.is_empty(), "{early:?} left before write {write:?} was committed");
        if self.commits {
            seen.extend(self.commit());
        }
    }
}

fn through_bytes<R: Record>(record: &R) -> R {
    let (key, value) = record.encode().expect("a shard writes what can be encoded");
    let read = R::decode(key, value).expect("a shard writes what can be read").expect("of a known kind");
    assert_eq!(read, *record);
    read
}

pub fn now(ms: u64) -> Now {
    Now { monotonic: MonotonicTime::from_millis(ms), wall: WallTime(EPOCH_MS + ms as i64), ..Now::default() }
}
