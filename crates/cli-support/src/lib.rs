//! What Raftsman's commands and Kafka's tools share: errors, output, client properties, and the choice of a cluster.
//!
//! Reading order: [`failure`] and [`output`], [`kafka`] (flags and properties), then [`addressing`].

pub mod addressing;
pub mod delivery;
pub mod departure;
pub mod dialog;
pub mod environment;
pub mod failure;
pub mod kafka;
pub mod output;
pub mod private_file;
pub mod saved_credentials;
pub mod schema_registry;
pub mod signals;
pub mod visibility;

/// Parses the arguments of one command, for tests.
///
/// # Panics
/// The arguments are invalid.
pub fn parse<'a, A: clap::Args>(words: impl IntoIterator<Item = &'a str>) -> A {
    let command = A::augment_args(clap::Command::new("tool").no_binary_name(true));
    A::from_arg_matches(&command.try_get_matches_from(words).expect("valid flags")).expect("valid values")
}
