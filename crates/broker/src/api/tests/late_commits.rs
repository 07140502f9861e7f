//! Offset commits from outside a group that seem late wait for the close of their connection.

use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_fetch::OffsetFetchRequest;
use raftsman_types::{ErrorCode, TopicId, Uuid};

use super::sole::SoleBroker;

/// A coordinator with the offset 300, which a new connection has committed.
async fn coordinator() -> SoleBroker {
    let mut sole = SoleBroker::new(&[]);
    sole.add_topic("__consumer_offsets", TopicId(Uuid([4; 16])));
    sole.broker.reconnect(Instant::now());
    assert!(commit(&sole, 300).await);
    sole
}

async fn connect_earlier(sole: &mut SoleBroker, software: &'static str) {
    sole.broker.reconnect(Instant::now() - Duration::from_secs(1));
    let client_software_version = "1.0".into();
    let request =
        ApiVersionsRequest { client_software_name: software.into(), client_software_version, ..Default::default() };
    sole.broker.ask(&request, 3).await.unwrap();
}

/// Returns `false` if the connection is closed instead.
async fn commit(sole: &SoleBroker, committed_offset: i64) -> bool {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: "orders".into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: "billing".into(), topics, ..Default::default() };
    let response = sole.broker.ask(&request, 8).await;
    response.is_ok_and(|response| response.topics[0].partitions[0].error_code == ErrorCode::None.code())
}

async fn committed(sole: &SoleBroker) -> i64 {
    let request = OffsetFetchRequest { group_id: "billing".into(), topics: None, ..Default::default() };
    sole.broker.ask(&request, 7).await.unwrap().topics[0].partitions[0].committed_offset
}

#[tokio::test]
async fn an_admin_client_that_does_not_retry_rewinds_without_a_reconnect() {
    let mut sole = coordinator().await;
    connect_earlier(&mut sole, "confluent-kafka-python").await;
    assert!(commit(&sole, 100).await);
    assert_eq!(committed(&sole).await, 100);
}

#[tokio::test]
async fn a_waiting_commit_is_dropped_if_the_close_follows_it() {
    let mut sole = coordinator().await;
    connect_earlier(&mut sole, "confluent-kafka-python").await;
    let (is_stored, ()) = tokio::join!(biased; commit(&sole, 100), async {
        sole.broker.client.lock().on_client_closed();
    });
    assert_eq!((is_stored, committed(&sole).await), (false, 300));
}

#[tokio::test]
async fn clients_that_share_an_offset_stay_connected() {
    let mut sole = coordinator().await;
    for (software, offset) in [("apache-kafka-java", 200), ("unknown", 100)] {
        connect_earlier(&mut sole, software).await;
        assert!(commit(&sole, offset).await, "{software}");
        assert_eq!(committed(&sole).await, offset);
    }
}
