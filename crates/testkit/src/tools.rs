use std::process::Command;
use std::time::Duration;

use raftsman_client::{Client, ClientError, ClientOptions, NewTopic, PartitionMetadata};
use raftsman_types::ErrorCode;

use crate::{Access, Identity, WAIT_TIMEOUT, crash_in, raftsman_binary, report_crash, wait_until, wait_until_some};

/// How long a request waits for a node that is stopped or cut off.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Administers a cluster: asks about it, changes it, and waits for its states.
pub struct Tools {
    access: Access,
}

impl Tools {
    pub fn at(access: impl Into<Access>) -> Tools {
        Tools { access: access.into() }
    }

    /// Runs one of our command-line tools and returns its output. `--bootstrap-server` is added to
    /// the arguments, and `--command-config` for a secured cluster.
    ///
    /// # Errors
    /// The tool failed. The error is what it printed.
    pub fn run(&self, tool: &str, arguments: &[&str]) -> Result<String, String> {
        let mut command = Command::new(raftsman_binary());
        command.args([tool, "--bootstrap-server", &self.access.servers]).args(arguments);
        let file;
        if self.access.identity != Identity::default() {
            file = tempfile::NamedTempFile::new().expect("a temporary file can be made");
            std::fs::write(&file, self.access.identity.properties()).expect("the file can be written");
            command.arg("--command-config").arg(file.path());
        }
        let output = command.output().map_err(|error| format!("{tool} cannot be started: {error}"))?;
        let errors = String::from_utf8_lossy(&output.stderr);
        if let Some(crash) = crash_in(&errors) {
            report_crash(tool, &crash);
        }
        match output.status.success() {
            true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            false => Err(format!("{tool} {arguments:?}: {errors}")),
        }
    }

    /// Makes one call with a new client. Must not be called from asynchronous code.
    ///
    /// # Errors
    /// The call's error, or no node can be reached.
    pub fn ask<T>(&self, call: impl AsyncFnOnce(&Client) -> Result<T, ClientError>) -> Result<T, ClientError> {
        self.ask_within(RESPONSE_TIMEOUT, call)
    }

    pub(crate) fn ask_within<T>(
        &self,
        timeout: Duration,
        call: impl AsyncFnOnce(&Client) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let options = ClientOptions {
            connect_timeout: RESPONSE_TIMEOUT,
            request_timeout: timeout,
            api_timeout: timeout,
            ..ClientOptions::default()
        };
        let asking = async { call(&self.access.client(options)?).await };
        runtime.expect("a runtime can be made").block_on(asking)
    }

    /// Repeats a change until it succeeds, because a node that it needs may be restarting. If the
    /// response to a successful attempt is lost, the next one fails with `done`.
    #[track_caller]
    fn persist(&self, what: &str, done: ErrorCode, change: impl AsyncFn(&Client) -> Result<(), ClientError>) {
        let mut last_error = String::new();
        wait_until(what, WAIT_TIMEOUT, || match self.ask_within(WAIT_TIMEOUT / 4, &change) {
            Ok(()) => true,
            Err(error) if error.code() == Some(done) => true,
            Err(error) => {
                if error.to_string() != last_error {
                    last_error = error.to_string();
                    eprintln!("waiting for {what}: {error}");
                }
                false
            }
        });
    }

    /// Creates a topic whose replicas the controller places.
    #[track_caller]
    pub fn create_topic(&self, name: &str, partitions: usize, replication_factor: usize) {
        self.create(&NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions as i32),
            replication_factor: Some(replication_factor as i16),
            ..NewTopic::default()
        });
    }

    #[track_caller]
    pub fn create(&self, topic: &NewTopic) {
        let what = format!("topic {} to be created", topic.name);
        self.persist(&what, ErrorCode::TopicAlreadyExists, async |client| client.create_topic(topic, false).await);
    }

    #[track_caller]
    pub fn delete_topic(&self, name: &str) {
        let what = format!("topic {name} to be deleted");
        self.persist(&what, ErrorCode::UnknownTopicOrPartition, async |client| client.delete_topic(name).await);
    }

    /// A topic's partitions as one of the nodes knows them. There is at least one.
    ///
    /// # Errors
    /// No node responds, or the one that does has no such topic.
    pub fn describe(&self, topic: &str) -> Result<Vec<PartitionMetadata>, String> {
        let described = self.ask(async |client| client.describe_topics(Some(&[topic])).await);
        let partitions = described.map_err(|error| error.to_string())?.topics.remove(topic).map(|t| t.partitions);
        partitions.filter(|partitions| !partitions.is_empty()).ok_or_else(|| format!("there is no topic {topic}"))
    }

    /// Waits until every partition of a topic meets a condition, which `what` describes.
    #[track_caller]
    pub fn wait_for_partitions(&self, what: &str, topic: &str, condition: impl Fn(&PartitionMetadata) -> bool) {
        let is_met = || self.describe(topic).is_ok_and(|partitions| partitions.iter().all(&condition));
        wait_until(&format!("{what}, in topic {topic}"), WAIT_TIMEOUT, is_met);
    }

    /// Waits until every partition of a topic has a leader and this number of replicas in sync.
    #[track_caller]
    pub fn wait_until_in_sync(&self, topic: &str, replicas: usize) {
        let what = format!("{replicas} replicas in sync");
        self.wait_for_partitions(&what, topic, |p| p.leader.is_some() && p.isr.len() == replicas);
    }

    /// Waits until a partition has a leader, and returns it.
    #[track_caller]
    pub fn leader(&self, topic: &str, partition: i32) -> i32 {
        wait_until_some(&format!("a leader of {topic}-{partition}"), WAIT_TIMEOUT, || {
            self.describe(topic).ok()?.iter().find(|p| p.index == partition)?.leader
        })
    }

    /// The `node.id` of the active controller.
    ///
    /// # Errors
    /// No node knows an active controller.
    pub fn active_controller(&self) -> Result<i32, String> {
        // `health` fails if anything in the cluster is not well, while `--server-only` only needs a
        // controller.
        let printed = self.run("health", &["--server-only"]).or_else(|_| self.run("health", &[]))?;
        controller_of(&printed).ok_or_else(|| format!("no controller in {printed:?}"))
    }
}

/// Parses the controller's id from a line such as `Cluster: x<tab>Controller: 1`.
fn controller_of(printed: &str) -> Option<i32> {
    printed
        .split(['\n', '\t'])
        .find_map(|part| part.trim().strip_prefix("Controller:"))
        .and_then(|id| id.trim().parse().ok())
}
