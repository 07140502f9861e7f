use std::collections::{HashMap, HashSet};

use parking_lot::Mutex;
use raftsman_coordinator::share_partition::Limits;
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, TopicIdPartition};

/// The epoch of a request that begins a session.
pub const FIRST: i32 = 0;
/// The epoch of a request that ends it.
pub const FINAL: i32 = -1;
/// The most partitions in one session.
const PARTITIONS_MAX: usize = 100_000;

/// A member of a share group.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Member {
    pub group: Str,
    pub member: Str,
}

/// What a request changes in its session.
#[derive(Debug, Clone, Default)]
pub struct Change {
    pub added: Vec<TopicIdPartition>,
    pub removed: Vec<TopicIdPartition>,
}

/// The partitions that each member fetches from.
pub struct Sessions {
    capacity: usize,
    all: Mutex<AllSessions>,
}

#[derive(Default)]
struct AllSessions {
    by_member: HashMap<Member, Session>,
    last_id: u64,
}

struct Session {
    id: u64,
    /// That of the member's next request.
    epoch: i32,
    partitions: Vec<TopicIdPartition>,
    /// The group's limits when it last fetched.
    limits: Limits,
}

impl Sessions {
    pub fn new(capacity: usize) -> Sessions {
        Sessions { capacity, all: Mutex::default() }
    }

    /// Goes on with a session, or starts one. Returns its id, and its partitions in the order in which they should be read.
    ///
    /// # Errors
    /// The session is not known, another request was expected, or there are too many.
    pub fn advance(
        &self,
        member: &Member,
        epoch: i32,
        change: Change,
        limits: Limits,
    ) -> Result<(u64, Vec<TopicIdPartition>), ErrorCode> {
        let mut all = self.all.lock();
        if epoch == FIRST {
            if all.by_member.len() >= self.capacity {
                return Err(ErrorCode::ShareSessionLimitReached);
            }
            all.last_id += 1;
            let session = Session { id: all.last_id, epoch: FIRST, partitions: Vec::new(), limits };
            all.by_member.insert(member.clone(), session);
        }
        let session = all.by_member.get_mut(member).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch != FINAL && epoch != session.epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        session.epoch = if epoch == i32::MAX { FIRST + 1 } else { epoch + 1 };
        session.limits = limits;
        let removed: HashSet<TopicIdPartition> = change.removed.into_iter().collect();
        session.partitions.retain(|at| !removed.contains(at));
        if !change.added.is_empty() {
            let mut known: HashSet<TopicIdPartition> = session.partitions.iter().copied().collect();
            let room = PARTITIONS_MAX - known.len();
            session.partitions.extend(change.added.into_iter().filter(|at| known.insert(*at)).take(room));
        }
        // Each partition is the first one in its turn.
        if !session.partitions.is_empty() {
            session.partitions.rotate_left(1);
        }
        Ok((session.id, session.partitions.clone()))
    }

    /// Ends a session, if it has this id. Returns its limits.
    pub fn remove(&self, member: &Member, id: Option<u64>) -> Option<Limits> {
        let mut all = self.all.lock();
        let session = all.by_member.get(member)?;
        if id.is_some_and(|id| id != session.id) {
            return None;
        }
        all.by_member.remove(member).map(|session| session.limits)
    }

    /// Whether any member of the group has a session.
    pub fn has(&self, group: &Str) -> bool {
        self.all.lock().by_member.keys().any(|member| member.group == *group)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use raftsman_types::{TopicId, Uuid};

    use super::*;

    #[test]
    fn a_session_knows_its_partitions_and_its_next_request() {
        let sessions = Sessions::new(1);
        let limits = Limits { lock: Duration::from_secs(1), deliveries: 5, records: 10, keeps_dead_letters: false };
        let at = |partition| TopicIdPartition { topic_id: TopicId(Uuid([1; 16])), partition };
        let member = |name: &'static str| Member { group: "g".into(), member: name.into() };
        let ask = |name, epoch, added: &[i32], removed: &[i32]| {
            let all = |partitions: &[i32]| partitions.iter().map(|partition| at(*partition)).collect();
            let change = Change { added: all(added), removed: all(removed) };
            let partitions = sessions.advance(&member(name), epoch, change, limits)?.1;
            Ok(partitions.into_iter().map(|at| at.partition).collect::<Vec<_>>())
        };
        assert_eq!(ask("a", 1, &[], &[]), Err(ErrorCode::ShareSessionNotFound));
        assert_eq!(ask("a", FIRST, &[0, 1, 2], &[]), Ok(vec![1, 2, 0]));
        assert_eq!(ask("b", FIRST, &[0], &[]), Err(ErrorCode::ShareSessionLimitReached));
        assert_eq!(ask("a", 1, &[3], &[2]), Ok(vec![0, 3, 1]));
        assert_eq!(ask("a", 1, &[], &[]), Err(ErrorCode::InvalidShareSessionEpoch));
        assert!(sessions.has(&"g".into()) && sessions.remove(&member("a"), Some(7)).is_none());
        assert_eq!(sessions.remove(&member("a"), None), Some(limits));
        assert!(!sessions.has(&"g".into()));
    }
}
