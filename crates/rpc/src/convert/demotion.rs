use raftsman_metadata::{
    BrokenLink, BrokerCondition, CoordinatorMemory, Demotion, DemotionCause, MetadataRecord, SlowResource, Slowness,
};
use raftsman_types::{BrokerEpoch, BrokerId};

use super::ConvertError;
use crate::metadata::record::Record as Kind;
use crate::{controller, metadata as pb};

pub(super) fn set_demotion_to_pb(broker: BrokerId, demotion: Option<Demotion>) -> Kind {
    let demotion = demotion.map(|Demotion { cause, quiet_period_ms, stays_in_sync }| pb::Demotion {
        is_cpu_slow: cause.slowness().is_some_and(|it| it.resource == SlowResource::Cpu),
        delay_ms: cause.slowness().map_or(0, |it| it.delay_ms),
        peer_delay_ms: cause.slowness().map_or(0, |it| it.peer_delay_ms),
        quiet_period_ms,
        stays_in_sync,
        cause: i32::from(match cause {
            DemotionCause::Slow(_) => pb::DemotionCause::Slow,
            DemotionCause::Unreachable => pb::DemotionCause::Unreachable,
            DemotionCause::DiskFull => pb::DemotionCause::DiskFull,
            DemotionCause::Flapping => pb::DemotionCause::Flapping,
        }),
    });
    Kind::SetDemotion(pb::SetDemotion { broker: broker.0, demotion })
}

pub(super) fn set_demotion_from_pb(record: &pb::SetDemotion) -> Result<MetadataRecord, ConvertError> {
    let demotion = record.demotion.as_ref().map(demotion_from_pb).transpose()?;
    Ok(MetadataRecord::SetDemotion { broker: BrokerId(record.broker), demotion })
}

fn demotion_from_pb(demotion: &pb::Demotion) -> Result<Demotion, ConvertError> {
    let &pb::Demotion { is_cpu_slow, delay_ms, peer_delay_ms, quiet_period_ms, stays_in_sync, cause } = demotion;
    let resource = if is_cpu_slow { SlowResource::Cpu } else { SlowResource::Disk };
    let cause = match pb::DemotionCause::try_from(cause) {
        Ok(pb::DemotionCause::Slow) => DemotionCause::Slow(Slowness { resource, delay_ms, peer_delay_ms }),
        Ok(pb::DemotionCause::Unreachable) => DemotionCause::Unreachable,
        Ok(pb::DemotionCause::DiskFull) => DemotionCause::DiskFull,
        Ok(pb::DemotionCause::Flapping) => DemotionCause::Flapping,
        Err(_) => return Err(ConvertError::OutOfRange { field: "cause", value: cause.into() }),
    };
    Ok(Demotion { cause, quiet_period_ms, stays_in_sync })
}

pub(super) fn broken_links_to_pb(links: &[BrokenLink]) -> Kind {
    let links = links.iter().map(|link| pb::BrokenLink { from: link.from.0, to: link.to.0 }).collect();
    Kind::SetBrokenLinks(pb::SetBrokenLinks { links })
}

pub(super) fn broken_links_from_pb(record: &pb::SetBrokenLinks) -> MetadataRecord {
    let links = record.links.iter().map(|link| BrokenLink { from: BrokerId(link.from), to: BrokerId(link.to) });
    MetadataRecord::SetBrokenLinks(links.collect())
}

impl From<&BrokerCondition> for controller::BrokerCondition {
    fn from(condition: &BrokerCondition) -> Self {
        let peer = |(id, epoch): (&BrokerId, &BrokerEpoch)| pb::BrokerReference { broker: id.0, broker_epoch: epoch.0 };
        controller::BrokerCondition {
            has_full_disk: condition.has_full_disk,
            reached: condition.reached.iter().flatten().map(peer).collect(),
            unreachable: condition.unreachable.iter().map(peer).collect(),
            limits: Some(condition.limits.into()),
            unwatched: condition.unwatched.iter().map(|id| id.0).collect(),
            repeats_peers: false,
            memory: condition.memory.as_deref().map(Into::into),
        }
    }
}

impl TryFrom<&controller::BrokerCondition> for BrokerCondition {
    type Error = ConvertError;

    fn try_from(condition: &controller::BrokerCondition) -> Result<Self, ConvertError> {
        let peer = |peer: &pb::BrokerReference| (BrokerId(peer.broker), BrokerEpoch(peer.broker_epoch));
        Ok(BrokerCondition {
            has_full_disk: condition.has_full_disk,
            reached: Some(condition.reached.iter().map(peer).collect()),
            unreachable: condition.unreachable.iter().map(peer).collect(),
            limits: condition.limits.unwrap_or_default().into(),
            unwatched: condition.unwatched.iter().copied().map(BrokerId).collect(),
            memory: condition.memory.as_ref().map(CoordinatorMemory::try_from).transpose()?.map(Into::into),
        })
    }
}
