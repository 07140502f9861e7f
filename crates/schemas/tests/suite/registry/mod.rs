#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod api;
mod confluent;
mod limits;
mod random;
mod records;
mod rig;
mod rights;
mod settings;
mod wire;
