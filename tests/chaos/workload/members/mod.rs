//! A group with 20 members. While the cluster has its faults, some members are killed, others are
//! paused for longer than their session, and new ones come. No partition may have two owners,
//! committed offsets must not go back, and every record must be read.
//!
//! Reading order: [`membership`] (how members get partitions), [`member`], [`ownership`] (what must
//! hold).

mod member;
mod membership;
mod ownership;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftsman_client::ClientError;
use tokio::runtime::Handle;

use raftsman_testkit::{Access, try_wait_until};

use super::hazards::{MEMBERS, RunningMembers, sessions_of};
use super::produce::{SentRecords, Writers};
use super::{Coordinated, GROUP, Waits, Workload, WorkloadResult, ended, judge, read_back, short_timeout};
use member::GroupMember;
use membership::Membership;
pub use membership::{MemberKind, PARTITIONS};
use ownership::Ownership;

/// The time between two records of a partition.
const PACE: Duration = Duration::from_millis(100);
const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

/// What the members of a group share.
#[derive(Clone)]
struct GroupContext {
    kinds: &'static [MemberKind],
    /// How many members were started.
    members: Arc<AtomicUsize>,
    access: Access,
    written: SentRecords,
    ownership: Arc<Mutex<Ownership>>,
    waits: Waits,
    stop: Arc<AtomicBool>,
    started: Instant,
    /// The members' errors, for reports.
    errors: Arc<Mutex<Vec<String>>>,
}

impl GroupContext {
    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    /// The kind of the next member. They take turns.
    fn next_kind(&self) -> MemberKind {
        self.kinds[self.members.fetch_add(1, Ordering::Relaxed) % self.kinds.len()]
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn note(&self, membership: &Membership, error: &ClientError) {
        let Membership { member_id, epoch, .. } = membership;
        let line = format!("{:.3?}: member {member_id} in epoch {epoch}: {error}", self.now());
        self.errors.lock().unwrap_or_else(PoisonError::into_inner).push(line);
    }

    fn ownership(&self) -> MutexGuard<'_, Ownership> {
        self.ownership.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the committed offsets after all members have stopped.
    fn find_offsets(&self, runtime: &Handle) -> Result<(), String> {
        let client = self.access.client(short_timeout()).map_err(|error| error.to_string())?;
        let asked = self.now();
        let committed = runtime.block_on(client.committed_offsets(GROUP));
        let committed = committed.map_err(|error| format!("the committed offsets cannot be read: {error}"))?;
        let responded = self.now();
        for partition in 0..PARTITIONS {
            let found = committed.iter().find(|(at, _)| at.partition == partition);
            let offset = found.map_or(0, |(_, committed)| committed.offset);
            self.ownership().found(partition, offset, asked, responded);
        }
        Ok(())
    }
}

pub struct MembersWorkload {
    runtime: Handle,
    writers: Writers,
    group: GroupContext,
    members: RunningMembers,
}

/// Settings that the nodes need for groups with members of these kinds.
pub fn settings(kinds: &[MemberKind]) -> Vec<(String, String)> {
    let of_kind = |kind: &MemberKind| match kind {
        // The members choose the timeout.
        MemberKind::Classic => Vec::new(),
        MemberKind::Consumer => sessions_of("consumer"),
        MemberKind::Streams => sessions_of("streams"),
    };
    kinds.iter().flat_map(of_kind).collect()
}

impl MembersWorkload {
    /// Starts producers, and a group with members of these kinds.
    pub fn start(kinds: &'static [MemberKind], access: &Access, runtime: &Handle, seed: u64) -> MembersWorkload {
        // The time from sending a record until the group first reads it.
        let waits = Waits::of(PARTITIONS as usize);
        let writers = Writers::start(access, runtime, PARTITIONS, PACE, None);
        let group = GroupContext {
            kinds,
            members: Arc::default(),
            access: access.clone(),
            written: writers.written.clone(),
            ownership: Arc::default(),
            waits,
            stop: Arc::default(),
            started: Instant::now(),
            errors: Arc::default(),
        };
        let (members, spawner) = (group.clone(), runtime.clone());
        let start = move |pause| spawner.spawn(GroupMember::run(members.clone(), pause));
        let members = RunningMembers::start(runtime, MEMBERS, seed, start);
        MembersWorkload { runtime: runtime.clone(), writers, group, members }
    }
}

impl Workload for MembersWorkload {
    fn waits(&self) -> &Waits {
        &self.group.waits
    }

    fn coordinated(&self) -> &'static [Coordinated] {
        &[Coordinated::Group(GROUP)]
    }

    fn start_hazards(&self) {
        self.members.start_hazards();
    }

    fn finish(self: Box<Self>) -> Result<WorkloadResult, String> {
        let MembersWorkload { runtime, writers, group, members } = *self;
        let written = writers.finish(&runtime)?;
        let members = members.finish()?;
        let log = read_back(&runtime, &group.access, PARTITIONS)?;
        // If this fails, the verdict lists the records that were not read.
        let read =
            try_wait_until("the group to read everything", WAIT_TIMEOUT, || written.history().reads().has_all(&log));
        group.stop.store(true, Ordering::Relaxed);
        let mut faults: Vec<String> = read.err().into_iter().collect();
        faults.extend(ended(&runtime, members, WAIT_TIMEOUT)?);
        group.find_offsets(&runtime)?;
        let (ownership, errors) = (group.ownership(), &group.errors);
        faults.extend(ownership.faults());
        let judged = judge(&runtime, &group.access, PARTITIONS, &written.history())?;
        let evidence = match faults.is_empty() {
            true => judged.evidence,
            false => format!("{errors:#?}\n{ownership:#?}\n{}", judged.evidence),
        };
        Ok(WorkloadResult { faults, evidence, ..judged })
    }
}
