use std::sync::Arc;

use raftsman_metadata::{Generations, LogReport, LogSummary, MetadataRecord};
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch};

use super::{ConvertError, at_from_pb, id_bytes, id_from_bytes};
use crate::controller;
use crate::metadata as pb;
use crate::metadata::record::Record as Kind;

pub fn generations_to_pb(generations: &Generations) -> Vec<pb::DirectoryGeneration> {
    let convert = |(directory, generation): (&DirectoryId, &u64)| pb::DirectoryGeneration {
        directory: id_bytes(directory.0),
        generation: *generation,
    };
    generations.iter().map(convert).collect()
}

/// # Errors
/// A directory ID is malformed.
pub fn generations_from_pb(generations: &[pb::DirectoryGeneration]) -> Result<Generations, ConvertError> {
    let convert = |entry: &pb::DirectoryGeneration| {
        Ok((DirectoryId(id_from_bytes("generations.directory", &entry.directory)?), entry.generation))
    };
    generations.iter().map(convert).collect()
}

pub(super) fn set_generations_to_pb(broker: BrokerId, generations: &Generations) -> Kind {
    Kind::SetGenerations(pb::SetGenerations { broker: broker.0, generations: generations_to_pb(generations) })
}

pub(super) fn set_generations_from_pb(record: &pb::SetGenerations) -> Result<MetadataRecord, ConvertError> {
    let generations = Arc::new(generations_from_pb(&record.generations)?);
    Ok(MetadataRecord::SetGenerations { broker: BrokerId(record.broker), generations })
}

impl From<&LogReport> for controller::LogReport {
    fn from(report: &LogReport) -> controller::LogReport {
        let log = report.log.as_ref().map(|log| controller::LogSummary {
            end: log.end,
            high_watermark: log.high_watermark,
            epochs: log.epochs.iter().map(|(epoch, end)| controller::EpochEnd { epoch: epoch.0, end: *end }).collect(),
        });
        controller::LogReport { at: Some(report.at.into()), leader_epoch: report.leader_epoch.0, log }
    }
}

impl TryFrom<&controller::LogReport> for LogReport {
    type Error = ConvertError;

    fn try_from(report: &controller::LogReport) -> Result<LogReport, ConvertError> {
        let summary = |log: &controller::LogSummary| {
            let epochs = log.epochs.iter().take(LogSummary::MAX_EPOCHS);
            let epochs = epochs.map(|entry| (LeaderEpoch(entry.epoch), entry.end)).collect();
            Arc::new(LogSummary { end: log.end, high_watermark: log.high_watermark, epochs })
        };
        Ok(LogReport {
            at: at_from_pb("logs.at", report.at.as_ref())?,
            leader_epoch: LeaderEpoch(report.leader_epoch),
            log: report.log.as_ref().map(summary),
        })
    }
}
