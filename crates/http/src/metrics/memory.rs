use std::sync::Arc;

use raftsman_broker::api::BrokerState;
use raftsman_net::NetworkMetrics;

use super::page::{Label, Page};
use super::table::{
    ESTABLISHED_PRODUCERS_EVICTED, FETCH_MEMORY_WAITS, FETCH_ZERO_COPY_BYTES, MEMORY_BUDGET, MEMORY_BUDGET_FAILOVER,
    MEMORY_BUDGET_REJECTIONS, MEMORY_BUDGET_USED, MEMORY_LIMIT, PRODUCER_IDS_BORROWED, PRODUCER_IDS_EVICTED,
    STALLED_CONNECTIONS,
};
use crate::memory::{PROXY_REQUESTS, RESPONSES};

pub(super) fn write(page: &mut Page, broker: &BrokerState, networks: &[Arc<NetworkMetrics>]) {
    let (sizes, responses) = (&broker.config.memory, &broker.responses);
    let (recent_batches, pending_appends) = broker.replicas.measure_memory();
    let (requests, _) = broker.services.budgets.buffer_limits(&broker.config);
    let last_fetches = &broker.fetch_sessions.last_fetches;
    let mut budgets = vec![
        ("requests", requests, networks.iter().map(|network| network.request_bytes()).sum()),
        ("responses", responses.limit(), responses.used()),
        ("receive_buffers", sizes.receive_buffers, networks.iter().map(|network| network.receive_buffer_bytes()).sum()),
        ("pinned_pages", sizes.pinned_pages, broker.services.zero_copy.pinned_bytes()),
        ("recent_batches", sizes.recent_batches, recent_batches),
        ("pending_appends", sizes.pending_appends, pending_appends),
        ("replication", sizes.replication, broker.replicas.extra_credit_bytes()),
        ("sessionless_fetches", last_fetches.limit(), last_fetches.used()),
        ("http_responses", sizes.http_responses, RESPONSES.used()),
        ("proxy_requests", sizes.proxy_requests, PROXY_REQUESTS.used()),
    ];
    budgets.extend(broker.replicas.measure_bucket().map(|it| ("remote_cache", sizes.remote_cache, it.cache_bytes)));
    let client_state = broker.services.budgets.status();
    budgets.extend(client_state.iter().map(|it| (it.name, it.limit, it.used)));
    if let Some(limit) = sizes.limit {
        page.value(&MEMORY_LIMIT, limit);
    }
    for (name, size, _) in &budgets {
        page.sample(&MEMORY_BUDGET, [Label::Text(name)], *size);
    }
    for (name, _, used) in &budgets {
        page.sample(&MEMORY_BUDGET_USED, [Label::Text(name)], *used);
    }
    for budget in client_state.iter().filter(|budget| budget.name != "producer_ids") {
        let (used, limit) = budget.forecast.map_or((budget.used as u64, budget.limit as u64), |it| (it.used, it.limit));
        page.sample(&MEMORY_BUDGET_FAILOVER, [Label::Text(budget.name)], used as f64 / limit.max(1) as f64);
    }
    for budget in &client_state {
        page.sample(&MEMORY_BUDGET_REJECTIONS, [Label::Text(budget.name)], budget.rejections);
    }
    page.sample(&MEMORY_BUDGET_REJECTIONS, [Label::Text("partitions")], broker.services.budgets.partition_rejections());
    page.value(&PRODUCER_IDS_BORROWED, broker.services.budgets.producers.borrowed_bytes());
    page.value(&PRODUCER_IDS_EVICTED, broker.services.budgets.producers.evicted.get());
    page.value(&ESTABLISHED_PRODUCERS_EVICTED, broker.services.budgets.producers.evicted_early.get());
    page.value(&FETCH_MEMORY_WAITS, responses.waits.get());
    page.value(&FETCH_ZERO_COPY_BYTES, responses.zero_copy_bytes.get());
    page.value(&STALLED_CONNECTIONS, responses.stalled_connections.get());
}
