//! Expires and evicts the producers of a log.

use std::sync::Arc;

use raftsman_types::WallTime;

use super::Log;
use crate::producer::{ProducerBudget, ProducerCharge, ProducerCounts};

impl Log {
    /// Charges the log's producers to `budget` from now on, and evicts those that do not fit.
    pub fn set_producer_budget(&mut self, budget: Arc<ProducerBudget>) {
        self.producer_charge = Some(ProducerCharge::new(budget));
        self.limit_producers();
    }

    /// Forgets producers that were idle for `producer.id.expiration.ms`.
    pub fn expire_producers(&mut self, now: WallTime) {
        self.producers.expire(now, self.config.producer_id_expiration_ms);
        self.limit_producers();
    }

    pub fn evictable_producers(&self) -> ProducerCounts {
        self.producers.counts()
    }

    /// Applies the result of [`ProducerBudget::fair_limits`]. A log without a budget keeps its producers.
    pub fn evict_producers(&mut self, limits: ProducerCounts) {
        if let Some(charge) = &mut self.producer_charge {
            charge.evict(&mut self.producers, limits);
        }
    }

    /// Applies `max_producer_ids` and the budget, after a change to the producers.
    pub(super) fn limit_producers(&mut self) {
        self.producers.enforce_limit(self.config.max_producer_ids);
        if let Some(charge) = &mut self.producer_charge {
            charge.update(&mut self.producers);
        }
    }
}
