//! The connections on which this broker asks leaders for consumer lag.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_net::{KeepAlive, Security};
use raftsman_types::BrokerId;
use tonic::transport::{Channel, Error};

/// A channel that is unused for this long is dropped. This is longer than usual metrics scrape intervals.
const MAX_IDLE: Duration = Duration::from_secs(600);
const SILENCE_LIMIT: Duration = Duration::from_secs(5);
/// The keepalive ping interval. The leader pings more often than this, so this broker normally sends no pings.
const PING_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct LeaderChannels(Mutex<BTreeMap<(BrokerId, String), (Channel, Instant)>>);

impl LeaderChannels {
    /// Returns the channel to `leader`. The channel connects on first use, and again after a failure.
    pub fn get(&self, leader: BrokerId, address: String, security: &Security) -> Result<Channel, Error> {
        let (mut channels, now, key) = (self.0.lock(), Instant::now(), (leader, address));
        channels.retain(|_, (_, used_at)| now - *used_at < MAX_IDLE);
        let channel = match channels.get(&key) {
            Some((channel, _)) => channel.clone(),
            None => {
                let connector = raftsman_net::connector(KeepAlive::new(SILENCE_LIMIT, PING_INTERVAL), security.clone());
                raftsman_net::endpoint(&key.1)?.connect_with_connector_lazy(connector)
            }
        };
        channels.insert(key, (channel.clone(), now));
        Ok(channel)
    }

    pub fn close(&self, leader: BrokerId) {
        self.0.lock().retain(|(id, _), _| *id != leader);
    }
}
