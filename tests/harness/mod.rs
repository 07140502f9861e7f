//! Tests of `crates/testkit` itself. They are here so that the crate is compiled only once.

mod compaction;
mod crashes;
mod disk_faults;
mod drive;
mod log_starts;
mod marker_epochs;
mod scenarios;
mod shrinking;
