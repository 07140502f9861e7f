use raftsman_metadata::{Demotion, MetadataRecord, SlowResource, Slowness};
use raftsman_types::BrokerId;

use crate::metadata as pb;
use crate::metadata::record::Record as Kind;

pub(super) fn set_demotion_to_pb(broker: BrokerId, demotion: Option<Demotion>) -> Kind {
    let demotion = demotion.map(|Demotion { slowness, quiet_period_ms, stays_in_sync }| pb::Demotion {
        is_cpu_slow: slowness.resource == SlowResource::Cpu,
        delay_ms: slowness.delay_ms,
        peer_delay_ms: slowness.peer_delay_ms,
        quiet_period_ms,
        stays_in_sync,
    });
    Kind::SetDemotion(pb::SetDemotion { broker: broker.0, demotion })
}

pub(super) fn set_demotion_from_pb(record: &pb::SetDemotion) -> MetadataRecord {
    let demotion = record.demotion.as_ref().map(|demotion| {
        let resource = if demotion.is_cpu_slow { SlowResource::Cpu } else { SlowResource::Disk };
        Demotion {
            slowness: Slowness { resource, delay_ms: demotion.delay_ms, peer_delay_ms: demotion.peer_delay_ms },
            quiet_period_ms: demotion.quiet_period_ms,
            stays_in_sync: demotion.stays_in_sync,
        }
    });
    MetadataRecord::SetDemotion { broker: BrokerId(record.broker), demotion }
}
