use raftsman_broker::sim::{batches, found, inspect, is_temporary, only_acquired, with_any};
use raftsman_coordinator::share_partition::{
    AcknowledgedBatch, AcquireRequest, BatchRange, KeptPartition, LeaderLog, Limits, SessionEnd, SharePartition,
};
use raftsman_coordinator::share_state::{Action, EpochHistory, Key, Reply, Request, Stored};
use raftsman_protocol::Str;
use raftsman_records::RecordBatch;
use raftsman_replica::{Clock, FetchError, FetchRead, Isolation, ReplicaManager, ReplicaRole};
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

use super::BrokerProcess;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{SharePortion, ShareRequest};
use crate::simulation::history::shares::{ShareEvent, ShareLeader};

/// Special timestamps of ListOffsets.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const FETCH_BYTES: usize = 1000;
/// How often to read again if other members have acquired the records meanwhile.
const TRIES: usize = 10;

/// A share group's state in a partition that this broker leads, for one leader epoch.
pub(super) struct LedPartition {
    origin: ShareLeader,
    pub(super) limits: Limits,
    stage: LeadingStage,
}

/// The first number of each variant is the id of a request to the share coordinator.
enum LeadingStage {
    /// Reading what the previous leader stored.
    Reads(u64),
    /// Storing the group's start offset.
    Begins(u64, KeptPartition),
    /// Serving members. While a write is under way, the pair has its request id and the last change
    /// in it.
    Leads(KeptPartition, Option<(u64, u64)>),
    /// Failed; the state has to be loaded again.
    Lost(ErrorCode),
}

impl LedPartition {
    pub fn origin(&self) -> ShareLeader {
        self.origin.clone()
    }

    pub fn is_loading(&self) -> bool {
        matches!(self.stage, LeadingStage::Reads(_) | LeadingStage::Begins(..))
    }

    pub fn is_writing(&self) -> bool {
        matches!(self.stage, LeadingStage::Leads(_, Some(_))) || self.is_loading()
    }

    pub fn is_busy(&self) -> bool {
        self.is_writing() || matches!(&self.stage, LeadingStage::Leads(kept, _) if kept.machine().is_held())
    }

    /// Whether the share coordinator has stored a change; `None` while that is not known.
    pub fn stored(&self, change: u64) -> Option<Result<(), ErrorCode>> {
        match &self.stage {
            LeadingStage::Leads(kept, _) => kept.has_stored(change).then_some(Ok(())),
            LeadingStage::Lost(error) => Some(Err(*error)),
            LeadingStage::Reads(_) | LeadingStage::Begins(..) => None,
        }
    }

    fn waits_for(&self, ask: u64) -> bool {
        match &self.stage {
            LeadingStage::Reads(of) | LeadingStage::Begins(of, _) | LeadingStage::Leads(_, Some((of, _))) => *of == ask,
            LeadingStage::Leads(_, None) | LeadingStage::Lost(_) => false,
        }
    }
}

impl BrokerProcess {
    /// Starts to load a group's state in a partition that this broker leads, unless it is there.
    pub(super) fn lead(&mut self, group: &Str, at: TopicIdPartition, limits: Limits, env: &mut Environment) {
        let Some(epoch) = self.leader_epoch_of(at) else {
            self.shares.current.remove(&(group.clone(), at));
            return;
        };
        let known = self.shares.led_now(group, at);
        if known.is_some_and(|(_, led)| led.origin.epoch == epoch && !matches!(led.stage, LeadingStage::Lost(_))) {
            return;
        }
        let origin = ShareLeader { group: group.clone(), at, epoch, number: env.next_number() };
        let request = Request { key: key(&origin), action: Action::Read { leader_epoch: epoch.0 } };
        let ask = self.ask_share_state(request, env);
        self.shares.current.insert((group.clone(), at), origin.number);
        self.shares.led.insert(origin.number, LedPartition { origin, limits, stage: LeadingStage::Reads(ask) });
    }

    fn leader_epoch_of(&self, at: TopicIdPartition) -> Option<LeaderEpoch> {
        let state = self.replicas.manager().partition_state(at)?;
        (state.role == ReplicaRole::Leader).then_some(state.leader_epoch)
    }

