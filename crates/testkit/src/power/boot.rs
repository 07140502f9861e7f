use std::path::{Path, PathBuf};

use crate::ProcessNode;

/// A simulated boot of a node's machine. Processes that are started in it read its boot id from
/// `/proc/sys/kernel/random/boot_id`.
///
/// They run in their own mount namespace, in which another file is mounted over the kernel's. The
/// product needs no code for this.
pub struct Boot {
    id_file: PathBuf,
}

impl Boot {
    /// A boot with a new id, which is written to a file in `directory`.
    pub fn new(directory: &Path) -> Boot {
        let id = std::fs::read_to_string("/proc/sys/kernel/random/uuid").expect("the kernel draws ids");
        let id_file = directory.join(format!("boot-{}", id.trim()));
        std::fs::write(&id_file, id).expect("the boot id can be written");
        Boot { id_file }
    }

    /// Makes the node's next start take place in this boot.
    pub fn apply_to(&self, node: &mut ProcessNode) {
        let script = "mount --bind \"$0\" /proc/sys/kernel/random/boot_id && exec \"$@\"";
        let id_file = self.id_file.display().to_string();
        node.launch_through(&["unshare", "--mount", "--propagation", "slave", "sh", "-c", script, &id_file]);
    }
}
