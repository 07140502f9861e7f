//! Compares the results of transactions with the records that `read_committed` readers found.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{Found, Indeterminate, Verdict};

/// The result of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionOutcome {
    /// Either all of the transaction's records are committed, or none.
    Unknown,
    Committed,
    Aborted,
}

/// The index of a transaction in its history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionNumber(usize);

/// Transactions of several producers, and the records that readers got meanwhile. Each record has a
/// unique name.
#[derive(Debug, Clone, Default)]
pub struct TransactionHistory {
    transactions: Vec<Sent>,
    given: Vec<Found>,
}

#[derive(Debug, Clone)]
struct Sent {
    producer: usize,
    outcome: TransactionOutcome,
    /// Partition and name, in send order.
    records: Vec<(i32, String)>,
}

impl TransactionHistory {
    /// A producer begins a transaction, after all its earlier ones. The result is unknown until
    /// [`end`](TransactionHistory::end).
    pub fn begin(&mut self, producer: usize) -> TransactionNumber {
        self.transactions.push(Sent { producer, outcome: TransactionOutcome::Unknown, records: Vec::new() });
        TransactionNumber(self.transactions.len() - 1)
    }

    /// Notes a record that is about to be sent.
    pub fn send(&mut self, transaction: TransactionNumber, partition: i32, name: impl Into<String>) {
        self.transactions[transaction.0].records.push((partition, name.into()));
    }

    /// Notes how the transaction ended.
    pub fn end(&mut self, transaction: TransactionNumber, outcome: TransactionOutcome) {
        self.transactions[transaction.0].outcome = outcome;
    }

    /// Notes a record that a `read_committed` reader got.
    pub fn give(&mut self, record: Found) {
        self.given.push(record);
    }

    /// How many transactions were committed.
    pub fn committed(&self) -> usize {
        self.transactions.iter().filter(|sent| sent.outcome == TransactionOutcome::Committed).count()
    }

    /// Compares the records that a `read_committed` reader found at the end, in the order of
    /// offsets for each partition, with what was sent and what was read meanwhile.
    pub fn judge(&self, found: &[Found]) -> Verdict {
        let mut verdict = Verdict::default();
        let mut places: HashMap<(i32, &str), usize> = HashMap::with_capacity(found.len());
        for (place, record) in found.iter().enumerate() {
            if *places.entry((record.partition, &record.name)).or_insert(place) != place {
                verdict.duplicated.push(record.name.clone());
            }
        }
        let mut furthest: BTreeMap<(usize, i32), usize> = BTreeMap::new();
        for sent in &self.transactions {
            sent.judge(&places, &mut furthest, &mut verdict);
        }
        let names = self.transactions.iter().flat_map(|sent| &sent.records);
        let sent: HashSet<(i32, &str)> = names.map(|(partition, name)| (*partition, name.as_str())).collect();
        let phantoms = found.iter().filter(|record| !sent.contains(&(record.partition, &record.name)));
        verdict.phantoms.extend(phantoms.map(|record| record.name.clone()));
        // A record that was read once must stay at its offset.
        let stays: HashSet<&Found> = found.iter().collect();
        let gone = self.given.iter().filter(|record| !stays.contains(record));
        verdict.uncommitted.extend(gone.map(|record| record.name.clone()));
        verdict
    }

    /// Of the transactions with an unknown result, how many are committed and how many are not.
    pub fn indeterminate(&self, found: &[Found]) -> Indeterminate {
        let there: HashSet<&str> = found.iter().map(|record| &*record.name).collect();
        let mut result = Indeterminate::default();
        for sent in self.transactions.iter().filter(|sent| sent.outcome == TransactionOutcome::Unknown) {
            let counts = sent.records.iter().any(|(_, name)| there.contains(name.as_str()));
            *(if counts { &mut result.present } else { &mut result.absent }) += 1;
        }
        result
    }
}

