use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_types::BrokerId;

/// How long cluster formation waits for the remaining voters once a majority is present, so that nodes that start
/// together all become initial voters.
const GRACE: Duration = Duration::from_millis(500);

/// Decides whether enough of the configured voters are present to form a cluster. It does no I/O. The wait for a
/// majority never times out, because a voter may start hours later.
#[derive(Debug, Default)]
pub(super) struct Majority {
    since: Option<Instant>,
}

impl Majority {
    /// Whether node `own` should form the cluster now. `candidates` are the configured voters that are present, which
    /// may include `own`. `listed` is the total number of configured voters. The candidates must be a majority, and
    /// `own` must have the lowest id among them. If any voter is absent, `GRACE` must also have passed.
    pub fn may_form(&mut self, own: BrokerId, candidates: &[BrokerId], listed: usize, now: Instant) -> bool {
        if candidates.len() * 2 <= listed || candidates.iter().min() != Some(&own) {
            self.since = None;
            return false;
        }
        let since = *self.since.get_or_insert(now);
        candidates.len() == listed || now.saturating_duration_since(since) >= GRACE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: BrokerId = BrokerId(1);
    const ALONE: &[BrokerId] = &[OWN];
    const TWO: &[BrokerId] = &[BrokerId(3), OWN];
    const ALL: &[BrokerId] = &[BrokerId(3), OWN, BrokerId(2)];

    #[test]
    fn a_voter_may_appear_after_any_time() {
        for wait in [Duration::ZERO, Duration::from_secs(60), Duration::from_secs(30 * 24 * 3600)] {
            let mut majority = Majority::default();
            let start = Instant::now();
            assert!(!majority.may_form(OWN, ALONE, 3, start));
            assert!(!majority.may_form(OWN, ALONE, 3, start + wait), "one of three is never enough: {wait:?}");
            let come = start + wait;
            assert!(!majority.may_form(OWN, TWO, 3, come), "the third may be starting too: {wait:?}");
            assert!(!majority.may_form(OWN, TWO, 3, come + GRACE - Duration::from_millis(1)), "{wait:?}");
            assert!(majority.may_form(OWN, TWO, 3, come + GRACE), "{wait:?}");
            let mut majority = Majority::default();
            assert!(!majority.may_form(OWN, ALONE, 3, start));
            assert!(majority.may_form(OWN, ALL, 3, come), "nobody is left to wait for: {wait:?}");
        }
    }

    #[test]
    fn the_grace_period_restarts_with_a_new_majority() {
        let mut majority = Majority::default();
        let start = Instant::now();
        assert!(!majority.may_form(OWN, TWO, 3, start));
        assert!(!majority.may_form(OWN, ALONE, 3, start + GRACE / 2), "the other one is gone");
        assert!(!majority.may_form(OWN, TWO, 3, start + GRACE), "and back a moment ago");
        assert!(majority.may_form(OWN, TWO, 3, start + GRACE * 2));
    }

    #[test]
    fn the_lowest_id_of_a_majority_forms_the_cluster() {
        let start = Instant::now();
        let long = |majority: &mut Majority, own, candidates: &[BrokerId], listed| {
            majority.may_form(own, candidates, listed, start)
                || majority.may_form(own, candidates, listed, start + GRACE * 100)
        };
        assert!(!long(&mut Majority::default(), BrokerId(3), TWO, 3));
        assert!(!long(&mut Majority::default(), OWN, TWO, 4));
        assert!(
            long(&mut Majority::default(), BrokerId(2), &[BrokerId(3), BrokerId(2)], 3),
            "without the lowest of all"
        );
        assert!(!long(&mut Majority::default(), BrokerId(9), TWO, 3), "who is not listed forms nothing");
    }
}
