use std::collections::BTreeMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_transactions::{TopicData, TransactionState as DescribedTransaction};
use raftsman_types::WallTime;

use super::{Filter, ListedTransaction, Partition, State, Transaction};

/// Builds a transaction's DescribeTransactions entry. Lists the partitions in `left`, which still need a marker, or all
/// partitions of the transaction if `left` is `None`.
pub(super) fn describe(id: &Str, stored: &Transaction, left: Option<&[Partition]>) -> DescribedTransaction {
    let mut topics: BTreeMap<&Str, Vec<i32>> = BTreeMap::new();
    let partitions: Box<dyn Iterator<Item = &Partition>> = match left {
        Some(left) => Box::new(left.iter()),
        None => Box::new(stored.partitions.iter()),
    };
    for (topic, partition) in partitions {
        topics.entry(topic).or_default().push(*partition);
    }
    DescribedTransaction {
        error_code: 0,
        transactional_id: id.clone(),
        transaction_state: stored.status.name().into(),
        transaction_timeout_ms: stored.timeout_ms,
        transaction_start_time_ms: stored.started_ms,
        producer_id: stored.producer.id.0,
        producer_epoch: stored.producer.epoch.0,
        topics: topics.into_iter().map(|(topic, partitions)| TopicData { topic: topic.clone(), partitions }).collect(),
        ..DescribedTransaction::default()
    }
}

/// The transactions that match the filter.
pub(super) fn list(state: &State, filter: &Filter, now: WallTime) -> Vec<ListedTransaction> {
    let is_listed = |stored: &Transaction| {
        (filter.states.is_empty() || filter.states.contains(stored.status.name()))
            && (filter.producers.is_empty() || filter.producers.contains(&stored.producer.id))
            && filter
                .open_longer_than_ms
                .is_none_or(|least| stored.status.is_open() && now.0.saturating_sub(stored.started_ms) > least)
    };
    let listed = |(id, stored): (&Str, &std::sync::Arc<Transaction>)| ListedTransaction {
        transactional_id: id.clone(),
        producer_id: stored.producer.id,
        state: stored.status.name().into(),
    };
    state.iter().filter(|(_, stored)| is_listed(stored)).map(listed).collect()
}
