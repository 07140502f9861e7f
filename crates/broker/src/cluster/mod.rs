//! This broker's membership in the cluster. No other module tracks the membership.
//!
//! - [`BrokerStatus`] has the broker's id, epoch and state.
//! - `session` registers the broker with the active controller and sends heartbeats.
//! - `watch` receives the metadata from the controllers.
//! - [`Publisher`] passes each metadata image to the replicas, then to the coordinators, and last to
//!   [`MetadataCache`], which request handlers read.
//!
//! Replicas and coordinators keep the images that they are given, and never import this module. The replicas decide
//! whether the broker is in contact with the controllers ([`ReplicaManager::is_in_contact`]), because partition leaders
//! act on that decision.
//!
//! [`ReplicaManager::is_in_contact`]: raftsman_replica_manager::ReplicaManager::is_in_contact

mod controller;
mod credentials;
mod image;
mod platform;
mod publisher;
mod registration;
mod removals;
mod session;
mod status;
#[cfg(test)]
mod tests;
mod watch;

pub use controller::{ControllerClient, ControllerError, ProducerIds};
pub use credentials::MetadataCredentials;
pub use image::MetadataCache;
pub use platform::kernel_boot_id;
pub use publisher::MetadataSubscriber;
pub(crate) use publisher::Publisher;
pub(crate) use registration::Registration;
pub(crate) use removals::report_removals;
pub(crate) use session::{Session, SessionObserver};
pub use status::{BrokerStatus, StatusSnapshot};
pub(crate) use watch::MetadataWatch;
