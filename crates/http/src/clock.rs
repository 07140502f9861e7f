//! The timestamps of the records that a node writes for its HTTP clients.

use raftsman_broker::BrokerView;
use raftsman_client::RecordClock;

/// The time that the cluster trusts. Records would expire early with the time of a node whose clock is behind.
pub fn record_clock(broker: &BrokerView) -> RecordClock {
    let clock = broker.clock.clone();
    RecordClock::corrected_by(move |own| clock.trusted_time(own))
}