impl Sent {
    fn judge(
        &self,
        places: &HashMap<(i32, &str), usize>,
        furthest: &mut BTreeMap<(usize, i32), usize>,
        verdict: &mut Verdict,
    ) {
        let mut absent = Vec::new();
        let mut present = Vec::new();
        for (partition, name) in &self.records {
            let Some(place) = places.get(&(*partition, name.as_str())) else {
                absent.push(name.clone());
                continue;
            };
            present.push(name.clone());
            let furthest = furthest.entry((self.producer, *partition)).or_insert(*place);
            if place < furthest {
                verdict.out_of_order.push(name.clone());
            }
            *furthest = (*furthest).max(*place);
        }
        match self.outcome {
            TransactionOutcome::Committed => verdict.lost.extend(absent),
            TransactionOutcome::Aborted => verdict.uncommitted.extend(present),
            TransactionOutcome::Unknown if !present.is_empty() => verdict.torn.extend(absent),
            TransactionOutcome::Unknown => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Transactions of one producer with a record on each of two partitions, `a0 a1`, `b0 b1` and so on.
    fn history(outcomes: &[(&str, TransactionOutcome)]) -> TransactionHistory {
        let mut history = TransactionHistory::default();
        for (name, outcome) in outcomes {
            let transaction = history.begin(0);
            for partition in 0..2 {
                history.send(transaction, partition, format!("{name}{partition}"));
            }
            history.end(transaction, *outcome);
        }
        history
    }

    /// Records by their names, which end in the partition.
    fn found(names: &str) -> Vec<Found> {
        let record = |(offset, name): (i64, &str)| {
            let partition = name.chars().last().and_then(|last| last.to_digit(10)).unwrap();
            Found { partition: partition as i32, offset, name: name.to_owned() }
        };
        (0..).zip(names.split(' ').filter(|name| !name.is_empty())).map(record).collect()
    }

    fn names(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn every_fault_has_a_name() {
        use TransactionOutcome::{Aborted, Committed, Unknown};
        let history = history(&[("a", Committed), ("b", Aborted), ("c", Unknown), ("d", Committed)]);
        let clean = Verdict::default;
        let cases = [
            ("a0 a1 d0 d1", clean()),
            ("a0 a1 c0 c1 d0 d1", clean()),
            ("a0 d0 d1", Verdict { lost: names("a1"), ..clean() }),
            ("a0 a0 a1 d0 d1", Verdict { duplicated: names("a0"), ..clean() }),
            ("a0 a1 b1 d0 d1", Verdict { uncommitted: names("b1"), ..clean() }),
            ("a0 a1 c0 d0 d1", Verdict { torn: names("c1"), ..clean() }),
            ("d0 a0 a1 d1", Verdict { out_of_order: names("d0"), ..clean() }),
            ("a0 a1 d0 d1 x1", Verdict { phantoms: names("x1"), ..clean() }),
        ];
        for (read, expected) in cases {
            assert_eq!(history.judge(&found(read)), expected, "{read}");
        }
        assert_eq!(history.committed(), 2);
        assert_eq!(history.indeterminate(&found("a0 a1 d0 d1")), Indeterminate { present: 0, absent: 1 });
        assert_eq!(history.indeterminate(&found("c0 c1")), Indeterminate { present: 1, absent: 0 });
    }

    #[test]
    fn what_a_reader_was_given_has_to_stay() {
        let mut history = history(&[("a", TransactionOutcome::Committed), ("b", TransactionOutcome::Unknown)]);
        let log = found("a0 a1");
        history.give(log[0].clone());
        assert!(history.judge(&log).is_clean());
        history.give(Found { partition: 0, offset: 2, name: "b0".to_owned() });
        assert_eq!(history.judge(&log), Verdict { uncommitted: names("b0"), ..Verdict::default() });
    }

    #[test]
    fn producers_need_not_take_turns() {
        let mut history = TransactionHistory::default();
        for (producer, name) in [(0, "a0"), (1, "b0"), (0, "c0")] {
            let transaction = history.begin(producer);
            history.send(transaction, 0, name);
            history.end(transaction, TransactionOutcome::Committed);
        }
        assert!(history.judge(&found("b0 a0 c0")).is_clean());
        assert!(history.judge(&found("a0 c0 b0")).is_clean());
        assert_eq!(history.judge(&found("c0 a0 b0")).out_of_order, names("c0"));
    }
}
