//! Compares where consumers would start and stop on the replicas of one partition: the log start offset and the open
//! transactions. No I/O.
//!
//! Replicas are described at different moments, so a difference is at first only a suspicion. It is dropped as soon as
//! a later description no longer shows it.

use raftsman_protocol::messages::verify_replicas::{ConsumerView, OpenTransaction};
use raftsman_types::Offset;

use super::comparison::Difference;
use super::live_keys::Unexpired;
use super::replica::ReplicaCheck;

#[derive(Debug, Clone)]
pub struct Bounds {
    /// The highest log start offset in the first descriptions.
    common_start: Offset,
    /// The nodes that start below `common_start`, with the newest timestamp of their records below it.
    earlier: Vec<(i32, i64)>,
    /// Transactions that are open on a node, and not on another.
    open: Vec<(i32, OpenTransaction)>,
    /// A replica that ends below this offset may not have received the marker of one of these transactions yet.
    markers_end: Option<Offset>,
    is_compacted: bool,
    /// The latest description of each node's replica.
    views: Vec<(i32, ConsumerView)>,
}

impl Bounds {
    /// Takes the scrubbed replicas.
    pub fn new(replicas: &[&ReplicaCheck]) -> Bounds {
        let mut open = Vec::new();
        for replica in replicas {
            let transactions = replica.view.iter().flat_map(|view| &view.open_transactions);
            let committed = transactions.filter(|it| it.first_offset < replica.compared.end);
            open.extend(committed.map(|transaction| (replica.node_id, transaction.clone())));
        }
        let mut bounds = Bounds {
            common_start: replicas.first().map_or(0, |replica| replica.common_start),
            earlier: replicas.iter().map(|it| (it.node_id, it.total.max_timestamp_below_start)).collect(),
            open,
            markers_end: None,
            is_compacted: replicas.iter().any(|replica| replica.total.is_compacted),
            views: replicas.iter().filter_map(|it| Some((it.node_id, it.view.clone()?))).collect(),
        };
        bounds.drop_resolved();
        bounds
    }

    pub fn has_suspicions(&self) -> bool {
        !self.earlier.is_empty() || !self.open.is_empty()
    }

    /// Takes new descriptions of the replicas.
    pub fn update(&mut self, replicas: &[ReplicaCheck]) {
        self.views = replicas.iter().filter_map(|it| Some((it.node_id, it.view.clone()?))).collect();
        self.markers_end = self.markers_end.or(self.views.iter().map(|(_, view)| view.log_end_offset).max());
        self.drop_resolved();
    }

    fn drop_resolved(&mut self) {
        let cutoff_ms = self.retention_cutoff_ms();
        let views = &self.views;
        let view_of = |node_id: i32| views.iter().find(|(id, _)| *id == node_id).map(|(_, view)| view);
        // Retention deletes whole segments, and each replica has its own segment boundaries.
        self.earlier.retain(|(node_id, max_timestamp)| {
            view_of(*node_id).is_some_and(|view| view.start_offset < self.common_start)
                && cutoff_ms.is_some_and(|cutoff_ms| cutoff_ms < i64::MAX && *max_timestamp >= cutoff_ms)
        });
        self.open.retain(|(node_id, transaction)| {
            view_of(*node_id).is_some_and(|own| {
                own.open_transactions.contains(transaction)
                    && views.iter().any(|(_, other)| has_ended(transaction, own, other))
            })
        });
    }

    /// The retention cutoff of the replicas with the highest log start offset. `None` if those replicas have since
    /// recovered their earlier records.
    fn retention_cutoff_ms(&self) -> Option<i64> {
        let later = self.views.iter().filter(|(_, view)| view.start_offset >= self.common_start);
        later.map(|(_, view)| view.retention_cutoff_ms).max()
    }

    /// Compaction can remove the newest records of a segment, which then expires earlier. If the log start offsets of
    /// such a topic differ, only the live keys show whether a replica has deleted too much.
    pub fn unexpired(&self) -> Option<Unexpired> {
        let from_ms = self.retention_cutoff_ms().filter(|cutoff_ms| *cutoff_ms > i64::MIN)?;
        (self.is_compacted && !self.earlier.is_empty()).then_some(Unexpired { below: self.common_start, from_ms })
    }

    /// The nodes whose open transactions cannot be compared, because their replicas lag.
    pub fn lagging(&self) -> Vec<i32> {
        let behind = self.views.iter().filter(|(_, view)| Some(view.log_end_offset) < self.markers_end);
        behind.map(|(id, _)| *id).filter(|id| self.open.iter().any(|(node_id, _)| node_id == id)).collect()
    }

