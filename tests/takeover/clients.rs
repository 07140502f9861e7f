//! The Java process with all clients (`clients/Clients.java`).

use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Stdio};
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::time::Instant;

use raftsman_testkit::{java, wait_until};

use super::layout::Layout;
use super::nodes::{Nodes, WAIT_TIMEOUT, directory};

const LOG: &str = "clients.log";
const LINES_SHOWN: usize = 40;

pub struct Clients {
    child: Child,
    lines: Receiver<String>,
}

impl Clients {
    pub fn start(layout: Layout, nodes: &Nodes) -> Clients {
        let abilities = [
            ("scram", layout.has_scram()),
            ("new-groups", layout.has_new_groups()),
            ("three-brokers", layout.has_three_brokers()),
        ];
        let abilities: Vec<&str> = abilities.iter().filter(|(_, has)| *has).map(|(word, _)| *word).collect();
        let mut command = java("takeover/clients", "Clients", "-Xmx256m").expect("the clients compile");
        command
            .args([nodes.servers("PLAINTEXT"), nodes.servers("USERS"), abilities.join(",")])
            .current_dir(directory());
        let log = File::create(directory().join(LOG)).expect("a file can be made");
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log).spawn().expect("java starts");
        let printed = BufReader::new(child.stdout.take().expect("the output is a pipe"));
        let (sender, lines) = mpsc::channel();
        // Ends when either side has ended.
        std::thread::spawn(move || printed.lines().map_while(Result::ok).all(|line| sender.send(line).is_ok()));
        Clients { child, lines }
    }

    /// Sends a command and returns its response. All nodes must run meanwhile.
    #[track_caller]
    pub fn ask(&mut self, command: &str, nodes: &mut Nodes) -> Vec<String> {
        let (began, mut response) = (Instant::now(), Vec::new());
        let input = self.child.stdin.as_mut().expect("the input is a pipe");
        writeln!(input, "{command}").unwrap_or_else(|error| panic!("the clients failed before `{command}`: {error}"));
        wait_until(&format!("the clients to finish `{command}`"), WAIT_TIMEOUT, || {
            nodes.assert_all_run();
            loop {
                match self.lines.try_recv() {
                    Ok(line) if line == "done" => return true,
                    Ok(line) => response.push(line),
                    Err(TryRecvError::Empty) => return false,
                    Err(TryRecvError::Disconnected) => panic!("the clients failed during `{command}`"),
                }
            }
        });
        println!("{command}: {:.1?}", began.elapsed());
        response
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        // Both fail only if the process has ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            let log = std::fs::read_to_string(directory().join(LOG)).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let last = lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n");
            eprintln!("--- the last of what the clients printed ---\n{last}");
        }
    }
}
