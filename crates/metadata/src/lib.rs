//! The cluster's metadata: the records that change it, the image that results from replaying them, and the delta
//! between two images.
//!
//! The crate does no I/O. Controllers decide which records to write, and every node replays them. Brokers and
//! controllers share their metadata code through this crate alone. Replay is deterministic, and never fails for a
//! record that the active controller has checked.

mod acl;
mod authorizer;
mod config;
mod coordinator_memory;
mod delta;
mod entry;
pub mod features;
mod image;
mod link_state;
mod log_report;
mod name_pattern;
mod numbered;
mod quota;
mod record;
mod record_level;
mod replay;
mod settings;
mod snapshot;
mod suspension;
mod topic_source;

pub use acl::{
    Acl, AclFilter, Acls, Denial, DenialCause, Operation, PatternType, Permission, Resource, ResourceType, Right,
    grant_advice,
};
pub use authorizer::{Authorizer, AuthorizerSettings};
pub use config::{ConfigResource, ConfigResourceType, Settings};
pub use coordinator_memory::{BudgetForecast, BudgetUsage, COORDINATOR_BUDGETS, CoordinatorMemory, ShardBytes};
pub use delta::{MetadataDelta, PartitionDelta};
pub use entry::{EntryOutcome, MetadataEntry};
pub use image::{Activation, Ancestry, MetadataPosition};
pub use image::{BrokenLink, BrokerCondition, Demotion, DemotionCause, SlowResource, Slowness};
pub use image::{BrokerRegistration, BrokerState, Listener, MetadataImage, PartitionImage, RecoveryState, TopicImage};
pub use image::{DelegationToken, DelegationTokens, DeletedTopic, Generations, KafkaOrigin, ScramUsers, TokenDigest};
pub use image::{DeletedMirror, Link, LinkSettings, Mirror, MirrorEnd, MirrorOffsets, MovedOffset, SourceProperties};
pub use image::{Footprint, NodeLimits, PartitionCounts};
pub use image::{RemoteLog, RemoteLogChange, RemoteLogRequest, RemoteLogUse};
pub use link_state::{CopyFailure, LinkAction, LinkState, NoteKind};
pub use log_report::{LogReport, LogSummary};
pub use name_pattern::NamePattern;
pub use quota::{QuotaEntity, QuotaKind, QuotaName};
/// `Durability` is re-exported because partitions and broker registrations contain it.
pub use raftsman_settings::Durability;
pub use record::{MetadataRecord, PartitionChange};
pub use replay::BrokenInvariant;
pub use settings::{BalancerSettings, ConfigSource, ResolvedConfig, RetentionConflict, StaticSettings, ThrottledSide};
pub use settings::{DEFAULT_MIN_INSYNC_REPLICAS, DEFAULT_REPLICATION_FACTOR};
pub use suspension::{ClockLeap, MAX_CLOCK_SKEW_MS, Suspension, SuspensionCause, Suspensions};
pub use topic_source::{RestoredPartition, RestoredTopic, TopicSource};