    /// Advances the partition that waits for this reply of the share coordinator.
    pub(in crate::simulation::broker) fn share_state_told(&mut self, ask: u64, reply: Reply, env: &mut Environment) {
        let number = self.shares.led.iter().find(|(_, led)| led.waits_for(ask)).map(|(number, _)| *number);
        let Some((number, led)) = number.and_then(|number| self.shares.led.remove_entry(&number)) else { return };
        let LedPartition { origin, limits, stage } = led;
        let is_leader = self.leader_epoch_of(origin.at) == Some(origin.epoch);
        let stage = match (stage, reply) {
            (LeadingStage::Reads(_), Ok(Some(stored))) => self.begin(&origin, &limits, &stored, env),
            (LeadingStage::Reads(_), Ok(None)) => LeadingStage::Lost(ErrorCode::UnknownServerError),
            (LeadingStage::Begins(_, kept), Ok(_)) => LeadingStage::Leads(kept, None),
            (LeadingStage::Leads(mut kept, Some((_, changes))), Ok(_)) => {
                kept.written(changes);
                self.write(&origin, kept, env)
            }
            // The write may or may not have been stored, so it is repeated.
            (LeadingStage::Leads(kept, _), Err(error)) if is_temporary(error) && is_leader => {
                self.write(&origin, kept, env)
            }
            (_, Err(error)) => {
                LeadingStage::Lost(if is_temporary(error) { ErrorCode::NotLeaderOrFollower } else { error })
            }
            (stage, Ok(_)) => stage,
        };
        self.shares.led.insert(number, LedPartition { origin, limits, stage });
    }

    /// Continues from the state that the previous leader stored.
    fn begin(&mut self, origin: &ShareLeader, limits: &Limits, stored: &Stored, env: &mut Environment) -> LeadingStage {
        let log = leader_log(self.replicas.manager(), origin, stored).map_err(|error| error.error_code());
        let mut loaded = log.and_then(|log| KeptPartition::load(stored, log, limits));
        if let Ok((kept, _)) = &mut loaded {
            kept.machine_mut().restart_backoffs(self.now(), limits, None);
        }
        match loaded {
            Err(error) => LeadingStage::Lost(error),
            Ok((kept, None)) => LeadingStage::Leads(kept, None),
            Ok((kept, Some(first))) => {
                let request = Request { key: key(origin), action: Action::Write(first) };
                LeadingStage::Begins(self.ask_share_state(request, env), kept)
            }
        }
    }

    /// Sends the unstored changes to the share coordinator.
    fn write(&mut self, origin: &ShareLeader, mut kept: KeptPartition, env: &mut Environment) -> LeadingStage {
        let write = kept.next_write().map(|(changes, change)| {
            let request = Request { key: key(origin), action: Action::Write(change) };
            (self.ask_share_state(request, env), changes)
        });
        LeadingStage::Leads(kept, write)
    }

    /// Starts a write of the unstored changes, unless one is under way.
    fn store(&mut self, number: u64, env: &mut Environment) {
        let Some(LedPartition { origin, limits, stage }) = self.shares.led.remove(&number) else { return };
        let stage = match stage {
            LeadingStage::Leads(mut kept, None) => match kept.begin_writing() {
                true => self.write(&origin, kept, env),
                false => LeadingStage::Leads(kept, None),
            },
            stage => stage,
        };
        self.shares.led.insert(number, LedPartition { origin, limits, stage });
    }

    /// Applies a member's acknowledgements. Returns the number of the change.
    pub(super) fn note(
        &mut self,
        number: u64,
        member: &Str,
        limits: &Limits,
        batches: &[AcknowledgedBatch],
        env: &mut Environment,
    ) -> Result<u64, ErrorCode> {
        let now = self.now();
        let led = self.shares.led.get_mut(&number).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let origin = led.origin.clone();
        let kept = match &mut led.stage {
            LeadingStage::Leads(kept, _) => kept,
            LeadingStage::Lost(error) => return Err(*error),
            LeadingStage::Reads(_) | LeadingStage::Begins(..) => return Err(ErrorCode::NotLeaderOrFollower),
        };
        kept.machine_mut().expire(now, limits);
        let noted = kept.machine_mut().acknowledge(now, limits, member, batches);
        let change = kept.machine().changes();
        if noted.is_ok() {
            let until = now + limits.lock;
            let retry_at = now + limits.backoff;
            let news =
                ShareEvent::Message { by: origin, member: member.clone(), batches: batches.to_vec(), until, retry_at };
            self.shares.news.push(news);
        }
        self.store(number, env);
        noted.map(|()| change)
    }

    pub(super) fn release(
        &mut self,
        number: u64,
        member: &Str,
        limits: &Limits,
        end: SessionEnd,
        env: &mut Environment,
    ) {
        let Some(led) = self.shares.led.get_mut(&number) else { return };
        if let LeadingStage::Leads(kept, _) = &mut led.stage {
            kept.machine_mut().release(self.setup.clock.monotonic(), member, limits, end);
            let news = ShareEvent::Released { by: led.origin.clone(), member: member.clone() };
            self.shares.news.push(news);
            self.store(number, env);
        }
    }

    /// Acquires the next available records for a member. There may be none.
    pub(super) fn acquire(
        &mut self,
        number: u64,
        request: &ShareRequest,
        env: &mut Environment,
    ) -> Result<SharePortion, ErrorCode> {
        let portion = self.try_to_acquire(number, request);
        self.store(number, env);
        portion
    }

