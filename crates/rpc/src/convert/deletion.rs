//! Positions in the metadata's history, and suspensions of deletion.

use raftsman_metadata::{
    Activation, ClockLeap, MetadataPosition, MetadataRecord, Suspension, SuspensionCause, Suspensions,
};
use raftsman_types::{BrokerId, WallTime};

use crate::controller as pb;
use crate::metadata::Activate;

impl From<&Activate> for MetadataRecord {
    fn from(&Activate { controller, epoch, time_ms }: &Activate) -> MetadataRecord {
        MetadataRecord::Activate { controller: BrokerId(controller), epoch, time: time_ms.map(WallTime) }
    }
}

impl From<MetadataPosition> for pb::MetadataPosition {
    fn from(MetadataPosition { version, activation }: MetadataPosition) -> pb::MetadataPosition {
        pb::MetadataPosition {
            version,
            controller: activation.controller.0,
            controller_epoch: activation.epoch,
            activated_ms: activation.time.map(|time| time.0),
        }
    }
}

impl From<pb::MetadataPosition> for MetadataPosition {
    fn from(position: pb::MetadataPosition) -> MetadataPosition {
        let (controller, time) = (BrokerId(position.controller), position.activated_ms.map(WallTime));
        let activation = Activation { controller, epoch: position.controller_epoch, time };
        MetadataPosition { version: position.version, activation }
    }
}

/// Converts suspensions and confirmations for the network or the disk.
pub fn suspensions_to_pb(suspensions: &Suspensions) -> Vec<pb::Suspension> {
    let convert = |(id, suspension): (&u64, &Option<Suspension>)| pb::Suspension {
        id: *id,
        message: suspension.as_ref().map(|suspension| suspension.message.to_string()),
        is_second_writer: suspension.as_ref().is_some_and(|it| it.cause == SuspensionCause::SecondWriter),
        clock_leap: suspension.as_ref().and_then(|it| match it.cause {
            SuspensionCause::ClockLeap(leap) => Some(pb::ClockLeap { from_ms: leap.from.0, to_ms: leap.to.0 }),
            SuspensionCause::NewerLogs | SuspensionCause::SecondWriter => None,
        }),
    };
    suspensions.0.iter().map(convert).collect()
}

/// The inverse of [`suspensions_to_pb`].
pub fn suspensions_from_pb(suspensions: &[pb::Suspension]) -> Suspensions {
    let convert = |it: &pb::Suspension| {
        let cause = match it.clock_leap {
            Some(pb::ClockLeap { from_ms, to_ms }) => {
                SuspensionCause::ClockLeap(ClockLeap { from: WallTime(from_ms), to: WallTime(to_ms) })
            }
            None if it.is_second_writer => SuspensionCause::SecondWriter,
            None => SuspensionCause::NewerLogs,
        };
        (it.id, it.message.as_deref().map(|message| Suspension { cause, message: message.into() }))
    };
    Suspensions(suspensions.iter().map(convert).collect())
}
