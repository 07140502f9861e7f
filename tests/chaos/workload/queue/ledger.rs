//! The acknowledgements that the members of a share group have sent, and their outcomes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_client::Acknowledgement;

/// A record's partition and offset.
pub type RecordId = (i32, i64);

/// A period in which a member held a record. It is certain, because the member's acknowledgement
/// was stored.
#[derive(Debug, Clone, Copy)]
pub struct HeldPeriod {
    /// The number of the member.
    pub member: usize,
    /// When it got the record.
    pub from: Duration,
    /// When it acknowledged the record.
    pub until: Duration,
    pub said: Acknowledgement,
}

/// All records that members had.
#[derive(Debug, Default)]
pub struct Ledger {
    members: usize,
    holds: BTreeMap<RecordId, Vec<HeldPeriod>>,
    /// Accepted records, each with its member, whose acknowledgements have an unknown outcome.
    doubtful: BTreeSet<(RecordId, usize)>,
}

impl Ledger {
    /// The number of a new member.
    pub fn number(&mut self) -> usize {
        self.members += 1;
        self.members
    }

    /// Records an acknowledgement before it is sent, because the member may die before it learns
    /// the outcome.
    pub fn said(&mut self, record_id: RecordId, hold: &HeldPeriod) {
        if hold.said == Acknowledgement::Accept {
            self.doubtful.insert((record_id, hold.member));
        }
    }

    /// Records that an acknowledgement was stored.
    pub fn stored(&mut self, record_id: RecordId, hold: HeldPeriod) {
        self.doubtful.remove(&(record_id, hold.member));
        self.holds.entry(record_id).or_default().push(hold);
    }

    /// Records that an acknowledgement was rejected.
    pub fn rejected(&mut self, record_id: RecordId, hold: &HeldPeriod) {
        self.doubtful.remove(&(record_id, hold.member));
    }

    /// Whether the group may have processed a record.
    pub fn has(&self, record_id: RecordId) -> bool {
        let accepted = |hold: &HeldPeriod| hold.said == Acknowledgement::Accept;
        self.doubtful.range((record_id, 0)..=(record_id, usize::MAX)).next().is_some()
            || self.holds.get(&record_id).is_some_and(|holds| holds.iter().any(accepted))
    }

    /// Records that two members had at the same time, or that were accepted twice, one line each.
    pub fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();
        for (record_id, holds) in &self.holds {
            let accepted = holds.iter().filter(|hold| hold.said == Acknowledgement::Accept).count();
            if accepted > 1 {
                faults.push(format!("{record_id:?} was accepted {accepted} times: {holds:?}"));
            }
            for (index, one) in holds.iter().enumerate() {
                let other = holds[index + 1..]
                    .iter()
                    .find(|other| other.member != one.member && other.from.max(one.from) < other.until.min(one.until));
                faults.extend(
                    other.map(|other| format!("two members had {record_id:?} at the same time: {one:?}, {other:?}")),
                );
            }
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ledger(holds: &[(usize, u64, u64, Acknowledgement)]) -> Ledger {
        let mut ledger = Ledger::default();
        for (member, from, until, said) in holds {
            let (from, until) = (Duration::from_secs(*from), Duration::from_secs(*until));
            ledger.stored((0, 7), HeldPeriod { member: *member, from, until, said: *said });
        }
        ledger
    }

    #[test]
    fn records_go_from_member_to_member() {
        use Acknowledgement::{Accept, Release};
        let ledger = ledger(&[(1, 0, 2, Release), (2, 2, 4, Release), (1, 5, 6, Accept)]);
        assert_eq!(ledger.faults(), Vec::<String>::new());
        assert!(ledger.has((0, 7)) && !ledger.has((0, 8)));
    }

    #[test]
    fn a_record_counts_as_processed_if_it_may_be() {
        let mut ledger = ledger(&[(1, 0, 2, Acknowledgement::Release)]);
        assert!(!ledger.has((0, 7)));
        let (from, until) = (Duration::from_secs(3), Duration::from_secs(4));
        let hold = HeldPeriod { member: 2, from, until, said: Acknowledgement::Accept };
        ledger.said((0, 7), &hold);
        assert!(ledger.has((0, 7)), "the member may have died");
        ledger.rejected((0, 7), &hold);
        assert!(!ledger.has((0, 7)));
    }

    #[test]
    fn two_holders_and_two_acceptances_are_found() {
        use Acknowledgement::{Accept, Release};
        let faults = ledger(&[(1, 0, 3, Release), (2, 2, 4, Accept)]).faults();
        assert!(
            matches!(&faults[..], [fault] if fault.starts_with("two members had (0, 7) at the same time")),
            "{faults:?}"
        );
        let faults = ledger(&[(1, 0, 1, Accept), (2, 2, 4, Accept)]).faults();
        assert!(matches!(&faults[..], [fault] if fault.starts_with("(0, 7) was accepted 2 times")), "{faults:?}");
    }
}
