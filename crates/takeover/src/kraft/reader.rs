//! Reads the newest snapshot and the segments after it.
//!
//! No file says what was committed, so the whole log is applied, as it would after Kafka's next
//! election. Only a torn last batch and an unfinished transaction (KIP-868) are dropped.

use std::io::Read;

use bytes::Bytes;
use raftsman_protocol::messages::quorum_control_records::{KRaftVersionRecord, VotersRecord};
use raftsman_protocol::{Message, Reader};
use raftsman_records::{BATCH_HEADER_BYTES, BatchHeader, ControlRecordType, Record, RecordBatch};
use raftsman_types::{BrokerId, DirectoryId};

use super::record::decode;
use super::{KafkaMetadata, KafkaRecord, Position, Voter};

/// After an invalid batch, the reader searches the rest of the file for a valid batch. Bytes are considered a possible
/// batch only if their base offset is less than this far ahead of the expected offset.
const OFFSETS_BEHIND_CORRUPTION: i64 = 1 << 24;
/// The maximum number of possible batches that this search checks. Each check may read the rest of the file.
const CHECKS_BEHIND_CORRUPTION: usize = 16;

/// Why a file cannot be read. The caller adds its name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("at byte {byte}, {cause}")]
pub struct ReadError {
    pub byte: u64,
    pub cause: String,
}

/// How a segment may end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SegmentEnd {
    Whole,
    /// The segment is the last one, and Kafka may have been writing to it, so its last batch may be incomplete.
    MayBeTorn,
}

/// Replays a snapshot, if there is one, and then the segments in order.
#[derive(Debug, Default)]
pub struct LogReader {
    metadata: KafkaMetadata,
    /// The records of an open transaction.
    transaction: Option<Vec<KafkaRecord>>,
    snapshot: Position,
    /// Whether the segments are obsolete: the snapshot came from the leader, and Kafka had not deleted its own log yet.
    is_log_replaced: bool,
}

impl LogReader {
    /// Reads the snapshot that ends at `position`. From a snapshot at offset 0, only the quorum's control records are
    /// applied. `kafka-storage format` wrote that snapshot, and Kafka copies its other records into the log.
    ///
    /// # Errors
    /// The file is corrupt, truncated or too new.
    pub fn read_snapshot(&mut self, position: Position, file: impl Read) -> Result<(), ReadError> {
        let mut batches = Batches { file, byte: 0 };
        let (mut next_offset, mut has_footer) = (0, false);
        loop {
            let byte = batches.byte;
            let at = |cause: String| ReadError { byte, cause };
            let batch = match batches.next()? {
                Next::End if has_footer => break,
                Next::End => return Err(at("the snapshot is truncated: it has no footer".to_owned())),
                Next::Invalid { cause, .. } => return Err(at(cause)),
                Next::Batch(batch) => batch,
            };
            check_offset(&batch, next_offset).map_err(at)?;
            next_offset = batch.header().next_offset();
            let control = batch.control_record().map_err(|error| at(error.to_string()))?;
            has_footer = control.is_some_and(|record| record.control_type == ControlRecordType::SnapshotFooter);
            if batch.is_control() || position.end_offset > 0 {
                self.replay(&batch).map_err(at)?;
            }
        }
        (self.snapshot, self.metadata.position) = (position, position);
        Ok(())
    }

    /// Reads a segment, and skips the batches that the snapshot covers. Returns the size in bytes of a torn write at
    /// the segment's end, or 0 if there is none.
    ///
    /// # Errors
    /// The file is corrupt, truncated or too new, or records before it are missing.
    pub fn read_segment(&mut self, file: impl Read, end: SegmentEnd) -> Result<usize, ReadError> {
        let mut batches = Batches { file, byte: 0 };
        let mut next_offset = None;
        while !self.is_log_replaced {
            let byte = batches.byte;
            let at = |cause: String| ReadError { byte, cause };
            let batch = match batches.next()? {
                Next::End => break,
                Next::Invalid { rest, cause } => {
                    let next_offset = next_offset.unwrap_or(self.metadata.position.end_offset);
                    let is_torn = end == SegmentEnd::MayBeTorn && !has_later_batch(&rest, next_offset);
                    return if is_torn { Ok(rest.len()) } else { Err(at(cause)) };
                }
                Next::Batch(batch) => batch,
            };
            next_offset = Some(batch.header().next_offset());
            if batch.last_offset() >= self.snapshot.end_offset {
                self.append(&batch).map_err(at)?;
            }
        }
        Ok(0)
    }

    pub fn finish(self) -> KafkaMetadata {
        self.metadata
    }

    fn append(&mut self, batch: &RecordBatch) -> Result<(), String> {
        let (before, epoch) = (self.metadata.position, i64::from(batch.header().partition_leader_epoch.0));
        if epoch < before.epoch && before == self.snapshot {
            self.is_log_replaced = true;
            return Ok(());
        }
        if epoch < before.epoch {
            return Err(format!("a batch of epoch {epoch} follows one of epoch {}", before.epoch));
        }
        check_offset(batch, before.end_offset)?;
        self.replay(batch)?;
        self.metadata.position = Position { epoch, end_offset: batch.header().next_offset() };
        Ok(())
    }

