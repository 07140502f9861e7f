//! Tests of metadata and settings through their public interface.

mod acls;
mod replay;
mod settings;
mod users;
