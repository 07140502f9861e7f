use raftsman_changes::ChangeError;
use raftsman_client::{ClientError, PlanError};
use raftsman_config::ConfigError;
use raftsman_queues::QueueError;
use raftsman_settings::TopicConfig;
use raftsman_settings::syntax::similar;

/// Why a command ended without doing what it was asked to. Its text is all the user sees.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The arguments do not go together.
    #[error("{0}")]
    Usage(String),
    /// The cluster rejected the request or could not be reached.
    #[error("{}", with_remedy(.0))]
    Client(#[from] ClientError),
    /// The configuration cannot start a node.
    #[error("{0}")]
    Config(#[from] ConfigError),
    /// Object storage cannot be read or written.
    #[error("{0}")]
    Bucket(#[from] raftsman_tiering::BucketError),
    /// A system call failed.
    #[error("{what}: {error}")]
    System {
        /// What was tried.
        what: String,
        /// What the system says.
        error: std::io::Error,
    },
    /// The program that reads the output has closed it, as `head` does. This is no error.
    #[error("standard output is closed")]
    OutputClosed,
    /// Any other failure, with the command's own message.
    #[error("{0}")]
    Message(String),
}

impl From<PlanError> for Failure {
    fn from(error: PlanError) -> Failure {
        match error {
            PlanError::Client(error) => error.into(),
            PlanError::NothingToShift(_) => Failure::Usage(error.to_string()),
        }
    }
}

impl From<ChangeError> for Failure {
    fn from(error: ChangeError) -> Failure {
        match error {
            ChangeError::Client(error) => error.into(),
            ChangeError::Invalid(message) => Failure::Usage(message),
            ChangeError::NeedsPartition => {
                Failure::Usage(format!("{error}: add --partition. A Unix time begins with @"))
            }
            ChangeError::NeedsTopic(why) => {
                Failure::Message(format!("{why}; name the topics to reset with --topic TOPIC"))
            }
            ChangeError::Outdated(why) => Failure::Message(format!("{why}; run the command again")),
            ChangeError::NotFound(_) | ChangeError::Rejected(_) | ChangeError::BeyondEnd { .. } => {
                Failure::Message(error.to_string())
            }
        }
    }
}

impl From<QueueError> for Failure {
    fn from(error: QueueError) -> Failure {
        match error {
            QueueError::Client(error) => error.into(),
            QueueError::Message(message) => Failure::Message(message),
        }
    }
}

/// The client's message, and what may help.
fn with_remedy(error: &ClientError) -> String {
    match error {
        ClientError::Unreachable { servers, cause } => unreachable(servers, cause),
        ClientError::Server { message, .. } => {
            let unknown = message.strip_prefix("Unknown topic config name: ").map(str::trim);
            let tip = unknown.and_then(similar_topic_setting).map(|meant| format!("; did you mean {meant}?"));
            message.clone() + &tip.unwrap_or_default()
        }
        other => other.to_string(),
    }
}

/// The topic setting that the user probably meant: the one whose default comes from the broker setting `name`, or else
/// one with a similar name.
fn similar_topic_setting(name: &str) -> Option<&'static str> {
    let of_brokers = [name.to_owned(), format!("log.{name}")];
    let meant = of_brokers.iter().find_map(|name| TopicConfig::defaulted_by(name)).map(|key| key.name);
    meant.or_else(|| similar(name, TopicConfig::KEYS.iter().map(|key| key.name)))
}

fn unreachable(servers: &str, cause: &str) -> String {
    let cause = cause.strip_prefix(&format!("connection to {servers}: ")).unwrap_or(cause);
    // A node has responded, and the cause says what to do.
    if is_tls_failure(cause) {
        return format!("cannot connect to {servers}: {cause}");
    }
    let is_here = |server: &str| ["localhost:", "127.", "[::1]"].iter().any(|host| server.starts_with(host));
    let hint = if is_unknown_host(cause) {
        "the host name cannot be resolved; a container's name resolves only within its network"
    } else if servers.split(',').any(is_here) {
        "does a node run there? `raftsman server` starts one; in a container, localhost is the container itself"
    } else {
        "does a node run there, and is it the port of its listener for clients?"
    };
    format!("cannot connect to {servers}: {cause}; {hint}")
}

pub fn is_tls_failure(cause: &str) -> bool {
    ["TLS", "certificate", "fatal alert"].iter().any(|word| cause.contains(word))
}

pub fn is_unknown_host(cause: &str) -> bool {
    cause.contains("lookup address")
}

impl Failure {
    /// For `map_err`: the system's error with what was tried.
    pub fn system(what: impl Into<String>) -> impl FnOnce(std::io::Error) -> Failure {
        move |error| Failure::System { what: what.into(), error }
    }

    /// For `map_err`: why standard output cannot be written.
    pub fn output(error: std::io::Error) -> Failure {
        match error.kind() {
            std::io::ErrorKind::BrokenPipe => Failure::OutputClosed,
            _ => Failure::system("cannot write to standard output")(error),
        }
    }
}
