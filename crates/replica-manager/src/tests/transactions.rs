use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_metadata::ConfigResource;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{ErrorCode, LeaderEpoch, ProducerEpoch, ProducerId};

use super::cluster::{AT, Cluster};
use crate::{
    Acks, AppendError, AppendOrigin, Appended, FetchRead, Isolation, TransactionMarker, TransactionStatus,
    TransactionalBatch,
};

const PRODUCER: ProducerId = ProducerId(9);

/// Whether a producer keeps its epoch across transactions, or bumps it for each one.
#[derive(Clone, Copy, PartialEq)]
enum Epochs {
    Same,
    Bumped,
}

fn status(cluster: &Cluster, epoch: i16) -> TransactionStatus {
    cluster.manager(1).transaction_status(AT, PRODUCER, ProducerEpoch(epoch)).expect("it leads")
}

fn append(
    cluster: &Cluster,
    (epoch, sequence): (i16, i32),
    status: TransactionStatus,
    epochs: Epochs,
) -> Result<Appended, AppendError> {
    let batch = BatchBuilder::new(Compression::None).producer(PRODUCER, ProducerEpoch(epoch), sequence);
    let mut batch = batch.transactional(true);
    batch.append(0, None, Some(b"in a transaction"), &[]);
    let transaction = TransactionalBatch { status, bumps_epoch: epochs == Epochs::Bumped, follows_rejection: false };
    let origin = AppendOrigin::Transaction(transaction);
    cluster.manager(1).append(AT, batch.build(0, LeaderEpoch::NONE), Acks::All, origin)
}

fn end(cluster: &Cluster, epoch: i16, coordinator_epoch: i32, epochs: Epochs) -> Result<(), ErrorCode> {
    let marker = TransactionMarker {
        producer_id: PRODUCER,
        producer_epoch: ProducerEpoch(epoch),
        committed: true,
        coordinator_epoch,
        bumps_epoch: epochs == Epochs::Bumped,
    };
    let ended = cluster.block_on(1, async {
        let deadline = Instant::now() + Duration::from_secs(10);
        cluster.manager(1).end_transaction(AT, marker, deadline).await
    });
    ended.map_err(|error| error.error_code())
}

fn last_stable_offset(cluster: &Cluster) -> i64 {
    let read = FetchRead {
        allows_follower: false,
        fetch_offset: 0,
        current_leader_epoch: None,
        last_fetched_epoch: None,
        max_bytes: 1,
        at_least_one: true,
        isolation: Isolation::ReadCommitted,
    };
    cluster.manager(1).fetch(AT, read).expect("readable").last_stable_offset
}

#[test]
fn a_marker_between_the_coordinators_response_and_the_append_makes_it_fail() {
    let cluster = Cluster::start(1, 1);
    let asked = status(&cluster, 0);
    assert!(matches!(asked, TransactionStatus::Unknown(_)));
    end(&cluster, 0, 0, Epochs::Same).expect("a marker without a transaction does no harm");
    assert_eq!(append(&cluster, (0, 0), asked, Epochs::Same), Err(AppendError::TransactionEnded));
    assert_eq!(append(&cluster, (0, 0), TransactionStatus::Open, Epochs::Same), Err(AppendError::TransactionEnded));
    append(&cluster, (0, 0), status(&cluster, 0), Epochs::Same).expect("the coordinator was asked again");
    assert_eq!(status(&cluster, 0), TransactionStatus::Open);
    append(&cluster, (0, 1), TransactionStatus::Open, Epochs::Same).expect("it goes on");
    end(&cluster, 0, 0, Epochs::Same).expect("ended");
    assert_eq!(last_stable_offset(&cluster), 4);
}

/// A producer may begin its next transaction while the coordinator is still writing the markers of the previous one.
#[test]
fn the_last_transactions_marker_does_not_disturb_a_producer_with_a_new_epoch() {
    let cluster = Cluster::start(1, 1);
    append(&cluster, (0, 0), status(&cluster, 0), Epochs::Bumped).expect("appended");
    let asked = status(&cluster, 1);
    end(&cluster, 1, 0, Epochs::Bumped).expect("ended");
    let gap = append(&cluster, (1, 5), asked, Epochs::Bumped);
    assert!(matches!(gap, Err(AppendError::OutOfOrderSequence(_))), "each transaction starts at 0: {gap:?}");
    append(&cluster, (1, 0), asked, Epochs::Bumped).expect("appended");
    // The first transaction's marker is sent again while the second transaction is open. A marker's epoch must be
    // higher than that of the records that it ends, so it is rejected and does not end the second transaction.
    assert_eq!(end(&cluster, 1, 0, Epochs::Bumped), Err(ErrorCode::InvalidProducerEpoch));
    assert_eq!(last_stable_offset(&cluster), 2);
    end(&cluster, 2, 0, Epochs::Bumped).expect("ended");
    end(&cluster, 2, 0, Epochs::Bumped).expect("a repeated marker is a success");
    let late = append(&cluster, (1, 1), status(&cluster, 1), Epochs::Bumped);
    assert!(matches!(late, Err(AppendError::InvalidProducerEpoch(_))), "{late:?}");
}

#[test]
fn markers_of_replaced_coordinators_are_rejected() {
    let cluster = Cluster::start(1, 1);
    append(&cluster, (3, 0), status(&cluster, 3), Epochs::Same).expect("appended");
    end(&cluster, 3, 7, Epochs::Same).expect("ended");
    append(&cluster, (3, 1), status(&cluster, 3), Epochs::Same).expect("appended");
    assert_eq!(end(&cluster, 3, 6, Epochs::Same), Err(ErrorCode::TransactionCoordinatorFenced));
    assert_eq!(end(&cluster, 2, 7, Epochs::Same), Err(ErrorCode::InvalidProducerEpoch));
    assert_eq!(last_stable_offset(&cluster), 2);
    end(&cluster, 3, 8, Epochs::Same).expect("ended by the new coordinator");
}

#[test]
fn all_replicas_of_a_written_topic_flush_a_transaction_before_it_is_acknowledged() {
    let cluster = Cluster::configured(2, 2, |config| config.checkpoint_interval = Duration::from_secs(3600));
    cluster.controller.change(|image| {
        let settings = [("durability".into(), "written".into())];
        image.configs.insert(ConfigResource::topic("orders"), Arc::new(settings.into()));
    });
    let flushed = || [1, 2].map(|id| cluster.state(id).flushed_offset);
    append(&cluster, (0, 0), status(&cluster, 0), Epochs::Same).expect("appended");
    let retry = append(&cluster, (0, 0), status(&cluster, 0), Epochs::Same).expect("a duplicate");
    cluster.committed(1, retry, Duration::from_secs(60)).expect("committed");
    assert_eq!(flushed(), [1, 1]);
    end(&cluster, 0, 0, Epochs::Same).expect("ended");
    assert_eq!(flushed(), [2, 2]);
    assert!(!cluster.produce(1, Acks::All, &["outside a transaction"]).expect("committed").awaits_flush);
}
