use raftsman_types::BrokerEpoch;

use super::{DirectoryError, LogDirectory};
use crate::atomic_file::{read_rebuildable, remove_if_exists, write_atomically};
use crate::error::IoContext;

const NAME: &str = ".kafka_cleanshutdown";

/// The marker file of a directory in which all logs were closed (KIP-966).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanShutdown {
    /// The epoch of the broker that closed the logs, or `BrokerEpoch::NONE` if the marker file has no epoch.
    pub broker_epoch: BrokerEpoch,
}

impl LogDirectory {
    /// Reads the clean shutdown marker and removes it durably. Call this before writing to any log, so that a later
    /// crash is not mistaken for a clean shutdown. [`LogDirectory::mark_clean_shutdown`] writes the marker again.
    pub fn take_clean_shutdown(&self) -> Result<Option<CleanShutdown>, DirectoryError> {
        let path = self.path.join(NAME);
        let Some(bytes) = read_rebuildable(&*self.fs, &path)? else { return Ok(None) };
        remove_if_exists(&*self.fs, &path)?;
        self.fs.sync_directory(&self.path).sync_context(&self.path)?;
        Ok(Some(CleanShutdown { broker_epoch: parse(&String::from_utf8_lossy(&bytes)) }))
    }

    pub(super) fn has_clean_shutdown(&self) -> Result<bool, DirectoryError> {
        let path = self.path.join(NAME);
        Ok(self.fs.exists(&path).context("check", &path)?)
    }

    /// Writes the clean shutdown marker. Call this only after every log was closed without an error and the recovery
    /// points were written.
    pub fn mark_clean_shutdown(&self, mark: CleanShutdown) -> Result<(), DirectoryError> {
        let json = format!("{{\"version\":0,\"brokerEpoch\":{}}}", mark.broker_epoch);
        write_atomically(&*self.fs, &self.path.join(NAME), json.as_bytes())?;
        Ok(())
    }
}

/// Parses the epoch from the marker's JSON. Older Kafka versions leave the file empty.
fn parse(json: &str) -> BrokerEpoch {
    let value = json.split_once("\"brokerEpoch\"").and_then(|(_, rest)| rest.trim_start().strip_prefix(':'));
    let digits = value.map(|value| value.trim_start().split([',', '}', ' ', '\n']).next().unwrap_or_default());
    digits.and_then(|digits| digits.parse().ok()).map_or(BrokerEpoch::NONE, BrokerEpoch)
}
