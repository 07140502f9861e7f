use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_net::Security;
use raftsman_net::overload::extend;
use raftsman_rpc::raft::raft_client::RaftClient;
use tonic::Status;
use tonic::transport::Channel;

use crate::raft::network::connections::channel;

/// The size limit of a message between controllers. Log entries and snapshot chunks normally have at most 256 KiB, but
/// an entry with a large change of one topic can reach 6 MiB.
pub(in crate::raft) const MAX_MESSAGE_BYTES: usize = 8 << 20;

fn client(channel: Channel) -> RaftClient<Channel> {
    RaftClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES)
}

/// Cached connections to other controllers, one per address.
#[derive(Debug)]
pub(in crate::raft) struct Peers {
    security: Security,
    /// Each channel with the time of its creation.
    channels: Mutex<BTreeMap<String, (Channel, Instant)>>,
}

/// A channel is kept at least this long, so that a peer that rejects every request is not flooded with logins.
const MIN_CHANNEL_AGE: Duration = Duration::from_millis(500);

/// The limit for cached channels. When it is reached, the cache is cleared.
const MAX_CHANNELS: usize = 64;

impl Peers {
    pub fn new(security: Security) -> Peers {
        Peers { security, channels: Mutex::default() }
    }

    /// Returns a client for the controller at `address`, which connects on first use.
    ///
    /// # Errors
    /// The address is malformed.
    pub fn client(&self, address: &str) -> Result<RaftClient<Channel>, Status> {
        let mut channels = self.channels.lock();
        if let Some((channel, _)) = channels.get(address) {
            return Ok(client(channel.clone()));
        }
        let channel = channel(address, &self.security)
            .map_err(|e| Status::invalid_argument(format!("{address} is not a valid address: {e}")))?;
        if channels.len() >= MAX_CHANNELS {
            channels.clear();
        }
        channels.insert(address.to_owned(), (channel.clone(), Instant::now()));
        Ok(client(channel))
    }

    /// Drops the connection to `address`, because it may lead to the wrong node.
    pub fn disconnect(&self, address: &str) {
        self.channels.lock().retain(|at, (_, created)| at != address || created.elapsed() < extend(MIN_CHANNEL_AGE));
    }
}