    fn try_to_acquire(&mut self, number: u64, request: &ShareRequest) -> Result<SharePortion, ErrorCode> {
        let (now, limits) = (self.now(), &request.limits);
        let wall = self.setup.clock.wall();
        let rules = request.rules;
        for _ in 0..TRIES {
            let led = self.shares.led.get_mut(&number).ok_or(ErrorCode::NotLeaderOrFollower)?;
            let origin = led.origin.clone();
            let machine = match &mut led.stage {
                LeadingStage::Leads(kept, _) => kept.machine_mut(),
                LeadingStage::Lost(error) => return Err(*error),
                LeadingStage::Reads(_) | LeadingStage::Begins(..) => return Err(ErrorCode::NotLeaderOrFollower),
            };
            machine.set_rules(rules);
            machine.set_wall_time(wall);
            machine.expire(now, limits);
            let mut has_read_ahead = false;
            if let Some((from, _)) = machine.next_to_inspect(limits) {
                let (batches, found) = read(self.replicas.manager(), &origin, from, machine)?;
                let inspection = inspect((&batches, &found), from, usize::MAX, rules, wall);
                machine.inspect(limits, &inspection.map_err(|_| ErrorCode::CorruptMessage)?);
                has_read_ahead = !batches.is_empty();
            }
            let from = match machine.next_offset(limits) {
                Some(from) => from,
                None if has_read_ahead => continue,
                None => break,
            };
            let (batches, found) = read(self.replicas.manager(), &origin, from, machine)?;
            if batches.is_empty() && from >= machine.start() {
                break;
            }
            let wish = AcquireRequest {
                member: &request.member,
                max_records: request.max_records,
                is_strict: true,
                batch_size: 3,
            };
            let acquired = machine.acquire(now, limits, wish, from, &found);
            if !acquired.is_empty() {
                let (member, until) = (request.member.clone(), now + limits.lock);
                let batches = with_any(batches, &acquired);
                let records = batches.iter().flat_map(RecordBatch::records).flatten();
                let delivered = records.filter_map(|record| {
                    let range = acquired.iter().find(|range| (range.first..=range.last).contains(&record.offset))?;
                    Some(ShareEvent::Delivered { by: origin.clone(), record, attempt: range.deliveries, rules, wall })
                });
                self.shares.news.extend(delivered.filter(|_| rules.needs_inspection()));
                self.shares.news.push(ShareEvent::Acquired {
                    by: origin,
                    member,
                    records: acquired.clone(),
                    now,
                    until,
                });
                let records = batches.iter().map(|batch| only_acquired(batch, &acquired)).collect();
                return Ok(SharePortion { records, acquired });
            }
        }
        Ok(SharePortion::default())
    }
}

fn key(origin: &ShareLeader) -> Key {
    Key { group: origin.group.clone(), topic: origin.at.topic_id.0, partition: origin.at.partition }
}

fn leader_log(replicas: &ReplicaManager, origin: &ShareLeader, stored: &Stored) -> Result<LeaderLog, FetchError> {
    let ShareLeader { at, epoch, .. } = *origin;
    let list = |timestamp| replicas.list_offset(at, timestamp, Isolation::ReadUncommitted, Some(epoch));
    let end_of = |wanted| replicas.offset_for_leader_epoch(at, Some(epoch), wanted);
    let latest = list(LATEST)?.offset;
    let mut comparison = stored.history.compare(epoch);
    while let Some(wanted) = comparison.next_epoch() {
        comparison.observe(end_of(wanted)?);
    }
    let history = EpochHistory::of_log(epoch, end_of)?;
    Ok(LeaderLog { epoch, history, first: list(EARLIEST)?.offset, latest, common_end: comparison.common_end() })
}

/// Reads batches, and trims the share partition to the log.
fn read(
    replicas: &ReplicaManager,
    origin: &ShareLeader,
    from: Offset,
    machine: &mut SharePartition,
) -> Result<(Vec<RecordBatch>, Vec<BatchRange>), ErrorCode> {
    let read = FetchRead {
        fetch_offset: from,
        current_leader_epoch: Some(origin.epoch),
        last_fetched_epoch: None,
        max_bytes: FETCH_BYTES,
        at_least_one: true,
        isolation: Isolation::ReadUncommitted,
        allows_follower: false,
    };
    match replicas.fetch(origin.at, read) {
        Ok(fetched) => {
            machine.trim(fetched.log_start_offset, false);
            let batches = batches(&fetched)?;
            let found = batches.iter().map(|batch| found(batch, &fetched)).collect();
            Ok((batches, found))
        }
        Err(FetchError::OffsetOutOfRange { start, .. }) if from < start => {
            machine.trim(start, false);
            Ok(Default::default())
        }
        Err(error) => Err(error.error_code()),
    }
}
