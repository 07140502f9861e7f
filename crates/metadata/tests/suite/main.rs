//! Tests of metadata and settings through their public interface.

mod replay;
mod settings;
