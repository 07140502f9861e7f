//! Tests of metadata and settings through their public interface.

mod configuration_page;
mod replay;
mod settings;
