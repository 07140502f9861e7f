use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const CGROUPS: &str = "/sys/fs/cgroup";

/// The memory limit of a node.
pub(crate) enum MemoryLimit {
    /// Counts the heap, the page cache and the kernel's memory, as a container does. Only v2 counts socket buffers.
    Cgroup(Cgroup),
    /// Counts only the heap, but needs no privilege.
    Heap(usize),
}

impl MemoryLimit {
    /// Uses a cgroup if this process may create one.
    pub(crate) fn new(bytes: usize) -> MemoryLimit {
        Cgroup::create(bytes).map_or(MemoryLimit::Heap(bytes), MemoryLimit::Cgroup)
    }

    /// A command line that applies the limit to the program that follows it.
    pub(crate) fn launcher(&self) -> Vec<String> {
        match self {
            MemoryLimit::Cgroup(group) => group.launcher().into(),
            MemoryLimit::Heap(bytes) => vec!["prlimit".into(), "--core=0".into(), format!("--data={bytes}")],
        }
    }
}

/// A memory cgroup without swap, which is removed on drop.
pub(crate) struct Cgroup(PathBuf);

impl Cgroup {
    fn create(bytes: usize) -> Option<Cgroup> {
        let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
        let own = |controller: &str| {
            groups.lines().find_map(|line| {
                let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
                let is_wanted = controllers.split(',').any(|name| name == controller);
                is_wanted.then(|| Path::new(CGROUPS).join(controller).join(path))
            })
        };
        if let Some(v1) = own("memory") {
            return Cgroup::below(&v1, bytes, "memory.limit_in_bytes", "memory.swappiness");
        }
        // In v2, only the root can have both processes and children with limits, so this fails elsewhere. A sibling
        // would work, but would escape the limits and the cleanup of the job that runs the tests.
        Cgroup::below(&own("")?, bytes, "memory.max", "memory.swap.max")
    }

    fn below(parent: &Path, bytes: usize, limit_file: &str, swap_file: &str) -> Option<Cgroup> {
        let group = Cgroup(tempfile::Builder::new().prefix("raftsman-test-").tempdir_in(parent).ok()?.keep());
        let existing = |name: &str| Some(group.0.join(name)).filter(|file| file.exists());
        fs::write(existing(limit_file)?, bytes.to_string()).ok()?;
        if let Some(swap) = existing(swap_file) {
            fs::write(swap, "0").ok()?;
        }
        // A sandbox may accept the limit, but not let a process enter the group or find it.
        let [shell, arguments @ ..] = group.launcher();
        let mut trial = Command::new(shell);
        trial.args(arguments).arg("grep").arg(group.0.file_name()?).arg("/proc/self/cgroup");
        trial.output().ok()?.status.success().then_some(group)
    }

    fn launcher(&self) -> [String; 4] {
        ["sh", "-c", r#"echo $$ >"$0/cgroup.procs" && exec "$@""#, &self.0.to_string_lossy()].map(str::to_owned)
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir(&self.0) {
            eprintln!("the cgroup {} cannot be removed: {error}", self.0.display());
        }
    }
}
