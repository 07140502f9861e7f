//! Finds the open transactions that block a group.

use std::collections::BTreeMap;

use raftsman_env::time::system_time;
use raftsman_types::{ErrorCode, TopicPartition, WallTime, listed, span};
use serde_json::{Value, json};

use super::client_name;
use crate::any_group::Group;
use crate::group_lag::GroupLags;
use crate::{Client, ClientError, TransactionDescription, TransactionFilter};

/// A younger transaction is a working application's.
const MIN_AGE_MS: i64 = 5_000;
const MAX_TRANSACTIONS: usize = 20;

#[derive(Debug, Clone)]
pub struct BlockingTransaction {
    /// The partitions that the group cannot read further, with the transaction's first offset.
    pub partitions: Vec<(TopicPartition, i64)>,
    /// Whether the transaction has uncommitted offsets of the group, for which starting consumers wait.
    pub holds_offsets: bool,
    pub age_ms: Option<i64>,
    /// The transactional ID and its description, or why they are unknown.
    pub owner: Result<(String, TransactionDescription), String>,
}

impl Client {
    /// `pending_producers` are from the group's history. What cannot be found out is stated in the result.
    pub async fn blocking_transactions(
        &self,
        group: &Group,
        lags: &GroupLags,
        pending_producers: &[i64],
    ) -> Vec<BlockingTransaction> {
        let now_ms = WallTime::from(system_time()).0;
        let blank = || BlockingTransaction {
            partitions: Vec::new(),
            holds_offsets: false,
            age_ms: None,
            owner: Err(String::new()),
        };
        let mut by_producer = BTreeMap::from_iter(
            pending_producers.iter().map(|id| (*id, BlockingTransaction { holds_offsets: true, ..blank() })),
        );
        let mut unknown = blank();
        let blocked = BTreeMap::from_iter(lags.blocked_partitions(group));
        for (at, producers) in self.describe_producers(blocked.keys().cloned().collect(), None).await {
            let Some(offset) = blocked.get(&at).copied() else { continue };
            let (entry, age_ms) =
                match producers.map(|all| all.into_iter().find(|it| it.transaction_start == Some(offset))) {
                    // The transaction has ended meanwhile.
                    Ok(None) => continue,
                    Ok(Some(it)) => {
                        (by_producer.entry(it.producer_id).or_insert_with(blank), Some(now_ms - it.last_timestamp_ms))
                    }
                    Err(error) => {
                        unknown.owner = Err(explain(&error));
                        (&mut unknown, lags.transaction_age_ms(&at))
                    }
                };
            entry.age_ms = entry.age_ms.max(age_ms);
            entry.partitions.push((at, offset));
        }
        let mut found = Vec::from_iter(Some(unknown).filter(|it| !it.partitions.is_empty()));
        if !by_producer.is_empty() {
            let filter =
                TransactionFilter { producer_ids: by_producer.keys().copied().collect(), ..Default::default() };
            let listings = self.list_transactions(&filter).await;
            for (producer_id, mut it) in by_producer.into_iter().take(MAX_TRANSACTIONS) {
                let listing = listings.as_ref().map(|all| all.iter().find(|it| it.producer_id == producer_id));
                it.owner = match listing {
                    Ok(Some(listing)) => {
                        let id = listing.transactional_id.clone();
                        self.describe_transaction(&id).await.map(|described| (id, described)).map_err(|it| explain(&it))
                    }
                    Ok(None) => Err(format!(
                        "producer {producer_id} has no transactional ID that you may describe. If its coordinator has \
                         forgotten it, see kafka-transactions find-hanging"
                    )),
                    Err(error) => Err(explain(error)),
                };
                if let Ok((_, described)) = &it.owner {
                    it.age_ms = described.started_ms.filter(|_| described.state == "Ongoing").map(|ms| now_ms - ms);
                }
                found.push(it);
            }
        }
        found.retain(|it| it.age_ms.is_some_and(|age_ms| age_ms >= MIN_AGE_MS));
        found
    }
}

fn explain(error: &ClientError) -> String {
    match error.code() {
        Some(ErrorCode::TopicAuthorizationFailed) => "finding it needs Read on the topic".to_owned(),
        _ => error.to_string(),
    }
}

impl BlockingTransaction {
    pub fn text(&self) -> String {
        let mut effects = Vec::new();
        if !self.partitions.is_empty() {
            let places = listed(self.partitions.iter().map(|(at, offset)| format!("{at} at offset {offset}")), 5);
            effects.push(format!("blocks read_committed consumers in {places}"));
        }
        effects.extend(
            self.holds_offsets.then(|| "holds offsets of this group, for which starting consumers wait".to_owned()),
        );
        let (effects, age) = (effects.join(", and "), span(self.age_ms.unwrap_or_default()));
        match &self.owner {
            Ok((id, described)) => {
                let client = described.client.as_ref().map(|(client_id, host)| client_name(client_id, host));
                let client = client.unwrap_or_else(|| "a client that the coordinator does not know".to_owned());
                let timeout = span(described.timeout_ms.into());
                format!(
                    "Transaction {id} of {client} has been open for {age}, and {effects}. Its timeout is {timeout}."
                )
            }
            Err(why) => {
                format!("A transaction has been open for at least {age}, and {effects}. Its ID is unknown: {why}.")
            }
        }
    }

    pub fn to_json(&self) -> Value {
        let owner = self.owner.as_ref().ok();
        let client = owner.and_then(|(_, described)| described.client.as_ref());
        let partition = |(at, offset): &(TopicPartition, i64)| json!({ "topic": &*at.topic, "partition": at.partition, "offset": offset });
        json!({
            "transactional_id": owner.map(|(id, _)| id),
            "client_id": client.map(|(client_id, _)| client_id),
            "host": client.map(|(_, host)| host),
            "age_ms": self.age_ms,
            "timeout_ms": owner.map(|(_, described)| described.timeout_ms),
            "partitions": Vec::from_iter(self.partitions.iter().map(partition)),
            "holds_offsets": self.holds_offsets,
            "text": self.text(),
        })
    }
}
