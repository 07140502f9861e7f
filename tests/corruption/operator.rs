//! An operator who does only what a node says when it exits.

use std::process::Command;

use raftsman_testkit::{ProcessNode, WAIT_TIMEOUT, execute, raftsman_binary};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Remedy {
    None,
    /// Starting the node again, as a service manager does.
    Restart,
    Command,
}

/// If the node has exited, runs the command in its last message as typed, and starts it again.
pub fn follow_remedy(node: &mut ProcessNode) -> Remedy {
    if node.is_running() {
        return Remedy::None;
    }
    let (status, output) = (node.wait_for_exit(WAIT_TIMEOUT), node.output());
    let message = output.lines().last().unwrap_or_default();
    eprintln!("  node {} exits: {message}", node.id);
    assert!(status.code() == Some(1) && message.contains("start the node again"), "no remedy: {status}");
    let command = message.split('`').nth(1);
    if let Some(command) = command {
        let binary = raftsman_binary();
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("raftsman() {{ \"$0\" \"$@\"; }}; {command}")]).arg(binary);
        execute(&mut shell).expect("the remedy works as typed");
    }
    node.start();
    if command.is_some() { Remedy::Command } else { Remedy::Restart }
}
