//! Addresses in `controller.quorum.voters` from which a controller has moved.
//!
//! Nodes may know a controller by different addresses, such as behind a NAT. So an address counts as outdated only if
//! it does not work, while the address that the controller reports does.

use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_broker::BrokerHandle;
use raftsman_conditions::table::VOTER_ADDRESS;
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_config::{ServerConfig, VoterAddress, join_host_port, parse_host_port};
use raftsman_controller::ControllerMetrics;
use raftsman_net::tick::sleep_until_tick;

use crate::self_check::why_unreachable;

const CONTROLLER_INTERVAL: Duration = Duration::from_secs(10);
/// Longer than `CONTROLLER_INTERVAL`, because a broker has to request the quorum's members from a controller.
const BROKER_INTERVAL: Duration = Duration::from_secs(60);

/// Returns only if the settings list no other controller.
pub(crate) async fn follow(
    conditions: &NodeConditions,
    config: &ServerConfig,
    controller: Option<&ControllerMetrics>,
    broker: Option<&BrokerHandle>,
) {
    let listed = Vec::from_iter(config.voters.iter().filter(|voter| voter.node_id != config.node_id));
    let mut check = AddressCheck { conditions, node: config.node_id, aliases: BTreeSet::new() };
    while !listed.is_empty() {
        sleep_until_tick(if controller.is_some() { CONTROLLER_INTERVAL } else { BROKER_INTERVAL }).await;
        // Without a quorum, the last result stays.
        let Some(members) = members(controller, broker).await else { continue };
        for voter in &listed {
            check.compare(voter, &members).await;
        }
    }
}

async fn members(controller: Option<&ControllerMetrics>, broker: Option<&BrokerHandle>) -> Option<Vec<VoterAddress>> {
    if let Some(controller) = controller {
        let members = controller.member_addresses().into_iter();
        return Some(members.map(|(id, host, port)| VoterAddress { node_id: id.0, host, port }).collect());
    }
    let quorum = broker?.state().controller.describe_quorum().await.ok()?;
    let members = quorum.members.iter().filter_map(|member| {
        parse_host_port(&member.address).map(|(host, port)| VoterAddress { node_id: member.node_id, host, port })
    });
    Some(members.collect())
}

struct AddressCheck<'a> {
    conditions: &'a NodeConditions,
    node: i32,
    /// The reported addresses of controllers that were also reached at their listed address. They are not tried again.
    aliases: BTreeSet<String>,
}

impl AddressCheck<'_> {
    async fn compare(&mut self, listed: &VoterAddress, members: &[VoterAddress]) {
        let subject = listed.node_id.to_string();
        match self.new_address(listed, members).await {
            Some(current) => {
                let (node, old) = (self.node, join_host_port(&listed.host, listed.port));
                let message = format!(
                    "controller.quorum.voters of node {node} has {subject}@{old}, but that controller is at {current}"
                );
                self.conditions.raise(&subject, Condition::new(&VOTER_ADDRESS, message));
            }
            None => self.conditions.clear(&VOTER_ADDRESS, &subject),
        }
    }

    async fn new_address(&mut self, listed: &VoterAddress, members: &[VoterAddress]) -> Option<String> {
        // After a controller is replaced, its node ID briefly appears twice among the members.
        let member = members.iter().rfind(|member| member.node_id == listed.node_id)?;
        let current = join_host_port(&member.host, member.port);
        if members.contains(listed) || self.aliases.contains(&current) {
            return None;
        }
        if why_unreachable(&listed.host, listed.port).await.is_none() {
            self.aliases.insert(current);
            return None;
        }
        why_unreachable(&member.host, member.port).await.is_none().then_some(current)
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn an_address_is_outdated_only_if_it_fails_and_the_reported_one_works() {
        let sockets =
            [TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap()];
        let [open, alias] = sockets.each_ref().map(|socket| socket.local_addr().unwrap().port());
        let at = |port| VoterAddress { node_id: 2, host: "127.0.0.1".to_owned(), port };
        let conditions = NodeConditions::default();
        // Nothing can listen on port 0.
        for (listed, reported, count) in [(0, open, 1), (0, 0, 0), (alias, 0, 0), (alias, open, 0)] {
            let mut check = AddressCheck { conditions: &conditions, node: 1, aliases: BTreeSet::new() };
            check.compare(&at(listed), &[at(reported)]).await;
            assert_eq!(conditions.collect(1, CONTROLLER_INTERVAL).await.len(), count, "{listed} {reported}");
        }
    }
}
