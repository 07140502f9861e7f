use raftsman_metadata::{Authorizer, MetadataImage};
use raftsman_quota::Balance;
use raftsman_types::{BrokerId, WallTime};

use super::controllers::Controllers;
use super::reports::BrokerReports;
use super::settings::ClusterSettings;

/// Everything that a decision may depend on.
#[derive(Clone, Copy)]
pub struct DecisionContext<'a> {
    /// The cluster-wide settings from the controller's server.properties.
    pub settings: &'a ClusterSettings,
    pub authorizer: &'a Authorizer,
    pub image: &'a MetadataImage,
    pub controllers: &'a Controllers,
    /// The wall-clock time, by which delegation tokens and deleted topics expire.
    pub wall_time: WallTime,
    /// Whether the process of a registered broker is alive.
    pub liveness: &'a dyn Fn(BrokerId) -> Liveness,
    /// Whether a broker has rejoined the cluster within the last seconds.
    pub is_just_back: &'a dyn Fn(BrokerId) -> bool,
    /// Whether a broker has just rejoined after a failure, so that clients may still be backing off from it.
    pub has_just_recovered: &'a dyn Fn(BrokerId) -> bool,
    /// Whether a broker has asked for a controlled shutdown.
    pub is_stopping: &'a dyn Fn(BrokerId) -> bool,
    pub reports: &'a dyn BrokerReports,
    /// The tokens left in the client's `controller_mutation_rate` quota. `None` if no quota applies to the request.
    pub mutations: Option<Balance>,
}

/// What the controller knows about the process of a registered broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Liveness {
    /// The broker's session stream is open and has delivered a heartbeat, so no other process can be this broker.
    Lives,
    /// The broker has no open heartbeat stream, but its session has not expired. It may have restarted, or may not have
    /// found this controller yet.
    Unheard,
    /// The broker's session has expired, or it has none.
    Gone,
}
