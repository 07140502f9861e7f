//! Tests of `crates/testkit` itself. They are here so that the crate is compiled only once.

mod crashes;
mod disk_faults;
mod drive;
mod released;
