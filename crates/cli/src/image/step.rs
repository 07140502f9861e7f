//! The steps of a start plan. Each one is a command or a function of `deploy/image/raftsman.sh`.

use std::iter;

use super::container::Owner;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Export {
        name: String,
        value: String,
    },
    Unset {
        name: String,
    },
    Warn(String),
    /// Ends the plan with exit code 1.
    Fail(String),
    /// Warns if the missing file is at the path of a stock file.
    ExplainMissingFile {
        path: String,
    },
    WriteFile {
        path: String,
        text: String,
    },
    /// Creates a marker file and its directory. Like the next three steps, it only warns if it fails, because the node
    /// can do without one of its directories.
    CreateMark {
        directory: String,
        name: &'static str,
    },
    /// Creates a marker file if the directory exists by then.
    CreateMarkIfDirectory {
        directory: String,
        name: &'static str,
    },
    RemoveMark {
        directory: String,
        name: &'static str,
    },
    WriteNote {
        path: String,
        volume: String,
    },
    RemoveNote {
        path: String,
    },
    /// Tests write access by appending zero bytes to a file. Unlike the file's mode, this also reflects file ACLs.
    RequireWritable {
        directory: String,
        name: &'static str,
        failure: String,
    },
    /// Creates topics in the background, once the node is ready.
    CreateTopics {
        address: String,
        topics: String,
        separator: String,
    },
    StoreInitialControllers {
        controllers: String,
        node_id: String,
        log_dirs: String,
        metadata_dir: String,
        file: String,
    },
    /// Makes the last step run as another user.
    SwitchUser {
        owner: Owner,
        failure: String,
    },
    /// Ends the plan with a command that starts a node.
    StartNode(Vec<String>),
    /// Ends the plan with another command.
    Run(Vec<String>),
}

impl Step {
    /// A line for the shell to evaluate.
    pub fn to_shell(&self) -> String {
        match self {
            Step::Export { name, value } => call("export", [format!("{name}={value}")]),
            Step::Unset { name } => call("unset", [name]),
            Step::Warn(message) => call("warn", [message]),
            Step::Fail(message) => call("fail", [message]),
            Step::ExplainMissingFile { path } => call("explain_missing_file", [path]),
            Step::WriteFile { path, text } => call("write_file", [path, text]),
            Step::CreateMark { directory, name } => call("create_mark", [directory.as_str(), name]),
            Step::CreateMarkIfDirectory { directory, name } => {
                call("create_mark_if_directory", [directory.as_str(), name])
            }
            Step::RemoveMark { directory, name } => call("remove_mark", [directory.as_str(), name]),
            Step::WriteNote { path, volume } => call("write_note", [path, volume]),
            Step::RemoveNote { path } => call("rm -f", [path]),
            Step::RequireWritable { directory, name, failure } => {
                call("require_writable", [directory.as_str(), name, failure])
            }
            Step::CreateTopics { address, topics, separator } => call("create_topics", [address, topics, separator]),
            Step::StoreInitialControllers { controllers, node_id, log_dirs, metadata_dir, file } => {
                call("store_initial_controllers", [controllers, node_id, log_dirs, metadata_dir, file])
            }
            Step::SwitchUser { owner, failure } => {
                call("switch_user", [&owner.user.to_string(), &owner.group.to_string(), failure])
            }
            Step::StartNode(words) => call("start_node", words),
            Step::Run(words) => call("run", words),
        }
    }
}

fn call(command: &str, arguments: impl IntoIterator<Item: AsRef<str>>) -> String {
    let quoted = arguments.into_iter().map(|word| format!(" {}", raftsman_types::shell_word(word.as_ref())));
    iter::once(command.to_owned()).chain(quoted).chain(["\n".to_owned()]).collect()
}

/// The message with which the start fails.
#[derive(Debug)]
pub struct Rejection(pub String);
