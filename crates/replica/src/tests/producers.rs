use std::sync::{Arc, LazyLock};
use std::time::Duration;

use raftsman_log::{PRODUCER_BYTES, ProducerBudget};

use super::cluster::{AT, Cluster, await_condition, idempotent_batch};
use crate::{Acks, AppendError, AppendOrigin, ReplicaConfig};

/// Tests `producer.id.expiration.ms`.
#[test]
fn producers_that_are_idle_for_long_are_forgotten() {
    fn configure(config: &mut ReplicaConfig) {
        config.producer_id_check_interval = Duration::from_millis(20);
        config.producer_id_expiration_ms = 300;
    }
    let cluster = Cluster::configured(1, 1, configure);
    let append = |producer, sequence| {
        let batch = idempotent_batch(producer, sequence, "value");
        cluster.manager(1).append(AT, batch, Acks::Leader, AppendOrigin::Client)
    };
    // Try several producer ids, because on a busy machine a producer may expire between its first and second batch.
    let is_known = |producer: &i64| {
        append(*producer, 0).unwrap();
        matches!(append(*producer, 7), Err(AppendError::OutOfOrderSequence(_)))
    };
    let producer = (9..50).find(is_known).expect("a producer is known for a while");
    await_condition("any sequence may follow", || append(producer, 7).is_ok());
}

/// Tests `producer.ids.max.bytes`.
#[test]
fn an_idle_log_gives_up_its_oldest_producers_when_the_budget_shrinks() {
    static BUDGET: LazyLock<Arc<ProducerBudget>> = LazyLock::new(Arc::default);
    let cluster = Cluster::configured(1, 1, |config| config.producer_budget = Arc::clone(&BUDGET));
    let append = |producer, sequence| {
        let batch = idempotent_batch(producer, sequence, "value");
        cluster.manager(1).append(AT, batch, Acks::Leader, AppendOrigin::Client).unwrap()
    };
    for producer in 0..=100 {
        append(producer, 0);
    }
    assert_eq!(BUDGET.memory.used(), 100 * PRODUCER_BYTES);
    BUDGET.memory.set_limit(40 * PRODUCER_BYTES);
    await_condition("producers are evicted", || BUDGET.evicted.get() == 60);
    assert!(BUDGET.may_miss_retries());
    assert!(append(60, 0).duplicate);
    assert!(!append(59, 0).duplicate);
}
