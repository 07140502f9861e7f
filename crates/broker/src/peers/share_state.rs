use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::share_state::{
    Action, Change, EpochHistory, Key, NOT_BEGUN, Reply, Request, StateBatch, Stored,
};
use raftsman_protocol::messages::{
    delete_share_group_state as delete, initialize_share_group_state as initialize, read_share_group_state as read,
    read_share_group_state_summary as summary, write_share_group_state as write,
};
use raftsman_types::{BrokerId, ErrorCode};

use super::Peers;

/// The timeout for a request to a share coordinator.
const TIMEOUT: Duration = Duration::from_secs(8);

/// Sends a share state request to the share coordinator on another broker.
pub(crate) async fn ask_share_state(peers: &Peers, broker: BrokerId, request: &Request) -> Reply {
    let Key { group, topic, partition } = request.key.clone();
    match &request.action {
        Action::Initialize { state_epoch, start, history } => {
            let data = initialize::PartitionData {
                partition,
                state_epoch: *state_epoch,
                start_offset: *start,
                epoch_history: history.to_pairs(),
            };
            let topics = vec![initialize::InitializeStateData { topic_id: topic, partitions: vec![data] }];
            let asked = initialize::InitializeShareGroupStateRequest { group_id: group, topics };
            let response = peers.ask(broker, &asked, 0, TIMEOUT).await.map_err(|error| error.code())?;
            let result = response.results.into_iter().flat_map(|topic| topic.partitions).next();
            outcome(result.map(|result| result.error_code)).map(|()| None)
        }
        Action::Read { leader_epoch } => {
            let data = read::PartitionData { partition, leader_epoch: *leader_epoch };
            let topics = vec![read::ReadStateData { topic_id: topic, partitions: vec![data] }];
            let asked = read::ReadShareGroupStateRequest { group_id: group, topics };
            let response = peers.ask(broker, &asked, 0, TIMEOUT).await.map_err(|error| error.code())?;
            let result = response.results.into_iter().flat_map(|topic| topic.partitions).next();
            outcome(result.as_ref().map(|result| result.error_code))?;
            Ok(result.map(|result| Arc::new(from_read(result, *leader_epoch))))
        }
        Action::Write(change) => {
            let topics = vec![write::WriteStateData { topic_id: topic, partitions: vec![to_write(partition, change)] }];
            let asked = write::WriteShareGroupStateRequest { group_id: group, topics };
            let response = peers.ask(broker, &asked, 1, TIMEOUT).await.map_err(|error| error.code())?;
            let result = response.results.into_iter().flat_map(|topic| topic.partitions).next();
            outcome(result.map(|result| result.error_code)).map(|()| None)
        }
        Action::Delete => {
            let data = delete::PartitionData { partition };
            let topics = vec![delete::DeleteStateData { topic_id: topic, partitions: vec![data] }];
            let asked = delete::DeleteShareGroupStateRequest { group_id: group, topics };
            let response = peers.ask(broker, &asked, 0, TIMEOUT).await.map_err(|error| error.code())?;
            let result = response.results.into_iter().flat_map(|topic| topic.partitions).next();
            outcome(result.map(|result| result.error_code)).map(|()| None)
        }
        Action::Summarize => {
            let data = summary::PartitionData { partition, leader_epoch: -1 };
            let topics = vec![summary::ReadStateSummaryData { topic_id: topic, partitions: vec![data] }];
            let asked = summary::ReadShareGroupStateSummaryRequest { group_id: group, topics };
            let response = peers.ask(broker, &asked, 1, TIMEOUT).await.map_err(|error| error.code())?;
            let result = response.results.into_iter().flat_map(|topic| topic.partitions).next();
            outcome(result.as_ref().map(|result| result.error_code))?;
            Ok(result.filter(|result| result.start_offset > NOT_BEGUN).map(|result| Arc::new(from_summary(&result))))
        }
        Action::Rewrite => Err(ErrorCode::InvalidRequest),
    }
}

/// Converts a partition's error code. A response that omits the partition yields a retriable error.
fn outcome(error_code: Option<i16>) -> Result<(), ErrorCode> {
    match error_code.map(ErrorCode::from_code) {
        Some(ErrorCode::None) => Ok(()),
        Some(error) => Err(error),
        None => Err(ErrorCode::NetworkException),
    }
}

fn to_write(partition: i32, change: &Change) -> write::PartitionData {
    let batch = |batch: &StateBatch| write::StateBatch {
        first_offset: batch.first,
        last_offset: batch.last,
        delivery_state: batch.state,
        delivery_count: batch.deliveries,
    };
    write::PartitionData {
        partition,
        state_epoch: change.state_epoch,
        leader_epoch: change.leader_epoch,
        start_offset: change.start,
        delivery_complete_count: change.finished_count,
        log_start_offset: change.log_start,
        lost_from: change.lost_from.unwrap_or(-1),
        epoch_history: change.history.to_pairs(),
        state_batches: change.batches.iter().map(batch).collect(),
    }
}

fn from_read(result: read::PartitionResult, leader_epoch: i32) -> Stored {
    let batch = |batch: read::StateBatch| StateBatch {
        first: batch.first_offset,
        last: batch.last_offset,
        state: batch.delivery_state,
        deliveries: batch.delivery_count,
    };
    let batches = result.state_batches.into_iter().map(batch).collect();
    Stored {
        state_epoch: result.state_epoch,
        leader_epoch,
        history: EpochHistory::from_pairs(&result.epoch_history),
        start: result.start_offset,
        batches,
        removed_count: result.removed_count,
        removed_ms: result.removed_ms,
        ..Stored::default()
    }
}

fn from_summary(result: &summary::PartitionResult) -> Stored {
    Stored {
        state_epoch: result.state_epoch,
        leader_epoch: result.leader_epoch,
        history: EpochHistory::from_pairs(&result.epoch_history),
        start: result.start_offset,
        finished_count: result.delivery_complete_count,
        ..Stored::default()
    }
}
