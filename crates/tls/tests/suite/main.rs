//! Handshakes in memory, with the stores that `../stores/make.sh` made.
#![allow(clippy::unwrap_used)]

mod chains;
mod formats;
mod reload;
mod rig;
mod settings;
