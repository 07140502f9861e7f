//! Requests on standard input, and their responses on standard output.

use std::io::{self, BufRead, Read};

use raftsman_cli_support::output::{complain, say};
use raftsman_client::NewTopic;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::{fstat, stat};
use rustix::process::getpgrp;
use rustix::termios::tcgetpgrp;
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use super::cluster::{Cluster, State};
use super::description;

const MAX_LINE_BYTES: usize = 1_024;
const MAX_QUEUED_LINES: usize = 1_024;
const USAGE: &str = "expected kill ID, stop ID, pause ID, resume ID, start ID, leader TOPIC PARTITION, or status";

/// Starts the cluster, and responds to requests until the input ends.
pub async fn serve(cluster: &mut Cluster<'_>, topics: &[NewTopic], is_in_background: bool) -> Result<(), String> {
    if is_in_background {
        cluster.launch(topics).await?;
        say!("{}", description::of_cluster(cluster)?);
        complain!("raftsman cluster: running without input; `kill {}` ends the cluster", std::process::id());
        return std::future::pending().await;
    }
    let (sender, mut lines) = mpsc::channel(MAX_QUEUED_LINES);
    let (abandon, abandoned) = oneshot::channel();
    let reader = std::thread::Builder::new().name("input".to_owned()).spawn(move || {
        if let Err(error) = read_lines(&sender) {
            complain!("raftsman cluster: cannot read standard input: {error}");
        }
        drop(sender);
        wait_until_output_closes().then(|| abandon.send(()))
    });
    reader.map_err(|error| format!("cannot start a thread: {error}"))?;
    let serving = async {
        cluster.launch(topics).await?;
        say!("{}", description::of_cluster(cluster)?);
        while let Some(line) = lines.recv().await {
            let response = respond(cluster, &line).await;
            say!("{}", response.unwrap_or_else(|error| json!({ "ok": false, "error": error })));
        }
        if is_input_null() {
            complain!(
                "raftsman cluster: ending, because the input is /dev/null. Start it with & in a shell, keep a pipe open as its input, or use -- COMMAND"
            );
        }
        Ok(())
    };
    tokio::select! {
        served = serving => served,
        // Requests that precede the end of the input are completed only while the responses have a reader.
        Ok(()) = abandoned => Ok(()),
    }
}

/// A script starts a background job with /dev/null as input and SIGINT ignored (POSIX), so call this before handling
/// signals. An interactive shell keeps a background job out of the terminal's foreground process group.
pub fn is_in_background() -> bool {
    (is_input_null() && is_interrupt_ignored())
        || tcgetpgrp(io::stdin()).is_ok_and(|foreground| foreground != getpgrp())
}

fn is_input_null() -> bool {
    match (fstat(io::stdin()), stat("/dev/null")) {
        (Ok(input), Ok(null)) => input.st_mode == null.st_mode && input.st_rdev == null.st_rdev,
        _ => false,
    }
}

#[expect(unsafe_code, reason = "there is no safe binding of sigaction")]
fn is_interrupt_ignored() -> bool {
    // SAFETY: zeroes are a valid `sigaction`, and without a new action the call only writes to `current`.
    unsafe {
        let mut current: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGINT, std::ptr::null(), &raw mut current) == 0 && current.sa_sigaction == libc::SIG_IGN
    }
}

fn read_lines(lines: &mpsc::Sender<String>) -> io::Result<()> {
    let mut input = io::stdin().lock();
    loop {
        let mut line = Vec::new();
        let length = input.by_ref().take(MAX_LINE_BYTES as u64).read_until(b'\n', &mut line)?;
        if length == MAX_LINE_BYTES && !line.ends_with(b"\n") {
            input.skip_until(b'\n')?;
            // No valid request is this long. Replace it with an empty line, which is rejected as well.
            line.clear();
        }
        if length == 0 || lines.blocking_send(String::from_utf8_lossy(&line).into_owned()).is_err() {
            return Ok(());
        }
    }
}

/// Returns false if standard output cannot be watched.
fn wait_until_output_closes() -> bool {
    let output = io::stdout();
    let mut watched = [PollFd::new(&output, PollFlags::HUP)];
    rustix::io::retry_on_intr(|| poll(&mut watched, None)).is_ok()
        && watched[0].revents().intersects(PollFlags::HUP | PollFlags::ERR)
}

async fn respond(cluster: &mut Cluster<'_>, line: &str) -> Result<Value, String> {
    // The test may have killed a node by its process ID.
    cluster.take_exits()?;
    let mut words = line.trim_start_matches('\u{feff}').split_whitespace();
    let verb = words.next().unwrap_or_default().to_ascii_lowercase();
    let index = match (verb.as_str(), words.collect::<Vec<_>>().as_slice()) {
        ("status", []) => return description::of_cluster(cluster),
        ("leader", [topic, partition]) => {
            let leader = cluster.leader(topic, partition.parse().map_err(|_| USAGE)?).await?;
            index_of(cluster, &leader.to_string())?
        }
        (verb @ ("kill" | "stop" | "pause" | "resume" | "start"), [id]) => {
            let index = index_of(cluster, id)?;
            match verb {
                "pause" | "resume" if cluster.state(index) == State::Stopped => {
                    return Err(format!("cannot {verb} node {id} because it is stopped; start it first"));
                }
                "kill" => cluster.kill(index).await?,
                "stop" => cluster.stop(index).await?,
                "pause" => cluster.pause(index).await?,
                _ => cluster.start(index).await?,
            }
            index
        }
        _ => return Err(USAGE.to_owned()),
    };
    Ok(json!({ "ok": true, "node": description::of_node(cluster, index) }))
}

fn index_of(cluster: &Cluster<'_>, id: &str) -> Result<usize, String> {
    let index = cluster.nodes.iter().position(|node| id.parse() == Ok(node.id()));
    let [first, last] = [0, cluster.nodes.len() - 1].map(|index| cluster.nodes[index].id());
    index.ok_or_else(|| format!("there is no node {id}; the node IDs are {first} to {last}"))
}
