use std::sync::Arc;
use std::time::Duration;

use raftsman_types::BrokerId;

use crate::Kind;

/// One thing that is wrong now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    pub kind: &'static Kind,
    /// Names the subject, including its node, and says what is wrong with it. It has no secrets.
    pub message: String,
    /// The node that is affected. A cause on one node does not explain the trouble of another.
    pub node: Option<BrokerId>,
    /// The topics that the message names. A user who may not describe them does not see the message.
    pub topics: Vec<Arc<str>>,
    /// The groups that the message names, likewise.
    pub groups: Vec<Arc<str>>,
    /// The setting whose limit is concerned. Only conditions that agree in it are summarized as the same.
    pub setting: Option<String>,
    /// Whether the message ends with a command, to which `raftsman health` appends its connection flags.
    pub ends_with_command: bool,
    /// Replaces the kind's remedy.
    pub remedy: Option<String>,
    /// How long the condition has lasted, if that is known.
    pub age: Option<Duration>,
}

impl Condition {
    pub fn new(kind: &'static Kind, message: impl Into<String>) -> Condition {
        Condition {
            kind,
            message: message.into(),
            node: None,
            topics: Vec::new(),
            groups: Vec::new(),
            setting: None,
            ends_with_command: false,
            remedy: None,
            age: None,
        }
    }

    pub fn on_node(self, node: i32) -> Condition {
        Condition { node: Some(BrokerId(node)), ..self }
    }

    pub fn naming_topic(mut self, topic: impl Into<Arc<str>>) -> Condition {
        self.topics.push(topic.into());
        self
    }

    pub fn naming_group(mut self, group: impl Into<Arc<str>>) -> Condition {
        self.groups.push(group.into());
        self
    }

    /// Appends a command without connection flags to the message.
    pub fn with_command(self, command: &str) -> Condition {
        Condition { message: format!("{} {command}", self.message), ends_with_command: true, ..self }
    }

    pub fn with_remedy(self, remedy: impl Into<String>) -> Condition {
        Condition { remedy: Some(remedy.into()), ..self }
    }

    pub fn aged(self, age: Duration) -> Condition {
        Condition { age: Some(age), ..self }
    }
}
