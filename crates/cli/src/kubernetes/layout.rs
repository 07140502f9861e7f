//! The names and ports of the pods. The chart's Services have the same ports.

use clap::Args;

pub const CLIENTS_PORT: u16 = 9092;
pub const CONTROLLER_PORT: u16 = 9093;
pub const NODES_PORT: u16 = 9094;
pub const EXTERNAL_PORT: u16 = 9095;
/// The chart allows 1000 brokers.
const FIRST_DEDICATED_ID: i32 = 1000;
/// Enough for clients to find the cluster while a broker is down.
const BOOTSTRAP_BROKERS: u16 = 3;

#[derive(Debug, Args)]
pub struct Layout {
    /// The StatefulSet of the brokers.
    #[arg(long, value_name = "NAME")]
    pub stateful_set: String,
    /// Domain of the headless Service.
    #[arg(long)]
    pub domain: String,
    /// Number of pods, counted from index 0, that are controllers.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..))]
    pub controllers: u16,
    /// The controllers are no brokers, and have the StatefulSet NAME-controller.
    #[arg(long)]
    pub dedicated_controllers: bool,
}

/// The node of a pod.
#[derive(Debug, Clone, Copy)]
pub struct Member {
    /// The pod's index in its StatefulSet.
    pub index: u16,
    pub is_broker: bool,
    pub is_controller: bool,
}

impl Member {
    pub fn node_id(self) -> i32 {
        i32::from(self.index) + if self.is_broker { 0 } else { FIRST_DEDICATED_ID }
    }
}

impl Layout {
    /// The StatefulSet of the dedicated controllers, or that of the brokers.
    pub fn set_name(&self, is_dedicated: bool) -> String {
        format!("{}{}", self.stateful_set, if is_dedicated { "-controller" } else { "" })
    }

    pub fn member(&self, is_dedicated: bool, index: u16) -> Member {
        let is_controller = is_dedicated || (!self.dedicated_controllers && index < self.controllers);
        Member { index, is_broker: !is_dedicated, is_controller }
    }

    pub fn member_of(&self, pod: &str) -> Option<Member> {
        let (set, index) = pod.rsplit_once('-')?;
        let is_dedicated = self.dedicated_controllers && set == self.set_name(true);
        (set == self.set_name(is_dedicated)).then_some(self.member(is_dedicated, index.parse().ok()?))
    }

    pub fn pod_name(&self, member: Member) -> String {
        format!("{}-{}", self.set_name(!member.is_broker), member.index)
    }

    pub fn host(&self, member: Member) -> String {
        format!("{}.{}", self.pod_name(member), self.domain)
    }

    pub fn address(&self, member: Member, port: u16) -> String {
        format!("{}:{port}", self.host(member))
    }

    pub fn voting_members(&self) -> impl Iterator<Item = Member> {
        (0..self.controllers).map(|index| self.member(self.dedicated_controllers, index))
    }

    /// A value of `--bootstrap-server` with brokers that remain if there are that many `replicas`.
    pub fn broker_servers(&self, replicas: i32) -> String {
        let indexes = (0..self.controllers.max(BOOTSTRAP_BROKERS)).filter(|index| i32::from(*index) < replicas);
        Vec::from_iter(indexes.map(|index| self.address(self.member(false, index), NODES_PORT))).join(",")
    }

    pub fn controller_servers(&self) -> String {
        Vec::from_iter(self.voting_members().map(|member| self.address(member, CONTROLLER_PORT))).join(",")
    }

    pub fn voters(&self) -> String {
        let voter = |member: Member| format!("{}@{}", member.node_id(), self.address(member, CONTROLLER_PORT));
        Vec::from_iter(self.voting_members().map(voter)).join(",")
    }
}
