use raftsman_records::Compression;
use raftsman_types::ErrorCode;

use super::sole::{SoleBroker, batch};

#[tokio::test]
async fn a_stopping_broker_acknowledges_only_what_the_next_leader_has() {
    let mut sole = SoleBroker::new(&[]);
    sole.add_silent_follower();
    let produce = async || sole.produce(batch(Compression::None, &["a"]), 9).await.error_code;
    assert_eq!(produce().await, ErrorCode::None.code());
    sole.broker.state.broker_status.set_stopping();
    assert_eq!(produce().await, ErrorCode::RequestTimedOut.code());
}

#[tokio::test]
async fn a_stopping_broker_takes_what_needs_no_other_replica() {
    let mut sole = SoleBroker::new(&[("min.insync.replicas", "2")]);
    sole.add_follower(&[1]);
    sole.broker.state.broker_status.set_stopping();
    assert_eq!(sole.produce(batch(Compression::None, &["a"]), 9).await.error_code, ErrorCode::None.code());
}
