//! Broker failure detection by heartbeats and probes. A pure state machine.
//!
//! Each broker sends its heartbeats on one gRPC stream. A broker is considered dead if an open connection to it broke
//! *and* a new connection, the probe, is refused or times out. A report by another broker is not enough: it only makes
//! this controller run a probe. A process that hangs or is suspended keeps its connections, so it is detected only by
//! its missing heartbeats.
//!
//! `conditions` collects broken links and full disks, and `degradation` chooses the brokers to demote. `isolation`
//! postpones fencing if the fault may be this controller's.

mod conditions;
mod degradation;
#[cfg(test)]
mod degradation_tests;
mod event;
mod isolation;
mod session;
mod sessions;
#[cfg(test)]
mod tests;

use std::time::Duration;

pub use conditions::Conditions;
pub use degradation::{Degradation, DegradationEffect, Delays};
pub use event::{Expiry, Heartbeat, HeartbeatReply, ProbeId, ProbeResult, SessionEffect, SessionEvent, StreamId};
pub use isolation::{Isolation, misses_brokers};
pub use sessions::{BrokerPosition, Sessions};

/// Returns the connect timeout of a probe, which checks whether a broker is down. Probes need a timeout because
/// connections to a killed container hang instead of being refused.
pub fn probe_timeout(session_timeout: Duration) -> Duration {
    (session_timeout / 10).clamp(Duration::from_millis(100), Duration::from_secs(2))
}

pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
