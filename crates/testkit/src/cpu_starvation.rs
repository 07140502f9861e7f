use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{JoinHandle, sleep};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::ProcessNode;

const RUN: Duration = Duration::from_millis(100);

/// Lets a node run for only 100 ms at a time, until this is dropped. Drop it before the node ends.
pub struct CpuStarvation {
    running: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
}

impl CpuStarvation {
    /// # Panics
    /// The node is not running.
    pub fn begin(node: &ProcessNode, pause: Duration) -> CpuStarvation {
        let process = node.process_id().and_then(|id| Pid::from_raw(id.cast_signed())).expect("the node is running");
        let (is_wanted, ended) = mpsc::channel();
        let thread = std::thread::spawn(move || {
            while ended.recv_timeout(RUN) == Err(RecvTimeoutError::Timeout)
                && kill_process(process, Signal::STOP).is_ok()
            {
                sleep(pause);
                // The next SIGSTOP fails too if the node has ended.
                let _ = kill_process(process, Signal::CONT);
            }
        });
        CpuStarvation { running: Some((is_wanted, thread)) }
    }
}

impl Drop for CpuStarvation {
    fn drop(&mut self) {
        if let Some((is_wanted, thread)) = self.running.take() {
            drop(is_wanted);
            thread.join().expect("the thread only sends signals");
        }
    }
}
