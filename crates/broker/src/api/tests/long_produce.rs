//! A slow produce request yields to the other connections of its thread.

use futures::FutureExt;
use raftsman_protocol::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use raftsman_protocol::{Records, Str};
use raftsman_records::Compression;

use super::sole::{AT, SoleBroker, batch};

#[tokio::test]
async fn a_request_yields_after_unpacking_much_and_is_not_overtaken() {
    let sole = SoleBroker::new(&[]);
    let (large, small) = (batch(Compression::Zstd, &[&"x".repeat(32 << 20)]), batch(Compression::Zstd, &["a"]));
    let data = |records| PartitionProduceData { index: 0, records: Some(Records::from(records)) };
    let partition_data = vec![data(large), data(small.clone())];
    let topic = TopicProduceData { name: Str::from("orders"), topic_id: AT.topic_id.0, partition_data };
    let request = ProduceRequest { acks: 1, timeout_ms: 1000, topic_data: vec![topic], ..Default::default() };
    let (mut first, mut second) = (Box::pin(sole.broker.ask(&request, 9)), Box::pin(sole.produce(small, 9)));
    assert!(first.as_mut().now_or_never().is_none() && second.as_mut().now_or_never().is_none());
    assert_eq!(sole.broker.state.replicas.partition_state(AT).unwrap().log_end_offset, 1);
    assert_eq!(first.await.unwrap().responses[0].partition_responses[1].base_offset, 1);
    assert_eq!(second.await.base_offset, 2);
}
