use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftsman_metadata::{MetadataImage, QuotaKind};
use raftsman_quota::Quota;
use raftsman_types::Caller;

use super::node::ClientQuotas;

/// The quotas of one user and client id. The default has none. Methods that charge a quota return
/// the time for which the client has to pause.
#[derive(Clone, Default)]
pub struct CallerQuotas(Option<Arc<Limits>>);

struct Limits {
    node: Arc<ClientQuotas>,
    produce: Option<Quota>,
    fetch: Option<Quota>,
    request_time: Option<Quota>,
    /// Only for the metrics and the log. The active controller has the tokens.
    mutations: Option<Quota>,
}

impl CallerQuotas {
    pub(super) fn of(node: &Arc<ClientQuotas>, image: &MetadataImage, caller: &Caller) -> CallerQuotas {
        let [produce, fetch, request_time, mutations] =
            [QuotaKind::Produce, QuotaKind::Fetch, QuotaKind::RequestTime, QuotaKind::Mutations]
                .map(|kind| node.of_caller(image, kind, caller));
        CallerQuotas(Some(Arc::new(Limits { node: node.clone(), produce, fetch, request_time, mutations })))
    }

    /// Whether a Produce request of this size would need no pause now.
    pub(crate) fn fits_produce(&self, bytes: usize) -> bool {
        let quota = self.get(|limits| &limits.produce);
        quota.is_none_or(|(node, quota)| quota.space(node.now()).is_ok_and(|space| space >= bytes as f64))
    }

    pub(crate) fn charge_produce(&self, bytes: usize) -> Duration {
        let Some((node, quota)) = self.get(|limits| &limits.produce) else { return Duration::ZERO };
        node.paused(quota, quota.charge(node.now(), bytes as f64))
    }

    /// The bytes of records that a fetch may read, at least 1.
    ///
    /// # Errors
    /// It may read nothing, and the client has to pause.
    pub(crate) fn fetch_space(&self) -> Result<usize, Duration> {
        let Some((node, quota)) = self.get(|limits| &limits.fetch) else { return Ok(usize::MAX) };
        quota.space(node.now()).map(|space| (space as usize).max(1)).map_err(|pause| node.paused(quota, pause))
    }

    /// Counts records that a fetch has read.
    ///
    /// # Errors
    /// Others have used up the quota meanwhile. The records are not counted and must not be sent.
    pub(crate) fn admit_fetch(&self, bytes: usize) -> Result<(), Duration> {
        let Some((node, quota)) = self.get(|limits| &limits.fetch).filter(|_| bytes > 0) else { return Ok(()) };
        quota.admit(node.now(), bytes as f64).map_err(|pause| node.paused(quota, pause))
    }

    /// Counts records that are sent in any case.
    pub(crate) fn charge_fetch(&self, bytes: usize) -> Duration {
        let Some((node, quota)) = self.get(|limits| &limits.fetch).filter(|_| bytes > 0) else { return Duration::ZERO };
        node.paused(quota, quota.charge(node.now(), bytes as f64))
    }

    /// Runs a request and charges the time in its polls. Waiting is free.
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
        (output, node.paused(quota, quota.charge_time(node.now(), busy)))
    }

    /// Runs work that follows the choice of the pause. The client's next request pays for its time.
    pub(crate) fn charge_time_later<T>(&self, work: impl FnOnce() -> T) -> T {
        let Some((node, quota)) = self.get(|limits| &limits.request_time) else { return work() };
        let began = Instant::now();
        let output = work();
        quota.charge_time(node.now(), began.elapsed());
        output
    }

    /// Notes the pause that the active controller has put into a response. Returns it.
    pub(crate) fn told_by_controller(&self, throttle_time_ms: i32) -> Duration {
        let pause = Duration::from_millis(throttle_time_ms.try_into().unwrap_or(0));
        self.get(|limits| &limits.mutations).map_or(pause, |(node, quota)| node.paused(quota, pause))
    }

    fn get(&self, field: impl FnOnce(&Limits) -> &Option<Quota>) -> Option<(&ClientQuotas, &Quota)> {
        let limits = self.0.as_deref()?;
        Some((&limits.node, field(limits).as_ref()?))
    }
}
