//! Splits an append into validation and writing. Between the two steps, the caller can check the
//! records' schemas, which may involve the schema registry or another thread.

use std::sync::Arc;

use bytes::Bytes;
use raftsman_records::Inspect;
use raftsman_settings::SchemaValidation;

use super::Partition;
use crate::settings::TopicSettings;
use crate::{Acks, AppendError, AppendOrigin, Appended};

/// Appends to one replica, under the settings that its topic had when the appender was created.
#[derive(Clone)]
pub struct Appender {
    partition: Arc<Partition>,
    settings: Arc<TopicSettings>,
}

/// A batch that has passed validation and is in the format that its topic requires.
pub struct ValidBatch {
    bytes: Bytes,
    /// The batch's size before any conversion.
    received_bytes: usize,
}

impl Appender {
    pub(crate) fn new(partition: Arc<Partition>) -> Appender {
        let settings = Arc::clone(&partition.settings.read());
        Appender { partition, settings }
    }

    pub fn topic(&self) -> &str {
        &self.partition.topic
    }

    /// The schema validation that the caller has to run before it appends a client's batch.
    pub fn schema_validation(&self) -> Option<SchemaValidation> {
        self.settings.schema_validation
    }

    /// Checks that the replica accepts writes now, so that a caller can skip expensive validation
    /// if it does not.
    ///
    /// # Errors
    /// This broker does not lead, or too few replicas are in sync.
    pub fn check_writable(&self, acks: Acks) -> Result<(), AppendError> {
        let writable = self.partition.writable_epoch(&self.partition.state.lock(), acks);
        writable.map(drop).inspect_err(|error| self.partition.traffic.append_failed(error))
    }

    /// Validates a client's records, and converts them if they have an old format or the topic has
    /// another codec. A panic in `inspect` is caught.
    ///
    /// # Errors
    /// [`AppendError::Invalid`] if the records are rejected, or [`AppendError::DiskFull`] if the
    /// disk has no space for them.
    pub fn validate(
        &self,
        records: &Bytes,
        accepts_legacy: bool,
        inspect: Option<Inspect<'_>>,
    ) -> Result<ValidBatch, AppendError> {
        self.partition.check_not_mirrored(&self.settings).inspect_err(|_| self.count_rejection())?;
        let directory = self.partition.directory();
        let bytes = match directory.has_space(records.len(), true) {
            true => self.settings.validate(records, accepts_legacy, self.partition.core.wall_times(), inspect),
            false => Err(directory.disk_full_error()),
        };
        let bytes = bytes.inspect_err(|error| self.partition.traffic.append_failed(error))?;
        Ok(ValidBatch { bytes, received_bytes: records.len() })
    }

    /// Increments the topic's `failed_writes` metric for a batch that the caller has rejected.
    pub fn count_rejection(&self) {
        self.partition.traffic.failed_writes.add(1);
    }

    /// Appends a validated batch. The batch is copied if anything else still refers to its bytes.
    ///
    /// # Errors
    /// As for [`ReplicaManager::append`](crate::ReplicaManager::append).
    pub fn append(&self, batch: ValidBatch, acks: Acks, origin: AppendOrigin) -> Result<Appended, AppendError> {
        let appended = self.partition.append(batch.bytes, acks, origin);
        self.partition.count_appended(batch.received_bytes, &appended);
        appended
    }

    /// Validates and appends records. A coordinator's batch is not validated.
    pub(crate) fn append_records(
        &self,
        records: Bytes,
        acks: Acks,
        origin: AppendOrigin,
    ) -> Result<Appended, AppendError> {
        let batch = match origin {
            AppendOrigin::Coordinator(_) => ValidBatch { received_bytes: records.len(), bytes: records },
            _ => {
                let batch = self.validate(&records, false, None)?;
                drop(records);
                batch
            }
        };
        self.append(batch, acks, origin)
    }
}
