//! Writes the authorizer's refusals to the audit log, at a bounded rate.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::mem::{discriminant, take};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use raftsman_metadata::{Authorizer, AuthorizerSettings, Refusal};

/// Within this time, a refusal that repeats is logged once.
const PERIOD: Duration = Duration::from_secs(60);
const LINES_PER_PERIOD: usize = 1000;
/// Keeps one principal from hiding the refusals of the others.
const LINES_PER_PRINCIPAL: usize = 100;

/// The authorizer with these settings, which logs its refusals.
pub(crate) fn authorizer(settings: Option<AuthorizerSettings>) -> Authorizer {
    let Some(settings) = settings else { return Authorizer::NONE };
    let (limit, hasher) = (Mutex::new(RefusalLimit::new(Instant::now())), RandomState::new());
    Authorizer::reporting(settings, move |refusal| {
        let Refusal { caller, operation, resource_type, name, cause, .. } = *refusal;
        let principal = hasher.hash_one(&caller.principal);
        let subject =
            hasher.hash_one((principal, caller.address, operation, resource_type, name, discriminant(&cause)));
        let Some(left_out) = limit.lock().admit(Instant::now(), principal, subject) else { return };
        tracing::info!(
            target: "raftsman_audit::refusal",
            principal = caller.principal.to_string().as_str(),
            address = caller.host().as_str(),
            listener = caller.listener.as_deref().unwrap_or_default(),
            left_out,
            "audit: {refusal}"
        );
    })
}

/// Chooses the refusals that get a line. Principals and refusals are known by their hashes.
struct RefusalLimit {
    period_start: Instant,
    logged: HashSet<u64>,
    lines_by_principal: HashMap<u64, usize>,
    left_out: u64,
}

impl RefusalLimit {
    fn new(now: Instant) -> RefusalLimit {
        RefusalLimit { period_start: now, logged: HashSet::new(), lines_by_principal: HashMap::new(), left_out: 0 }
    }

    /// If the refusal gets a line: how many have got none since the last line.
    fn admit(&mut self, now: Instant, principal: u64, subject: u64) -> Option<u64> {
        if now >= self.period_start + PERIOD {
            *self = RefusalLimit { left_out: self.left_out, ..RefusalLimit::new(now) };
        }
        let has_room = self.logged.len() < LINES_PER_PERIOD
            && self.lines_by_principal.get(&principal).is_none_or(|lines| *lines < LINES_PER_PRINCIPAL);
        if !has_room || !self.logged.insert(subject) {
            self.left_out += 1;
            return None;
        }
        *self.lines_by_principal.entry(principal).or_default() += 1;
        Some(take(&mut self.left_out))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repetitions_and_floods_are_counted_and_hide_nobody_else() {
        let start = Instant::now();
        let mut limit = RefusalLimit::new(start);
        assert_eq!([limit.admit(start, 1, 0), limit.admit(start, 1, 0)], [Some(0), None]);
        let flood = (1..500).filter_map(|subject| limit.admit(start, 1, subject));
        assert_eq!(flood.count(), LINES_PER_PRINCIPAL - 1);
        assert_eq!(limit.admit(start, 2, 500), Some(400));
        let crowd = (1000..3000).filter_map(|number| limit.admit(start, number, number));
        assert_eq!(crowd.count(), LINES_PER_PERIOD - LINES_PER_PRINCIPAL - 1);
        assert_eq!(limit.admit(start + PERIOD, 1, 0), Some(1101));
    }
}
