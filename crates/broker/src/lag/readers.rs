//! Asks the brokers how the members of groups without any committed offset read.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::readers::{CONSOLE_CONSUMER_PREFIX, Readers};

use crate::api::BrokerState;

const TIMEOUT: Duration = Duration::from_secs(1);

/// A broker that does not respond leaves the lag of these groups unknown, and [`Peers`](crate::peers::Peers) logs it.
pub(super) async fn of_new_groups(state: &BrokerState, image: &MetadataImage) -> Readers {
    let mut client_ids = BTreeSet::new();
    state.coordinator.visit_groups(|name, group| {
        let is_selected = || !name.starts_with(CONSOLE_CONSUMER_PREFIX) && state.config.lag_groups.matches(name);
        if group.offsets.is_empty() && is_selected() && group.subscribed_topics().is_some() {
            client_ids.extend(group.member_clients().map(|(_, client_id)| client_id.to_owned()));
        }
    });
    let request = Readers::request(client_ids.iter().map(String::as_str));
    let brokers = image.brokers.keys().filter(|id| !client_ids.is_empty() && image.is_active(**id));
    let mut readers = Readers::default();
    for response in join_all(brokers.map(|id| state.peers.ask(*id, &request, 0, TIMEOUT))).await.into_iter().flatten() {
        readers.add(response);
    }
    readers
}
