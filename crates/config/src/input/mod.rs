//! Gathers the settings from the file, the environment and the command line, resolves their
//! placeholders, and checks each value individually.

mod error;
mod jaas_file;
mod java_options;
mod process;
mod providers;
mod settings;
mod source;

pub use error::ConfigError;
pub(super) use jaas_file::JaasFile;
pub use java_options::JavaOptions;
pub(super) use process::{Variables, is_container};
pub use process::{node_environment, process_environment, read_properties_text, read_text, read_text_from};
pub use providers::resolve_placeholders;
pub(super) use settings::JAAS;
pub use settings::Settings;
pub use source::{Source, Warning};
