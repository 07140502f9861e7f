//! The timestamps of the records that a node writes for its HTTP clients.

use raftsman_broker::api::BrokerState;
use raftsman_broker::deletion::DeletionGuard;
use raftsman_client::RecordClock;

/// The time that the cluster trusts. Records would expire early with the time of a node whose clock is behind.
pub fn record_clock(broker: &BrokerState) -> RecordClock {
    let status = broker.deletion.status.clone();
    RecordClock::corrected_by(move |own| status.trusted_time(own))
}
