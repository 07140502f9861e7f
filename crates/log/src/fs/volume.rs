use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use super::Volume;
use super::platform::{Platform, VolumeSync};

/// The number of files to fsync in parallel. Once write-back has started for all files, this is about as fast as one
/// `syncfs`.
const SYNC_PARALLELISM: usize = 4;

/// Detects whether symbolic links or mounts spread a log directory over several volumes. A sync of the directory's own
/// volume then misses some of its files.
#[derive(Debug, Default)]
pub(super) struct Devices {
    first: OnceLock<u64>,
    are_several: AtomicBool,
}

impl Devices {
    pub(super) fn record(&self, file: &fs::Metadata) {
        if *self.first.get_or_init(|| file.dev()) != file.dev() {
            self.are_several.store(true, Ordering::Release);
        }
    }
}

/// A volume, accessed through an open handle on one of its directories.
#[derive(Debug)]
pub(super) struct RealVolume {
    directory: fs::File,
    sync: Option<VolumeSync>,
    devices: Arc<Devices>,
}

impl RealVolume {
    pub(super) fn open(path: &Path, devices: Arc<Devices>, platform: &dyn Platform) -> io::Result<RealVolume> {
        let directory = fs::File::open(path)?;
        Ok(RealVolume { sync: platform.volume_sync(&directory)?, directory, devices })
    }
}

impl Volume for RealVolume {
    fn sync(&self) -> io::Result<()> {
        match self.sync {
            _ if raftsman_env::disk::is_disposable() => Ok(()),
            Some(sync) if !self.devices.are_several.load(Ordering::Acquire) => sync(&self.directory),
            _ => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    fn sync_parallelism(&self) -> usize {
        SYNC_PARALLELISM
    }
}
