use std::collections::HashMap;

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, Principal};

/// The epoch of a request that begins a session.
pub const FIRST: i32 = 0;
/// The epoch of a request that closes a session.
pub const FINAL: i32 = -1;

/// A member of a share group.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Member {
    pub group: Str,
    pub member: Str,
}

impl Member {
    /// The part of the session limit that the member takes. Very long IDs count as several sessions.
    fn slots(&self) -> usize {
        1 + (self.group.len() + self.member.len()) / 512
    }
}

/// The sessions of all members. `P` holds the partitions that a member fetches from.
pub struct Sessions<P> {
    capacity: usize,
    all: Mutex<AllSessions<P>>,
}

#[derive(Default)]
struct AllSessions<P> {
    by_member: HashMap<Member, Session<P>>,
    /// Groups without sessions have no entry.
    groups: HashMap<Str, GroupActivity>,
    last_id: u64,
    used_slots: usize,
    rejected_at: Option<Instant>,
}

#[derive(Default)]
struct GroupActivity {
    sessions: usize,
    last_request: Option<Instant>,
}

struct Session<P> {
    id: u64,
    /// Only this principal may continue, replace or end the session.
    owner: Principal,
    /// The session epoch that the member's next request must have.
    epoch: i32,
    partitions: P,
}

impl<P: Default> Sessions<P> {
    pub fn new(capacity: usize) -> Sessions<P> {
        Sessions { capacity, all: Mutex::default() }
    }

    /// Continues or starts a session. Returns the session ID, and the result of calling `with` on its partitions.
    ///
    /// # Errors
    /// The session is unknown or belongs to another principal, the epoch is wrong, or the session limit is reached.
    pub fn advance<T>(
        &self,
        member: &Member,
        principal: &Principal,
        epoch: i32,
        with: impl FnOnce(&mut P) -> T,
    ) -> Result<(u64, T), ErrorCode> {
        let mut all = self.all.lock();
        if all.by_member.get(member).is_some_and(|session| session.owner != *principal) {
            return Err(ErrorCode::ShareSessionNotFound);
        }
        if epoch == FIRST {
            if all.used_slots + member.slots() > self.capacity {
                all.rejected_at = Some(Instant::now());
                return Err(ErrorCode::ShareSessionLimitReached);
            }
            all.last_id += 1;
            let session = Session { id: all.last_id, owner: principal.clone(), epoch: FIRST, partitions: P::default() };
            if all.by_member.insert(member.clone(), session).is_none() {
                all.groups.entry(member.group.clone()).or_default().sessions += 1;
                all.used_slots += member.slots();
            }
        }
        let session = all.by_member.get_mut(member).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch != FINAL && epoch != session.epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        session.epoch = if epoch == i32::MAX { FIRST + 1 } else { epoch + 1 };
        Ok((session.id, with(&mut session.partitions)))
    }

    /// The id of the member's session, if it belongs to this principal.
    pub fn id_of(&self, member: &Member, principal: &Principal) -> Option<u64> {
        self.all.lock().by_member.get(member).filter(|session| session.owner == *principal).map(|session| session.id)
    }

    pub fn is_open(&self, member: &Member, id: u64) -> bool {
        self.all.lock().by_member.get(member).is_some_and(|session| session.id == id)
    }

    /// Ends the member's session. Returns false if the member has none, or if `id` is given and is not the session's ID.
    pub fn remove(&self, member: &Member, id: Option<u64>) -> bool {
        let mut all = self.all.lock();
        let Some(session) = all.by_member.get(member) else { return false };
        if id.is_some_and(|id| id != session.id) {
            return false;
        }
        match all.groups.get_mut(&member.group) {
            Some(group) if group.sessions > 1 => group.sessions -= 1,
            _ => drop(all.groups.remove(&member.group)),
        }
        all.used_slots -= member.slots();
        let session = all.by_member.remove(member);
        // Unlock before `session` is dropped, because dropping its partitions takes the locks of their replicas.
        drop(all);
        session.is_some()
    }

    /// Records the time of a request, and returns that of the group's previous request. Returns `None` if the group has
    /// been without sessions since then.
    pub fn record_request(&self, group: &Str, now: Instant) -> Option<Instant> {
        self.all.lock().groups.get_mut(group)?.last_request.replace(now)
    }

    /// When the limit last kept a member from starting a session.
    pub fn rejected_at(&self) -> Option<Instant> {
        self.all.lock().rejected_at
    }

    /// Whether any member of the group has a session.
    pub fn has(&self, group: &Str) -> bool {
        self.all.lock().groups.contains_key(group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_knows_its_next_request() {
        let sessions = Sessions::<u32>::new(2);
        let member = |name: &'static str| Member { group: "g".into(), member: name.into() };
        let count = |requests: &mut u32| std::mem::replace(requests, *requests + 1);
        let ask =
            |name, epoch| sessions.advance(&member(name), &Principal::Node, epoch, count).map(|(_, before)| before);
        assert_eq!(ask("a", 1), Err(ErrorCode::ShareSessionNotFound));
        assert_eq!((ask("a", FIRST), ask("b", FIRST)), (Ok(0), Ok(0)));
        assert_eq!(sessions.rejected_at(), None);
        assert_eq!(ask("c", FIRST), Err(ErrorCode::ShareSessionLimitReached));
        assert!(sessions.rejected_at().is_some());
        assert_eq!(ask("a", 1), Ok(1));
        assert_eq!(ask("a", 1), Err(ErrorCode::InvalidShareSessionEpoch));
        assert!(!sessions.remove(&member("a"), Some(7)));
        for name in ["a", "b"] {
            assert!(sessions.has(&"g".into()));
            assert!(sessions.remove(&member(name), None));
        }
        assert!(!sessions.has(&"g".into()));
        let long = Member { group: "g".repeat(600).into(), member: "a".into() };
        assert!(sessions.advance(&long, &Principal::Node, FIRST, count).is_ok());
        assert_eq!(ask("c", FIRST), Err(ErrorCode::ShareSessionLimitReached));
    }
}
