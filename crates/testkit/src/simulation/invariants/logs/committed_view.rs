//! Compares what a `read_committed` consumer gets with the truth.

use std::collections::BTreeMap;
use std::fmt::Display;

use bytes::Bytes;
use raftsman_coordinator::runtime::TransactionEnd;
use raftsman_log::Log;
use raftsman_types::{Offset, TopicIdPartition};

use crate::simulation::client::isolation::{CommittedFetch, committed};
use crate::simulation::environment::event::FetchedData;
use crate::simulation::invariants::{Checked, Observer, Violation, known_by};
use crate::simulation::scenario::topics::Cleanup;

impl Observer {
    fn is_aborted(&self, at: TopicIdPartition, offset: Offset) -> bool {
        self.transactions.end_of(at, offset) == Some(TransactionEnd::Aborted)
    }

    /// Checks that a read hides the records of aborted and open transactions. Of the others, it may lack only those
    /// that compaction may remove.
    pub fn check_committed_read(
        &self,
        reader: impl Display,
        at: TopicIdPartition,
        from: Offset,
        read: &CommittedFetch,
    ) -> Checked {
        if !self.is_read(at) {
            return Ok(());
        }
        let broken = |what: String| {
            Err(Violation::new("read_committed shows committed transactions", format!("{at}: {reader} {what}")))
        };
        let truth = self.truth.partition(at);
        for record in &read.records {
            let offset = record.offset;
            if self.is_aborted(at, offset) || self.transactions.open_offsets(at).any(|open| open == offset) {
                return broken(format!("shows {offset}, whose outcome is {:?}", self.transactions.end_of(at, offset)));
            }
            if truth.values.get(&offset) != Some(&known_by(record)) {
                return broken(format!("shows {record:?}, which is not committed"));
            }
        }
        if let Some(offset) = read.left_out.iter().find(|offset| !self.is_aborted(at, **offset)) {
            return broken(format!("hides {offset}, which is not aborted"));
        }
        let is_missing = |offset: &Offset| {
            read.records.binary_search_by_key(offset, |record| record.offset).is_err()
                && !self.is_aborted(at, *offset)
                && !truth.may_be_compacted_away(*offset)
        };
        let missing = truth.values.range(from..read.next).map(|(offset, _)| *offset).find(is_missing);
        missing.map_or(Ok(()), |offset| broken(format!("skips {offset}")))
    }

    /// Checks what a consumer would end up with after reading a whole replica that has all committed records.
    pub(crate) fn check_committed_view(&self, node: i32, at: TopicIdPartition, log: &Log) -> Checked {
        let truth = self.truth.partition(at);
        let (start, stable) = (log.log_start_offset(), log.last_stable_offset_below(truth.end()));
        let expected = self.transactions.open_offsets(at).min().unwrap_or(truth.end());
        if stable < expected {
            let what = format!("{at}: broker {node} has the last stable offset {stable} instead of {expected}");
            return Err(Violation::new("an ended transaction is open on no replica", what));
        }
        let unreadable = |error| Violation::new("logs are readable", format!("{at}: broker {node}: {error}"));
        let chunks = log.read(start, usize::MAX, stable, true).map_err(unreadable)?.chunks.into_vec();
        let aborted = log.aborted_transactions(start, stable).map_err(unreadable)?;
        let read = CommittedFetch { next: stable.max(start), ..committed(&FetchedData { chunks, aborted }, start) };
        self.check_committed_read(format_args!("broker {node}"), at, start, &read)?;
        if self.cleanup(at) != Cleanup::Keys {
            return Ok(());
        }
        let own = live_keys(read.records.iter().map(|record| (record.offset, &record.key, &record.value)));
        let visible = truth.keyed.range(start..read.next).filter(|(offset, _)| !self.is_aborted(at, **offset));
        let expected = live_keys(visible.map(|(offset, record)| (*offset, &record.key, &record.value)));
        if let Some(key) = own.keys().chain(expected.keys()).find(|key| own.get(*key) != expected.get(*key)) {
            let (own, expected) = (own.get(key), expected.get(key));
            let what = format!("{at}: on broker {node}, {key:?} has the value at {own:?} instead of {expected:?}");
            return Err(Violation::new("every replica has the true live keys", what));
        }
        Ok(())
    }
}

/// Applies records, given as offset, key and value. Returns the offset of each remaining key's value.
fn live_keys<'a>(
    records: impl Iterator<Item = (Offset, &'a Option<Bytes>, &'a Option<Bytes>)>,
) -> BTreeMap<&'a Option<Bytes>, Offset> {
    let mut keys = BTreeMap::new();
    for (offset, key, value) in records {
        match value {
            Some(_) => keys.insert(key, offset),
            None => keys.remove(key),
        };
    }
    keys
}
