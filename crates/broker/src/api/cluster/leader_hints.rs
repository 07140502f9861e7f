use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_metadata::{BrokerRegistration, MetadataImage};
use raftsman_protocol::Str;
use raftsman_types::{BrokerId, LeaderEpoch, TopicIdPartition};

use crate::api::Context;

/// Collects the current leaders and their addresses to include in error responses (KIP-951), so that the client can
/// retry without a Metadata request.
pub struct LeaderHints<'a> {
    image: &'a MetadataImage,
    ctx: &'a Context,
    wanted: bool,
    leaders: BTreeMap<BrokerId, Arc<BrokerRegistration>>,
}

/// The address of a broker on the client's listener.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    pub node: BrokerId,
    pub host: Str,
    pub port: i32,
    pub rack: Option<Str>,
}

impl<'a> LeaderHints<'a> {
    /// Creates an empty set of hints. Pass `wanted = false` if the response version has no field for hints, so that no
    /// hints are collected.
    pub fn new(ctx: &'a Context, image: &'a MetadataImage, wanted: bool) -> LeaderHints<'a> {
        LeaderHints { image, ctx, wanted, leaders: BTreeMap::new() }
    }

    /// Returns the partition's leader and leader epoch, if the leader has an address on the client's listener. Never
    /// returns this broker, even if the metadata names it as the leader, because it has just rejected the request.
    pub fn leader_of(&mut self, at: TopicIdPartition) -> Option<(BrokerId, LeaderEpoch)> {
        let partition = self.image.partition(at).filter(|_| self.wanted)?;
        let leader = partition.leader.filter(|leader| *leader != self.ctx.state.config.node_id)?;
        let registration = self.image.broker(leader)?;
        registration.listener(&self.ctx.peer.listener)?;
        self.leaders.entry(leader).or_insert_with(|| registration.clone());
        Some((leader, partition.leader_epoch))
    }

    /// Returns the addresses of all leaders that `leader_of` has returned.
    pub fn endpoints(&self) -> impl Iterator<Item = Endpoint> + '_ {
        self.leaders.values().filter_map(|broker| {
            let listener = broker.listener(&self.ctx.peer.listener)?;
            Some(Endpoint {
                node: broker.id,
                host: self.ctx.advertised_hosts(self.image).of(broker, listener),
                port: i32::from(listener.port),
                rack: broker.rack.clone().map(Str::from),
            })
        })
    }
}