    fn replay(&mut self, batch: &RecordBatch) -> Result<(), String> {
        for record in batch.records() {
            let Record { key, value, .. } = record.map_err(|error| error.to_string())?;
            let value = value.ok_or("a record has no value")?;
            match (batch.is_control(), key.as_deref()) {
                (false, _) => self.replay_record(KafkaRecord::decode(value)?)?,
                (true, Some(&[_, _, a, b])) => {
                    self.replay_control(ControlRecordType::from_id(i16::from_be_bytes([a, b])), value)?;
                }
                (true, _) => return Err("a control record has no type".to_owned()),
            }
        }
        Ok(())
    }

    fn replay_record(&mut self, record: KafkaRecord) -> Result<(), String> {
        match (&record, &mut self.transaction) {
            (KafkaRecord::BeginTransaction(_), transaction) => *transaction = Some(Vec::new()),
            (KafkaRecord::AbortTransaction(_), transaction) => *transaction = None,
            (KafkaRecord::EndTransaction(_), transaction) => {
                transaction.take().into_iter().flatten().try_for_each(|record| self.metadata.replay(record))?;
            }
            (_, Some(transaction)) => transaction.push(record),
            (_, None) => self.metadata.replay(record)?,
        }
        Ok(())
    }

    fn replay_control(&mut self, kind: ControlRecordType, value: Bytes) -> Result<(), String> {
        match kind {
            ControlRecordType::KRaftVersion => {
                self.metadata.kraft_version = control::<KRaftVersionRecord>(value)?.k_raft_version;
            }
            ControlRecordType::KRaftVoters => {
                let voters = control::<VotersRecord>(value)?.voters.into_iter().map(|voter| Voter {
                    node_id: BrokerId(voter.voter_id),
                    directory_id: DirectoryId(voter.voter_directory_id),
                    endpoints: voter
                        .endpoints
                        .into_iter()
                        .map(|it| (it.name.into(), it.host.into(), it.port))
                        .collect(),
                });
                self.metadata.voters = voters.collect();
            }
            ControlRecordType::LeaderChange | ControlRecordType::SnapshotHeader | ControlRecordType::SnapshotFooter => {
            }
            ControlRecordType::Abort | ControlRecordType::Commit | ControlRecordType::Unknown(_) => {
                return Err(format!("control record type {} is unknown: a Kafka after 4.4 has written it", kind.id()));
            }
        }
        Ok(())
    }
}

/// The first field of a control record is its version.
fn control<M: Message>(value: Bytes) -> Result<M, String> {
    let version = value.first_chunk().map_or(0, |version| u16::from_be_bytes(*version));
    decode(&mut Reader::new(value), version.into())
}

fn check_offset(batch: &RecordBatch, expected: i64) -> Result<(), String> {
    match batch.base_offset() {
        found if found == expected => Ok(()),
        found => Err(format!("offset {found} is where {expected} belongs: a file is missing or corrupt")),
    }
}

/// Whether a valid batch follows an invalid one. If so, the file is corrupt, and does not just end with a torn write.
fn has_later_batch(rest: &Bytes, next_offset: i64) -> bool {
    let is_near = |header: BatchHeader| {
        header.base_offset.checked_sub(next_offset).is_some_and(|ahead| (1..OFFSETS_BEHIND_CORRUPTION).contains(&ahead))
    };
    let starts = (1..rest.len()).filter(|at| BatchHeader::parse(&rest[*at..]).is_ok_and(is_near));
    starts.take(CHECKS_BEHIND_CORRUPTION).any(|at| checked(rest.slice(at..)).is_ok())
}

fn checked(bytes: Bytes) -> Result<RecordBatch, String> {
    let batch = RecordBatch::parse(bytes).map_err(|error| format!("the file is truncated or corrupt: {error}"))?;
    batch.check_crc().map_err(|error| format!("the file is corrupt: {error}"))?;
    match batch.header().has_sane_offsets() {
        true => Ok(batch),
        false => Err("the file is corrupt: a batch has impossible offsets".to_owned()),
    }
}

/// The batches of a file, of which only one is in memory at a time.
struct Batches<R> {
    file: R,
    byte: u64,
}

enum Next {
    Batch(RecordBatch),
    /// `rest` is the file from here on.
    Invalid {
        rest: Bytes,
        cause: String,
    },
    End,
}

impl<R: Read> Batches<R> {
    fn next(&mut self) -> Result<Next, ReadError> {
        let mut bytes = Vec::with_capacity(BATCH_HEADER_BYTES);
        self.read(BATCH_HEADER_BYTES as u64, &mut bytes)?;
        if bytes.is_empty() {
            return Ok(Next::End);
        }
        if let Ok(header) = BatchHeader::parse(&bytes) {
            self.read((header.size_in_bytes() - BATCH_HEADER_BYTES) as u64, &mut bytes)?;
        }
        let bytes = Bytes::from(bytes);
        match checked(bytes.clone()) {
            Ok(batch) => {
                self.byte += bytes.len() as u64;
                Ok(Next::Batch(batch))
            }
            Err(cause) => {
                let mut rest = Vec::from(bytes);
                self.read(u64::MAX, &mut rest)?;
                Ok(Next::Invalid { rest: rest.into(), cause })
            }
        }
    }

    fn read(&mut self, most: u64, into: &mut Vec<u8>) -> Result<(), ReadError> {
        let read = self.file.by_ref().take(most).read_to_end(into);
        read.map(drop).map_err(|error| ReadError { byte: self.byte, cause: error.to_string() })
    }
}
