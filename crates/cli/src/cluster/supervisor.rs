use std::process::ExitStatus;
use std::time::Duration;

use raftsman_cli_support::output::say;
use raftsman_cli_support::signals::EndSignals;
use raftsman_types::Backoff;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::Instant;

use super::node::Node;

/// The delay before a node is restarted: long enough to watch the others continue.
pub const RESTART_AFTER: Duration = Duration::from_secs(3);
/// The delays for a node that keeps ending.
const RESTART_BACKOFF: Backoff = Backoff { initial: RESTART_AFTER, max: Duration::from_secs(30) };
/// A node that ran for this long had no trouble starting.
const RAN_WELL: Duration = Duration::from_secs(30);
/// How long nodes may take to hand over their work before they are killed.
const STOPPING: Duration = Duration::from_secs(10);

/// A node, and the state that is needed to restart it.
struct Supervised<'a> {
    node: &'a mut Node,
    started: Instant,
    /// The delay before the last restart.
    delay: Duration,
    start_at: Option<Instant>,
}

impl Supervised<'_> {
    /// Notices if the node has ended, and restarts it when its delay is over.
    fn tend(&mut self, now: Instant) -> std::io::Result<()> {
        let process_id = self.node.process_id();
        if let Some(status) = self.node.take_exit()? {
            self.delay = if now - self.started < RAN_WELL { RESTART_BACKOFF.after(self.delay) } else { RESTART_AFTER };
            self.start_at = Some(now + self.delay);
            say!("{}", farewell(self.node, process_id, status, self.delay));
        }
        if self.start_at.is_some_and(|at| at <= now) {
            self.start_at = None;
            self.started = now;
            match self.node.start() {
                Ok(()) => {
                    let process_id = self.node.process_id().unwrap_or_default();
                    say!("node {} is started again: pid {process_id}", self.node.id());
                }
                Err(error) => {
                    self.delay = RESTART_BACKOFF.after(self.delay);
                    self.start_at = Some(now + self.delay);
                    say!("{error}; next try in {} s", self.delay.as_secs());
                }
            }
        }
        Ok(())
    }
}

fn farewell(node: &Node, process_id: Option<u32>, status: ExitStatus, delay: Duration) -> String {
    let process_id = process_id.map_or_else(String::new, |id| format!(" (pid {id})"));
    // A killed process has not logged why it ended.
    let words = if status.code().is_some_and(|code| code != 0) { node.last_words() + "; " } else { String::new() };
    format!("node {}{process_id} ended: {status}; {words}it is started again in {} s", node.id(), delay.as_secs())
}

/// Restarts every node that ends, until a signal ends this command.
///
/// # Errors
/// A system call failed.
pub async fn supervise(nodes: &mut [Node], end: &mut EndSignals) -> std::io::Result<()> {
    let mut child_ended = signal(SignalKind::child())?;
    let started = Instant::now();
    let mut all: Vec<Supervised<'_>> =
        nodes.iter_mut().map(|node| Supervised { node, started, delay: Duration::ZERO, start_at: None }).collect();
    loop {
        let now = Instant::now();
        for supervised in &mut all {
            supervised.tend(now)?;
        }
        let next = all.iter().filter_map(|supervised| supervised.start_at).min();
        let next = next.unwrap_or_else(|| now + Duration::from_secs(3600));
        tokio::select! {
            _ = end.received() => return Ok(()),
            _ = child_ended.recv() => (),
            () = tokio::time::sleep_until(next) => (),
        }
    }
}

/// Ends all nodes: asks them, waits, and kills the ones that take too long. Returns the ids of the
/// killed ones.
///
/// # Errors
/// A system call failed.
pub async fn stop(nodes: &mut [Node]) -> std::io::Result<Vec<i32>> {
    for node in nodes.iter() {
        node.terminate();
    }
    let deadline = Instant::now() + STOPPING;
    let mut killed = Vec::new();
    for node in nodes {
        match tokio::time::timeout_at(deadline, node.ended()).await {
            Ok(ended) => ended?,
            Err(_) => {
                killed.push(node.id());
                node.kill().await?;
            }
        }
    }
    Ok(killed)
}
