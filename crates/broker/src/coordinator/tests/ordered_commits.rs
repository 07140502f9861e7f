//! Overlapping OffsetCommit requests of one connection.

use std::pin::pin;

use super::*;
use crate::coordinator::CommitOrder;

#[tokio::test]
async fn commits_are_appended_in_order_before_the_first_is_durable() {
    let mut bench = Bench::waiting(FakeLog::default(), CoordinatorConfig::default(), Duration::from_secs(600));
    bench.lead().await;
    let (order, context, confirm) = (CommitOrder::default(), RequestContext::this_broker, |_| async { false });
    let requests = [commit(1), commit(2)];
    let mut first = pin!(bench.service.ask_in_order(&order, context, &requests[0], confirm));
    let mut second = pin!(bench.service.ask_in_order(&order, context, &requests[1], confirm));
    bench.log.hold_commits();
    // Only the first request has a reason to wait.
    bench.log.lead(1, false);
    assert!(first.as_mut().now_or_never().is_none());
    bench.log.lead(1, true);
    assert!(second.as_mut().now_or_never().is_none());
    assert_eq!(bench.log.batch_count(), 0);
    let release = async {
        while bench.log.batch_count() < 2 {
            raftsman_env::task::yield_now().await;
        }
        bench.log.release_commits();
    };
    raftsman_env::time::timeout(Duration::from_secs(60), async { tokio::join!(first, second, release) }).await.unwrap();
    assert_eq!(bench.fetch().await, Ok(2));
}
