//! The Helm chart. [`chart`] renders it; the other modules install it on real pods, in the
//! Kubernetes of [`rig`].

mod chart;
mod closed;
mod config_map;
mod open;
mod outages;
mod production;
mod rig;
mod upgrades;
