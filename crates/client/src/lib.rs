//! A small Kafka client for the command-line tools, the console, the REST proxy and the tests.
//!
//! It has an admin client, an idempotent producer that keeps each partition in order when a broker
//! dies, a transactional producer, a consumer with manual assignment, consumer groups and share
//! groups. It is not a full client library.
//!
//! Reading order: [`connection`](Connection) (one socket), [`Client`] (connections and metadata of
//! a cluster), then [`Producer`], [`Consumer`], [`GroupConsumer`], [`ShareConsumer`] and the
//! administrative calls on [`Client`].

mod admin;
pub mod any_group;
pub mod applications;
mod assignor;
mod client;
mod connection;
mod consumer;
mod coordinator;
pub mod dead_letter;
mod error;
mod group;
pub mod group_lag;
mod history;
pub mod internal_topics;
mod key_sample;
pub mod link_status;
mod metadata;
mod missing_credentials;
mod options;
mod partitioner;
mod producer;
mod record;
mod retry;
pub mod scan;
mod share;
mod throttle;
mod transaction;

pub use admin::{
    AbortedTransaction, ApiVersionRange, ByPartition, ClusterDescription, CommittedOffset, ConfigChange, ConfigEntry,
    ConfigResource, ConfigSource, ConfigSynonym, ConsumerGroupDescription, Disk, ElectionType, EligibleLeaders,
    FeatureDescription, FeatureUpdate, FeatureUpgrade, FeaturesDescription, GroupDescription, GroupListing,
    GroupMember, Jobs, ListedOffset, LogDirDescription, MemberTarget, NewTopic, NodeDescription, NodeVersions,
    OffsetAt, ProducerDescription, QuorumDescription, QuorumEndpoint, QuorumReplica, QuotaEntity, QuotaFilter,
    ReadRecords, ReadRequest, Reassignment, RegisteredBroker, ReplicaSize, ResourceKind, ScramDescription,
    ShareGroupDescription, ShareOffset, SharePosition, StreamsGroupDescription, StreamsMember, StreamsSubtopology,
    StreamsTasks, TransactionDescription, TransactionFilter, TransactionListing, UserScram, WaitingRecords,
};
pub use admin::{
    Adjustment, ClusterTraffic, MaintenanceAction, MaintenanceTarget, OffsetPlan, Offsets, PlanError, ResetTo,
    TokenDescription,
};
pub use assignor::Assignor;
pub use client::{Client, Lane};
pub use connection::Connection;
pub use consumer::{Consumer, ConsumerOptions, Fetcher, OffsetReset, StartAt, records_of};
pub use error::{ClientError, describe_unserved};
pub use group::{CommitGuard, GroupConsumer, GroupOptions, GroupProtocol, Membership};
pub use history::{
    CommitFloor, Found, History, Indeterminate, Outcome, Reads, TransactionHistory, TransactionNumber,
    TransactionOutcome, Verdict,
};
pub use key_sample::KeySample;
pub use metadata::{BrokerAddress, Metadata, PartitionMetadata, TopicMetadata};
pub use options::ClientOptions;
pub use partitioner::{KeyHash, Partitioner, partition_for_key};
pub use producer::{Acked, Acks, Delivery, Producer, ProducerOptions};
pub use raftsman_net::{ClientTls, Redaction, SaslCredentials, Security, TlsSettings};
pub use raftsman_protocol::messages::create_acls::AclCreation;
pub use raftsman_protocol::messages::delete_acls::DeleteAclsFilter;
pub use record::{ConsumerRecord, ProducerRecord, RecordClock};
pub use share::{Acknowledgement, Settled, ShareConsumer, ShareOptions, ShareRecord};
pub use transaction::{GroupMetadata, Transaction, TransactionOptions, TransactionalProducer};
