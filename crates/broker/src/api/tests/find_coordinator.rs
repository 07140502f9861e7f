use raftsman_protocol::messages::find_coordinator::FindCoordinatorRequest;

use super::*;

#[tokio::test]
async fn the_first_request_waits_for_the_brokers_of_a_new_cluster() {
    let mut config = BrokerConfig { node_id: BrokerId(1), ..BrokerConfig::default() };
    config.groups.offsets_topic_replication_factor = 3;
    let broker = TestBroker::new(MetadataImage::default(), config);
    let request = FindCoordinatorRequest { key: "g".into(), ..FindCoordinatorRequest::default() };
    let others_come = async {
        raftsman_env::task::yield_now().await;
        let mut image = cluster();
        let offsets = TopicImage {
            partitions: [(0, partition(Some(2), &[2], &[]))].into_iter().collect(),
            ..TopicImage::clone(&image.topics[&OFFSETS])
        };
        image.topics.insert(OFFSETS, Arc::new(offsets));
        broker.state.metadata.publish(Arc::new(image));
    };
    let (found, ()) = tokio::join!(broker.ask(&request, 3), others_come);
    assert_eq!(found.map(|found| (found.error_code, found.node_id)).unwrap(), (0, 2));
}
