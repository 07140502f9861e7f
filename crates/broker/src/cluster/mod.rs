//! This broker's membership in the cluster. No other module tracks it.
//!
//! [`BrokerStatus`] has the broker's id, epoch and state; `session` registers it with the active
//! controller and sends heartbeats; `watch` follows the metadata, and [`Publisher`] passes each
//! image on: first to the replicas, then to the coordinators, and last to [`MetadataCache`], which
//! requests read. Replicas and coordinators keep what they are given and never import this module.
//! The replicas decide whether the broker is in contact with the controllers
//! ([`ReplicaManager::is_in_contact`]), because leaders depend on that.
//!
//! [`ReplicaManager::is_in_contact`]: raftsman_replica::ReplicaManager::is_in_contact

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

pub(crate) use controller::ForwardOutcome;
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
