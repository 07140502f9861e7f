//! Detects that sled has lost flushed writes, by recording the number of flushed writes in a separate marker file.
//!
//! sled mistakes corruption in its file for an interrupted write, and drops everything after the corrupt position. To
//! detect this, the store counts its writes both inside sled and in the marker. If sled's count is the lower one,
//! writes were lost. The marker is written after each flush, but is not flushed itself, so it may be stale. A stale
//! marker can miss a loss, but never causes a false alarm.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::sealed::{seal, unseal};

/// The name of the marker file, which is also the key under which the store keeps its write count.
pub(super) const NAME: &str = "writes";

pub(super) fn encode(writes: u64) -> Vec<u8> {
    seal(NAME.as_bytes(), &writes.to_be_bytes())
}

pub(super) fn decode(sealed: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(unseal(NAME.as_bytes(), sealed).ok()?.try_into().ok()?))
}

pub(super) struct FlushMarker {
    file: File,
    writes: u64,
}

impl FlushMarker {
    /// Opens or creates the marker file. The write count is 0 if the file is corrupt, or if the store was written by
    /// release 0.2.0, which had no marker.
    pub fn open(store: &Path) -> io::Result<FlushMarker> {
        let path = store.join(NAME);
        let mut file = File::options().read(true).write(true).create(true).truncate(false).open(&path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let writes = decode(&bytes);
        if writes.is_none() && !bytes.is_empty() {
            tracing::warn!(file = %path.display(), "rewriting a corrupt file of the metadata store");
            file.set_len(0)?;
        }
        Ok(FlushMarker { file, writes: writes.unwrap_or(0) })
    }

    pub fn writes(&self) -> u64 {
        self.writes
    }

    /// Raises the recorded write count to `writes`, but never lowers it. Startup detects lost writes by comparing the
    /// store's own count with this one, so lowering it would hide a loss.
    pub fn advance(&mut self, writes: u64) -> io::Result<()> {
        if writes > self.writes {
            self.file.write_all_at(&encode(writes), 0)?;
            self.writes = writes;
        }
        Ok(())
    }
}
