//! TLS and mTLS: keys, certificates and verification, configured by Kafka's `ssl.*` settings. The
//! crate has no sockets.
//!
//! [`TlsSettings`] are read from a listener's settings or a client's properties. [`ServerTls`] and [`ClientTls`] turn
//! them into configurations for rustls, and replace those configurations when the settings or the files change.
//! `dry_run` finds setups that work with Java but not with Raftsman.
//!
//! Reading order: `settings`; `store` (the file formats); `identity` (our own key and chain);
//! `trust`, `path` and `restrictions` (whether a peer's chain is accepted); `reload`; `server` and `client`.

mod authority;
mod certificate;
mod client;
mod dry_run;
mod error;
mod explain;
mod identity;
mod inline;
mod java_regex;
mod mapping;
mod path;
mod provider;
mod reload;
mod restrictions;
mod server;
mod settings;
mod store;
mod subject;
mod trust;
mod validity;

pub use authority::{CertificateAuthority, Issued, days_from_now};
pub use client::ClientTls;
pub use error::TlsError;
pub use explain::{Side, explain, explain_io, is_certificate_error};
pub use mapping::MappingRules;
pub use rustls;
pub use server::ServerTls;
pub use settings::{ClientAuth, TlsSettings};
pub use store::count_jks_entries;
pub use validity::{Validity, ValidityState};
