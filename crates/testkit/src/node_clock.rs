use std::path::PathBuf;

use crate::ProcessNode;

/// Shifts a node's wall clock with libfaketime. The monotonic clock is not changed.
#[derive(Debug)]
pub struct NodeClock {
    file: PathBuf,
}

impl NodeClock {
    /// Prepares a node that has not been started, so that its clock can be shifted.
    ///
    /// # Panics
    /// libfaketime is not installed.
    pub(crate) fn install(node: &mut ProcessNode) -> NodeClock {
        let library = library().expect("libfaketime is installed");
        std::fs::create_dir_all(node.directory()).expect("the node's directory can be made");
        let clock = NodeClock { file: node.directory().join("clock") };
        clock.shift(0);
        node.set_environment("LD_PRELOAD", &library.display().to_string());
        node.set_environment("FAKETIME_TIMESTAMP_FILE", &clock.file.display().to_string());
        // The file is read again every second, so that the clock can be shifted while the process
        // runs.
        node.set_environment("FAKETIME_CACHE_DURATION", "1");
        node.set_environment("DONT_FAKE_MONOTONIC", "1");
        node.set_environment("NO_FAKE_STAT", "1");
        clock
    }

    /// Sets the difference to the machine's clock, in seconds. It takes effect within about a
    /// second.
    pub fn shift(&self, seconds: i64) {
        // The rename makes the change atomic, so that the node never reads half a number.
        let fresh = self.file.with_extension("new");
        std::fs::write(&fresh, format!("{seconds:+}s\n")).expect("the clock's file can be written");
        std::fs::rename(&fresh, &self.file).expect("the clock's file can be renamed");
    }
}

fn library() -> Option<PathBuf> {
    let directories = std::fs::read_dir("/usr/lib").ok()?.flatten().map(|entry| entry.path());
    directories.map(|directory| directory.join("faketime/libfaketimeMT.so.1")).find(|path| path.exists())
}
