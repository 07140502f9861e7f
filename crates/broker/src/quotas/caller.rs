use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_metadata::{MetadataImage, QuotaKind};
use raftsman_quota::Quota;
use raftsman_types::Caller;

use super::node::ClientQuotas;

/// The quotas of one user and client ID; unlimited by default. Methods that charge a quota return the throttle time.
#[derive(Clone, Default)]
pub struct CallerQuotas(Option<Arc<Limits>>);

struct Limits {
    node: Arc<ClientQuotas>,
    produce: Option<Quota>,
    fetch: Option<Quota>,
    request_time: Option<Quota>,
    /// The controller mutation quota. The active controller enforces it; this broker uses it only for metrics and logs.
    mutations: Option<Quota>,
}

impl CallerQuotas {
    pub(super) fn of(node: &Arc<ClientQuotas>, image: &MetadataImage, caller: &Caller) -> CallerQuotas {
        let [produce, fetch, request_time, mutations] =
            [QuotaKind::Produce, QuotaKind::Fetch, QuotaKind::RequestTime, QuotaKind::Mutations]
                .map(|kind| node.of_caller(image, kind, caller));
        CallerQuotas(Some(Arc::new(Limits { node: node.clone(), produce, fetch, request_time, mutations })))
    }

    /// Whether a Produce request of this size would pass without throttling now.
    pub(crate) fn fits_produce(&self, bytes: usize) -> bool {
        let quota = self.get(|limits| &limits.produce);
        quota.is_none_or(|(node, quota)| quota.space(node.now()).is_ok_and(|space| space >= bytes as f64))
    }

    pub(crate) fn charge_produce(&self, bytes: usize) -> Duration {
        let Some((node, quota)) = self.get(|limits| &limits.produce) else { return Duration::ZERO };
        node.record_throttle(quota, quota.charge(node.now(), bytes as f64))
    }

    /// Returns how many bytes of records the fetch quota still allows, which is at least 1.
    ///
    /// # Errors
    /// The throttle time, if the fetch quota is exhausted.
    pub(crate) fn remaining_fetch_quota(&self) -> Result<usize, Duration> {
        let Some((node, quota)) = self.get(|limits| &limits.fetch) else { return Ok(usize::MAX) };
        quota.space(node.now()).map(|space| (space as usize).max(1)).map_err(|pause| node.record_throttle(quota, pause))
    }

    /// Charges the bytes that a fetch has read to the fetch quota.
    ///
    /// # Errors
    /// The throttle time, if concurrent fetches have exhausted the quota. The bytes were not charged, and the records
    /// must not be sent.
    pub(crate) fn admit_fetch(&self, bytes: usize) -> Result<(), Duration> {
        let Some((node, quota)) = self.get(|limits| &limits.fetch).filter(|_| bytes > 0) else { return Ok(()) };
        quota.admit(node.now(), bytes as f64).map_err(|pause| node.record_throttle(quota, pause))
    }

    /// Charges `bytes` to the fetch quota unconditionally, for records that are sent even if the quota is exhausted.
    pub(crate) fn charge_fetch(&self, bytes: usize) -> Duration {
        let Some((node, quota)) = self.get(|limits| &limits.fetch).filter(|_| bytes > 0) else { return Duration::ZERO };
        node.record_throttle(quota, quota.charge(node.now(), bytes as f64))
    }

    /// Runs a request, and charges the time spent polling it to the request quota. Time spent waiting is not charged.
    pub(crate) async fn charge_time<T>(&self, mut request: Pin<&mut dyn Future<Output = T>>) -> (T, Duration) {
        let Some((node, quota)) = self.get(|limits| &limits.request_time) else {
            return (request.await, Duration::ZERO);
        };
        let mut busy = Duration::ZERO;
        let output = poll_fn(|cx| {
            let began = Instant::now();
            let polled = request.as_mut().poll(cx);
            busy += began.elapsed();
            polled
        })
        .await;
        (output, node.record_throttle(quota, quota.charge_time(node.now(), busy)))
    }

    /// Runs `work` and charges its duration to the request quota. The current request's throttle time has already been
    /// chosen, so the charge affects the next request.
    pub(crate) fn charge_time_later<T>(&self, work: impl FnOnce() -> T) -> T {
        let Some((node, quota)) = self.get(|limits| &limits.request_time) else { return work() };
        let began = Instant::now();
        let output = work();
        quota.charge_time(node.now(), began.elapsed());
        output
    }

    /// Records and returns the throttle time that the active controller has set in a response.
    pub(crate) fn record_controller_throttle(&self, throttle_time_ms: i32) -> Duration {
        let pause = Duration::from_millis(throttle_time_ms.try_into().unwrap_or(0));
        self.get(|limits| &limits.mutations).map_or(pause, |(node, quota)| node.record_throttle(quota, pause))
    }

    fn get(&self, field: impl FnOnce(&Limits) -> &Option<Quota>) -> Option<(&ClientQuotas, &Quota)> {
        let limits = self.0.as_deref()?;
        Some((&limits.node, field(limits).as_ref()?))
    }
}
