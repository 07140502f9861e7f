//! The errors of links. Operators read their messages in `raftsman link` and `raftsman health`.

use std::sync::Arc;
use std::time::Duration;

use raftsman_client::ClientError;
use raftsman_protocol::Str;
use raftsman_records::BatchError;
use raftsman_replica_manager::{AppendError, FetchError};
use raftsman_settings::node::{
    ALLOW_EVERYONE_IF_NO_ACL_FOUND, AUTHORIZER_CLASS_NAME, AUTHORIZER_LOG_ONLY, LINK_CONFIG_DIR, LINK_CREDENTIALS_KEY,
    LINK_CREDENTIALS_OLD_KEY,
};
use raftsman_types::{BrokerId, ErrorCode, TopicPartition};

/// Why `create`, `update`, `rewind` or a round of the link coordinator failed.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    #[error(transparent)]
    Settings(#[from] SettingsError),
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
}

/// Why a link's options or credentials cannot be used.
#[derive(Debug, Clone, thiserror::Error)]
pub enum SettingsError {
    #[error("{0}")]
    MetadataVersion(String),
    #[error("{pattern:?} is not a valid regular expression: {why}. Use .* for any text.")]
    InvalidPattern { pattern: String, why: String },
    #[error("{LINK_CREDENTIALS_KEY} needs at least {min_chars} characters: use `openssl rand -base64 32`")]
    ShortKey { min_chars: usize },
    #[error("cannot encrypt the credentials")]
    Encryption,
    #[error(
        "this broker cannot decrypt the link's credentials: set {LINK_CREDENTIALS_KEY} or \
         {LINK_CREDENTIALS_OLD_KEY} to the key that encrypted them, or run `raftsman link update`"
    )]
    Decryption,
    #[error("{LINK_CONFIG_DIR}: {0}")]
    ConfigDir(Arc<std::io::Error>),
    #[error(
        "{why}. Brokers resolve references only to variables named {prefix}*, and to files below {LINK_CONFIG_DIR}"
    )]
    UnresolvedReference { why: String, prefix: &'static str },
    #[error(
        "{key} names a file outside of {LINK_CONFIG_DIR}: set {LINK_CONFIG_DIR} on every broker, and put the file in \
         that directory"
    )]
    FileOutsideConfigDir { key: String },
    #[error("sasl.jaas.config: {0}")]
    InvalidJaasConfig(&'static str),
    #[error("a link reads no JAAS file: set sasl.jaas.config in --source-config")]
    MissingJaasConfig,
    #[error("{key} must be a positive number of milliseconds")]
    InvalidTimeout { key: &'static str },
    #[error("{0}")]
    InvalidNodeCheck(String),
    #[error("{0}")]
    Security(String),
    #[error(
        "ACLs protect the source's records, but this cluster enforces none, so all its clients could read them. Start \
         its nodes with {AUTHORIZER_CLASS_NAME} and without {AUTHORIZER_LOG_ONLY}, or add --into-open-cluster"
    )]
    DestinationWithoutAcls,
    #[error(
        "ACLs protect the source's records, but this cluster has {ALLOW_EVERYONE_IF_NO_ACL_FOUND}=true, so all its \
         clients could read them. Add --acls, which needs Describe on the source cluster, or add --into-open-cluster"
    )]
    AclsNotCopied,
    #[error(
        "the link authenticates to the source, but this cluster requires no authentication, so anyone who reaches it \
         could read the records. Secure its listeners, or add --into-open-cluster"
    )]
    DestinationWithoutAuthentication,
}

/// Why the source cluster cannot be read.
#[derive(Debug, Clone, thiserror::Error)]
pub enum SourceError {
    #[error(transparent)]
    Settings(#[from] SettingsError),
    #[error("a request to the source cluster failed: {0}")]
    Request(#[from] ClientError),
    #[error("the source responded with {code}{}", remedy(*.code))]
    Rejected { code: ErrorCode },
    #[error("the source cluster did not respond within {} s", .0.as_secs())]
    TimedOut(Duration),
    #[error("{address} has not joined the source cluster yet")]
    UnregisteredBroker { address: String },
    #[error(
        "{address} belongs to cluster {found}, but the link follows cluster {expected}: run `raftsman link create` \
         with the right address, or fail over"
    )]
    InconsistentClusterId { address: String, found: String, expected: String },
    #[error("the source topic has another topic ID")]
    InconsistentTopicId,
    #[error("cannot read the source topic {topic}: {why}")]
    UnreadableTopic { topic: Str, why: Str },
    #[error("the source has no topic {0} that the link selects")]
    UnknownTopic(Str),
    #[error("the source did not report the offsets of {0}")]
    MissingOffsets(TopicPartition),
    #[error("a partition has no end offset")]
    MissingEndOffset,
    #[error("the source did not report the ends of the group's partitions")]
    MissingGroupEndOffsets,
    #[error("An open transaction in the source cluster is committing offsets.")]
    UnstableOffsetCommit,
}

impl SourceError {
    pub(crate) fn from_code(code: i16) -> SourceError {
        SourceError::Rejected { code: ErrorCode::from_code(code) }
    }
}

fn remedy(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::TopicAuthorizationFailed => ": grant the link's user Read and DescribeConfigs on the topic",
        ErrorCode::GroupAuthorizationFailed => ": grant the link's user Describe on the group",
        _ => "",
    }
}

/// Why a request within this broker's own cluster failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ClusterError {
    #[error("{0}")]
    NoResponse(Arc<dyn std::error::Error + Send + Sync>),
    #[error("{message}")]
    Rejected { code: ErrorCode, message: String },
    #[error("a partition of __consumer_offsets has no leader")]
    CoordinatorNotAvailable,
    #[error("broker {broker} responded with {code}")]
    CoordinatorFailed { broker: BrokerId, code: ErrorCode },
    #[error("a group coordinator has moved")]
    CoordinatorMoved,
}

/// Why a partition is `unavailable`. Unlike a `CopyFailure`, such an error is retried.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error(transparent)]
    Disconnected(ClientError),
    #[error("the source did not report the partition's offsets")]
    MissingOffsets,
    #[error("the source's high watermark is behind this copy")]
    SourceBehind,
    #[error("the source sent a corrupt batch: {0}")]
    CorruptSourceBatch(BatchError),
    #[error("cannot write the copy: {0}")]
    Append(AppendError),
    #[error("loading the copy's last batch from object storage")]
    LoadingLastBatch,
    #[error("cannot read the copy's last batch: {0}")]
    UnreadableLastBatch(FetchError),
    #[error(transparent)]
    CorruptLastBatch(BatchError),
}
