use std::net::IpAddr;
use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_env::time::Instant;
use raftsman_metadata::{MetadataImage, QuotaKind};
use raftsman_quota::{Meters, Quota, Throttled, Window};
use raftsman_types::{BrokerId, Caller, MonotonicTime};

use crate::cluster::MetadataCache;

/// The maximum throttle time for a new connection whose IP address exceeds `connection_creation_rate`.
const MAX_CONNECTION_PAUSE: Duration = Duration::from_secs(1);

/// The quota usage of all clients of this broker.
pub struct ClientQuotas {
    pub(super) metadata: MetadataCache,
    meters: Meters,
    started: Instant,
}

impl ClientQuotas {
    pub fn new(metadata: MetadataCache, window: Window) -> ClientQuotas {
        ClientQuotas { metadata, meters: Meters::new(window), started: Instant::now() }
    }

    /// The most recently throttled clients, for metrics.
    pub fn throttled(&self) -> Vec<Throttled> {
        self.meters.throttled(self.now())
    }

    pub(crate) fn condition(&self, broker: BrokerId) -> Option<Condition> {
        super::throttling::condition(broker, &self.throttled(), self.now())
    }

    /// Charges a new connection to the `connection_creation_rate` quota of its IP address.
    ///
    /// # Errors
    /// The throttle time, if the address exceeds its quota. The connection was not counted.
    pub(crate) fn admit_connection(&self, address: IpAddr) -> Result<(), Duration> {
        let Some(quota) = self.of_address(address) else { return Ok(()) };
        quota.admit(self.now(), 1.0).map_err(|pause| self.record_throttle(&quota, pause.min(MAX_CONNECTION_PAUSE)))
    }

    /// Charges the produce quota for a write that is not a Produce request, such as a schema registration. Returns the
    /// throttle time that the client's earlier writes have caused.
    ///
    /// # Errors
    /// The throttle time exceeds `max_wait`. The write was not charged.
    pub(crate) fn admit_write(&self, caller: &Caller, bytes: usize, max_wait: Duration) -> Result<Duration, Duration> {
        let Some(quota) = self.of_caller(&self.metadata.load(), QuotaKind::Produce, caller) else {
            return Ok(Duration::ZERO);
        };
        let pause = self.record_throttle(&quota, quota.space(self.now()).err().unwrap_or_default());
        if pause > max_wait {
            return Err(pause);
        }
        quota.charge(self.now(), bytes as f64);
        Ok(pause)
    }

    pub(super) fn of_address(&self, address: IpAddr) -> Option<Quota> {
        self.metadata.quota_generation()?;
        self.meters.of_address(&self.metadata.load(), self.now(), address)
    }

    pub(super) fn of_caller(&self, image: &MetadataImage, kind: QuotaKind, caller: &Caller) -> Option<Quota> {
        self.meters.of_caller(image, self.now(), kind, caller)
    }

    pub(super) fn now(&self) -> MonotonicTime {
        MonotonicTime::from_start(self.started.elapsed())
    }

    /// Records a nonzero throttle time in the metrics and the log. Returns `pause`.
    pub(super) fn record_throttle(&self, quota: &Quota, pause: Duration) -> Duration {
        if !pause.is_zero()
            && let Some(Throttled { kind, subject, .. }) = self.meters.count_pause(self.now(), quota, pause)
        {
            tracing::info!(
                user = subject.user.as_deref(),
                client_id = subject.client_id.as_deref(),
                address = subject.address.as_deref(),
                pause_ms = pause.as_millis(),
                "a client is throttled, because it exceeds {}={}",
                kind.key(),
                quota.limit()
            );
        }
        pause
    }
}
