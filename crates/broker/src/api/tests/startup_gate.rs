use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::api_versions::ApiVersionsRequest;
use raftsman_protocol::messages::find_coordinator::FindCoordinatorRequest;
use raftsman_protocol::messages::metadata::{MetadataRequest, MetadataRequestTopic};
use raftsman_types::ErrorCode;

use super::TestBroker;
use crate::config::BrokerConfig;

fn named(topics: &[&str]) -> MetadataRequest {
    let topic = |name: &&str| MetadataRequestTopic { name: Some(Str::copy_from(name)), ..Default::default() };
    MetadataRequest { topics: Some(topics.iter().map(topic).collect()), ..Default::default() }
}

#[tokio::test]
async fn a_broker_returns_only_retriable_errors_before_it_joins() {
    let broker = TestBroker::not_admitted(MetadataImage::default(), BrokerConfig::default());
    let versions = broker.ask(&ApiVersionsRequest::default(), 0).await.unwrap();
    assert!(!versions.api_keys.is_empty());
    for version in [0, 5, 13] {
        let response = broker.ask(&named(&["orders", "bills"]), version).await.unwrap();
        assert_eq!(response.topics.len(), 2, "version {version}");
        for topic in &response.topics {
            assert_eq!(topic.error_code, ErrorCode::LeaderNotAvailable.code(), "version {version}");
        }
        assert!(response.brokers.is_empty());
    }
    // Without metadata the broker can neither list all topics nor find a coordinator, so it closes the connection.
    let all = MetadataRequest { topics: None, ..Default::default() };
    assert!(broker.ask(&all, 9).await.is_err());
    assert!(broker.ask(&FindCoordinatorRequest::default(), 3).await.is_err());

    broker.state.broker_status.set_unfenced(true);
    assert!(broker.ask(&all, 9).await.unwrap().topics.is_empty());
}
