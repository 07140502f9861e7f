use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::wait_until;

/// Stops a process as a power cut does: it no longer responds, although its disk may still be
/// working on a flush. Sends SIGSTOP and waits until each thread has stopped or is in a system
/// call, from which it cannot return before it is continued.
///
/// # Panics
/// There is no such process.
pub fn freeze(process_id: u32) {
    let process = Pid::from_raw(process_id as i32).expect("a process id is above zero");
    kill_process(process, Signal::STOP).expect("the process is there");
    let threads = format!("/proc/{process_id}/task");
    wait_until(&format!("process {process_id} to stop"), Duration::from_secs(30), || {
        let threads = std::fs::read_dir(&threads).expect("a process that is there has threads");
        let mut stats = threads.filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("stat")).ok());
        stats.all(|stat| matches!(thread_state(&stat), Some('T' | 't' | 'D' | 'Z' | 'X')))
    });
}

/// Parses the state in a thread's `stat` file. It follows the thread's name, which is in parentheses and may contain
/// any character.
pub fn thread_state(stat: &str) -> Option<char> {
    stat.rsplit(')').next()?.trim_start().chars().next()
}
