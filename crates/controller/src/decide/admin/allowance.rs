//! How many partitions one request may create or delete under `controller_mutation_rate` (KIP-599). The actor charges
//! the client's token bucket afterwards, for the partitions that were actually created or deleted.

use raftsman_quota::Balance;
use raftsman_types::ErrorCode;

use super::call::Call;
use crate::decide::context::{RequestError, rejection};

pub(super) struct Allowance {
    /// The client's remaining mutation quota, or `None` if no limit applies.
    balance: Option<Balance>,
    /// Whether the request's version supports THROTTLING_QUOTA_EXCEEDED. Requests of older versions are
    /// executed in full, and the client is throttled afterwards.
    is_strict: bool,
    has_rejected: bool,
}

impl Allowance {
    /// Creates the allowance for a request. `strict_from` is the first API version that can be rejected for exceeding
    /// the quota. A validate-only request has no limit.
    pub fn new(call: &Call<'_>, strict_from: i16, validate_only: bool) -> Allowance {
        let balance = call.context.mutations.filter(|_| !validate_only);
        Allowance { balance, is_strict: call.version >= strict_from, has_rejected: false }
    }

    /// Charges all partitions of one topic to the quota. Fails if `is_strict` is set and the quota is already exceeded.
    pub fn take(&mut self, partitions: usize) -> Result<(), RequestError> {
        let Some(balance) = &mut self.balance else { return Ok(()) };
        if self.is_strict && balance.tokens < 0.0 {
            self.has_rejected = true;
            return Err(rejection(ErrorCode::ThrottlingQuotaExceeded, "The throttling quota has been exceeded."));
        }
        balance.tokens -= partitions as f64;
        Ok(())
    }

    pub fn throttle_time_ms(&self) -> i32 {
        let told = self.balance.filter(|_| self.has_rejected || !self.is_strict);
        told.map_or(0, |balance| i32::try_from(balance.pause().as_millis()).unwrap_or(i32::MAX))
    }
}
