//! Cluster links: copies topics from another cluster with the same offsets.
//!
//! The controller stores links and the states of their mirror topics. This crate runs on every
//! broker, and acts on that metadata:
//!
//! - Each partition's leader copies the records (`leader`, with one `fetcher` for each source broker).
//! - One broker, the link coordinator, copies topics, settings and group offsets, and advances
//!   promotions and failovers (`coordinator`, `synchronizer`, `offsets`, `group_settings`). It also accounts for every
//!   source topic and group (`rules::account`). Its durable state is in the metadata, so any broker can take over.
//!
//! Reading order: `rules` (pure), `running`, `leader`, `fetcher`, `source`, `coordinator`, `service`.

mod conditions;
mod coordinator;
mod credentials;
mod deleted_records;
mod error;
mod fetcher;
mod group_settings;
mod late_commits;
mod leader;
mod offsets;
mod redaction;
mod rewind;
mod round;
mod rules;
mod running;
mod service;
mod source;
mod status;
mod synchronizer;

pub use credentials::CredentialSettings;
pub use error::{ClusterError, LinkError, SettingsError, SourceError};
pub use raftsman_client::link_status::{Summary, problems};
pub use rules::batches::read_batches;
pub use rules::group_progress::GroupProgress;
pub use rules::pages::pages;
pub use rules::progress::link_coordinator;
pub use running::{LinkHost, LocalCluster, Protection};
pub use service::LinkService;
