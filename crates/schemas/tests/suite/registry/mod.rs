#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod api;
mod confluent;
mod limits;
mod permissions;
mod random;
mod records;
mod rig;
mod settings;
mod wire;
