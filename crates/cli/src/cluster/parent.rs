use std::io;

use rustix::process::{Signal, getpgrp, getpid, kill_process};

/// Tells a node to exit at the end of its standard input. The value is the process ID of the parent.
pub const PARENT_VARIABLE: &str = "RAFTSMAN_PARENT_PROCESS";

/// Kills this process when the `cluster` or `demo` command that started it exits, which closes this
/// process's standard input. Does nothing in other processes.
///
/// SIGKILL loses no acknowledged records. A parent that exits normally stops its nodes first.
///
/// # Errors
/// The thread cannot be started, or a system call failed.
pub fn die_with_parent() -> io::Result<()> {
    if std::env::var_os(PARENT_VARIABLE).is_some() {
        std::thread::Builder::new().name("parent".to_owned()).spawn(|| {
            wait_for_end(&mut io::stdin());
            kill_process(getpid(), Signal::KILL)
        })?;
        // A paused node cannot read its input. In a temporary cluster, the leader of its process
        // group resumes it. Other nodes lead their own group.
        if getpgrp() == getpid() {
            crate::platform::signal_at_parent_exit(Signal::KILL)?;
        }
    }
    Ok(())
}

/// Blocks until all writers have closed a pipe or socket.
pub fn wait_for_end(input: &mut dyn io::Read) {
    // A read error also means that the writers are gone.
    let _ = io::copy(input, &mut io::sink());
}
