//! Writes a snapshot: a header, the quorum, the records, and a footer.

use bytes::Bytes;
use raftsman_protocol::messages::quorum_control_records::*;
use raftsman_protocol::{EncodeError, Message, Writer};
use raftsman_records::{BatchBuilder, Compression, ControlRecordType};
use raftsman_types::{LeaderEpoch, WallTime};

use super::{KafkaRecord, Voter};

/// A batch is closed at this size. Kafka reads batches of up to 8 MiB.
const BATCH_BYTES: usize = 256 << 10;

/// Returns the contents of a snapshot file for this epoch. Each record is paired with the version to encode it in. If
/// `voters` is not empty, the snapshot describes a dynamic quorum (KIP-853).
///
/// # Errors
/// A record has a field that its version lacks.
pub fn write_snapshot(
    epoch: LeaderEpoch,
    now: WallTime,
    voters: &[Voter],
    records: &[(KafkaRecord, i16)],
) -> Result<Bytes, EncodeError> {
    let mut file = SnapshotFile { bytes: Vec::new(), next_offset: 0, epoch, now };
    let header = SnapshotHeaderRecord { version: 0, last_contained_log_timestamp: now.0 };
    file.push_control(ControlRecordType::SnapshotHeader, &header)?;
    if !voters.is_empty() {
        file.push_control(ControlRecordType::KRaftVersion, &KRaftVersionRecord { version: 0, k_raft_version: 1 })?;
        let voters = VotersRecord { version: 0, voters: voters.iter().map(description).collect() };
        file.push_control(ControlRecordType::KRaftVoters, &voters)?;
    }
    let mut batch = BatchBuilder::new(Compression::None);
    for (record, version) in records {
        batch.append(now.0, None, Some(&record.encode(*version)?), &[]);
        if batch.uncompressed_size() >= BATCH_BYTES {
            file.push(&std::mem::replace(&mut batch, BatchBuilder::new(Compression::None)));
        }
    }
    file.push(&batch);
    file.push_control(ControlRecordType::SnapshotFooter, &SnapshotFooterRecord { version: 0 })?;
    Ok(file.bytes.into())
}

fn description(voter: &Voter) -> VoterDescription {
    let endpoints = voter.endpoints.iter().cloned();
    VoterDescription {
        voter_id: voter.node_id.0,
        voter_directory_id: voter.directory_id.0,
        endpoints: endpoints
            .map(|(name, host, port)| Endpoint { name: name.into(), host: host.into(), port })
            .collect(),
        k_raft_version_feature: KRaftVersionFeature { min_supported_version: 0, max_supported_version: 1 },
    }
}

struct SnapshotFile {
    bytes: Vec<u8>,
    next_offset: i64,
    epoch: LeaderEpoch,
    now: WallTime,
}

impl SnapshotFile {
    fn push(&mut self, batch: &BatchBuilder) {
        self.bytes.extend_from_slice(&batch.build(self.next_offset, self.epoch));
        self.next_offset += i64::from(batch.record_count());
    }

    fn push_control(&mut self, kind: ControlRecordType, message: &impl Message) -> Result<(), EncodeError> {
        let mut value = Writer::new();
        message.encode(&mut value, 0)?;
        let key = [[0; 2], kind.id().to_be_bytes()].concat();
        let mut batch = BatchBuilder::new(Compression::None).control();
        batch.append(self.now.0, Some(&key), Some(&value.into_bytes()), &[]);
        self.push(&batch);
        Ok(())
    }
}