    /// Returns the remaining suspicions, with at most one open transaction for each node.
    pub fn differences(&self) -> Vec<Difference> {
        let mut differences = Vec::new();
        if !self.earlier.is_empty() && self.unexpired().is_none() {
            let starts = self.views.iter().map(|(node_id, view)| (*node_id, view.start_offset));
            differences.push(Difference::LogStart(starts.collect()));
        }
        for (node_id, own) in self.views.iter().filter(|(node_id, _)| !self.lagging().contains(node_id)) {
            let open = self.open.iter().filter(|(id, _)| id == node_id).map(|(_, transaction)| transaction);
            differences.extend(open.min_by_key(|it| it.first_offset).map(|transaction| {
                let ended = self.views.iter().filter(|(_, other)| has_ended(transaction, own, other));
                let ended_on = ended.map(|(id, _)| *id).collect();
                Difference::OpenTransaction { node_id: *node_id, transaction: transaction.clone(), ended_on }
            }));
        }
        differences
    }
}

/// Whether a transaction that is open in `own` has ended in `other`. A replica also forgets a transaction whose records
/// it has deleted.
fn has_ended(transaction: &OpenTransaction, own: &ConsumerView, other: &ConsumerView) -> bool {
    let may_be_deleted = other.start_offset > own.start_offset.max(transaction.first_offset);
    !may_be_deleted && other.open_transactions.iter().all(|it| it.producer_id != transaction.producer_id)
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::messages::verify_replicas::VerifiedReplica;
    use raftsman_types::{TopicId, TopicIdPartition};

    use super::super::comparison::plan;
    use super::*;

    fn view(start_offset: Offset, retention_cutoff_ms: i64) -> ConsumerView {
        ConsumerView { start_offset, retention_cutoff_ms, log_end_offset: 100, ..Default::default() }
    }

    fn open_at(first_offset: Offset) -> ConsumerView {
        ConsumerView { open_transactions: vec![OpenTransaction { producer_id: 7, first_offset }], ..view(0, 0) }
    }

    /// Two replicas, whose records have the timestamp 1,000, are described twice.
    fn bounds(is_compacted: bool, descriptions: [[ConsumerView; 2]; 2]) -> Bounds {
        let at = TopicIdPartition { topic_id: TopicId::ZERO, partition: 0 };
        let log = VerifiedReplica { high_watermark: 100, is_compacted, ..Default::default() };
        let [mut first, second] = descriptions.map(|views| {
            Vec::from_iter((1..).zip(views).map(|(node_id, view)| {
                let mut replica = ReplicaCheck::new(at, "t".into(), node_id);
                replica.add(VerifiedReplica { view: Some(view), max_timestamp_below_start: 1000, ..log.clone() }, true);
                replica
            }))
        });
        plan(&mut first);
        let mut bounds = Bounds::new(&Vec::from_iter(&first));
        bounds.update(&second);
        bounds
    }

    #[test]
    fn only_retention_excuses_a_later_log_start() {
        for (cutoff_ms, later_starts, differs) in [
            (i64::MIN, [0, 40], true),
            (1000, [0, 40], true),
            (1001, [0, 40], false),
            (i64::MAX, [0, 40], false),
            (i64::MIN, [40, 60], false),
            (i64::MIN, [0, 0], false),
        ] {
            let views = [[0, 40], later_starts].map(|starts| starts.map(|start| view(start, cutoff_ms)));
            let expected = Vec::from_iter(differs.then(|| Difference::LogStart(vec![(1, 0), (2, 40)])));
            assert_eq!(bounds(false, views).differences(), expected, "{cutoff_ms} {later_starts:?}");
        }
    }

    #[test]
    fn the_live_keys_decide_if_a_topic_has_compaction_and_retention() {
        let compacted = |cutoff_ms| bounds(true, [(); 2].map(|()| [view(0, cutoff_ms), view(40, cutoff_ms)]));
        assert_eq!(compacted(500).differences(), []);
        assert_eq!(compacted(500).unexpired(), Some(Unexpired { below: 40, from_ms: 500 }));
        assert_eq!(compacted(i64::MIN).differences().len(), 1);
    }

    #[test]
    fn a_transaction_differs_if_it_stays_open_on_a_replica_that_has_caught_up() {
        let ahead = ConsumerView { log_end_offset: 101, ..view(0, 0) };
        for (later, differences, lagging) in [
            ([open_at(10), view(0, 0)], 1, 0),
            ([open_at(10), ahead], 0, 1),
            ([open_at(10), open_at(10)], 0, 0),
            ([open_at(90), view(0, 0)], 0, 0),
            ([open_at(10), view(20, 0)], 0, 0),
        ] {
            let bounds = bounds(false, [[open_at(10), view(0, 0)], later]);
            assert_eq!((bounds.differences().len(), bounds.lagging().len()), (differences, lagging), "{bounds:?}");
        }
    }
}
