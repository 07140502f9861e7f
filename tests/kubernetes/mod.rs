//! The Helm chart. [`chart`] renders it; [`open`] and [`closed`] install it on real pods, in the
//! Kubernetes of [`rig`].

mod chart;
mod closed;
mod open;
mod rig;
