//! Cuts that stay in place until every client has made progress.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::Duration;

use raftsman_testkit::{NodeNetwork, Tools, WAIT_TIMEOUT as HEALING_TIMEOUT, try_wait_until, try_wait_until_some};

use super::{Nemesis, WAIT_TIMEOUT};
use crate::chaos::fault::{Cut, Target};
use crate::chaos::workload::{TOPIC, Waits};

const FLAPS: usize = 6;
const LOSS_PERCENT: u8 = 20;
/// A cut needs at most one election. The rest is for a loaded machine.
const MAX_CONTROLLER_ELECTIONS: usize = 4;
/// For each partition. A broker may lose and regain a leadership twice before it is demoted.
const MAX_LEADER_ELECTIONS: i32 = 8;

impl Nemesis<'_> {
    /// Cuts the network, requires progress and few elections, repairs it, and waits until the cluster is healthy.
    pub(super) fn cut(&mut self, cut: Cut, target: Target, waits: &Waits) -> Result<String, String> {
        let node = if cut == Cut::EachOther { 1 } else { self.one(target)? };
        let peer = self.other_replica(node)?;
        let length = if cut == Cut::Loss { Duration::from_secs(20) } else { self.duration(3_000..6_000) };
        let (elections_before, epochs_before) = (self.cluster.controller_elections(), self.leader_epochs()?);
        if elections_before == 0 {
            return Err("the logs do not show the first controller election".to_owned());
        }
        let network = self.cluster.network.as_ref().ok_or("the nodes have no network of their own")?;
        let what = format!("{cut:?} of node {node} (peer {peer})");
        let (rounds, length) = if cut == Cut::Flapping { (FLAPS, Duration::from_secs(2)) } else { (1, length) };
        for _ in 0..rounds {
            self.drop_packets(network, cut, node, peer);
            // Writes may succeed until sessions expire, so only later progress counts.
            sleep(length);
            let progress = if cut == Cut::EachOther { Ok(()) } else { waits.wait_for_every_lane(WAIT_TIMEOUT) };
            network.heal();
            progress.map_err(|error| format!("during {what}: {error}"))?;
            if cut == Cut::Flapping {
                sleep(Duration::from_secs(3));
            }
        }
        let count_elections = || {
            let controllers = self.cluster.controller_elections() - elections_before;
            let leaders =
                self.leader_epochs()?.iter().map(|(index, epoch)| epoch - epochs_before[index]).fold(0, i32::max);
            let story = format!("{what}: {controllers} controller elections, up to {leaders} leader elections");
            let max_controllers = if target == Target::Standby { 0 } else { MAX_CONTROLLER_ELECTIONS };
            if controllers > max_controllers || leaders > MAX_LEADER_ELECTIONS {
                return Err(format!("too many elections after {story}"));
            }
            Ok(story)
        };
        count_elections()?;
        let tools = self.cluster.tools();
        try_wait_until(&format!("a healthy cluster after {what}"), HEALING_TIMEOUT, || {
            tools.run("health", &[]).is_ok()
        })?;
        // A node that returns can cause elections, too.
        count_elections()
    }

    fn drop_packets(&self, network: &NodeNetwork, cut: Cut, node: i32, peer: i32) {
        let all = || self.cluster.all_nodes().map(|other| other.id);
        let others = all().filter(|id| *id != node);
        match cut {
            Cut::FromPeers | Cut::Flapping => others.for_each(|other| network.cut_link(node, other)),
            Cut::FromEverybody => {
                others.for_each(|other| network.cut_link(node, other));
                network.drop_clients(node);
            }
            Cut::FromBrokers => {
                let is_broker = |id: &i32| self.cluster.nodes.iter().any(|broker| broker.id == *id);
                others.filter(is_broker).for_each(|other| network.cut_link(node, other));
            }
            Cut::Outgoing => others.for_each(|other| network.drop_packets(node, other)),
            Cut::Incoming => others.for_each(|other| network.drop_packets(other, node)),
            Cut::OneLink => network.cut_link(node, peer),
            Cut::Replication => {
                network.block_port(node, peer, NodeNetwork::BROKER_PORT);
                network.block_port(peer, node, NodeNetwork::BROKER_PORT);
            }
            Cut::BrokerPort => others.for_each(|other| network.block_port(other, node, NodeNetwork::BROKER_PORT)),
            Cut::ControllerPort => {
                others.for_each(|other| network.block_port(other, node, NodeNetwork::CONTROLLER_PORT))
            }
            Cut::Loss => network.lose_packets(node, LOSS_PERCENT),
            Cut::EachOther => {
                for one in all() {
                    all().filter(|other| *other > one).for_each(|other| network.cut_link(one, other));
                }
            }
        }
    }

    /// The highest leader epoch of each partition that any broker knows.
    fn leader_epochs(&self) -> Result<BTreeMap<i32, i32>, String> {
        let mut epochs = BTreeMap::new();
        for node in &self.cluster.nodes {
            let tools = Tools::at(self.cluster.access().at(node.client_address));
            for partition in try_wait_until_some("the leader epochs", WAIT_TIMEOUT, || tools.describe(TOPIC).ok())? {
                let highest = epochs.entry(partition.index).or_insert(0);
                *highest = partition.leader_epoch.max(*highest);
            }
        }
        Ok(epochs)
    }
}
